/** The HTTP headers that RRMQ reads and writes. Header names are case-insensitive, so compare names in lowercase. */
export const headers = {
  /** Sent with every error as `<code>: <text>`, because root API bodies have no error field. See `formatErrorHeader`. */
  error: 'RRMQ-Error',
  /** The leader's base URL, such as `http://10.0.0.2:7002`. Sent with an error by a node that knows the leader. */
  leader: 'RRMQ-Leader',
  /** Set to `true` in a response if the message had already been published, so this request added nothing. */
  duplicate: 'RRMQ-Duplicate',
  /** A publish request has either all three producer headers or none. See `producerIdentitySchema`. */
  producerId: 'Producer-Id',
  producerEpoch: 'Producer-Epoch',
  producerSequence: 'Producer-Sequence',
  /** Makes a request safe to retry. See `idempotencyKeySchema`. */
  idempotencyKey: 'Idempotency-Key',
  /**
   * The milliseconds since the first attempt of a request that may have taken effect. If the cluster may have forgotten
   * an idempotency key of that age, the request fails with `request-forgotten` instead of running again.
   */
  idempotencyAgeMs: 'Idempotency-Age-Ms',
  /** This and the next twelve headers set message options in a publish request. See `MESSAGE_OPTIONS`. */
  key: 'RRMQ-Key',
  priority: 'RRMQ-Priority',
  delayMs: 'RRMQ-Delay-Ms',
  ttlMs: 'RRMQ-Ttl-Ms',
  dedupId: 'RRMQ-Dedup-Id',
  dedupUntil: 'RRMQ-Dedup-Until',
  onDuplicate: 'RRMQ-On-Duplicate',
  maxFailures: 'RRMQ-Max-Failures',
  maxCrashes: 'RRMQ-Max-Crashes',
  backoffInitialMs: 'RRMQ-Backoff-Initial-Ms',
  backoffMaxMs: 'RRMQ-Backoff-Max-Ms',
  backoffJitter: 'RRMQ-Backoff-Jitter',
  cost: 'RRMQ-Cost',
  /** Prefix of the headers that set message attributes. The lowercased suffix is the attribute name. */
  attributePrefix: 'RRMQ-Attribute-',
  /** Trace context of a publish request (https://www.w3.org/TR/trace-context/), stored as message attributes. */
  traceParent: 'traceparent',
  traceState: 'tracestate',
  /**
   * Client preferences (RFC 7240). `return=minimal` asks for a compact response (`publishedRangesSchema` or
   * `receivedRunsSchema`), which the node confirms in `Preference-Applied`. In a receive or extend request,
   * `fetch=ahead` marks the messages as prefetched. In a receive request, `slots=<n>` gives the number of messages that
   * the consumer can start immediately. In a publish request, `sequence=wait` asks the leader to hold the request
   * briefly if the producer's previous request has not arrived yet.
   */
  prefer: 'Prefer',
  preferenceApplied: 'Preference-Applied',
  /** Advertises support for `BYTES_CODING`. Clients send it in requests, and nodes send it in publish responses. */
  acceptEncoding: 'Accept-Encoding',
  contentEncoding: 'Content-Encoding',
  /** Timeout of a `/v1` request in milliseconds, capped at `V1_TIMEOUT_MS`. */
  timeoutMs: 'RRMQ-Timeout-Ms',
  /** If set to `never`, a follower redirects a `/v1` request to the leader with 307 instead of forwarding it. */
  forward: 'RRMQ-Forward',
  /**
   * Asks the node to send periodic 102 responses during a slow upload. `Expect: 100-continue` cannot do this, because
   * that header produces only one response.
   */
  progress: 'RRMQ-Progress',
  /**
   * The node's applied log index, sent with responses about topics. The response reflects all log entries up to this
   * index.
   */
  index: 'RRMQ-Index',
  /**
   * A cluster's identity and epoch, as `<id>/<epoch>`. Nodes send the header after `force-new-cluster`, and clients send
   * it back. A node of the same cluster with a lower epoch then rejects the request with `no-leader`.
   */
  cluster: 'RRMQ-Cluster',
  /**
   * A cluster's founding ID, or `none`. Nodes send it with their status, redirects, received
   * messages and refusals of a token or a topic. If a request has this header, a node of another
   * founding rejects it with `no-leader`.
   */
  founding: 'RRMQ-Founding',
  /**
   * How many milliseconds a write currently takes to commit. The leader sends it with successful responses only while
   * writes are slow, so that clients wait longer instead of retrying.
   */
  commitMs: 'RRMQ-Commit-Ms',
  /** Names the worker in receive, stream and settle requests, in percent-encoded UTF-8. */
  worker: 'RRMQ-Worker',
  /** IP address of the client whose request a node is forwarding. It is only displayed and grants no access. */
  client: 'RRMQ-Client',
  /** Number of times a request has been forwarded between nodes. */
  hops: 'RRMQ-Hops',
  /**
   * ID of a forwarded receive request. The forwarding node uses the ID to tell the leader how much of the response has
   * reached the client.
   */
  relay: 'RRMQ-Relay',
} as const;

/** Precedes a dedup ID wherever it stands for the ID of a job or a flow. */
export const DEDUP_PREFIX = 'dedup:';
