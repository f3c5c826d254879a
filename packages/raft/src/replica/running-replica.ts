// Implements `Replica` on top of a `RaftNode`. All I/O goes through ports, so the simulator runs this code too.
import { isVoter } from '../core/configuration.ts';
import type { NodeEvent, ReadOutcome } from '../driver/group.ts';
import type { RaftNodeOptions } from '../driver/options.ts';
import type { Replica, ReplicaStatus } from './api.ts';
import { type Call, RETRY_MS, type Reply, formatAddress, serve } from './calls.ts';
import { Proposer } from './proposer.ts';
import { RaftError, type Reason, abandoned, messageOf } from './raft-error.ts';
import { type ComparerOptions, ReplicaComparer } from './replica-comparer.ts';

/** Maximum time that `stop` waits for pending proposals. It covers one election. */
const DRAIN_MS_MAX = 1_000;

const SEGMENT_BYTES_MAX = 67_108_864;
const SECTOR_BYTES = 512;

const STOPPED: Reason = { code: 'stopped', text: 'This node has stopped.' };
const REMOVED: Reason = {
  code: 'removed',
  text: 'This node was removed from the cluster. Use another node.',
};

/** Returns the driver options for a `MachineAdapter`, which decides through `dirtyBytes` alone when to flush. */
export function driverOptions(
  snapshotAfterBytes: number,
): Pick<
  RaftNodeOptions<void>,
  'timing' | 'flush' | 'segmentBytes' | 'keepLogBytes' | 'ballastBytes' | 'guardsFounding'
> {
  const sectors = Math.ceil(Math.min(snapshotAfterBytes, SEGMENT_BYTES_MAX) / SECTOR_BYTES);
  return {
    // A follower resolves its proposals only when it learns that they are committed.
    timing: { commitNoticeMs: 0 },
    flush: {
      flushBytes: 1,
      flushEntries: Infinity,
      flushLogBytes: Infinity,
      flushAfterMs: Infinity,
      dirtyBytesMax: Infinity,
    },
    segmentBytes: { first: sectors * SECTOR_BYTES, later: sectors * SECTOR_BYTES },
    keepLogBytes: snapshotAfterBytes,
    ballastBytes: 0,
    guardsFounding: true,
  };
}

interface ReplicaParts extends ComparerOptions {
  /** The incarnation from the node's `opened` event. */
  readonly boot: number;
  readonly timeoutMs: number;
  /** Releases the host's resources after the node has stopped, and resolves when the host has reported any failure. */
  readonly close: () => Promise<void>;
}

export class RunningReplica<Command, Result> implements Replica<Command, Result> {
  readonly #parts: ReplicaParts;
  readonly #proposer: Proposer;
  readonly #comparer: ReplicaComparer;
  /** Functions that abandon the pending reads and membership changes. */
  readonly #requests = new Set<(reason: Reason) => void>();
  #stopReason: Reason | undefined;
  #stopping: Promise<void> | undefined;
  #isRemoved = false;
  /** The last connection problem of each peer that has not connected since. */
  readonly #problems = new Map<number, string>();

  constructor(parts: ReplicaParts) {
    const { node, adapter } = parts;
    const { clusterId, instanceId } = node.identity;
    this.#parts = parts;
    this.#proposer = new Proposer({
      ...parts,
      sender: instanceId,
      submit: (batch) => this.#askLeader({ kind: 'propose', clusterId, batch }),
      hasLeader: () => node.status().leader !== undefined,
      hasPassed: (id) => adapter.hasPassed(id),
      timedOut: (lastText) => this.#timedOut(lastText),
    });
    this.#comparer = new ReplicaComparer(parts);
    adapter.listener = this.#proposer;
    this.#updateTurn();
    node.admin.watch((event) => this.#handle(event));
  }

  async propose(command: Command): Promise<Result> {
    this.#requireRunning();
    return this.#proposer.propose(command) as Promise<Result>;
  }

  read(): Promise<void>;
  read<Value>(query: () => Value): Promise<Value>;
  async read(query?: () => unknown): Promise<unknown> {
    await this.#repeat('read', async () => {
      const outcome = await new Promise<ReadOutcome>((resolve) => this.#parts.node.read(resolve));
      if (outcome.kind === 'ready') return { kind: 'done' };
      return { kind: 'retry', text: `The leader did not confirm the read (${outcome.reason}).` };
    });
    return query?.();
  }

  async removeMember(id: number): Promise<void> {
    if (!Number.isInteger(id))
      throw new RaftError(
        'invalid-options',
        'removeMember() takes a node ID, which is an integer.',
      );
    const { clusterId, nodeId: self } = this.#parts.node.identity;
    try {
      await this.#repeat('change', () => this.#askLeader({ kind: 'remove', clusterId, id }));
    } catch (error) {
      // The peers may disconnect this node before the leader's reply arrives.
      if (id !== self || !this.#isRemoved) throw error;
    }
  }

  status(): ReplicaStatus {
    const { id, leader, term, configuration } = this.#parts.node.status();
    const members = configuration.members.map((member) => ({
      id: member.id,
      address: formatAddress(member.address),
      isVoter: isVoter(configuration, member.id),
    }));
    const isActive = this.#stopReason === undefined && !this.#isRemoved;
    return { id, leader: isActive ? leader?.id : undefined, term, members };
  }

  stop(): Promise<void> {
    this.#stopReason ??= STOPPED;
    return (this.#stopping ??= this.#stop());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Serves a call from any node, including this one. */
  serve(call: Call): Promise<Reply> {
    return serve(this.#parts.node, this.#comparer, call);
  }

  /** Rejects all requests at once, because the state can no longer be trusted, and stops the node. */
  fail({ message }: RaftError): void {
    this.#stopReason = { code: 'stopped', text: `This node has failed. ${message}` };
    this.#abandonAll(this.#stopReason);
    // A second error during the shutdown would only hide the first one.
    this.stop().catch(() => undefined);
  }

  async #stop(): Promise<void> {
    const { node, close } = this.#parts;
    const informed = this.#comparer.stop();
    await this.#proposer.drain(DRAIN_MS_MAX);
    this.#abandonAll(STOPPED);
    try {
      await node.handOver();
      await node.stop();
    } catch (cause) {
      const message = `The node did not stop cleanly: ${messageOf(cause)}. Its next start recovers from the log.`;
      throw new RaftError('disk-failed', message, { cause });
    } finally {
      await informed;
      await close();
    }
  }

  #requireRunning(): void {
    const reason = this.#stopReason ?? (this.#isRemoved ? REMOVED : undefined);
    if (reason !== undefined) throw abandoned(reason, false);
  }

  #abandonAll(reason: Reason): void {
    this.#proposer.abandonAll(reason);
    for (const abandon of this.#requests) abandon(reason);
  }

  async #askLeader(call: Call): Promise<Reply> {
    const { node, send } = this.#parts;
    const { id, leader } = node.status();
    if (leader === undefined) return { kind: 'retry', text: 'No leader is known.' };
    return leader.id === id ? this.serve(call) : send(leader.address, call);
  }

  /** Repeats `attempt` until it succeeds, is rejected or times out. */
  #repeat(kind: 'read' | 'change', attempt: () => Promise<Reply>): Promise<void> {
    this.#requireRunning();
    const { timers, timeoutMs } = this.#parts;
    return new Promise((resolve, reject) => {
      let attemptsInDoubt = 0;
      let lastText: string | undefined;
      let cancelRetry: (() => void) | undefined;
      const settle = (reason?: Reason): void => {
        this.#requests.delete(settle);
        cancelTimeout();
        cancelRetry?.();
        if (reason === undefined) resolve();
        else reject(abandoned(reason, kind === 'change' && attemptsInDoubt > 0));
      };
      const run = async (): Promise<void> => {
        attemptsInDoubt += 1;
        const reply = await attempt();
        if (!this.#requests.has(settle)) return;
        if (reply.kind === 'done') return settle();
        if (reply.kind !== 'unknown') attemptsInDoubt -= 1;
        if (reply.kind === 'rejected') return settle(reply);
        lastText = reply.text;
        cancelRetry = timers.after(RETRY_MS, () => void run());
      };
      const cancelTimeout = timers.after(timeoutMs, () => settle(this.#timedOut(lastText)));
      this.#requests.add(settle);
      void run();
    });
  }

  #timedOut(lastText: string | undefined): Reason {
    const { leader, members } = this.status();
    const addresses = members.filter((each) => each.isVoter).map(({ address }) => address);
    const cause =
      leader === undefined
        ? `No leader is known. Check that a majority of ${addresses.join(', ')} are running and reachable.`
        : `The leader is node ${leader}. ${lastText ?? 'It did not respond in time.'}`;
    const lead = `The request timed out after ${this.#parts.timeoutMs} ms.`;
    return { code: 'timeout', text: [lead, cause, ...this.#problems.values()].join(' ') };
  }

  #updateTurn(): void {
    const { node, adapter } = this.#parts;
    const { id, members } = node.status();
    const others = members.filter((member) => member.id !== id);
    const rank = others.filter((member) => member.id < id).length;
    adapter.turn = { rank, members: others.length + 1 };
  }

  #handle(event: NodeEvent): void {
    if (event.kind === 'role-changed') this.#proposer.leaderChanged();
    if (event.kind === 'stream-opened') this.#problems.delete(event.peer);
    if (event.kind === 'configuration-changed') {
      this.#problems.clear();
      this.#updateTurn();
    }
    if (event.kind === 'no-node-there')
      this.#problems.set(event.peer, `Another program has the address of node ${event.peer}.`);
    if (event.kind === 'no-trusted-tls')
      this.#problems.set(event.peer, `Node ${event.peer} is not trusted: ${event.detail}.`);
    if (event.kind !== 'refused-by-peer' && event.kind !== 'welcome-refused') return;
    const { code, text } = event.refusal;
    const problem = `The connection to node ${event.peer} was rejected: ${text}.`;
    this.#problems.set(event.peer, problem + (ADVICE.get(code) ?? ''));
    if (event.kind === 'refused-by-peer' && code === 'removed') {
      this.#isRemoved = true;
      this.#abandonAll(REMOVED);
    }
  }
}

const ADVICE = new Map([
  [
    'cluster',
    ' Founding nodes need identical `peers`, and later nodes need `join: true` and an empty directory.',
  ],
  [
    'instance',
    ' A node that has lost its data must be removed, and must join again with a new ID.',
  ],
]);
