import type { Timers } from '../ports.ts';
import type { Flusher } from './flusher.ts';
import type { DiskSpaceFound } from './group.ts';
import type { NodeContext } from './options.ts';

/** What the spare segment and the ballast do not cover: a flush of the store, a snapshot that comes in, others' files. */
const RESERVE_BYTES = 67_108_864;

/** Free space is asked for this often: at 100 MB/s a disk takes half of the least reserve in that time. */
const LOOK_MS = 500;

/** Room is there again only with something to spare, so that the answer does not flutter. */
const enoughAgainBytes = (reserveBytes: number): number => reserveBytes * 1.25;

interface DiskSpaceWatchOptions {
  /** Asks for the free bytes on the disk of the data directory. */
  readonly freeBytes: () => Promise<number>;
  readonly timers: Timers;
  /** With less room than this, nothing is taken that makes the state grow. */
  readonly reserveBytes: number;
  /**
   * What the log and the store could each take in without more of the disk: segments that are prepared, and what messages
   * that are gone left. Whoever has less of it decides: what is published goes into both.
   */
  readonly ownBytes: () => number;
  /** Called first with the first answer, then at each change. */
  readonly onChange: (found: DiskSpaceFound) => void;
}

/**
 * Meets a full disk ahead of time: tells whether there is room for more, before a write could fail. What the node's own
 * files can take in counts beside what is free: a store never gives back what it took of the disk, and would be full for
 * ever.
 */
export class DiskSpaceWatch {
  readonly #options: DiskSpaceWatchOptions;
  #room: boolean | undefined;
  #freeBytes: number | undefined;
  #callOff: (() => void) | undefined;
  #stopped = false;

  constructor(options: DiskSpaceWatchOptions) {
    this.#options = options;
  }

  /** Bytes free when it was last asked. */
  get freeBytes(): number | undefined {
    return this.#freeBytes;
  }

  /** Whether there is room for what makes the state grow, as far as anybody knows. */
  get hasRoom(): boolean {
    return this.#room !== false;
  }

  /** Whether the disk itself had room for something new when it was last asked, as far as anybody knows. */
  get isReserveFree(): boolean {
    return (this.#freeBytes ?? Infinity) >= this.#options.reserveBytes;
  }

  start(): void {
    void this.#look();
  }

  stop(): void {
    this.#stopped = true;
    this.#callOff?.();
  }

  async #look(): Promise<void> {
    const { freeBytes: ask, timers } = this.#options;
    // A file system that does not tell has room as far as anybody knows; a write that fails is met elsewhere.
    const freeBytes = await ask().catch(() => undefined);
    if (freeBytes !== undefined && !this.#stopped) this.#found(freeBytes);
    if (!this.#stopped) this.#callOff = timers.after(LOOK_MS, () => void this.#look());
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
