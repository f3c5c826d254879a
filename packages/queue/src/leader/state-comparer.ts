import type {
  AppliedState,
  Group,
  GroupStatus,
  LogIndex,
  LogTime,
  NodeId,
  PeerGauges,
} from '@rrmq/raft';
import { isQuorum } from '@rrmq/raft/internal';
import { encodeCommand } from '../commands/command.ts';
import { StateDiverged } from '../commands/compare-states.ts';
import type { QueueResult } from '../results/result.ts';

/** Interval between state comparisons while new entries are being applied. */
const PERIOD_MS = 1_000;

interface StateComparerOptions {
  readonly group: Pick<Group<QueueResult>, 'propose' | 'logTime' | 'watchProgress'> & {
    status(): Pick<GroupStatus, 'id' | 'configuration'>;
  };
  readonly admin: {
    gauges(): { readonly peers: readonly Pick<PeerGauges, 'id' | 'live' | 'reached'>[] };
  };
  readonly queue: {
    readonly reached: AppliedState;
    /** Returns the state hash after an entry, or `undefined` if the hash is not available. */
    stateHashAt(index: LogIndex): number | undefined;
  };
  /** Called at most once, when the leader's state differs from the state on a majority of nodes. The node must then exit. */
  readonly onOdd: (error: StateDiverged) => void;
  /**
   * Called when the nodes disagree and no majority of nodes is both reachable and in agreement. It is then unclear
   * which nodes are wrong.
   */
  readonly onDoubt: (others: readonly NodeId[]) => void;
}

/**
 * Compares the leader's state hash with the hashes of its peers, and assumes that the majority is correct. If the
 * leader agrees with the majority, the leader writes the hash to the log, which makes the diverged nodes exit.
 * Otherwise, the leader itself exits. Nothing is written to the log while all nodes agree.
 */
export class StateComparer {
  readonly #options: StateComparerOptions;
  /** The time and applied index of the last comparison. */
  #last: { readonly at: LogTime; readonly index: LogIndex } | undefined;
  /** The peers whose state differs, each with the log index at which the difference was first seen. */
  #divergedPeers: ReadonlyMap<NodeId, LogIndex> = new Map();
  #hasReportedUndecided = false;
  #proposed = false;
  #endWatch: (() => void) | undefined;

  constructor(options: StateComparerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#endWatch ??= this.#options.group.watchProgress(() => this.#compareIfDue());
  }

  stop(): void {
    this.#endWatch?.();
    this.#endWatch = undefined;
  }

  #compareIfDue(): void {
    const { group, queue } = this.#options;
    const at = group.logTime();
    if (at === undefined) {
      this.#last = undefined;
      return;
    }
    const { index } = queue.reached;
    this.#last ??= { at, index };
    if (at - this.#last.at < PERIOD_MS || index === this.#last.index) return;
    this.#last = { at, index };
    this.#compare();
  }

  #compare(): void {
    const { group, admin, onOdd } = this.#options;
    const live = admin.gauges().peers.filter((peer) => peer.live);
    const others = this.#findDiverged(live);
    const isFirstSighting = this.#divergedPeers.size === 0;
    this.#divergedPeers = others;
    if (others.size === 0) {
      this.#hasReportedUndecided = false;
      return;
    }
    // Count only the peers that have applied the entry at `since`. The other peers could still diverge when they apply
    // that entry.
    const since = Math.max(...others.values());
    const agreeing = live.filter(
      ({ reached }) => reached.index >= since && this.#matchesOwnHash(reached),
    );
    const { id, configuration } = group.status();
    const same = new Set([id, ...agreeing.map((peer) => peer.id)]);
    if (isQuorum(configuration, (voter) => same.has(voter))) this.#proposeHash();
    else if (isQuorum(configuration, (voter) => others.has(voter))) {
      this.stop();
      onOdd(
        new StateDiverged(
          `the state of this leader differs from the majority after entry ${since}`,
        ),
      );
    } else if (!isFirstSighting) this.#reportUndecided([...others.keys()]);
  }

  #findDiverged(
    peers: readonly Pick<PeerGauges, 'id' | 'reached'>[],
  ): ReadonlyMap<NodeId, LogIndex> {
    const others = new Map<NodeId, LogIndex>();
    for (const { id, reached } of peers) {
      if (this.#matchesOwnHash(reached) !== false) continue;
      others.set(id, this.#divergedPeers.get(id) ?? reached.index);
    }
    return others;
  }

  /** Returns whether a peer's hash matches this node's, or `undefined` if this node has no hash for that index. */
  #matchesOwnHash({ index, hash }: AppliedState): boolean | undefined {
    const own = this.#options.queue.stateHashAt(index);
    return own === undefined ? undefined : own === hash;
  }

  #proposeHash(): void {
    if (this.#proposed) return;
    this.#proposed = true;
    const { group, queue } = this.#options;
    const command = encodeCommand({ kind: 'compare-states', ...queue.reached });
    group.propose(command, () => (this.#proposed = false), 'shrinks');
  }

  #reportUndecided(others: readonly NodeId[]): void {
    if (this.#hasReportedUndecided) return;
    this.#hasReportedUndecided = true;
    this.#options.onDoubt(others);
  }
}
