import { existsSync } from 'node:fs';
import { type FileHandle, link, open, rename, unlink } from 'node:fs/promises';
import { dirname } from 'node:path';
import { Failure } from './failure.ts';
import { codeOf, reasonOf } from './io.ts';
import { syncDirectory, syncHandle } from './platform.ts';

/** Backups and exports contain message bodies, so only the file's owner may read them. */
const MODE = 0o600;

/**
 * A file that only appears at its path after it is complete and synced to disk. Until then, it is written to a
 * `.partial` file in the same directory.
 */
export class AtomicFile implements AsyncDisposable {
  readonly #path: string;
  readonly #partial: string;
  readonly #force: boolean;
  readonly #handle: FileHandle;

  private constructor(path: string, force: boolean, handle: FileHandle) {
    this.#path = path;
    this.#partial = partialOf(path);
    this.#force = force;
    this.#handle = handle;
  }

  /**
   * Opens the temporary file.
   * @param force Whether an existing file at `path` may be overwritten.
   * @throws {Failure} if `path` exists and `force` is false, or if the file cannot be created.
   */
  static async create(path: string, force: boolean): Promise<AtomicFile> {
    if (!force && existsSync(path)) throw alreadyExists(path);
    const handle = await open(partialOf(path), 'wx', MODE).catch((error: unknown) => {
      throw unwritable(path, error);
    });
    return new AtomicFile(path, force, handle);
  }

  async write(bytes: Uint8Array): Promise<void> {
    try {
      await this.#handle.writeFile(bytes);
    } catch (error) {
      throw unwritable(this.#path, error);
    }
  }

  /** Syncs the file and durably moves it to its final path. */
  async finish(): Promise<void> {
    try {
      await syncHandle(this.#handle);
      await this.#handle.close();
      await this.#moveIntoPlace();
      await syncDirectory(dirname(this.#path));
    } catch (error) {
      throw error instanceof Failure ? error : unwritable(this.#path, error);
    }
  }

  /** Removes the temporary file if it still exists. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#handle.close().catch(() => undefined);
    await unlink(this.#partial).catch(() => undefined);
  }

  /**
   * Moves the file to its final path. Without `force`, this uses `link`, because `rename` would silently overwrite a
   * file that was created in the meantime.
   */
  async #moveIntoPlace(): Promise<void> {
    if (this.#force) return rename(this.#partial, this.#path);
    try {
      await link(this.#partial, this.#path);
    } catch (error) {
      if (codeOf(error) === 'EEXIST' || existsSync(this.#path)) throw alreadyExists(this.#path);
      // Fall back to `rename`, because some file systems do not support hard links.
      return rename(this.#partial, this.#path);
    }
    await unlink(this.#partial);
  }
}

function partialOf(path: string): string {
  return `${path}.${process.pid}.partial`;
}

export function alreadyExists(path: string): Failure {
  const hint = 'Choose another file name, or pass --force to overwrite the existing file.';
  return new Failure(`File "${path}" already exists.`, hint);
}

function unwritable(path: string, error: unknown): Failure {
  if (codeOf(error) === 'ENOENT') {
    const what = `Cannot write "${path}" because directory "${dirname(path)}" does not exist.`;
    return new Failure(what, 'Create the directory, or choose another path.');
  }
  const hint = 'Choose a writable directory with enough free disk space.';
  return new Failure(`Cannot write "${path}": ${reasonOf(error)}.`, hint);
}
