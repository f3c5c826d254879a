// Notices that the disk runs full before a write fails.
import type { Timers } from '../ports.ts';
import type { Flusher } from './flusher.ts';
import type { DiskSpaceFound } from './group.ts';
import type { NodeContext } from './options.ts';

/** What the spare segment and the ballast do not cover: a flush of the store, a snapshot that comes in, others' files. */
const RESERVE_BYTES = 67_108_864;

/** Free space is asked for this often: at 100 MB/s a disk takes half of the least reserve in that time. */
const POLL_MS = 500;

/** Hysteresis: room counts as back only with some to spare. */
const enoughAgainBytes = (reserveBytes: number): number => reserveBytes * 1.25;

interface DiskSpaceWatchOptions {
  /** Asks for the free bytes on the disk of the data directory. */
  readonly freeBytes: () => Promise<number>;
  readonly timers: Timers;
  /** With less room than this, commands that grow the state are refused. */
  readonly reserveBytes: number;
  /**
   * Bytes that log and store can each write without growing: prepared segments and free pages. The smaller figure
   * counts, since a command goes into both.
   */
  readonly ownBytes: () => number;
  /** Called first with the first answer, then at each change. */
  readonly onChange: (found: DiskSpaceFound) => void;
}

/**
 * Polls for disk space. Reusable space in the node's own files counts as room: a store never shrinks, so a disk that
 * was full once would otherwise stay full for ever.
 */
export class DiskSpaceWatch {
  readonly #options: DiskSpaceWatchOptions;
  #room: boolean | undefined;
  #freeBytes: number | undefined;
  #cancel: (() => void) | undefined;
  #stopped = false;

  constructor(options: DiskSpaceWatchOptions) {
    this.#options = options;
  }

  /** Bytes free when it was last asked. */
  get freeBytes(): number | undefined {
    return this.#freeBytes;
  }

  /** Whether there is room for commands that grow the state, as far as is known. */
  get hasRoom(): boolean {
    return this.#room !== false;
  }

  /** Whether the disk itself had room for something new when it was last asked, as far as is known. */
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
    const { freeBytes: ask, timers } = this.#options;
    // Without an answer, assume that there is room; a failed write is handled elsewhere.
    const freeBytes = await ask().catch(() => undefined);
    if (freeBytes !== undefined && !this.#stopped) this.#found(freeBytes);
    if (!this.#stopped) this.#cancel = timers.after(POLL_MS, () => void this.#poll());
  }

  #found(freeBytes: number): void {
    const { reserveBytes, ownBytes, onChange } = this.#options;
    this.#freeBytes = freeBytes;
    const roomBytes = freeBytes + ownBytes();
    const room =
      roomBytes >= (this.#room === false ? enoughAgainBytes(reserveBytes) : reserveBytes);
    if (room === this.#room) return;
    this.#room = room;
    onChange({ room, freeBytes, roomBytes });
  }
}

/** Watches the disk of a node, and tells its core and its host when room runs out or comes back. */
export function watchDiskSpace(
  { core, log, machine, timers, emit }: NodeContext,
  flusher: Flusher,
  reserveBytes = RESERVE_BYTES,
): DiskSpaceWatch {
  return new DiskSpaceWatch({
    freeBytes: () => log.freeBytes(),
    timers,
    reserveBytes,
    // A store that could not flush cannot use its free pages: they are too scattered.
    ownBytes: () => (flusher.lacksRoom ? 0 : Math.min(log.preparedBytes, machine.reusableBytes)),
    onChange: (found) => {
      core.setRoom(found.room);
      if (found.room) void log.prepareBallast();
      emit({ kind: 'room-changed', ...found });
    },
  });
}
