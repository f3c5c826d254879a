// Receives one snapshot from the leader.
import { AssertionFailed } from '../core/assert.ts';
import type { Incarnation, NodeId } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import type { SnapshotMark } from '../core/ready.ts';
import type { InstallSnapshot, SnapshotMetadata } from '../core/rpc.ts';
import type { SnapshotSink, StateMachine } from '../ports.ts';
import type { NodeContext } from './options.ts';

/**
 * Maximum number of chunks queued for writing, unless they fit in `windowBytes`. By default, the leader keeps only two
 * chunks in flight. Chunks beyond the limit are dropped, and the leader resends them later.
 */
const WAITING_MAX = 4;

interface SnapshotReceiverOptions extends Pick<NodeContext, 'timers' | 'schedule' | 'emit'> {
  readonly core: Pick<Raft, 'replyToChunk' | 'restore' | 'committed'>;
  readonly machine: Pick<StateMachine<unknown>, 'receive'>;
  /** Time without a chunk after which a partial snapshot is deleted. */
  readonly timeoutMs: number;
  /** Size of the chunks that the leader may have in flight to a learner. */
  readonly windowBytes?: number | undefined;
  /** Returns whether a large frame from the peer is still arriving. */
  readonly isTransferring: (peer: NodeId) => boolean;
  /** Returns the current generation of the store. */
  readonly generation: () => number;
  /** Returns whether there is enough free disk space to start receiving a snapshot. */
  readonly hasRoom: () => boolean;
}

/** A snapshot being received. */
interface Incoming {
  readonly from: NodeId;
  /** The sender's incarnation. Transfer IDs restart with each incarnation. */
  readonly senderIncarnation: Incarnation;
  readonly metadata: SnapshotMetadata;
  readonly sink: SnapshotSink;
  /** Number of the next expected chunk. */
  next: number;
}

/**
 * Writes a leader's snapshot, chunk by chunk, into a new generation of the store. Once the snapshot is complete and
 * durable, `Raft.restore` records in the log that this generation is now current.
 */
export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #incoming: Incoming | undefined;
  #waiting: InstallSnapshot[] = [];
  #working: Promise<void> | undefined;
  /** Set after the last chunk has arrived. The reply to that chunk is sent when the snapshot has been installed. */
  #completing: { readonly incoming: Incoming; readonly rpc: InstallSnapshot } | undefined;
  #cancelTimeout: (() => void) | undefined;
  #stopped = false;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  received(rpc: InstallSnapshot): void {
    if (this.#stopped) return;
    if (this.#completing !== undefined) {
      this.#replyWhileCompleting(rpc, this.#completing.incoming);
    } else if (this.#mayQueue(rpc)) {
      this.#waiting.push(rpc);
      this.#working ??= this.#work();
    }
  }

  #mayQueue({ data }: InstallSnapshot): boolean {
    if (this.#waiting.length < WAITING_MAX) return true;
    const { windowBytes = 0 } = this.#options;
    const waitingBytes = this.#waiting.reduce((sum, rpc) => sum + rpc.data.length, 0);
    return data.length > 0 && waitingBytes < windowBytes;
  }

  /** Replies to the last chunk after the snapshot has been installed. */
  installed(): void {
    const rpc = this.#completing?.rpc;
    this.#completing = undefined;
    if (rpc !== undefined) this.#reply(rpc, 'installed', rpc.chunk + 1);
  }

  /** Replies to status requests while a large snapshot is being verified, so that the leader does not time out. */
  #replyWhileCompleting(rpc: InstallSnapshot, incoming: Incoming): void {
    if (rpc.data.length === 0 && belongsTo(rpc, incoming)) this.#reply(rpc, 'more', incoming.next);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#cancelTimeout?.();
    this.#waiting = [];
    await this.#working;
  }

  async #work(): Promise<void> {
    for (let rpc = this.#waiting.shift(); rpc !== undefined; rpc = this.#waiting.shift()) {
      try {
        await this.#take(rpc);
      } catch (error) {
        // An assertion failure is a local bug, not a bad chunk.
        if (error instanceof AssertionFailed) throw error;
        await this.#giveUp(rpc, error);
      }
    }
    this.#working = undefined;
  }

  async #take(rpc: InstallSnapshot): Promise<void> {
    const { core } = this.#options;
    if (this.#stopped || this.#completing !== undefined) return;
    if (rpc.snapshot.index <= core.committed) {
      // This node has already committed every entry in the snapshot.
      await this.#discard();
      this.#reply(rpc, 'installed', rpc.chunk + 1);
      return;
    }
    if (this.#isEarlier(rpc)) return;
    const incoming = await this.#incomingOf(rpc);
    this.#watch();
    if (rpc.data.length > 0 && rpc.chunk === incoming.next) {
      await incoming.sink.write(rpc.data);
      incoming.next += 1;
      if (rpc.last) {
        this.#completing = { incoming, rpc };
        await this.#complete(rpc, incoming);
        return;
      }
    }
    this.#reply(rpc, 'more', incoming.next);
  }

  /** Checks whether an RPC belongs to a transfer that its sender has replaced with a newer one. */
  #isEarlier({ from, incarnation, snapshot }: InstallSnapshot): boolean {
    const incoming = this.#incoming;
    if (incoming?.from !== from || incoming.senderIncarnation !== incarnation) return false;
    return snapshot.id < incoming.metadata.id;
  }

  /**
   * Returns the transfer that the RPC belongs to. If the RPC is not part of the current transfer, discards that
   * transfer and starts a new one.
   */
  async #incomingOf(rpc: InstallSnapshot): Promise<Incoming> {
    const { from, incarnation: senderIncarnation, snapshot } = rpc;
    const before = this.#incoming;
    if (before !== undefined && belongsTo(rpc, before)) return before;
    await this.#discard();
    const { machine, generation, hasRoom, emit } = this.#options;
    if (!hasRoom()) throw new Error('Not enough free disk space to receive a snapshot.');
    const sink = await machine.receive(generation() + 1);
    this.#incoming = { from, senderIncarnation, metadata: snapshot, sink, next: 0 };
    emit({ kind: 'snapshot-receiving', peer: from, index: snapshot.index });
    return this.#incoming;
  }

  async #complete(rpc: InstallSnapshot, { metadata, sink }: Incoming): Promise<void> {
    const { core, generation, schedule } = this.#options;
    const { index, at } = await sink.finish();
    if (index !== metadata.index || at !== metadata.at) {
      throw new Error(
        `The snapshot ends at entry ${index}, but the leader announced entry ${metadata.index}.`,
      );
    }
    this.#cancelTimeout?.();
    if (this.#stopped) return;
    const mark: SnapshotMark = {
      index,
      term: metadata.term,
      at,
      configuration: { index: metadata.configurationIndex, payload: metadata.configuration },
      generation: generation() + 1,
    };
    if (core.restore(mark)) {
      this.#incoming = undefined;
    } else {
      this.#completing = undefined;
      await this.#discard();
      this.#reply(rpc, 'installed', rpc.chunk + 1);
    }
    schedule();
  }

  #reply(rpc: InstallSnapshot, status: 'more' | 'installed' | 'refused', next: number): void {
    this.#options.core.replyToChunk(rpc, status, next);
    this.#options.schedule();
  }

  /**
   * Aborts the transfer after a corrupt chunk or a disk error. The current state is unchanged, and the leader retries
   * later.
   */
  async #giveUp(rpc: InstallSnapshot, error: unknown): Promise<void> {
    const { index } = rpc.snapshot;
    this.#options.emit({ kind: 'snapshot-refused', peer: rpc.from, index, reason: String(error) });
    this.#waiting = [];
    this.#completing = undefined;
    await this.#discard();
    if (!this.#stopped) this.#reply(rpc, 'refused', 0);
  }

  async #discard(): Promise<void> {
    const incoming = this.#incoming;
    this.#incoming = undefined;
    this.#cancelTimeout?.();
    // If this fails, the next startup deletes the partial snapshot.
    await incoming?.sink.abort().catch(() => undefined);
  }

  #watch(): void {
    const { timers, timeoutMs, isTransferring } = this.#options;
    this.#cancelTimeout?.();
    if (this.#stopped) return;
    this.#cancelTimeout = timers.after(timeoutMs, () => {
      // A chunk is still being written, so do not discard the snapshot yet. Restart the timeout in case the sender is
      // gone by the time the write finishes.
      if (this.#working !== undefined) return this.#watch();
      if (this.#incoming !== undefined && isTransferring(this.#incoming.from)) return this.#watch();
      this.#working = this.#discard().then(() => this.#work());
    });
  }
}

const belongsTo = (
  { from, incarnation, snapshot }: InstallSnapshot,
  { from: sender, senderIncarnation, metadata }: Incoming,
): boolean => from === sender && incarnation === senderIncarnation && snapshot.id === metadata.id;
