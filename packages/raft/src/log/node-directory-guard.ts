// Files are created, renamed and deleted by path. After a mount, a rename or a changed symbolic
// link, that path leads to other data, whose files have the same names.
import { closeSync, constants, fstatSync, openSync, statSync } from 'node:fs';
import { constants as osConstants } from 'node:os';
import { relative, sep } from 'node:path';
import { DirectoryReplaced } from './errors.ts';

/** Notices when a path no longer leads to the directory that it first led to. */
export class DirectoryGuard {
  readonly #directory: string;
  /** Overlay and network file systems keep an inode number stable only while the inode is in use. */
  #descriptor: number | undefined;

  constructor(directory: string) {
    this.#directory = directory;
    this.#descriptor = tryOpen(directory);
  }

  /**
   * Throws `DirectoryReplaced` if `path` is in the directory, and another directory has replaced
   * that one. Throws `ENOENT` if the directory is missing, or if it was deleted and created again.
   */
  check(path: string): void {
    const directory = this.#directory;
    if (relative(directory, path).split(sep)[0] === '..') return;
    this.#descriptor ??= tryOpen(directory);
    if (this.#descriptor === undefined) return;
    const current = statSync(directory, { bigint: true, throwIfNoEntry: false });
    const opened = fstatSync(this.#descriptor, { bigint: true });
    if (current?.dev === opened.dev && current.ino === opened.ino) return;
    if (current !== undefined && opened.nlink > 0n) throw new DirectoryReplaced(directory);
    const error = new Error(`ENOENT: ${directory} was moved or deleted while it was in use`);
    throw Object.assign(error, { code: 'ENOENT', errno: -osConstants.errno.ENOENT, path });
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }
}

function tryOpen(directory: string): number | undefined {
  // Windows neither mounts over a directory that has files, nor renames one that has open files.
  if (process.platform === 'win32') return undefined;
  try {
    return openSync(directory, constants.O_RDONLY | constants.O_DIRECTORY);
  } catch {
    // The directory may not exist yet. The operation that needs it reports any other cause.
    return undefined;
  }
}

let dataDirectory: DirectoryGuard | undefined;

/**
 * Guards the data directory of a thread that runs one node. Unlike the guard of a lock, this one
 * also covers the files that the node writes before it opens its log and after it closes it.
 */
export function guardDataDirectory(directory: string): void {
  dataDirectory?.close();
  dataDirectory = new DirectoryGuard(directory);
}

/** Checks the data directory. Call it just before creating, renaming or deleting `path`. */
export function requireSameDirectory(path: string): void {
  dataDirectory?.check(path);
}
