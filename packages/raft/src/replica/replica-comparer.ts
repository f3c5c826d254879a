// Finds nodes whose machines have had different outcomes, and stops those that differ from a majority.
import type { NodeId } from '../core/numbers.ts';
import { isQuorum } from '../core/quorum.ts';
import type { AppliedState } from '../core/rpc.ts';
import type { PeerGauges } from '../driver/group.ts';
import type { RaftNode } from '../driver/raft-node.ts';
import type { Timers } from '../ports.ts';
import type { DivergedEvent } from './api.ts';
import type { Divergence, SendCall } from './calls.ts';
import { type MachineAdapter, RESTART_ENTRY } from './machine-adapter.ts';
import { NO_HASH } from './outcome-history.ts';
import { RaftError } from './raft-error.ts';

/** Interval between comparisons. It covers several heartbeats, so each comparison sees new replies. */
const PERIOD_MS = 250;

export interface ComparerOptions {
  readonly node: RaftNode<void>;
  readonly adapter: MachineAdapter;
  readonly timers: Timers;
  readonly send: SendCall;
  readonly onEvent: (event: DivergedEvent) => void;
}

/**
 * Compares the leader's outcome hash with the hashes in its peers' heartbeat replies. The leader sends its finding to
 * the peers instead of logging it, so that a node which replays its log with a corrected machine is not stopped again.
 */
export class ReplicaComparer {
  readonly #options: ComparerOptions;
  /** The peers that differ from this leader, each with the index at which the difference was first seen. */
  #differing: ReadonlyMap<NodeId, number> = new Map();
  #isRestarting = false;
  #lastReported = '';
  /** The peers that have not yet replied to the last finding. */
  readonly #sending = new Map<NodeId, Promise<unknown>>();
  #cancel: () => void;

  constructor(options: ComparerOptions) {
    this.#options = options;
    this.#cancel = options.timers.after(PERIOD_MS, () => this.#tick());
  }

  /** Resolves when the peers have received the last finding, or have timed out. */
  async stop(): Promise<void> {
    this.#cancel();
    await Promise.all(this.#sending.values());
  }

  /**
   * Restarts all hashes at a common entry if a node has none, because it has loaded a snapshot of an older release. The
   * leader calls this before it proposes a batch, so that the batch is compared.
   */
  restartIfNeeded(): void {
    const { node, adapter } = this.#options;
    const { outcomes } = adapter;
    if (this.#isRestarting) return;
    const peers = this.#livePeers();
    // A peer that has not reported yet is at index 0. A peer that is before `since` has yet to apply that restart.
    const since = Math.max(1, outcomes.current?.since ?? 0);
    const isNeeded =
      outcomes.current === undefined ||
      peers.some(({ reached }) => reached.hash === NO_HASH && reached.index >= since);
    // A restart would erase a difference.
    if (!isNeeded || peers.some(({ reached }) => outcomes.matches(reached) === false)) return;
    this.#isRestarting = true;
    node.propose(Buffer.from(RESTART_ENTRY), () => (this.#isRestarting = false));
  }

  /** Reports a leader's finding, and stops this node if it differs from a majority. */
  receive({ index, nodes, hasMajority, state }: Divergence): void {
    const { node, adapter, onEvent } = this.#options;
    const event: DivergedEvent = { kind: 'replicas-diverged', index, nodes, hasMajority };
    const key = JSON.stringify(event);
    if (key !== this.#lastReported) onEvent(event);
    this.#lastReported = key;
    const id = node.identity.nodeId;
    // This node may have restarted with a corrected machine since it reported `state`.
    if (!hasMajority || !nodes.includes(id) || adapter.outcomes.matches(state) !== true) return;
    const message = `Node ${id} has diverged: at or before log entry ${index}, machine.apply() had a different outcome than on a majority of nodes. Restart this node with the same deterministic machine as the others. If the error returns, remove this node and join a new node with an empty directory.`;
    adapter.fail(new RaftError('diverged', message));
  }

  #tick(): void {
    this.#cancel = this.#options.timers.after(PERIOD_MS, () => this.#tick());
    const { outcomes } = this.#options.adapter;
    const peers = this.#livePeers();
    const earlier = this.#differing;
    this.#differing = new Map(
      peers
        .filter(({ reached }) => outcomes.matches(reached) === false)
        .map(({ id, reached }) => {
          const firstSeen = earlier.get(id) ?? -1;
          return [id, firstSeen > (outcomes.current?.since ?? 0) ? firstSeen : reached.index];
        }),
    );
    if (this.#differing.size === 0) return;
    const finding = this.#judge(peers);
    // The replies that form a majority may be a heartbeat away.
    if (!finding.hasMajority && earlier.size === 0) return;
    for (const { id, reached } of peers) this.#send(id, { ...finding, state: reached });
    this.receive({ ...finding, state: outcomes.reached });
  }

  #judge(peers: readonly PeerGauges[]): Omit<Divergence, 'state'> {
    const { node, adapter } = this.#options;
    const { id: self, configuration } = node.status();
    const differing = this.#differing;
    const index = Math.max(...differing.values());
    // A peer that has not applied the entry at `index` could still diverge.
    const agrees = (state: AppliedState): boolean =>
      state.index >= index && adapter.outcomes.matches(state) === true;
    const same = new Set([
      self,
      ...peers.filter((each) => agrees(each.reached)).map(({ id }) => id),
    ]);
    if (isQuorum(configuration, (id) => same.has(id)))
      return { index, nodes: [...differing.keys()], hasMajority: true };
    if (isQuorum(configuration, (id) => differing.has(id)))
      return { index, nodes: [self], hasMajority: true };
    const nodes = [self, ...differing.keys()].toSorted((a, b) => a - b);
    return { index, nodes, hasMajority: false };
  }

  #send(to: NodeId, divergence: Divergence): void {
    const { node, send } = this.#options;
    const address = node.status().members.find(({ id }) => id === to)?.address;
    if (address === undefined || this.#sending.has(to)) return;
    const { clusterId } = node.identity;
    const sent = send(address, { kind: 'diverged', clusterId, ...divergence });
    this.#sending.set(
      to,
      sent.then(() => this.#sending.delete(to)),
    );
  }

  /** Returns no peers unless this node is the leader. */
  #livePeers(): PeerGauges[] {
    return this.#options.node.admin.gauges().peers.filter(({ live }) => live);
  }
}
