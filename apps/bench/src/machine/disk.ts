import { constants, readFileSync, readdirSync, statSync } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { mean, type Row, sum } from '../figures.ts';
import { stopwatch } from '../waiting.ts';
import { type Reading, watchUsage } from './usage.ts';

/** The file is written round and round, like a segment of the log; its blocks exist before it is measured. */
const FILE_BYTES = 4 * 1024 * 1024;

/** Absent on Windows. `as` because Node's types know only the systems that have it. */
const dataSync = constants.O_DSYNC as number | undefined;

/** How writes are made durable here, in words. */
export const SYNC_MODE = dataSync === undefined ? 'write + fdatasync' : 'O_DSYNC';

/** How long each durable write took, in ms. They follow one another, as in the log, until a limit is reached. */
export async function timeWrites(
  directory: string,
  writeBytes: number,
  { writesMax, msMax }: { writesMax: number; msMax: number },
): Promise<number[]> {
  const path = join(directory, `disk-${writeBytes}`);
  const file = await open(path, constants.O_CREAT | constants.O_WRONLY | (dataSync ?? 0));
  try {
    await file.write(Buffer.alloc(FILE_BYTES), 0, FILE_BYTES, 0);
    await file.sync();
    const bytes = Buffer.alloc(writeBytes, 'r');
    const tookMs: number[] = [];
    const elapsedMs = stopwatch();
    while (tookMs.length < writesMax && elapsedMs() < msMax) {
      const writeMs = stopwatch();
      await file.write(bytes, 0, writeBytes, (tookMs.length * writeBytes) % FILE_BYTES);
      if (dataSync === undefined) await file.datasync();
      tookMs.push(writeMs());
    }
    return tookMs;
  } finally {
    await file.close();
    await rm(path);
  }
}

/** The files below a folder, without those that are removed meanwhile. */
export function listFiles(directory: string) {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
    const stats = statSync(join(directory, name), { throwIfNoEntry: false });
    return stats?.isFile() ? [{ name, stats }] : [];
  });
}

/** The state of the queue, one that is being received, and its lock file. */
const STORE_FILE = /^state-.*\.mdb(?:-lock)?$/;

const BLOCK_BYTES = 512;

/** The size of a node's data. The store's files have holes, so their blocks take less than their length. */
export function measureData(directory: string) {
  const files = listFiles(directory);
  const store = files.filter(({ name }) => STORE_FILE.test(name));
  const storeBytes = sum(store.map(({ stats }) => stats.size));
  return {
    logBytes: sum(files.map(({ stats }) => stats.size)) - storeBytes,
    storeBytes,
    storeAllocatedBytes: sum(store.map(({ stats }) => stats.blocks * BLOCK_BYTES)),
  };
}

/**
 * Bytes that the device of a folder has written so far, for anybody; `undefined` where Linux does not tell. What the kernel
 * counts for a process may be more: a small write counts as the whole piece of the page cache that it lies in.
 */
export function deviceWrittenBytes(directory: string): number | undefined {
  const { dev } = statSync(directory, { bigint: true });
  const major = (dev >> 8n) & 0xfffn;
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xfff00n);
  try {
    const fields = readFileSync(`/sys/dev/block/${major}:${minor}/stat`, 'utf8').trim().split(/ +/);
    return Number(fields[6]) * BLOCK_BYTES;
  } catch {
    return undefined;
  }
}

/** The bytes that each process wrote to disk while messages were published, and while they were consumed. */
interface Written {
  publishedBytes: number;
  publishing: number[];
  consuming: number[];
}

/** Charges disk writes to the work that began last, because servers go on writing after it has ended. */
export class WriteMeter {
  readonly #pids: readonly number[];
  #written: Written = { publishedBytes: 0, publishing: [], consuming: [] };
  #work: 'publishing' | 'consuming' | undefined;
  #read: () => Reading;

  constructor(pids: readonly number[]) {
    this.#pids = pids;
    this.#read = watchUsage(pids);
  }

  /** Without `work`, what follows is not counted. */
  begin(work?: 'publishing' | 'consuming'): void {
    const sums = this.#work === undefined ? [] : this.#written[this.#work];
    for (const [index, { diskWriteBytes }] of this.#read().processes.entries()) {
      sums[index] = (sums[index] ?? 0) + diskWriteBytes;
    }
    this.#read = watchUsage(this.#pids);
    this.#work = work;
  }

  published(bytes: number): void {
    this.#written.publishedBytes += bytes;
  }

  /** Everything since the last call. */
  take(): Written {
    this.begin();
    const written = this.#written;
    this.#written = { publishedBytes: 0, publishing: [], consuming: [] };
    return written;
  }
}

/** One row, or none if nothing was published. `deviceBytes`: what the device wrote meanwhile, if no other system ran. */
export function writtenRows(title: string, written: Written, deviceBytes?: number): Row[] {
  const { publishedBytes, publishing, consuming } = written;
  if (publishedBytes === 0) return [];
  const byNode = publishing.map((bytes, node) => (bytes + (consuming[node] ?? 0)) / publishedBytes);
  const row = {
    'written to disk per node and byte published': title,
    'in all': mean(byNode),
    publish: mean(publishing) / publishedBytes,
    consume: mean(consuming) / publishedBytes,
    'by node': byNode,
  };
  if (deviceBytes === undefined) return [row];
  return [{ ...row, 'by the device': deviceBytes / byNode.length / publishedBytes }];
}
