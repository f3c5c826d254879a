// The inside of a simulated disk: operations in flight, directories, file contents, and what a crash leaves of each.
import type { Random } from '../ports.ts';

/** What a disk is asked to do, seen by the `delay` hook. Reads are `read`, `list`, `size` and `freeBytes`. */
export type DiskOperationKind =
  | 'makeDirectory'
  | 'list'
  | 'open'
  | 'rename'
  | 'unlink'
  | 'syncDirectory'
  | 'freeBytes'
  | 'lock'
  | 'size'
  | 'read'
  | 'write'
  | 'sync'
  | 'close';

export interface DiskOperation {
  readonly kind: DiskOperationKind;
  readonly path: string;
  /** Bytes read or written; 0 for other operations. */
  readonly bytes: number;
}

export interface SimDiskOptions {
  /** Decides what survives a crash. */
  readonly random: Random;
  /** Called as an operation begins, which ends after the promise that comes back; default: at once. */
  readonly delay?: (operation: DiskOperation) => Promise<void> | void;
  /** Called as a write in `append` mode begins; the function that comes back is called when it is durable, if ever. */
  readonly appended?: (bytes: Uint8Array) => () => void;
  /** Called when none of the disk's users took durable bytes away or put others there: files or the whole disk. */
  readonly tampered?: () => void;
}

/** An operation whose promise has not resolved yet. A crash may find it done, undone, or (a write) torn. */
interface InFlight {
  /** Lets the operation happen as a crash may: wholly, partly or not at all. */
  readonly crash: () => void;
}

/** How an operation happens, fails, and is cut by a crash (default: as it happens). */
export interface Steps<T> {
  readonly act: () => T;
  readonly fail?: () => void;
  readonly crash?: () => void;
}

/** What all users of a simulated disk share: its directories, its faults and what is in flight. */
export class SimStore {
  readonly directories = new Map<string, SimDirectory>();
  readonly locks = new Set<string>();
  capacityBytes = Infinity;
  readonly #random: Random;
  readonly #delay: (operation: DiskOperation) => Promise<void> | void;
  /** See `SimDiskOptions`. */
  readonly appended: (bytes: Uint8Array) => () => void;
  readonly tampered: () => void;
  readonly #inFlight = new Set<InFlight>();
  readonly #failures = new Map<DiskOperationKind, string>();
  #lives = 0;

  constructor({
    random,
    delay = () => undefined,
    appended = () => () => undefined,
    tampered = () => undefined,
  }: SimDiskOptions) {
    this.appended = appended;
    this.tampered = tampered;
    this.#random = random;
    this.#delay = delay;
  }

  /** Counts the crashes and kills: an operation of an earlier life never ends. */
  get lives(): number {
    return this.#lives;
  }

  crash(): void {
    this.kill();
    for (const directory of this.directories.values()) directory.crash(this.#random);
  }

  kill(): void {
    for (const operation of this.#inFlight) operation.crash();
    this.#lives += 1;
    this.#inFlight.clear();
    this.locks.clear();
    this.#failures.clear();
  }

  failNext(kind: DiskOperationKind, code: string): void {
    this.#failures.set(kind, code);
  }

  failNever(): void {
    this.#failures.clear();
  }

  /** Waits as the hook says, then acts; never ends when the life that it belongs to is over. */
  async operate<T>(life: number, operation: DiskOperation, steps: Steps<T>): Promise<T> {
    if (life !== this.#lives) return never();
    const { act, fail, crash = act } = steps;
    const inFlight = { crash: () => this.#maybe(crash) };
    this.#inFlight.add(inFlight);
    const delayed = this.#delay(operation);
    if (delayed !== undefined) await delayed;
    if (life !== this.#lives) return never();
    this.#inFlight.delete(inFlight);
    const code = this.#failures.get(operation.kind);
    if (code === undefined) return act();
    this.#failures.delete(operation.kind);
    fail?.();
    throw diskError(code, operation.path);
  }

  get usedBytes(): number {
    return [...this.directories.values()].reduce((sum, { usedBytes }) => sum + usedBytes, 0);
  }

  /** Fails when the disk has no room for so much more. */
  requireRoom(bytes: number, path: string): void {
    if (bytes <= 0 || this.capacityBytes === Infinity) return;
    if (this.usedBytes + bytes > this.capacityBytes) throw diskError('ENOSPC', path);
  }

  directory(path: string): SimDirectory {
    return this.directories.get(path) ?? missing(path);
  }

  parent(path: string): SimDirectory {
    return this.directory(directoryOf(path));
  }

  inode(path: string): SimInode {
    return this.parent(path).get(nameOf(path)) ?? missing(path);
  }

  #maybe(act: () => unknown): void {
    if (this.#random.next() < 0.5) return;
    try {
      act();
    } catch {
      // What would have failed has not happened.
    }
  }
}

export const directoryOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));
export const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

/**
 * An error without a stack, which costs more than the operation: many are expected, such as those of files that are
 * missing.
 */
export function diskError(code: string, path: string): Error {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  const error = new Error(`${code}: ${path} (simulated)`);
  Error.stackTraceLimit = stackTraceLimit;
  return Object.assign(error, { code, path });
}

export function missing(path: string): never {
  throw diskError('ENOENT', path);
}

async function never(): Promise<never> {
  return new Promise<never>(() => undefined);
}

type Names = Map<string, SimInode>;

/** The names in a simulated directory, as programs see them and as they would survive. */
export class SimDirectory {
  #seen: Names = new Map();
  #durable: Names = new Map();
  /** Changes that are not synced, in order. */
  #changes: ((names: Names) => void)[] = [];

  names(): string[] {
    return [...this.#seen.keys()].toSorted();
  }

  get usedBytes(): number {
    return [...this.#seen.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get(name: string): SimInode | undefined {
    return this.#seen.get(name);
  }

  set(name: string, inode: SimInode): void {
    this.#change((names) => names.set(name, inode));
  }

  /** `false` when there is no `from`. An existing `to` is replaced. */
  rename(from: string, to: string): boolean {
    const inode = this.#seen.get(from);
    if (inode === undefined) return false;
    this.#change((names) => {
      names.delete(from);
      names.set(to, inode);
    });
    return true;
  }

  unlink(name: string): boolean {
    if (!this.#seen.has(name)) return false;
    this.#change((names) => names.delete(name));
    return true;
  }

  sync(): void {
    this.#durable = new Map(this.#seen);
    this.#changes = [];
  }

  /** Takes a name away as if it had never been. */
  lose(name: string): void {
    this.sync();
    this.#seen.delete(name);
    this.#durable.delete(name);
  }

  /** Keeps the durable names and the first few changes, as a journal does, and tears the files. */
  crash(random: Random): void {
    const kept = Math.floor(random.next() * (this.#changes.length + 1));
    for (const change of this.#changes.slice(0, kept)) change(this.#durable);
    this.#changes = [];
    this.#seen = new Map(this.#durable);
    for (const inode of this.#seen.values()) inode.crash(random);
  }

  #change(change: (names: Names) => void): void {
    change(this.#seen);
    this.#changes.push(change);
  }
}

/** The unit that survives a crash whole or not at all. */
const SECTOR_BYTES = 512;

/** The content of a simulated file, as programs see it and as it would survive. */
export class SimInode {
  #seen = Buffer.alloc(0);
  #durable = Buffer.alloc(0);
  #bytes = 0;
  #durableBytes = 0;
  /** Numbers of the sectors that differ, or may, between the two and that a crash may keep. */
  readonly #dirty = new Set<number>();

  get bytes(): number {
    return this.#bytes;
  }

  contents(): Buffer {
    return Buffer.from(this.#seen.subarray(0, this.#bytes));
  }

  read(target: Uint8Array, position: number): number {
    const end = Math.min(this.#bytes, position + target.length);
    if (end <= position) return 0;
    target.set(this.#seen.subarray(position, end));
    return end - position;
  }

  write(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    this.#seen = grown(this.#seen, end);
    this.#seen.set(bytes, position);
    this.#bytes = Math.max(this.#bytes, end);
    for (let sector = sectorOf(position); sector * SECTOR_BYTES < end; sector += 1) {
      this.#dirty.add(sector);
    }
  }

  /** Makes a range durable. */
  persist(position: number, bytes: number): void {
    const end = position + bytes;
    this.#durable = grown(this.#durable, end);
    this.#seen.copy(this.#durable, position, position, end);
    this.#durableBytes = Math.max(this.#durableBytes, end);
    for (let sector = sectorOf(position); sector * SECTOR_BYTES < end; sector += 1) {
      this.#dirty.delete(sector);
    }
  }

  sync(): void {
    for (const sector of this.#dirty) this.#keep(sector);
    this.#dirty.clear();
    this.#durableBytes = this.#bytes;
  }

  /** A write or sync failed: what is dirty counts as clean from now on and never survives. */
  forget(): void {
    this.#dirty.clear();
  }

  /** Any subset of the dirty sectors survives. */
  crash(random: Random): void {
    const share = random.next();
    for (const sector of this.#dirty) if (random.next() < share) this.#keep(sector);
    this.#dirty.clear();
    this.#seen = Buffer.from(this.#durable);
    this.#bytes = this.#durableBytes;
  }

  flipBit(offset: number, bit: number): void {
    for (const image of [this.#seen, this.#durable]) {
      if (offset < image.length) image[offset] = (image[offset] ?? 0) ^ (1 << bit);
    }
  }

  truncate(bytes: number): void {
    this.#seen.fill(0, bytes);
    this.#durable.fill(0, bytes);
    this.#bytes = Math.min(this.#bytes, bytes);
    this.#durableBytes = Math.min(this.#durableBytes, bytes);
  }

  #keep(sector: number): void {
    const start = sector * SECTOR_BYTES;
    const end = Math.min(start + SECTOR_BYTES, this.#bytes);
    if (end <= start) return;
    this.#durable = grown(this.#durable, end);
    this.#seen.copy(this.#durable, start, start, end);
    this.#durableBytes = Math.max(this.#durableBytes, end);
  }
}

const sectorOf = (position: number): number => Math.floor(position / SECTOR_BYTES);

/** The buffer, or a larger one with the same content. */
function grown(buffer: Buffer<ArrayBuffer>, bytes: number): Buffer<ArrayBuffer> {
  if (bytes <= buffer.length) return buffer;
  const larger = Buffer.alloc(Math.max(bytes, buffer.length * 2));
  buffer.copy(larger);
  return larger;
}
