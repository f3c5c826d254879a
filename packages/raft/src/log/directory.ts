// The files in a log's directory, and the spare segment that is kept for reuse.
import type { Disk, DiskFile, OpenMode } from '../ports.ts';
import { codeOf } from './errors.ts';

const SEGMENT_NAME = /^(\d{12})\.log$/;

/** A prepared segment that is not in use. Its content means nothing: frames of its next use have another salt. */
export const SPARE = 'spare';
export const SPARE_TEMP = 'spare.tmp';
export const SEGMENT_TEMP = 'segment.tmp';
/** Zeros that hold room on the disk until something needs it. */
export const BALLAST = 'ballast';
export const BALLAST_TEMP = 'ballast.tmp';

export const segmentName = (segment: number): string => `${String(segment).padStart(12, '0')}.log`;

/** The number in a segment's file name; `undefined` for other files. */
function segmentNumber(name: string): number | undefined {
  const digits = SEGMENT_NAME.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export interface DirectoryContents {
  /** Their numbers, rising. */
  readonly segments: number[];
  readonly spare: boolean;
  readonly ballast: boolean;
}

/** The directory that a log lives in. A segment's file gets its name only when its head is durable in it. */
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

  /** Removes a file; none there is fine. Resolves to whether one was. */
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

  /** Gives a file its segment's name, durably. */
  async name(temp: string, segment: number): Promise<void> {
    await this.rename(temp, segmentName(segment));
    await this.disk.syncDirectory(this.path);
  }

  /** Runs `use` with the open file and closes it. */
  async withFile<T>(name: string, mode: OpenMode, use: (file: DiskFile) => Promise<T>): Promise<T> {
    const file = await this.disk.open(this.file(name), mode);
    try {
      return await use(file);
    } finally {
      await file.close();
    }
  }
}

/** What the file `SEGMENT_TEMP` is, which is ready to become a segment. */
interface Prepared {
  /** Size of the file; 0 for a new one. */
  readonly bytes: number;
  /** Nothing was ever written in it. */
  readonly zeroFilled: boolean;
}

/** Keeps one segment that the log no longer needs, to be used again: its blocks are there. */
export class SpareSegment {
  readonly #directory: LogDirectory;
  /** A smaller file is not worth keeping. */
  readonly #bytesMin: number;
  #bytes = 0;

  constructor(directory: LogDirectory, bytesMin: number) {
    this.#directory = directory;
    this.#bytesMin = bytesMin;
  }

  /** Size of the spare; 0 when there is none. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Finds the spare of an earlier boot. */
  async find(): Promise<void> {
    const { spare } = await this.#directory.contents();
    if (!spare) return;
    const bytes = await this.#directory.withFile(SPARE, 'read', (file) => file.size());
    if (bytes >= this.#bytesMin) this.#bytes = bytes;
    else await this.#directory.discard(SPARE);
  }

  /** Takes over a segment that the log no longer needs. False: it is not wanted, and still there. */
  async offer(file: string, bytes: number): Promise<boolean> {
    if (bytes < this.#bytesMin || this.#bytes > 0) return false;
    try {
      await this.#directory.rename(file, SPARE);
    } catch {
      return false;
    }
    this.#bytes = bytes;
    return true;
  }

  /** Makes `SEGMENT_TEMP` the spare or a new file, the caller's to rename before the next call. */
  async take(): Promise<Prepared> {
    const bytes = this.#bytes;
    if (bytes > 0) {
      await this.#directory.rename(SPARE, SEGMENT_TEMP);
      // Only now: the next spare gets the same name.
      this.#bytes = 0;
      return { bytes, zeroFilled: false };
    }
    await this.#directory.discard(SEGMENT_TEMP);
    await this.#directory.withFile(SEGMENT_TEMP, 'create', async () => undefined);
    return { bytes, zeroFilled: true };
  }
}
