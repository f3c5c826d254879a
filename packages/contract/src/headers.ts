/**
 * Names of the HTTP headers RRMQ reads and writes. Names are case-insensitive on the wire; compare them
 * in lower case.
 */
export const headers = {
  /** On every refusal: `<code>: <text>`, see `formatErrorHeader`. Seed bodies have no room for it. */
  error: 'RRMQ-Error',
  /** On a refusal by a node that knows the leader: the leader's base URL, e.g. `http://10.0.0.2:7002`. */
  leader: 'RRMQ-Leader',
  /** `true` on the success of a publish that had been applied before: nothing was added this time. */
  duplicate: 'RRMQ-Duplicate',
  /** Optional on a publish, all three or none: see `producerIdentitySchema`. */
  producerId: 'Producer-Id',
  producerEpoch: 'Producer-Epoch',
  producerSequence: 'Producer-Sequence',
  /** Optional on the POSTs under `/v1/topics`: the command is applied once under it. See `idempotencyKeySchema`. */
  idempotencyKey: 'Idempotency-Key',
  /** Optional on a publish of raw bytes: see the fields of `newMessageSchema`. */
  key: 'RRMQ-Key',
  priority: 'RRMQ-Priority',
  delayMs: 'RRMQ-Delay-Ms',
  ttlMs: 'RRMQ-Ttl-Ms',
  dedupId: 'RRMQ-Dedup-Id',
  /** Begins the name of any number of headers: the rest of the name, in lower case, is that of an attribute. */
  attributePrefix: 'RRMQ-Attribute-',
  /** Optional on a publish: the trace context (https://www.w3.org/TR/trace-context/), kept as attributes of the messages. */
  traceParent: 'traceparent',
  traceState: 'tracestate',
  /**
   * Optional (RFC 7240). `return=minimal` on a publish asks for `publishedRangesSchema`, on a receive for
   * `receivedRunsSchema`; that answer says so. `fetch=ahead` on a receive, or on an extend: nobody handles the messages yet.
   */
  prefer: 'Prefer',
  preferenceApplied: 'Preference-Applied',
  /** Says that the sender can read `BYTES_CODING`: a client reads it in answers; a node, answering a publish, in requests. */
  acceptEncoding: 'Accept-Encoding',
  contentEncoding: 'Content-Encoding',
  /** Optional on calls under `/v1`: how long the caller waits, in ms, at most `V1_TIMEOUT_MS`. */
  timeoutMs: 'RRMQ-Timeout-Ms',
  /** `never` on a call under `/v1`: a node that cannot answer names the leader (307), and does not ask it itself. */
  forward: 'RRMQ-Forward',
  /** `100-continue` is not enough for a slow line: while the body of such a request arrives the node answers 102 now and then. */
  progress: 'RRMQ-Progress',
  /** On answers about topics: all that the log holds through this index is in them, or was done before them. */
  index: 'RRMQ-Index',
  /** On a call that one node sends on to another: how many have done so. */
  hops: 'RRMQ-Hops',
  /** On a receive that one node sends on to another: the id under which it says how much of the answer its client has. */
  relay: 'RRMQ-Relay',
} as const;
