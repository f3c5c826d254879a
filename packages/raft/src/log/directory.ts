// The files in a log directory, including the spare segment that is kept for reuse.
import type { Disk, DiskFile, OpenMode } from '../ports.ts';
import { codeOf } from './errors.ts';

const SEGMENT_NAME = /^(\d{12})\.log$/;

/**
 * An old segment file that is kept for reuse. The old frames in the file cannot be mistaken for new frames, because
 * each segment marks its frames with a different random salt.
 */
export const SPARE = 'spare';
export const SPARE_TEMP = 'spare.tmp';
export const SEGMENT_TEMP = 'segment.tmp';
/** A zero-filled file that is deleted to free space when the disk is full. */
export const BALLAST = 'ballast';
export const BALLAST_TEMP = 'ballast.tmp';

export const segmentName = (segment: number): string => `${String(segment).padStart(12, '0')}.log`;

/** Parses the number from a segment's file name. Returns `undefined` for other files. */
function segmentNumber(name: string): number | undefined {
  const digits = SEGMENT_NAME.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export interface DirectoryContents {
  /** Segment numbers in ascending order. */
  readonly segments: number[];
  readonly spare: boolean;
  readonly ballast: boolean;
}

/** The directory that contains a log. A segment file gets its final name only after its header is durable. */
export class LogDirectory {
  readonly disk: Disk;
  readonly path: string;

  constructor(disk: Disk, path: string) {
    this.disk = disk;
    this.path = path;
  }

  file(name: string): string {
    return `${this.path}/${name}`;
  }

  async contents(): Promise<DirectoryContents> {
    const names = await this.disk.list(this.path);
    const segments = names.map(segmentNumber).filter((number) => number !== undefined);
    return {
      segments: segments.toSorted((a, b) => a - b),
      spare: names.includes(SPARE),
      ballast: names.includes(BALLAST),
    };
  }

  /** Deletes a file if it exists. Resolves to whether the file existed. */
  async discard(name: string): Promise<boolean> {
    try {
      await this.disk.unlink(this.file(name));
      return true;
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error;
      return false;
    }
  }

  rename(from: string, to: string): Promise<void> {
    return this.disk.rename(this.file(from), this.file(to));
  }

  /** Durably renames a temporary file to its final segment name. */
  async name(temp: string, segment: number): Promise<void> {
    await this.rename(temp, segmentName(segment));
    await this.disk.syncDirectory(this.path);
  }

  /** Opens a file, passes it to `use`, and closes it afterward. */
  async withFile<T>(name: string, mode: OpenMode, use: (file: DiskFile) => Promise<T>): Promise<T> {
    const file = await this.disk.open(this.file(name), mode);
    try {
      return await use(file);
    } finally {
      await file.close();
    }
  }
}

/** Describes the `SEGMENT_TEMP` file that is about to become a segment. */
interface Prepared {
  /** File size, or 0 for a new file. */
  readonly bytes: number;
  /** True for a new file, and false for a recycled one. */
  readonly zeroFilled: boolean;
}

/** Keeps one compacted segment file for reuse, because its disk blocks are already allocated. */
export class SpareSegment {
  readonly #directory: LogDirectory;
  readonly #segmentBytes: number;
  #bytes = 0;

  constructor(directory: LogDirectory, segmentBytes: number) {
    this.#directory = directory;
    this.#segmentBytes = segmentBytes;
  }

  /** Size of the spare segment, or 0 if there is none. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Looks for a spare segment that already existed at startup, and keeps the segment if it has a suitable size. */
  async find(): Promise<void> {
    const { spare } = await this.#directory.contents();
    if (!spare) return;
    const bytes = await this.#directory.withFile(SPARE, 'read', (file) => file.size());
    if (this.#isSuitable(bytes)) this.#bytes = bytes;
    else await this.#directory.discard(SPARE);
  }

  /** Keeps a compacted segment as the spare. If this returns false, the caller must delete the file. */
  async offer(file: string, bytes: number): Promise<boolean> {
    if (!this.#isSuitable(bytes) || this.#bytes > 0) return false;
    try {
      await this.#directory.rename(file, SPARE);
    } catch {
      return false;
    }
    this.#bytes = bytes;
    return true;
  }

  /**
   * Creates `SEGMENT_TEMP`, reusing the spare segment if there is one. The caller must rename the file before calling
   * this again.
   */
  async take(): Promise<Prepared> {
    const bytes = this.#bytes;
    if (bytes > 0) {
      await this.#directory.rename(SPARE, SEGMENT_TEMP);
      // Reset only after the rename, so that a concurrent `offer` cannot overwrite the file.
      this.#bytes = 0;
      return { bytes, zeroFilled: false };
    }
    await this.#directory.discard(SEGMENT_TEMP);
    await this.#directory.withFile(SEGMENT_TEMP, 'create', async () => undefined);
    return { bytes, zeroFilled: true };
  }

  /**
   * Checks whether a file is within 50% of the segment size. A smaller file is not worth keeping. A recycled file never
   * shrinks, so a larger one would hold its extra space forever.
   */
  #isSuitable(bytes: number): boolean {
    return Math.abs(bytes - this.#segmentBytes) <= this.#segmentBytes / 2;
  }
}
