import { assert } from '../../../src/core/assert.ts';
import { type ClockStep, EntryType, decodeNoOp } from '../../../src/core/entries.ts';
import type { Proposed } from '../../../src/core/leader.ts';
import { type NodeId, logIndex, logTime } from '../../../src/core/numbers.ts';
import { Raft } from '../../../src/core/raft.ts';
import type {
  ConfirmedRead,
  DifferingClock,
  ReadyWrite,
  RefusedRead,
} from '../../../src/core/ready.ts';
import type { Rpc } from '../../../src/core/rpc.ts';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.ts';
import type { CoreNetwork } from './core-network.ts';
import { CoreSnapshots } from './core-snapshots.ts';
import type { DurableImage } from './durable-image.ts';

interface CoreNodeStart {
  readonly id: NodeId;
  readonly disk: DurableImage;
  readonly wallOffsetMs: number;
}

/** One core with a simulated disk and a minimal driver. */
export class CoreNode {
  readonly id: NodeId;
  readonly disk: DurableImage;
  core: Raft;
  running = true;
  /**
   * The value that `Random` returns, from 0 to 1. Lower means a shorter timeout, and by default lower IDs time out
   * first.
   */
  luck: number;
  wallOffsetMs: number;
  /** Reads that the core has confirmed. */
  readonly reads: ConfirmedRead[] = [];
  /** Reads that the core accepted and later rejected. */
  readonly refusedReads: RefusedRead[] = [];
  /** Peers whose bulk stream the core asked to reopen. */
  readonly reopened: NodeId[] = [];
  /** Each report of skewed clocks. */
  readonly clockJumps: number[] = [];
  readonly differingClocks: (readonly DifferingClock[])[] = [];
  /** Commands that the state machine has applied. */
  commands: string[] = [];
  /** Payloads of the no-op entries applied since startup. */
  noOps: (number | ClockStep)[] = [];
  snapshots: CoreSnapshots;
  /** Whether applying is paused. */
  applyHeld = false;
  /** If set, the result of each disk read for a peer waits here until the test calls it. */
  heldLoads: (() => void)[] | undefined;
  readonly #network: CoreNetwork;
  #writes: ReadyWrite[] = [];
  #diskHeld = false;
  #paused = false;
  #inbox: Rpc[] = [];

  constructor(network: CoreNetwork, { id, disk, wallOffsetMs }: CoreNodeStart) {
    this.#network = network;
    this.snapshots = new CoreSnapshots(disk);
    this.id = id;
    this.disk = disk;
    this.wallOffsetMs = wallOffsetMs;
    this.luck = id / 10;
    this.core = this.#start();
  }

  /** Terms of the uncompacted entries, in order. */
  get terms(): readonly number[] {
    const { compacted, last } = this.core;
    return Array.from(
      { length: last - compacted },
      (_, i) => this.core.termAt(logIndex(compacted + i + 1)) ?? Number.NaN,
    );
  }

  /** Writes that were issued and are not durable yet. */
  get writes(): readonly ReadyWrite[] {
    return this.#writes;
  }

  propose(...commands: string[]): Proposed {
    const proposed = this.core.propose(commands.map((command) => Buffer.from(command)));
    this.act();
    return proposed;
  }

  read(id: number, isPassive = false): ReturnType<Raft['read']> {
    const refusal = this.core.read(id, isPassive);
    this.act();
    return refusal;
  }

  receive(rpc: Rpc): void {
    if (!this.running) return;
    if (this.#paused) {
      this.#inbox.push(rpc);
      return;
    }
    this.core.step(rpc, this.#network.nowMs);
    this.act();
  }

  tick(): void {
    if (!this.running || this.#paused) return;
    const monotonicMs = this.#network.nowMs;
    this.core.tick({ monotonicMs, wallMs: this.#network.wallMs(this.wallOffsetMs) });
    this.snapshots.tick(this.core, monotonicMs);
    this.act();
  }

  /** Processes `Ready` output until there is none left. */
  act(): void {
    while (this.running && !this.#paused) {
      const ready = this.core.ready();
      const { messages, write, loads } = ready;
      this.reopened.push(...ready.reopen);
      if (ready.clockJumpMs !== undefined) this.clockJumps.push(ready.clockJumpMs);
      if (ready.differingClocks !== undefined) this.differingClocks.push(ready.differingClocks);
      for (const rpc of messages) this.#network.send(rpc);
      if (write !== undefined) this.#writes.push(write);
      this.reads.push(...ready.reads);
      this.refusedReads.push(...ready.readRefusals);
      this.snapshots.act(this.core, ready, this.#network.nowMs);
      for (const { peer, from, maxBytes } of loads) {
        const batches = this.disk.read(from, maxBytes);
        const finish = (): void => this.core.loaded(peer, batches);
        if (this.heldLoads === undefined) finish();
        else this.heldLoads.push(finish);
      }
      this.#apply();
      const persisted = !this.#diskHeld && this.#persistAll();
      this.snapshots.persisted(this.core, (commands) => (this.commands = [...commands]));
      const { snapshots, snapshotRpcs } = ready;
      const asked = messages.length + loads.length + snapshots.length + snapshotRpcs.length;
      this.#network.observe(this, write);
      if (asked === 0 && write === undefined && !persisted) return;
    }
  }

  /** Flushes the applied state and compacts the log up to `through`, but not beyond the store. */
  compact(through: number): void {
    this.disk.store = { index: this.core.applied, commands: [...this.commands] };
    const mark = this.core.markAt(logIndex(through));
    this.disk.compact({ ...mark, at: logTime(through) });
    this.core.compactedThrough(mark.index);
    this.act();
  }

  /** From now on writes become durable only by `persist`. */
  holdDisk(): void {
    this.#diskHeld = true;
  }

  /** Makes the oldest `count` writes durable. Without a count, completes all writes and releases the disk. */
  persist(count = Infinity): void {
    if (count === Infinity) this.#diskHeld = false;
    for (let i = 0; i < count && this.#writes.length > 0; i += 1) this.#persistOne();
    this.act();
  }

  /** Pauses the process, so that it neither receives RPCs nor ticks. */
  pause(): void {
    this.#paused = true;
  }

  /** Resumes the process. It handles queued RPCs before it ticks. */
  resume(): void {
    this.#paused = false;
    for (const rpc of this.#inbox.splice(0)) this.core.step(rpc, this.#network.nowMs);
    this.tick();
  }

  /** Crashes the process, losing all writes that are not durable. */
  crash(): void {
    this.running = false;
    this.#writes = [];
    this.#inbox = [];
  }

  restart(): void {
    this.crash();
    this.running = true;
    this.#diskHeld = false;
    this.disk.received = undefined;
    this.snapshots = new CoreSnapshots(this.disk);
    this.core = this.#start();
    this.act();
  }

  #start(): Raft {
    const { id } = this;
    const monotonicMs = this.#network.nowMs;
    this.commands = [...this.disk.store.commands];
    this.noOps = [];
    return new Raft({
      settings: {
        ...DEFAULT_SETTINGS,
        commitNoticeMs: 0,
        ...this.#network.settings,
        id,
        groupId: 1,
      },
      random: { next: () => this.luck },
      hardState: this.disk.hardState,
      log: this.disk.shape,
      applied: this.disk.store.index,
      configurations: this.disk.configurations,
      now: { monotonicMs, wallMs: this.#network.wallMs(this.wallOffsetMs) },
    });
  }

  #persistAll(): boolean {
    if (this.#writes.length === 0) return false;
    while (this.#writes.length > 0) this.#persistOne();
    return true;
  }

  #persistOne(): void {
    const write = this.#writes.shift();
    assert(write !== undefined, 'there is a write to make durable');
    this.disk.write(write);
    this.core.persisted(write.token);
  }

  #apply(): void {
    if (this.applyHeld || this.core.installing !== undefined) return;
    while (this.core.applied < this.core.committed) {
      const index = logIndex(this.core.applied + 1);
      const batch = this.core.entriesFrom(index, 1)?.[0] ?? this.disk.read(index, 1)[0];
      assert(batch !== undefined, 'a committed entry is in memory or on disk');
      const { type, payload } = batch.entry(index);
      if (type === EntryType.command) this.commands.push(payload.toString());
      if (type === EntryType.noOp) this.noOps.push(decodeNoOp(payload));
      this.core.appliedThrough(index);
    }
  }
}
