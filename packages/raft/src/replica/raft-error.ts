import { inspect } from 'node:util';

export type RaftErrorCode =
  /** An option or argument is invalid. */
  | 'invalid-options'
  /** The command is not a JSON value, or is larger than 4 MiB. */
  | 'invalid-command'
  /** The request did not finish within `timeoutMs`, usually because a majority of nodes is unreachable. */
  | 'timeout'
  /** This node already has 64 MiB of pending proposals. */
  | 'overloaded'
  /** Too few nodes have 64 MiB of free disk space. */
  | 'disk-full'
  /** The command was committed, and `apply` threw the error in `cause`. */
  | 'apply-failed'
  /** The command was applied, but this node caught up from a snapshot and so never saw the result. */
  | 'result-lost'
  /** The cluster rejected a join or a removal. */
  | 'change-rejected'
  /** This node was removed from the cluster. */
  | 'removed'
  /** This node has stopped or failed. */
  | 'stopped'
  | 'listen-failed'
  | 'directory-locked'
  /** The directory belongs to another node, address or cluster. */
  | 'wrong-directory'
  /** The log or the snapshot is damaged or missing. */
  | 'corrupt-data'
  /** The machine returned a promise or an invalid or oversized snapshot, or threw in `snapshot` or `restore`. */
  | 'machine-failed'
  /** `apply` had a different outcome on this node than on a majority of nodes. */
  | 'diverged'
  /** A disk operation failed with the error in `cause`. */
  | 'disk-failed';

/** The error that `startRaft` and the methods of a `Replica` reject with. */
export class RaftError extends Error {
  override readonly name = 'RaftError';
  readonly code: RaftErrorCode;
  /**
   * `none` means that the request has not taken effect and never will, so it is safe to retry. `unknown` means that the
   * request may have taken effect, or may still do so.
   */
  readonly outcome: 'none' | 'unknown';

  constructor(
    code: RaftErrorCode,
    message: string,
    { outcome = 'none', ...options }: { outcome?: 'none' | 'unknown'; cause?: unknown } = {},
  ) {
    super(message, options);
    this.code = code;
    this.outcome = outcome;
  }
}

/** Why a request was given up. */
export interface Reason {
  readonly code: RaftErrorCode;
  readonly text: string;
}

/** Builds the error for a request that was given up, and states in the message whether it may have taken effect. */
export function abandoned({ code, text }: Reason, isInDoubt: boolean): RaftError {
  const effect = isInDoubt ? 'The request may have taken effect.' : 'The request had no effect.';
  return new RaftError(code, `${text} ${effect}`, { outcome: isInDoubt ? 'unknown' : 'none' });
}

/** Returns the message of a thrown value, without a final period. */
export function messageOf(error: unknown): string {
  const isError = typeof error === 'object' && error !== null && 'message' in error;
  const message = isError ? error.message : error;
  // A machine can throw any value, and `String` throws for an object without a prototype.
  return (typeof message === 'string' ? message : inspect(message)).replace(/\.$/, '');
}
