import type { Group, GroupStatus, RefusalReason } from '@rrmq/raft';

/**
 * After losing its leader, this node assumes for this long that an election is in progress. Most elections are faster.
 */
const ELECTION_MS_MAX = 300;

/**
 * Lets requests wait on this node during a failover, which is usually brief. If clients had to retry instead, they
 * would find the new leader later, and would all retry at the same time.
 */
export class LeaderChanges {
  readonly #group: Group<unknown>;
  readonly #retryMs: number;
  #waiting: (() => void)[] = [];
  #cancel: () => void = () => undefined;
  /**
   * The current term, and when this node first noticed that the term has no leader. Set only while there is no leader.
   */
  #leaderless: { readonly term: number; readonly sinceMs: number } | undefined;
  /** The last term in which this node was seen to be a ready leader. */
  #readyTerm: number | undefined;

  constructor(group: Group<unknown>, retryMs: number) {
    this.#group = group;
    this.#retryMs = retryMs;
  }

  /** Returns whether a request rejected for this reason is worth retrying after the next leadership change. */
  isRetryable(reason: RefusalReason): boolean {
    if (reason === 'unconfirmed' || reason === 'transferring') return true;
    if (reason !== 'not-leader') return false;
    const { id, leader } = this.#group.status();
    // This node may have been elected since it rejected the request.
    return leader?.id === id || this.isElectionLikely;
  }

  /** Whether this node is the leader and has applied every entry that earlier leaders committed. */
  get isUpToDateLeader(): boolean {
    const { role, term, ready } = this.#group.status();
    if (role !== 'leader') return false;
    if (ready) this.#readyTerm = term;
    return term === this.#readyTerm;
  }

  /** Whether this node lost its leader so recently that an election is probably in progress. */
  get isElectionLikely(): boolean {
    const { leader, term } = this.#group.status();
    const now = performance.now();
    if (leader !== undefined) this.#leaderless = undefined;
    else if (this.#leaderless?.term !== term) this.#leaderless = { term, sinceMs: now };
    return this.#leaderless !== undefined && now - this.#leaderless.sinceMs < ELECTION_MS_MAX;
  }

  /** Calls `callback` when the leader changes or is confirmed, or when the retry delay has passed. */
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
    timer.unref(); // the connections of the waiting clients keep the process alive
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
