import type { Group, GroupStatus, RefusalReason } from '@rrmq/raft';

/** So long after the last leader was lost, in ms, the next one is expected at any moment: an election takes less. */
const ELECTION_MS_MAX = 300;

/**
 * Between two leaders nobody can execute a call. That is over in a moment, mostly, so calls wait for it here: a client that
 * had to ask again itself would know later, and all of them would ask at once.
 */
export class LeaderChanges {
  readonly #group: Group<unknown>;
  readonly #retryMs: number;
  #waiting: (() => void)[] = [];
  #cancel: () => void = () => undefined;
  /** The term in which nobody was found to lead, and since when. */
  #vacancy: { readonly term: number; readonly sinceMs: number } | undefined;

  constructor(group: Group<unknown>, retryMs: number) {
    this.#group = group;
    this.#retryMs = retryMs;
  }

  /** Whether what was refused may be tried again at the next change. */
  mayHelp(reason: RefusalReason): boolean {
    if (reason === 'unconfirmed' || reason === 'transferring') return true;
    if (reason !== 'not-leader') return false;
    const { id, leader } = this.#group.status();
    // It may have been elected since.
    return leader?.id === id || this.isExpected;
  }

  /** Nobody leads, as far as this node knows, and that not for long. */
  get isExpected(): boolean {
    const { leader, term } = this.#group.status();
    const now = performance.now();
    if (leader !== undefined) this.#vacancy = undefined;
    else if (this.#vacancy?.term !== term) this.#vacancy = { term, sinceMs: now };
    return this.#vacancy !== undefined && now - this.#vacancy.sinceMs < ELECTION_MS_MAX;
  }

  /** Calls back when another node leads, or this one does, or is confirmed; or when it is time to ask again. */
  next(callback: () => void): void {
    this.#waiting.push(callback);
    if (this.#waiting.length > 1) return;
    const group = this.#group;
    const status = group.status();
    const before = leadershipOf(status);
    const endWatch = group.watchProgress(() => {
      if (leadershipOf(group.status()) !== before) this.#wake();
    });
    const waitMs = status.leader === undefined ? ELECTION_MS_MAX : this.#retryMs;
    const timer = setTimeout(() => this.#wake(), waitMs);
    timer.unref(); // the connections of the calls keep the process alive, as long as somebody waits
    this.#cancel = () => {
      endWatch();
      clearTimeout(timer);
    };
  }

  #wake(): void {
    this.#cancel();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const callback of waiting) callback();
  }
}

const leadershipOf = ({ role, term, leader, ready }: GroupStatus): string =>
  `${role} ${term} ${leader?.id} ${ready}`;
