import type { LogIndex } from '../core/numbers.ts';
import type { ReadId } from '../core/rpc.ts';
import type { ReadOutcome, RefusalReason } from './group.ts';

type Done = (outcome: ReadOutcome) => void;
type Submit = (id: ReadId) => RefusalReason | undefined;

/**
 * Maximum time that a confirmed read waits to be served. This keeps reads from accumulating behind a stalled state
 * machine.
 */
const APPLY_MS_MAX = 10_000;

/**
 * Tracks reads through three stages: waiting to be submitted to the core, waiting for a quorum, and waiting for entries
 * to be applied.
 */
export class Reads {
  readonly #requested: Done[] = [];
  readonly #requestedPassive: Done[] = [];
  readonly #unconfirmed = new Map<ReadId, Done>();
  /** Confirmed reads, oldest first. */
  #confirmed: { index: LogIndex; done: Done; sinceMs: number }[] = [];
  #lastId: ReadId = 0;
  #count = 0;

  /** Number of reads whose outcome is not known yet. */
  get waiting(): number {
    return this.#count;
  }

  request(done: Done, isPassive = false): void {
    this.#count += 1;
    (isPassive ? this.#requestedPassive : this.#requested).push((outcome) => {
      this.#count -= 1;
      done(outcome);
    });
  }

  /** Submits all newly requested reads to the core as a single request. */
  offer(nowMs: number, read: Submit): void {
    this.#expire(nowMs);
    this.#submit(this.#requested, read);
  }

  /** Does the same for the reads that can wait for the next heartbeat round. */
  offerPassive(read: Submit): void {
    this.#submit(this.#requestedPassive, read);
  }

  #submit(queued: Done[], read: Submit): void {
    if (queued.length === 0) return;
    const requested = queued.splice(0);
    this.#lastId += 1;
    const id = this.#lastId;
    const refusal = read(id);
    const all: Done = (outcome) => {
      for (const done of requested) done(outcome);
    };
    if (refusal === undefined) this.#unconfirmed.set(id, all);
    else all({ kind: 'refused', reason: refusal });
  }

  /** Records that a quorum has confirmed a read. The read is served when `index` has been applied. */
  confirmed(id: ReadId, index: LogIndex, nowMs: number): void {
    const done = this.#take(id);
    if (done !== undefined) this.#confirmed.push({ index, done, sinceMs: nowMs });
  }

  refused(id: ReadId, reason: RefusalReason): void {
    this.#take(id)?.({ kind: 'refused', reason });
  }

  applied(applied: LogIndex): void {
    if (this.#confirmed.length === 0) return;
    const ready = this.#confirmed.filter(({ index }) => index <= applied);
    if (ready.length === 0) return;
    this.#confirmed = this.#confirmed.filter(({ index }) => index > applied);
    for (const { done } of ready) done({ kind: 'ready' });
  }

  refuseAll(reason: RefusalReason): void {
    const requested = [...this.#requested.splice(0), ...this.#requestedPassive.splice(0)];
    const dones = [...requested, ...this.#confirmed.map(({ done }) => done)];
    this.#confirmed = [];
    for (const done of dones) done({ kind: 'refused', reason });
    for (const id of this.#unconfirmed.keys()) this.refused(id, reason);
  }

  #expire(nowMs: number): void {
    const isExpired = ({ sinceMs }: { sinceMs: number }): boolean =>
      nowMs - sinceMs >= APPLY_MS_MAX;
    while (this.#confirmed[0] !== undefined && isExpired(this.#confirmed[0])) {
      this.#confirmed.shift()?.done({ kind: 'refused', reason: 'overloaded' });
    }
  }

  #take(id: ReadId): Done | undefined {
    const done = this.#unconfirmed.get(id);
    this.#unconfirmed.delete(id);
    return done;
  }
}
