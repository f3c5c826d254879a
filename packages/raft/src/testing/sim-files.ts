import type { Random } from '../ports.ts';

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
