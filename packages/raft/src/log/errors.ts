/** The location and cause of corruption in a log. Detecting corruption does not modify any files. */
export interface Damage {
  /** File name within the log directory. */
  readonly file: string;
  /** Byte offset of the corrupt frame in that file. */
  readonly offset: number;
  /** Index of the first entry that cannot be trusted, if known. */
  readonly index: number | undefined;
  readonly why: string;
}

/**
 * Thrown when the log on disk does not match what was written. The node cannot recover from this without an operator's
 * help.
 */
export class LogCorrupt extends Error {
  override readonly name = 'LogCorrupt';
  readonly file: string;
  readonly offset: number;
  readonly index: number | undefined;
  readonly why: string;
  /** Whether the file is intact, but has a format that this release cannot read. */
  readonly isUnsupported: boolean;

  constructor(damage: Damage, { isUnsupported = false } = {}) {
    const entry = damage.index === undefined ? '' : ` (entry ${damage.index})`;
    super(`Log file ${damage.file} is corrupt at byte ${damage.offset}${entry}: ${damage.why}.`);
    this.file = damage.file;
    this.offset = damage.offset;
    this.index = damage.index;
    this.why = damage.why;
    this.isUnsupported = isUnsupported;
  }
}

/** Thrown when another process has locked the data directory. */
export class DirectoryLocked extends Error {
  override readonly name = 'DirectoryLocked';
  readonly directory: string;

  constructor(directory: string) {
    super(`Data directory ${directory} is locked by another process.`);
    this.directory = directory;
  }
}

/** Thrown when the path of an open data directory leads to another directory, as after a mount. */
export class DirectoryReplaced extends Error {
  override readonly name = 'DirectoryReplaced';
  readonly directory: string;

  constructor(directory: string) {
    super(`Data directory ${directory} was replaced by another directory while it was in use.`);
    this.directory = directory;
  }
}

/** Thrown when the directory contains no log and the caller did not ask to create one. */
export class NoLog extends Error {
  override readonly name = 'NoLog';
  readonly directory: string;

  constructor(directory: string) {
    super(`No Raft log was found in ${directory}.`);
    this.directory = directory;
  }
}

/** Thrown when a requested entry has been compacted or truncated, or is not durable yet. */
export class NotInLog extends Error {
  override readonly name = 'NotInLog';
  readonly index: number;

  constructor(index: number) {
    super(`Entry ${index} is not in the log.`);
    this.index = index;
  }
}

/**
 * Returns the `code` of a system error, such as `ENOENT`, or `undefined` if the error has no code. Also works for
 * errors from other JavaScript realms, where `instanceof` fails.
 */
export function codeOf(error: unknown): unknown {
  return typeof error === 'object' && error !== null && 'code' in error ? error.code : undefined;
}

/** Checks whether an error means that the disk is full or the user's disk quota is exhausted. */
export function isDiskFull(error: unknown): boolean {
  const code = codeOf(error);
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** Checks whether an error means that the process or the system has run out of file descriptors. */
export const isOutOfDescriptors = (error: unknown): boolean =>
  codeOf(error) === 'EMFILE' || codeOf(error) === 'ENFILE';
