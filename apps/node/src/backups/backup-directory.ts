import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import { type BackupLocation, LocationError } from '@rrmq/backups';
import { NodeDisk } from '@rrmq/raft';
import { systemErrorCode } from '../process/node-failure.ts';
import { isMissing } from '../storage/data-directory.ts';
import type { FileProcess } from './file-process.ts';

const MIB = 2 ** 20;

/** A large amount of unsynced data would delay the log's writes to the same disk. */
const SYNC_BYTES = 4 * MIB;

/** Twice the space above the reserve at which the leader starts to delete completed jobs. */
const HEADROOM_BYTES = 256 * MIB;

/** On a larger volume, backups leave this share for jobs, up to a limit. */
const SPARED = { share: 0.1, bytesMax: 2048 * MIB };

const UNFINISHED = '.partial';

/** Windows and some network file systems cannot sync a directory. */
const NO_DIRECTORY_SYNC: ReadonlySet<unknown> = new Set(['EINVAL', 'EISDIR', 'ENOTSUP', 'EPERM']);

interface DataVolume {
  readonly directory: string;
  readonly reserveBytes: number;
}

/** A directory of backups. They contain jobs and tokens, so only their owner may read them. */
export class BackupDirectory implements BackupLocation {
  readonly #path: string;
  readonly #files: FileProcess;
  readonly #data: DataVolume;
  readonly #disk = new NodeDisk();

  constructor(path: string, files: FileProcess, data: DataVolume) {
    this.#path = resolve(path);
    this.#files = files;
    this.#data = data;
  }

  async isInsideDataDirectory(): Promise<boolean> {
    const data = await this.#resolveLinks(resolve(this.#data.directory));
    const path = relative(data, await this.#resolveLinks(this.#path));
    return path.split(sep)[0] !== '..' && !isAbsolute(path);
  }

  async list(start: string): Promise<{ name: string }[]> {
    return (await this.#readNames())
      .filter((name) => name.startsWith(start) && !name.endsWith(UNFINISHED))
      .map((name) => ({ name }));
  }

  async write(name: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    const file = join(this.#path, name);
    const fd = await this.#create(name);
    try {
      let unsyncedBytes = 0;
      for await (const bytes of content) {
        await this.#call('writeFile', fd, bytes);
        unsyncedBytes += bytes.length;
        if (unsyncedBytes < SYNC_BYTES) continue;
        unsyncedBytes = 0;
        await this.#call('fsync', fd);
        await this.#requireRoom();
      }
      await this.#call('fsync', fd);
      await this.#call('close', fd);
      await this.#call('rename', file + UNFINISHED, file);
    } catch (error) {
      await this.remove(name + UNFINISHED).catch(() => undefined);
      throw error;
    }
    await this.#syncDirectory();
  }

  async checkWritable(name: string): Promise<void> {
    await this.#call('close', await this.#create(name));
    await this.remove(name + UNFINISHED);
  }

  async remove(name: string): Promise<void> {
    await this.#call('rm', join(this.#path, name), { force: true });
  }

  async removeUnfinished(isSelected: (name: string) => boolean): Promise<void> {
    for (const name of await this.#readNames()) {
      if (name.endsWith(UNFINISHED) && isSelected(name.slice(0, -UNFINISHED.length)))
        await this.remove(name);
    }
  }

  async #readNames(): Promise<string[]> {
    return this.#files
      .call('readdir', this.#path)
      .catch((error: unknown) => (systemErrorCode(error) === 'ENOENT' ? [] : this.#fail(error)));
  }

  async #create(name: string): Promise<number> {
    if (await this.isInsideDataDirectory())
      throw new LocationError(`${this.#path} is inside the data directory.`);
    await this.#call('mkdir', this.#path, { recursive: true, mode: 0o700 });
    await this.#requireRoom();
    return this.#call('open', join(this.#path, name + UNFINISHED), 'wx', 0o600);
  }

  /**
   * Fails if both directories are short of space. Device numbers cannot tell whether they share
   * their space, because subvolumes and overlays have their own numbers.
   */
  async #requireRoom(): Promise<void> {
    const { directory, reserveBytes } = this.#data;
    const totalBytes = await this.#disk.totalBytes(directory);
    const sparedBytes = Math.min(SPARED.share * totalBytes, SPARED.bytesMax);
    const limitBytes = Math.max(reserveBytes + HEADROOM_BYTES, sparedBytes);
    if ((await this.#disk.freeBytes(directory)) >= limitBytes) return;
    const data = await this.#call('statfs', directory);
    const own = await this.#call('statfs', this.#path);
    // On some file systems, `bsize` is larger than the unit of the counts. `NodeDisk` corrects that.
    const blockBytes = own.bsize === data.bsize ? totalBytes / data.blocks : own.bsize;
    if (own.bavail * blockBytes >= limitBytes) return;
    throw new LocationError(
      `Both ${this.#path} and the data directory have less than ${Math.round(limitBytes / MIB)} MiB of free disk space, which the node keeps for jobs.`,
    );
  }

  async #syncDirectory(): Promise<void> {
    try {
      await this.#files.call('fsync', await this.#files.call('open', this.#path, 'r'));
    } catch (error) {
      if (!NO_DIRECTORY_SYNC.has(systemErrorCode(error))) this.#fail(error);
    }
  }

  /** Resolves the symbolic links in a path whose end may not exist yet. */
  async #resolveLinks(path: string): Promise<string> {
    try {
      return await this.#files.call('realpath', path);
    } catch (error) {
      if (!isMissing(error) || dirname(path) === path) this.#fail(error);
      return join(await this.#resolveLinks(dirname(path)), basename(path));
    }
  }

  readonly #call: FileProcess['call'] = (name, ...args) =>
    this.#files.call(name, ...args).catch((error: unknown) => this.#fail(error));

  #fail(error: unknown): never {
    const { message } = error as Error;
    throw new LocationError(`Cannot use the backup directory ${this.#path}: ${message}.`);
  }
}
