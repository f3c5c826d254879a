import { RrmqError, type RrmqErrorCode } from '@rrmq/client';
import { type Invocation, hintFor, describeError } from './hints.ts';
import { OutputFailed, reasonOf } from './io.ts';
import { asSentence } from './terminal/text.ts';

/** Process exit codes. Scripts depend on them, so existing values must never change. */
export const exitCodes = {
  ok: 0,
  /** A failure that no other code covers. */
  failure: 1,
  /** The command line is invalid, and nothing was sent. */
  usage: 2,
  /** The topic or other resource does not exist, or no message was available. */
  notFound: 3,
  /** No node is reachable or there is no leader. The request had no effect. */
  unavailable: 4,
  /** The request may or may not have taken effect. */
  unknown: 5,
  /** The command was interrupted by a signal. */
  interrupted: 130,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** The exit codes section of `rrmq --help`. */
export const exitCodesHelp = `
Exit codes:
  0    Success
  1    The command failed or was rejected
  2    Invalid usage; nothing was sent
  3    Not found (topic, job, schedule, ...), or no job was available
  4    No node is reachable or there is no leader; nothing was changed
  5    Unknown outcome; the request may or may not have taken effect
  130  Interrupted by a signal`;

/** An error to show to the user, with a hint on what to do next and an exit code. */
export class Failure extends Error {
  override readonly name = 'Failure';
  readonly exitCode: ExitCode;
  readonly hint: string;
  /** The lines of the message. Any line break within one of them comes from user text, and is escaped. */
  readonly lines: readonly string[];

  constructor(
    message: string | readonly string[],
    hint: string,
    exitCode: ExitCode = exitCodes.failure,
  ) {
    const lines = [message].flat();
    super(lines.join('\n'));
    this.lines = lines;
    this.hint = hint;
    this.exitCode = exitCode;
  }
}

/** Thrown when a command of the user has failed and has reported that itself. The program exits with the same code. */
export class CommandFailed extends Error {
  override readonly name = 'CommandFailed';
  readonly exitCode: number;

  constructor(exitCode: number) {
    super(`the command exited with code ${exitCode}`);
    this.exitCode = exitCode;
  }
}

/** Creates the error for an invalid command line. */
export function usageFailure(message: string, hint: string): Failure {
  return new Failure(message, hint, exitCodes.usage);
}

/** Converts any thrown value to a `Failure`. */
export function toFailure(error: unknown, invocation?: Invocation): Failure {
  if (error instanceof Failure) return error;
  if (error instanceof RrmqError) return requestFailure(error, invocation);
  if (error instanceof OutputFailed) {
    const message = `Cannot write the output: ${error.message}.`;
    return new Failure(message, 'Make sure that the output is writable and the disk is not full.');
  }
  const hint = 'Try again. If the error persists, report it as a bug and include this message.';
  return new Failure(asSentence(reasonOf(error)), hint);
}

function requestFailure(error: RrmqError, invocation: Invocation | undefined): Failure {
  const message = `${describeError(error, invocation)} [${error.code}]`;
  if (error.outcome === 'unknown') {
    const hint =
      'Check whether the request took effect before you repeat it. Run `rrmq status` to see the state of the nodes.';
    return new Failure(message, hint, exitCodes.unknown);
  }
  if (error.code === 'aborted') {
    return new Failure(message, 'Run the command again.', exitCodes.interrupted);
  }
  return new Failure(message, hintFor(error, invocation), exitCodeOf(error));
}

const unavailable: ReadonlySet<RrmqErrorCode> = new Set([
  'unreachable',
  'wrong-scheme',
  'timeout',
  'connection-lost',
  'other-cluster',
  'not-leader',
  'no-leader',
  'unconfirmed',
  'transferring',
  'shutting-down',
  'overloaded',
  'restoring',
  'backup-unavailable',
]);

const notFound: ReadonlySet<RrmqErrorCode> = new Set([
  'unknown-topic',
  'unknown-target',
  'unknown-message',
  'no-message',
  'no-redrive',
  'no-move',
  'unknown-token',
  'unknown-schedule',
  'unknown-source',
  'unknown-subscription',
  'unknown-flow',
  'unknown-step',
]);

function exitCodeOf({ code }: RrmqError): ExitCode {
  if (notFound.has(code)) return exitCodes.notFound;
  return unavailable.has(code) ? exitCodes.unavailable : exitCodes.failure;
}
