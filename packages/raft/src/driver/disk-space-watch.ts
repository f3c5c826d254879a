// Detects low disk space before writes start to fail.
import type { Timers } from '../ports.ts';
import type { Flusher } from './flusher.ts';
import type { DiskSpaceStatus } from './group.ts';
import type { NodeContext } from './options.ts';

/**
 * Default amount of disk space to keep free for store flushes, incoming snapshots and other programs' files. This is
 * separate from the space that the spare segment and the ballast file reserve.
 */
const RESERVE_BYTES = 67_108_864;

/**
 * Interval between checks of free space. Even at 100 MB/s, the data written between two checks fits in the default
 * reserve.
 */
const POLL_MS = 500;

/**
 * Returns how much space must be available before disk space stops counting as low. The threshold is 25% above the
 * reserve, so that the status does not flap.
 */
const recoveryThresholdBytes = (reserveBytes: number): number => reserveBytes * 1.25;

interface DiskSpaceWatchOptions {
  /** Measures the free space on the data directory's disk. */
  readonly freeBytes: () => Promise<number>;
  readonly timers: Timers;
  /** Commands that grow the state are rejected when less space than this is available. */
  readonly reserveBytes: number;
  /**
   * Returns the space that can be reused inside the node's files. This is the smaller of the log's preallocated space
   * and the store's free pages, because a command is written to both.
   */
  readonly ownBytes: () => number;
  /** Called after the first measurement, and whenever space runs low or recovers. */
  readonly onChange: (found: DiskSpaceStatus) => void;
}

/**
 * Polls the available disk space, which includes reusable space inside the node's files. That space has to count
 * because deleting data does not shrink the store's file. Otherwise, a disk that filled up could count as full forever.
 */
export class DiskSpaceWatch {
  readonly #options: DiskSpaceWatchOptions;
  #hasSpace: boolean | undefined;
  #freeBytes: number | undefined;
  #cancel: (() => void) | undefined;
  #stopped = false;

  constructor(options: DiskSpaceWatchOptions) {
    this.#options = options;
  }

  /** Free space at the last measurement. */
  get freeBytes(): number | undefined {
    return this.#freeBytes;
  }

  /** Whether there is enough space for commands that grow the state. True before the first measurement. */
  get hasSpace(): boolean {
    return this.#hasSpace !== false;
  }

  /**
   * Whether the disk has at least `reserveBytes` free, not counting reusable space inside the node's files. True before
   * the first measurement.
   */
  get isReserveFree(): boolean {
    return (this.#freeBytes ?? Infinity) >= this.#options.reserveBytes;
  }

  start(): void {
    void this.#poll();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel?.();
  }

  async #poll(): Promise<void> {
    const { freeBytes: measure, timers } = this.#options;
    // If the measurement fails, keep the previous state. Failed writes are handled elsewhere.
    const freeBytes = await measure().catch(() => undefined);
    if (freeBytes !== undefined && !this.#stopped) this.#update(freeBytes);
    if (!this.#stopped) this.#cancel = timers.after(POLL_MS, () => void this.#poll());
  }

  #update(freeBytes: number): void {
    const { reserveBytes, ownBytes, onChange } = this.#options;
    this.#freeBytes = freeBytes;
    const roomBytes = freeBytes + ownBytes();
    const room =
      roomBytes >= (this.#hasSpace === false ? recoveryThresholdBytes(reserveBytes) : reserveBytes);
    if (room === this.#hasSpace) return;
    this.#hasSpace = room;
    onChange({ room, freeBytes, roomBytes });
  }
}

/** Creates a monitor that notifies the core and the application when disk space runs low or recovers. */
export function watchDiskSpace(
  { core, log, machine, timers, emit }: NodeContext,
  flusher: Flusher,
  reserveBytes = RESERVE_BYTES,
): DiskSpaceWatch {
  return new DiskSpaceWatch({
    freeBytes: () => log.freeBytes(),
    timers,
    reserveBytes,
    // If the last flush ran out of space, the store's free pages are too fragmented to use.
    ownBytes: () => (flusher.hitDiskFull ? 0 : Math.min(log.preparedBytes, machine.reusableBytes)),
    onChange: (found) => {
      core.setRoom(found.room);
      if (found.room) void log.prepareBallast();
      emit({ kind: 'room-changed', ...found });
    },
  });
}
