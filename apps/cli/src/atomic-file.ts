import { existsSync } from 'node:fs';
import { type FileHandle, link, open, rename, unlink } from 'node:fs/promises';
import { dirname } from 'node:path';
import { types } from 'node:util';
import { Failure } from './failure.ts';
import { reasonOf } from './io.ts';

/** A backup holds every message: it is for its owner only. */
const MODE = 0o600;

/**
 * A file that appears under its name when it is whole and on disk, or not at all. Until then it is beside it, under a
 * name that ends in `.partial`.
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

  /** `force`: may take the place of an older file. @throws {Failure} when it may not, or cannot be written. */
  static async create(path: string, force: boolean): Promise<AtomicFile> {
    if (!force && existsSync(path)) throw taken(path);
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

  /** Gives the file its name, durably. */
  async finish(): Promise<void> {
    try {
      await this.#handle.sync();
      await this.#handle.close();
      await this.#giveName();
      await using directory = await open(dirname(this.#path), 'r');
      await directory.sync();
    } catch (error) {
      throw error instanceof Failure ? error : unwritable(this.#path, error);
    }
  }

  /** Removes what was written, unless it was finished. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#handle.close().catch(() => undefined);
    await unlink(this.#partial).catch(() => undefined);
  }

  /** A link fails where a file has appeared meanwhile; a rename would take its place in silence. */
  async #giveName(): Promise<void> {
    if (this.#force) return rename(this.#partial, this.#path);
    try {
      await link(this.#partial, this.#path);
    } catch (error) {
      if (codeOf(error) === 'EEXIST' || existsSync(this.#path)) throw taken(this.#path);
      // Some file systems have no links.
      return rename(this.#partial, this.#path);
    }
    await unlink(this.#partial);
  }
}

function partialOf(path: string): string {
  return `${path}.${process.pid}.partial`;
}

function taken(path: string): Failure {
  const next = 'choose another name, or pass --force to replace it';
  return new Failure(`${path} exists already`, next);
}

function unwritable(path: string, error: unknown): Failure {
  if (codeOf(error) === 'ENOENT') {
    const what = `cannot write ${path}: there is no folder ${dirname(path)}`;
    return new Failure(what, 'create the folder, or choose another');
  }
  const next = 'choose a place that can be written and has room';
  return new Failure(`cannot write ${path}: ${reasonOf(error)}`, next);
}

function codeOf(error: unknown): string | undefined {
  return types.isNativeError(error) && 'code' in error ? String(error.code) : undefined;
}
