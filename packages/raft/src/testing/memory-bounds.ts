import { type LogIndex, type NodeId, logIndex } from '../core/numbers.ts';
import type { Raft } from '../core/raft.ts';
import type { Rpc } from '../core/rpc.ts';
import { DEFAULT_SETTINGS, SLOW_PEER_APPENDS_MAX, type Settings } from '../core/settings.ts';
import { ENTRIES_MAX } from '../driver/applier.ts';
import type { GroupGauges } from '../driver/group.ts';
import { DEFAULT_FLUSH_LIMITS, type FlushLimits } from '../driver/options.ts';
import { QUEUED_BYTES_MAX } from '../transport/outgoing-stream.ts';
import { FRAME_BYTES_MAX } from '../transport/rpc-codec.ts';
import { violated } from './safety-violated.ts';

/** The memory limits that the nodes were configured with. */
export interface MemoryLimits extends Pick<
  Settings,
  | 'appendBytesMax'
  | 'appendsInFlightMax'
  | 'inflightBytesMax'
  | 'learnerWindow'
  | 'uncommittedBytesMax'
  | 'windowBytes'
> {
  readonly dirtyBytesMax: FlushLimits['dirtyBytesMax'];
}

/** Each of the two streams to a peer can exceed its queue limit by one frame. */
const STREAMS_BYTES_MAX = QUEUED_BYTES_MAX.bulk + QUEUED_BYTES_MAX.control + 2 * FRAME_BYTES_MAX;

/** A leader's pending bytes and indexes after the previous step. */
interface Pending {
  bytes: number;
  committed: LogIndex;
  durable: LogIndex;
}

/** Checks each node's memory use against its configured limits. */
export class MemoryBounds {
  readonly #limits: MemoryLimits;
  readonly #pending = new WeakMap<Raft, Pending>();
  /** Number of consecutive commands that each node has applied while its unflushed changes exceeded `dirtyBytesMax`. */
  readonly #appliedFull = new Map<NodeId, number>();
  /** For each leader and peer, the heartbeat round that the peer had answered when an append last fit in the window. */
  readonly #fitInRound = new Map<string, number>();

  constructor(limits: Partial<MemoryLimits> = {}) {
    const { dirtyBytesMax } = DEFAULT_FLUSH_LIMITS;
    this.#limits = { ...DEFAULT_SETTINGS, dirtyBytesMax, ...limits };
  }

  /**
   * Checks a node after each simulation step. A leader may exceed its limit on pending bytes by one batch. While the
   * leader is over the limit, it must not accept more proposals until some entries are committed or become durable.
   */
  observe(core: Raft): void {
    const { pendingBytes: bytes, committed, durable } = core;
    const before = this.#pending.get(core);
    if (before === undefined) {
      this.#pending.set(core, { bytes, committed, durable });
      return;
    }
    const hasSettled = committed !== before.committed || durable !== before.durable;
    if (bytes > before.bytes && !hasSettled && before.bytes >= this.#limits.uncommittedBytesMax) {
      violated(`memory: leader ${core.id} accepts proposals with ${before.bytes} bytes pending`);
    }
    before.bytes = bytes;
    before.committed = committed;
    before.durable = durable;
  }

  /**
   * Checks a node's memory use when it sends an RPC. At that point, the node has already evicted as many entries from
   * memory as it can.
   */
  sent(rpc: Rpc, core: Raft): void {
    this.#requireWindow(core);
    if (rpc.kind === 'append-entries' && rpc.batches.length > 0) this.#requireInflights(rpc, core);
  }

  /** Checks a node's unflushed bytes before it applies a command. */
  applying(id: NodeId, dirtyBytes: number): void {
    const { dirtyBytesMax } = this.#limits;
    const applied = dirtyBytes < dirtyBytesMax ? 0 : (this.#appliedFull.get(id) ?? 0) + 1;
    this.#appliedFull.set(id, applied);
    // The applier checks the limit only when it yields to the event loop, so it may apply up to `ENTRIES_MAX` more
    // entries.
    if (applied > ENTRIES_MAX) {
      violated(`memory: node ${id} applied ${applied} commands with ${dirtyBytes} dirty bytes`);
    }
  }

  /** Checks a node's gauges. Called only occasionally, because gauges are expensive to compute. */
  gauged(id: NodeId, { last, applied, proposalsWaiting, peers }: GroupGauges): void {
    // Check only leaders, because a deposed leader may not have completed its proposals yet. Only a leader has peers in
    // its gauges.
    if (peers.length > 0 && proposalsWaiting > last - applied) {
      violated(
        `memory: node ${id} has ${proposalsWaiting} pending proposals for only ${last - applied} entries`,
      );
    }
    for (const { id: peer, queuedBytes } of peers) {
      if (queuedBytes <= STREAMS_BYTES_MAX) continue;
      violated(`memory: node ${id} has ${queuedBytes} bytes queued for node ${peer}`);
    }
  }

  /** Resets a node's counters after a restart. */
  opened(id: NodeId): void {
    this.#appliedFull.delete(id);
  }

  /**
   * Checks that the applied, durable entries in memory stay within `windowBytes`. Batches are evicted whole, so the
   * total may exceed the limit by one partly applied batch. Such a batch has several entries, and is therefore no
   * larger than `appendBytesMax`.
   */
  #requireWindow(core: Raft): void {
    const { windowBytes, appendBytesMax } = this.#limits;
    const held = core.windowBytes;
    if (held <= windowBytes + appendBytesMax) return;
    const through = Math.min(core.applied, core.durable);
    const later = core.entriesFrom(logIndex(through + 1), Number.POSITIVE_INFINITY);
    const laterBytes = later?.reduce((sum, { byteLength }) => sum + byteLength, 0) ?? 0;
    if (later !== undefined && held - laterBytes > appendBytesMax) {
      violated(`memory: node ${core.id} holds ${held - laterBytes} bytes that it could release`);
    }
  }

  #requireInflights({ to, batches }: Rpc & { kind: 'append-entries' }, core: Raft): void {
    const { appendBytesMax, learnerWindow = this.#limits } = this.#limits;
    const isLearner = core.configuration.learners.includes(to);
    const { appendsInFlightMax, inflightBytesMax } = isLearner ? learnerWindow : this.#limits;
    const [first] = batches;
    const last = batches.at(-1);
    const bytes = batches.reduce((sum, { byteLength }) => sum + byteLength, 0);
    if (bytes > appendBytesMax && first?.first !== last?.last) {
      violated(`memory: leader ${core.id} sends ${bytes} bytes in one append`);
    }
    const peer = core.peers().find(({ id }) => id === to);
    if (peer === undefined) return;
    const { inflightAppends: appends, inflightBytes, answeredRound } = peer;
    const link = `${core.id} to ${to}`;
    if (appends <= appendsInFlightMax) this.#fitInRound.set(link, answeredRound);
    // Only a peer that answers heartbeats while its window is full can be slow.
    const maybeSlow = answeredRound > (this.#fitInRound.get(link) ?? 0);
    const appendsMax = maybeSlow ? SLOW_PEER_APPENDS_MAX : appendsInFlightMax;
    // An append larger than the byte limit is allowed if it is the only one in flight.
    if (appends > appendsMax || (appends > 1 && inflightBytes > inflightBytesMax)) {
      violated(`memory: leader ${core.id} has ${appends} appends in flight to node ${to}`);
    }
  }
}
