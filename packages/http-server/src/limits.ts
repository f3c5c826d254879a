import { BODY_BYTES_MAX, SEED_COMMIT_TIMEOUT_MS } from '@rrmq/contract';

/** What one HTTP port takes and how long it waits. */
export interface HttpLimits {
  /** Largest request body. */
  readonly bodyBytesMax: number;
  /** Bodies that are still arriving, all together; beyond it calls are refused as overloaded. */
  readonly arrivingBytesMax: number;
  /** Time from the arrival of a whole request to the 408 answer. */
  readonly commitTimeoutMs: number;
  /** Time until a call is tried again after a refusal that is over in a moment (see `attempts.ts`). */
  readonly retryMs: number;
  /** Largest head of a request: request line and headers together. */
  readonly headBytesMax: number;
  /** Time for the whole head of a request to arrive. */
  readonly headTimeoutMs: number;
  /** Time for a whole request to arrive; 0: as long as its bytes move. */
  readonly requestTimeoutMs: number;
  /** Time for the next byte of a body or a stream, either way: what moves may take as long as it needs. */
  readonly streamIdleMs: number;
  /** Time for the next request on an idle connection. */
  readonly idleTimeoutMs: number;
  /** A connection that was idle for so long makes way for a new one when there are as many as may be. */
  readonly restMs: number;
  /** Connections that clients have open; see `Connections` for what becomes of more. */
  readonly connectionsMax: number;
  /** Connections that are open at the port for peers, whose own connections do not count. */
  readonly internalConnectionsMax: number;
  /** Calls on their way from this node to the leader, each over a connection. */
  readonly forwardsMax: number;
  /** Time for clients of open connections to call once more, be answered and go, when the port stops. */
  readonly farewellMs: number;
  /** Time for all of a stop: for calls in flight to be answered, too. */
  readonly stopTimeoutMs: number;
}

export const defaultHttpLimits: HttpLimits = {
  bodyBytesMax: BODY_BYTES_MAX,
  /** Room for 32 of the largest bodies: an eighth of a default heap's size, outside of it. */
  arrivingBytesMax: 32 * BODY_BYTES_MAX,
  commitTimeoutMs: SEED_COMMIT_TIMEOUT_MS,
  /** A new leader commits its first entry within a few ms; at 20 ms a waiting call costs next to nothing. */
  retryMs: 20,
  /** A topic name of 4 KiB, percent-encoded, and all that proxies like to add. */
  headBytesMax: 64 * 1024,
  headTimeoutMs: 10_000,
  /** Slow lines need what they need: silence ends a request. */
  requestTimeoutMs: 0,
  /** Twice as long as a step of a restore may take here: only a client that stands still is given up. */
  streamIdleMs: 60_000,
  /**
   * Longer than any common client or proxy keeps its side, load balancers with their 600 s included: a request that meets a
   * closing connection is lost, or sent again by itself.
   */
  idleTimeoutMs: 620_000,
  /** No request is on its way for so long: none is lost, but for the worst of lines. */
  restMs: 1_000,
  /** About 20 KiB of memory each. */
  connectionsMax: 10_000,
  internalConnectionsMax: 10_000,
  /** Two followers that send on so many leave the leader a fifth of its connections for clients of its own. */
  forwardsMax: 4_000,
  /** A client in use of its connections calls many times in this; one that rests sees them close. */
  farewellMs: 400,
  /** Longer than `commitTimeoutMs`, well below the 5 s that supervisors grant after SIGTERM. */
  stopTimeoutMs: 1_500,
};
