import { BODY_BYTES_MAX, ROOT_COMMIT_TIMEOUT_MS } from '@rrmq/contract';

/** Size limits and timeouts of an HTTP port. */
export interface HttpLimits {
  /** Maximum size of a request body. */
  readonly bodyBytesMax: number;
  /** Maximum total size of the request bodies being received. Above this limit, requests fail with `overloaded`. */
  readonly arrivingBytesMax: number;
  /** Maximum total size of the large responses that clients have not read yet. See `SendBudget`. */
  readonly unsentBytesMax: number;
  /** Maximum total size of the requests that wait for their turn, and of those kept to be forwarded again. */
  readonly heldBytesMax: number;
  /** Total size of the large bodies that are transferred at a time, in each direction. See `LargeTransfers` and `DeliveryRoom`. */
  readonly transferBytesMax: number;
  /** How long a root API request may take after it has fully arrived. The node then responds with 408. */
  readonly commitTimeoutMs: number;
  /** Delay before the node retries a request after a transient error. */
  readonly retryMs: number;
  /** Maximum combined size of the request line and headers. */
  readonly headBytesMax: number;
  /** Timeout for receiving the request line and headers. */
  readonly headTimeoutMs: number;
  /** Timeout for receiving a complete request. 0 means no limit as long as data keeps arriving. */
  readonly requestTimeoutMs: number;
  /** Maximum time that a body or stream may stall, in either direction. */
  readonly streamIdleMs: number;
  /** How long an idle connection stays open between requests. */
  readonly idleTimeoutMs: number;
  /**
   * When the connection limit is reached, a connection that has been idle this long can be closed to admit a new
   * connection.
   */
  readonly restMs: number;
  /** Maximum number of client connections. See `Connections` for how additional ones are handled. */
  readonly connectionsMax: number;
  /** Maximum number of HTTP connections on the peer port. Upgraded peer connections do not count. */
  readonly internalConnectionsMax: number;
  /** Maximum number of requests being forwarded to the leader. Each one uses its own connection. */
  readonly forwardsMax: number;
  /** Maximum number of requests that wait for a message or a flow to finish. */
  readonly outcomeWaitsMax: number;
  /** Maximum number of messages and flows that those requests cover. */
  readonly waitTargetsMax: number;
  /** A search or a step of a bulk operation returns partial results after this long. */
  readonly scanMsMax: number;
  /** A page of a search in all topics ends after this long if it has results. */
  readonly searchResultsMsMax: number;
  /** How long the count of a cascade waits for earlier cascades. */
  readonly cascadeWaitMsMax: number;
  /** Grace period at shutdown, during which clients can send one more request on an open connection. */
  readonly farewellMs: number;
  /** Maximum total duration of a shutdown, including finishing requests in progress. */
  readonly stopTimeoutMs: number;
}

export const defaultHttpLimits: HttpLimits = {
  bodyBytesMax: BODY_BYTES_MAX,
  /**
   * Enough for 32 request bodies of the maximum size. For comparison, that is an eighth of the default heap size. The
   * bodies themselves are allocated outside the heap.
   */
  arrivingBytesMax: 32 * BODY_BYTES_MAX,
  /** Enough to admit 64 receive requests of the maximum size. These bytes are also outside the heap. */
  unsentBytesMax: 512 * 1024 * 1024,
  heldBytesMax: 64 * 1024 * 1024,
  transferBytesMax: Infinity,
  commitTimeoutMs: ROOT_COMMIT_TIMEOUT_MS,
  /** A new leader commits its first entry within a few ms, and retrying every 20 ms costs almost nothing. */
  retryMs: 20,
  /** Enough for a percent-encoded 4 KiB topic name plus the headers that proxies add. */
  headBytesMax: 64 * 1024,
  headTimeoutMs: 10_000,
  /** Requests on slow connections may take as long as they need. Requests that stall are ended by `streamIdleMs`. */
  requestTimeoutMs: 0,
  /** Twice the timeout of a single restore step, so that only stalled clients are disconnected. */
  streamIdleMs: 60_000,
  /**
   * Longer than the idle timeout of common clients, proxies and load balancers (up to 600 s), so that they close an
   * idle connection before the node does. A request sent on a connection that the node is closing would be lost or
   * automatically resent.
   */
  idleTimeoutMs: 620_000,
  /**
   * Closing a connection that has been idle this long is unlikely to lose a request. On all but the slowest networks, a
   * request reaches the node in less time.
   */
  restMs: 1_000,
  /** Each connection uses about 20 KiB of memory. */
  connectionsMax: 10_000,
  internalConnectionsMax: 10_000,
  /**
   * Even if two followers reach this limit, the leader still has a fifth of its connections left for clients that
   * connect directly.
   */
  forwardsMax: 4_000,
  /** Half of the connections stay free for the consumers that these requests are waiting for. */
  outcomeWaitsMax: 5_000,
  /** Each one uses about 1 KB of the heap. */
  waitTargetsMax: 200_000,
  /** Short enough for the client to show progress or cancel. */
  scanMsMax: 500,
  /** The client can show the first results while the search continues. */
  searchResultsMsMax: 50,
  /** The wait needs a limit, because a busy cluster may never be without a cascade. */
  cascadeWaitMsMax: 500,
  /** This is long enough for an active client to send many requests. An idle client just sees its connections close. */
  farewellMs: 400,
  /** Longer than `commitTimeoutMs`, and well below the 5 s that supervisors allow after SIGTERM. */
  stopTimeoutMs: 1_500,
};
