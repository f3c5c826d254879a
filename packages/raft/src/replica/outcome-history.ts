// A node's recent outcome hashes, by log index.
import type { LogIndex } from '../core/numbers.ts';
import { type AppliedState, NOTHING_APPLIED } from '../core/rpc.ts';
import { type OutcomeHash, addOutcome, startHash } from './outcome-hash.ts';

/** Number of entries whose hashes are kept. A peer that is further behind is compared when it has caught up. */
const ENTRIES_MAX = 8_192;

/** The hash that a node reports if it has none. */
export const NO_HASH = 0;

export class OutcomeHistory {
  /** Missing after the node has loaded a snapshot of a release without outcome hashes, until the next `restart`. */
  current: OutcomeHash | undefined = startHash(0);
  /** The state that heartbeat replies report. */
  reached: AppliedState = NOTHING_APPLIED;
  /** A ring buffer. */
  #recent: AppliedState[] = [];

  add(outcome: PromiseSettledResult<unknown>): void {
    this.current &&= addOutcome(this.current, outcome);
  }

  /** Records the hash after all commands of an entry have been added. */
  record(index: LogIndex): void {
    this.reached = { index, hash: this.current === undefined ? NO_HASH : this.current.crc + 1 };
    this.#recent[index % ENTRIES_MAX] = this.reached;
  }

  /** Continues from `hash` at `index`, and forgets all earlier hashes. */
  restart(index: LogIndex, hash: OutcomeHash | undefined): void {
    this.current = hash;
    this.#recent = [];
    this.record(index);
  }

  /** Returns whether a node's hash matches this node's, or `undefined` if either node has no hash for that index. */
  matches({ index, hash }: AppliedState): boolean | undefined {
    const own = this.#recent[index % ENTRIES_MAX];
    if (own?.index !== index || own.hash === NO_HASH || hash === NO_HASH) return undefined;
    return own.hash === hash;
  }
}
