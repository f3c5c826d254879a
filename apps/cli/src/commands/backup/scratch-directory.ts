import { execFileSync } from 'node:child_process';
import { type StatsFs, mkdtempSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Failure } from '../../failure.ts';
import { reasonOf } from '../../io.ts';
import { isWindows } from '../../platform.ts';

/** The free space that a server on the same disk keeps for its jobs. */
export const SPARED_BYTES = 384 * 2 ** 20;

/** A larger `bsize` may be the preferred size of a transfer, as on a share of Docker Desktop. */
const TRUSTED_BLOCK_BYTES = 4096;

/** The lack of a place for restored data, which says nothing about the backup. */
export class ScratchUnavailable extends Failure {
  /** The cause and its remedy. */
  readonly reason: string;

  constructor(cause: string, hint: string) {
    super(`The backup cannot be restored, because ${cause}.`, hint);
    this.reason = `${cause}. ${hint}`;
  }
}

/** An empty directory for the data of a restored backup. `ScratchProcess` removes it. */
export class ScratchDirectory {
  readonly path: string;
  /** `/tmp` is often a tmpfs, which would take the memory of a server on the same machine. */
  readonly #parent = resolve(process.env['TMPDIR'] || (isWindows() ? tmpdir() : '/var/tmp'));
  #blockBytes: number | undefined;

  /** @throws {ScratchUnavailable} */
  constructor() {
    try {
      this.path = mkdtempSync(join(this.#parent, 'rrmq-restored-'));
    } catch (error) {
      const cause = `${this.#parent} is not writable (${reasonOf(error)})`;
      throw new ScratchUnavailable(cause, 'Set TMPDIR to a writable directory on a disk.');
    }
  }

  isShortOfSpace(): boolean {
    let stats: StatsFs;
    try {
      stats = statfsSync(this.#parent);
    } catch {
      return false; // The restore itself reports a directory that has become unusable.
    }
    this.#blockBytes ??= findBlockBytes(this.#parent, stats);
    return stats.bavail * this.#blockBytes < SPARED_BYTES;
  }

  describeShortage(): ScratchUnavailable {
    return new ScratchUnavailable(
      `${this.#parent} has too little free space to leave ${SPARED_BYTES / 2 ** 20} MiB unused`,
      'Set TMPDIR to a directory on a larger disk.',
    );
  }
}

/** Returns the unit of the block counts, which older versions of Node.js do not report. */
function findBlockBytes(
  path: string,
  { frsize, bsize }: StatsFs & { readonly frsize?: number },
): number {
  if (frsize !== undefined) return frsize;
  if (bsize <= TRUSTED_BLOCK_BYTES || process.platform !== 'linux') return bsize;
  try {
    return Number(execFileSync('stat', ['-f', '-c', '%S', path], { stdio: 'pipe' })) || bsize;
  } catch {
    return bsize;
  }
}
