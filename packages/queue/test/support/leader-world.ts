import { type DecodedCommand, type QueueResult, decodeCommand } from '@rrmq/queue';
import {
  type Command as GroupCommand,
  type FinalOutcome,
  type Outcome,
  type ReadOutcome,
  type RefusalReason,
  type RoleName,
  type Term,
  logIndex,
  logTime,
} from '@rrmq/raft';
import { term } from '@rrmq/raft/internal';

/** A command in flight, whose outcome the test decides. A growing command accepts messages until it is read. */
export interface Offered {
  readonly bytes: Uint8Array;
  readonly command: DecodedCommand | undefined;
  /** Completes the command without notifying progress watchers yet. */
  commit(result: QueueResult): void;
  /** Completes the command as the only entry applied. */
  end(result: QueueResult): void;
  refuse(reason: RefusalReason): void;
  lose(): void;
  /** Loses leadership, and returns a function that reports the command's eventual outcome. */
  doubt(): (fate: FinalOutcome<QueueResult>) => void;
}

/** A fake leader whose log time and timers the test controls. */
export class LeaderWorld {
  readonly offered: Offered[] = [];
  readonly reads: ((outcome: ReadOutcome) => void)[] = [];
  termNow = 1;
  nowMs = 1000;
  /** How far log time has jumped ahead of the timers. */
  steppedMs = 0;
  leads = true;
  /** Number of timers ever started. */
  timersStarted = 0;
  readonly #listeners = new Set<() => void>();
  readonly #timers = new Set<{ readonly atMs: number; readonly ring: () => void }>();
  #last = 0;

  readonly timers = {
    after: (delayMs: number, ring: () => void) => {
      this.timersStarted += 1;
      const timer = { atMs: this.nowMs + delayMs, ring };
      this.#timers.add(timer);
      return () => void this.#timers.delete(timer);
    },
  };

  get timersWaiting(): number {
    return this.#timers.size;
  }

  propose(given: GroupCommand, done: (outcome: Outcome<QueueResult>) => void): void {
    const end = (outcome: Outcome<QueueResult>): void => {
      this.offered.splice(this.offered.indexOf(offered), 1);
      done(outcome);
    };
    let encoded = 'encode' in given ? undefined : given;
    const bytesOf = (): Uint8Array => (encoded ??= 'encode' in given ? given.encode() : given);
    const offered: Offered = {
      get bytes() {
        return bytesOf();
      },
      get command() {
        return decodeCommand(Buffer.from(bytesOf()));
      },
      commit: (result) => {
        this.#last += 1;
        end({ kind: 'committed', index: logIndex(this.#last), at: logTime(this.nowMs), result });
      },
      end: (result) => {
        offered.commit(result);
        this.progress();
      },
      refuse: (reason) => end({ kind: 'refused', reason }),
      lose: () => end({ kind: 'unknown' }),
      doubt: () => {
        let tell: (fate: FinalOutcome<QueueResult>) => void = () => undefined;
        end({ kind: 'unknown', later: (told) => (tell = told) });
        return (fate) => tell(fate);
      },
    };
    this.offered.push(offered);
  }

  read(done: (outcome: ReadOutcome) => void): void {
    this.reads.push(done);
  }

  status(): { readonly role: RoleName; readonly term: Term } {
    return { role: this.leads ? 'leader' : 'follower', term: term(this.termNow) };
  }

  /** Changes the leader to another node, or to this node in a later term. */
  enterTerm(leads: boolean): void {
    this.termNow += 1;
    this.leads = leads;
    this.progress();
  }

  answerReads(outcome: ReadOutcome = { kind: 'ready' }): void {
    for (const done of this.reads.splice(0)) done(outcome);
  }

  logTime() {
    return this.leads ? logTime(this.nowMs + this.steppedMs) : undefined;
  }

  watchProgress(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  progress(): void {
    for (const listener of this.#listeners) listener();
  }

  /** Advances time and fires the due timers in order. */
  pass(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      const due = [...this.#timers].filter(({ atMs }) => atMs <= untilMs);
      const next = due.toSorted((one, other) => one.atMs - other.atMs)[0];
      if (next === undefined) break;
      this.#timers.delete(next);
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.ring();
    }
    this.nowMs = untilMs;
  }
}
