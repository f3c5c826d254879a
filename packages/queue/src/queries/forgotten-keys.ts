// Decides whether a retry is still safe. No rule of the state machine depends on this decision, so it works at every
// cluster version. See `docs/decisions/0054-one-rule-for-repeats.md`.
import { inferRecoveryTime } from '../commands/skip-ids.ts';
import { REQUEST_MS } from '../limits.ts';
import { poolOf } from '../state/dedup/requests.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Retry } from '../views/queue-view.ts';

/**
 * A key counts as evicted once this many further keys would evict it, because other commands can be applied between the
 * check and the retry's command. A port accepts this many connections.
 */
const EVICTION_MARGIN = 10_000;

/** Clients stop retrying a minute before a key expires, so a shorter step of the clocks expires no key that they need. */
const STEP_MS_MIN = 30_000;

/**
 * A time without a leader can be a restart with a wrong clock. A shorter time than this one is believed, because clients
 * keep retrying throughout such an outage.
 */
const GAP_MS_MIN = 240_000;

export class ForgottenKeys {
  /** Log time of the last jump that may have made keys expire early. It covers only what this process has applied. */
  #jumpedAt = -Infinity;

  noteStep(state: QueueState, steppedMs: number): void {
    if (steppedMs >= STEP_MS_MIN) this.#noteJump(state);
  }

  noteGap(state: QueueState, gapMs: number): void {
    if (gapMs >= GAP_MS_MIN) this.#noteJump(state);
  }

  #noteJump({ requests, at }: QueueState): void {
    if (requests.nextDue !== undefined) this.#jumpedAt = at;
  }

  /** See `QueueView.mayHaveForgotten`. */
  mayInclude(state: QueueState, retry: Retry): boolean {
    const { key, isTraffic, sentAt, statedAt = sentAt, now, appliedBy } = retry;
    const { requests } = state;
    const record = requests.get(key, state.at);
    if (record !== undefined) {
      const isDropped = record.result.length === 0;
      const isExpiring = record.at + REQUEST_MS <= appliedBy;
      const room = requests[poolOf(record.order)].roomAfter(record.order);
      return isDropped || isExpiring || room < EVICTION_MARGIN;
    }
    const forgottenThrough = Math.max(
      now - REQUEST_MS,
      this.#jumpedAt,
      // The main pool also holds the keys of publishes from before `trafficKeys`.
      requests.main.evictedThrough,
      isTraffic ? requests.traffic.evictedThrough : -Infinity,
    );
    return sentAt <= forgottenThrough || statedAt <= findRecovery(state, now);
  }
}

/** Returns the log time of the last recovery, which has lost the keys of the original cluster. */
function findRecovery(state: QueueState, now: number): number {
  const at = inferRecoveryTime(state) + state.aheadMs;
  // A recovery with a wrong clock can claim a time far in the future, which must not block retries until then.
  return at > now + REQUEST_MS ? -Infinity : at;
}
