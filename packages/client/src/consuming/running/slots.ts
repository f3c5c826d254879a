import type { RequestGate } from '../receiving/poller.ts';
import type { Member, Share, SharedSlots } from '../shared-slots.ts';

/** Counts the concurrency slots of a consumer. Only `HandlerRun` takes and returns them. */
export class Slots {
  /** The number of slots. If it is lowered, the runs keep the slots that they have. */
  limit: number;
  /** Exists if each run also needs one of the shared slots. */
  share: Share | undefined;
  /** Ties the consumer's requests to its turns, if it has a `share`. */
  gate: RequestGate | undefined;
  readonly #onFree: () => void;
  #taken = 0;
  /** How many of the taken slots belong to runs that have given up their shared slot. */
  #kept = 0;

  constructor(limit: number, onFree: () => void) {
    this.limit = limit;
    this.#onFree = onFree;
  }

  /** The number of free slots, which is negative while more than `limit` are taken. */
  get free(): number {
    const allowed = this.limit - this.#taken;
    return this.share === undefined ? allowed : Math.min(allowed, this.share.available);
  }

  /** The number of free slots for which the consumer may request jobs. */
  get offered(): number {
    return Math.min(this.limit - this.#taken, this.share?.reserved ?? Infinity);
  }

  join(shared: SharedSlots, demand: Omit<Member, 'countTaken' | 'countAllowed'>): void {
    const share = shared.join({
      ...demand,
      countTaken: () => this.#taken - this.#kept,
      countAllowed: () => this.limit - this.#taken,
    });
    this.share = share;
    this.gate = {
      beforeRequests: () => share.prepareRequest(),
      onRefused: () => share.abandonTurn(),
      onEnded: (received, roundTripMs) => {
        const messages = received?.messages ?? [];
        share.mayBlock ||=
          received?.limited === true || messages.some(({ key }) => key !== undefined);
        share.noteResponse(messages.length, received?.nextInMs, roundTripMs);
        // The new jobs start first, so that the consumer keeps no slot for a batch that must still wait.
        this.#onFree();
        share.endTurn();
      },
    };
  }

  take(): void {
    this.#taken++;
    this.share?.noteTaken();
  }

  /** Starts or ends counting a run that has no shared slot toward `limit`. */
  keep(change: 1 | -1): void {
    this.#taken += change;
    this.#kept += change;
    if (change < 0) this.#onFree();
  }

  giveBack(): void {
    this.#taken--;
    this.share?.noteFreed();
    this.#onFree();
  }
}
