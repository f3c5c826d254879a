import { assert } from '../core/assert.ts';
import { type LogIndex, type NodeId, logIndex, lowest } from '../core/numbers.ts';
import type { Ready, SnapshotMark } from '../core/ready.ts';
import type { SnapshotMetadata } from '../core/rpc.ts';
import type { MachineSnapshot } from '../ports.ts';
import type { Transport } from '../transport/transport.ts';
import type { DiskSpaceWatch } from './disk-space-watch.ts';
import type { NodeContext } from './options.ts';
import { SnapshotReceiver } from './snapshot-receiver.ts';
import { SnapshotTransfer } from './snapshot-transfer.ts';

/** Timeout for a snapshot transfer that makes no progress. The timeout applies to both the sender and the receiver. */
const TRANSFER_TIMEOUT_MS = 10_000;

/**
 * Maximum number of concurrent snapshot transfers. Each one holds a view of the store open, and competes with client
 * traffic for disk and network bandwidth.
 */
const TRANSFERS_MAX = 2;

/** A transfer counts as a repeated attempt if the previous transfer to the same peer ended less than this long ago. */
const REPEAT_WITHIN_MS = 600_000;

interface SnapshotsContext extends NodeContext {
  readonly transport: Transport;
  readonly diskSpace: DiskSpaceWatch;
  /** Called after the state machine has switched to a received snapshot. */
  readonly onAdopted: (mark: SnapshotMark) => void;
}

/** Manages a node's outgoing and incoming snapshot transfers, and switches the state machine to received snapshots. */
export class Snapshots {
  readonly #node: SnapshotsContext;
  readonly #receiver: SnapshotReceiver;
  readonly #transfers = new Map<NodeId, SnapshotTransfer>();
  readonly #views = new Set<MachineSnapshot>();
  /** The latest transfer to each peer that received one recently. */
  readonly #attempts = new Map<NodeId, { readonly attempt: number; readonly endedAtMs: number }>();
  #lastId = 0;
  #generation: number;
  #adopting: Promise<void> | undefined;

  constructor(node: SnapshotsContext) {
    this.#node = node;
    this.#generation = node.log.recovered.mark?.generation ?? 1;
    this.#receiver = new SnapshotReceiver({
      ...node,
      timeoutMs: TRANSFER_TIMEOUT_MS,
      windowBytes: node.settings.learnerWindow?.inflightBytesMax,
      isTransferring: (peer) => node.transport.isTransferring(peer),
      generation: () => this.#generation,
      hasRoom: () => node.diskSpace.isReserveFree,
    });
  }

  /** The current generation of the store. */
  get generation(): number {
    return this.#generation;
  }

  /**
   * Entries after this index are still needed by a lagging peer, a snapshot transfer or a backup. The log retains those
   * entries if possible.
   */
  get neededAfter(): LogIndex | undefined {
    const { neededAfter } = this.#node.core;
    // Every transfer holds a view, so no views means no transfers.
    if (this.#views.size === 0) return neededAfter;
    const sent = Array.from(this.#transfers.values(), ({ index }) => index);
    const viewed = lowest(Array.from(this.#views, ({ neededFrom }) => neededFrom));
    return lowest([neededAfter, ...sent, viewed === undefined ? undefined : logIndex(viewed - 1)]);
  }

  /**
   * Opens a view of the store for a snapshot transfer or a backup. The log retains the entries that the view needs
   * until the view is closed.
   */
  openView(): MachineSnapshot {
    const view = this.#node.machine.openSnapshot();
    this.#views.add(view);
    return {
      index: view.index,
      at: view.at,
      neededFrom: view.neededFrom,
      chunks: () => view.chunks(),
      close: () => {
        this.#views.delete(view);
        view.close();
      },
    };
  }

  handle({ snapshots, snapshotRpcs }: Ready): void {
    for (const peer of snapshots) this.#sendTo(peer);
    for (const rpc of snapshotRpcs) {
      const transfer = this.#transfers.get(rpc.from);
      if (rpc.kind === 'install-snapshot') this.#receiver.received(rpc);
      else if (transfer?.id === rpc.snapshotId) transfer.received(rpc);
    }
  }

  /** Resumes a transfer after a reconnect, since chunks in flight may have been lost. */
  connected(peer: NodeId): void {
    this.#transfers.get(peer)?.ask();
  }

  /** Switches to a received snapshot. The mark for that snapshot must already be durable in the log. */
  adopt(mark: SnapshotMark): void {
    assert(mark.generation === this.#generation + 1, 'generations must be adopted in sequence');
    this.#adopting = this.#adopt(mark);
  }

  stopSending(why: string): void {
    for (const transfer of this.#transfers.values()) transfer.abort(why);
  }

  async stop(): Promise<void> {
    this.stopSending('this node is shutting down');
    await this.#receiver.stop();
    await this.#adopting;
  }

  #sendTo(peer: NodeId): void {
    const { core, emit } = this.#node;
    const earlier = this.#transfers.get(peer);
    this.#transfers.delete(peer);
    earlier?.abort('a newer snapshot replaced this one');
    if (this.#transfers.size >= TRANSFERS_MAX) {
      core.snapshotEnded(peer, { kind: 'failed' });
      return;
    }
    const attempt = this.#nextAttempt(peer);
    const transfer = this.#newTransfer(peer, this.openView(), attempt);
    this.#transfers.set(peer, transfer);
    emit({ kind: 'snapshot-sending', peer, index: transfer.index, attempt });
    transfer.start();
  }

  #nextAttempt(peer: NodeId): number {
    const nowMs = this.#node.clock.monotonicMs();
    for (const [id, { endedAtMs }] of this.#attempts)
      if (nowMs - endedAtMs >= REPEAT_WITHIN_MS) this.#attempts.delete(id);
    return (this.#attempts.get(peer)?.attempt ?? 0) + 1;
  }

  /** Returns the larger window of a learner, or `undefined` for a voter. */
  #windowBytesOf(peer: NodeId): number | undefined {
    const { core, settings } = this.#node;
    const isLearner = core.configuration.learners.includes(peer);
    return isLearner ? settings.learnerWindow?.inflightBytesMax : undefined;
  }

  #newTransfer(peer: NodeId, view: MachineSnapshot, attempt: number): SnapshotTransfer {
    const { core, clock, timers, settings, transport, schedule, emit } = this.#node;
    const { index } = view;
    const transfer = new SnapshotTransfer({
      name: this.#metadataOf(view),
      view,
      timers,
      timeoutMs: TRANSFER_TIMEOUT_MS,
      askAgainMs: 2 * settings.electionTimeoutMaxMs,
      windowBytes: this.#windowBytesOf(peer),
      isArriving: () => transport.isTransferring(peer),
      send: (chunk) => {
        const sent = core.sendChunk(peer, chunk);
        schedule();
        return sent;
      },
      onEnded: (installed, why) => {
        emit({ kind: 'snapshot-sent', peer, index, installed, why });
        this.#attempts.set(peer, { attempt, endedAtMs: clock.monotonicMs() });
        if (this.#transfers.get(peer) !== transfer) return;
        this.#transfers.delete(peer);
        core.snapshotEnded(peer, installed ? { kind: 'installed', index } : { kind: 'failed' });
        schedule();
      },
    });
    return transfer;
  }

  #metadataOf({ index, at }: MachineSnapshot): SnapshotMetadata {
    this.#lastId += 1;
    const { term, configuration } = this.#node.core.markAt(index);
    return {
      id: this.#lastId,
      index,
      term,
      at,
      configuration: configuration.payload,
      configurationIndex: configuration.index,
    };
  }

  async #adopt(mark: SnapshotMark): Promise<void> {
    const { core, machine, onAdopted, schedule, emit, fail } = this.#node;
    try {
      await machine.adopt(mark.generation);
      this.#generation = mark.generation;
      core.restored();
      onAdopted(mark);
      this.#receiver.installed();
      emit({ kind: 'snapshot-installed', index: mark.index });
      schedule();
    } catch (error) {
      fail(error);
    }
  }
}
