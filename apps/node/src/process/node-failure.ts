/** Process exit codes. Their meanings never change, because scripts and supervisors depend on these codes. */
export const ExitCode = {
  done: 0,
  /** An unexpected error. */
  failure: 1,
  /** Invalid arguments, environment variables or config file. */
  usage: 2,
  /** A required port is unavailable. */
  portTaken: 3,
  /** The data directory is in use or belongs to another node or cluster. */
  dataDirectory: 4,
  /** The log or the store is corrupt. */
  corruptLog: 5,
  /** A disk or file system error, including denied access. */
  diskFailure: 6,
  /** The node could not join the cluster, or must restart to join it again. */
  notJoined: 7,
} as const;

export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

/** Exit codes for errors that the operator can fix from the message alone, so no stack trace is needed. */
const USER_ERROR_CODES: readonly ExitCode[] = [
  ExitCode.usage,
  ExitCode.portTaken,
  ExitCode.dataDirectory,
  ExitCode.notJoined,
];

/** A fatal error with an exit code, and a message and hint written for the operator. */
export class NodeFailure extends Error {
  override readonly name = 'NodeFailure';
  readonly exitCode: ExitCode;
  /** What the operator should do next. */
  readonly hint: string;

  constructor(message: string, exitCode: ExitCode, hint: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.exitCode = exitCode;
    this.hint = hint;
  }

  /** Whether the message alone explains the error, so no stack trace needs to be logged. */
  get isUserError(): boolean {
    return USER_ERROR_CODES.includes(this.exitCode);
  }
}

/**
 * Returns the code of a system error, such as `ENOENT`, or `undefined` for other errors. This function avoids
 * `instanceof` because tests run with more than one `Error` class.
 */
export function systemErrorCode(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null || !('errno' in error)) return undefined;
  return 'code' in error && typeof error.code === 'string' ? error.code : undefined;
}
