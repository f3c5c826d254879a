import { RrmqError, type RrmqErrorCode } from '@rrmq/client';
import { OutputFailed, reasonOf } from './io.ts';

/** How the program ends. These numbers are a promise to scripts: they are added to, never changed. */
export const exitCodes = {
  ok: 0,
  /** It failed, and no other code says how. */
  failure: 1,
  /** The command line is wrong; nothing was sent. */
  usage: 2,
  /** The topic or schedule is unknown, or there was no message to take. */
  notFound: 3,
  /** No node can be reached, or none leads; certainly nothing happened. */
  unavailable: 4,
  /** The call may have taken effect, or not. */
  unknown: 5,
  /** It was stopped by a signal before it was done. */
  interrupted: 130,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** The codes as `--help` shows them. */
export const exitCodesHelp = `
Exit codes:
  0    done
  1    failed, or refused
  2    wrong usage; nothing was sent
  3    the topic or schedule is unknown, or there was no message to take
  4    no node can be reached, or none leads; nothing happened
  5    outcome unknown: it may have taken effect, or not
  130  stopped by a signal before it was done`;

/** How a command failed, in words for a person: what happened, and what to do about it. */
export class Failure extends Error {
  override readonly name = 'Failure';
  readonly exitCode: ExitCode;
  readonly next: string;

  constructor(what: string, next: string, exitCode: ExitCode = exitCodes.failure) {
    super(what);
    this.next = next;
    this.exitCode = exitCode;
  }
}

/** A wrong command line. */
export function usageFailure(what: string, next: string): Failure {
  return new Failure(what, next, exitCodes.usage);
}

/** Any error of a call as a failure. */
export function toFailure(error: unknown): Failure {
  if (error instanceof Failure) return error;
  if (error instanceof RrmqError) return ofCall(error);
  if (error instanceof OutputFailed) {
    const what = `the output could not be written: ${error.message}`;
    return new Failure(what, 'choose an output that has room');
  }
  const next = 'run it again; if it lasts, report it with this message';
  return new Failure(reasonOf(error), next);
}

function ofCall(error: RrmqError): Failure {
  const what = `${error.reason} [${error.code}]`;
  if (error.outcome === 'unknown') {
    const next =
      'it may have taken effect, or not: look before you repeat it; `rrmq status` shows the nodes';
    return new Failure(what, next, exitCodes.unknown);
  }
  if (error.code === 'aborted') {
    return new Failure(what, 'run the command again', exitCodes.interrupted);
  }
  return new Failure(what, nextStepAfter(error), exitCodeOf(error));
}

/** What to do about an error of a call that certainly had no effect. */
export function nextStepAfter(error: RrmqError): string {
  if (error.code === 'unreachable' && isHangUp(error)) return schemeOrStart;
  return nextSteps[error.code] ?? 'see `rrmq status`';
}

/** A port that speaks TLS hangs up on a client that does not; so does a node that ends just then. */
function isHangUp({ url, cause }: { url?: string | undefined; cause?: unknown }): boolean {
  if (url?.startsWith('http:') !== true) return false;
  if (cause instanceof RrmqError) return isHangUp(cause);
  return cause instanceof Error && 'code' in cause && cause.code === 'ECONNRESET';
}

const unavailable: ReadonlySet<RrmqErrorCode> = new Set([
  'unreachable',
  'wrong-scheme',
  'timeout',
  'connection-lost',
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
  'unknown-token',
  'unknown-schedule',
  'unknown-source',
  'unknown-subscription',
]);

function exitCodeOf({ code }: RrmqError): ExitCode {
  if (notFound.has(code)) return exitCodes.notFound;
  return unavailable.has(code) ? exitCodes.unavailable : exitCodes.failure;
}

const startOrName = 'start a cluster with `rrmq dev`, or name its nodes with --url or RRMQ_URL';
const schemeOrStart =
  'if the nodes speak TLS, write https:// in --url or RRMQ_URL; else start them, with `rrmq dev` for example';
const needsMajority =
  'wait for an election; if it lasts, `rrmq status` shows whether a majority of the nodes runs';

const nextSteps: Partial<Record<RrmqErrorCode, string>> = {
  unreachable: startOrName,
  'untrusted-certificate':
    'name the certificate of the authority that signed it with --ca; it must be for the address in the URL',
  'wrong-scheme': 'write http:// in --url or RRMQ_URL, or start the nodes with TLS',
  timeout: 'see `rrmq status`, or allow more time with --timeout',
  'not-leader': needsMajority,
  'no-leader': needsMajority,
  unconfirmed: needsMajority,
  'shutting-down': needsMajority,
  overloaded: 'publish more slowly, or later',
  'unknown-topic': 'create it with `rrmq topic create`; `rrmq topic ls` lists the topics',
  'unknown-target': 'create it with `rrmq topic create`, or choose another with --to',
  'unknown-message':
    'it may be done, or discarded; `rrmq peek` and `rrmq dead ls` show what is there',
  'not-waiting': '`rrmq peek --id` shows its state; `rrmq cancel` discards it',
  'unknown-schedule': '`rrmq schedule ls` lists the schedules',
  'too-many-schedules': '`rrmq schedule ls` lists them, `rrmq schedule delete` removes one',
  'unknown-source': 'create it with `rrmq topic create`; `rrmq topic ls` lists the topics',
  'unknown-subscription':
    'name first the topic that gets the copies; `rrmq topic subscriptions` lists them',
  'subscription-loop':
    'name first the topic that gets the copies; `rrmq topic subscriptions` shows where they go',
  'too-many-subscriptions': 'end some: `rrmq topic subscriptions` lists them',
  'member-outdated': 'upgrade all nodes first: `rrmq cluster status` shows the members',
  'no-redrive': 'nothing to do; `rrmq topic show` tells what goes on in a topic',
  'in-progress':
    'wait for its end, which `rrmq topic show` tells; `rrmq dead cancel` ends a redrive',
  paused: '`rrmq topic resume` ends the pause',
  'topic-full': 'let consumers catch up, or raise its limits with `rrmq topic set`',
  'message-too-large': 'split it, or raise the limit with `rrmq topic set --max-message-bytes`',
  'version-mismatch': 'somebody else changed it meanwhile: look again with `rrmq topic show`',
  'topic-exists': 'nothing to do, or pass --if-not-exists to accept it',
  'invalid-topic-name': 'choose a name of 1 to 4096 bytes of UTF-8',
  'invalid-body': 'send well-formed text',
  'body-too-large': 'split the message: 8 MiB is the limit, JSON quotes included',
  'disk-full': 'pop messages, or give the nodes more disk',
  transferring: needsMajority,
  unauthorized: 'name the file that holds your token with --token-file, or set RRMQ_TOKEN',
  forbidden: 'use a token that allows it; `rrmq token ls` shows what each one allows',
  'unknown-token': '`rrmq token ls` shows the ids of all tokens',
  'too-many-tokens': 'remove some: `rrmq token ls` shows them',
  'would-lock-out':
    'make yourself a token with `rrmq token create me admin`, and give it by --token-file',
  'admin-token-required':
    "run it on the node's own machine as the user who runs the node, or start the nodes with an admin token and give it by --token-file",
  'unknown-member': '`rrmq cluster status` shows the ids of the members',
  'address-taken': '`rrmq cluster status` shows who has this address',
  'change-in-progress': 'wait for the earlier change: `rrmq cluster status --watch` shows it',
  'would-lose-quorum':
    'start the nodes that are down, or let new ones catch up first: `rrmq cluster status` shows them',
  'not-caught-up': 'wait until it has caught up: `rrmq cluster status --watch` shows its lag',
  'not-voter': 'promote it first with `rrmq cluster promote`',
  'member-unreachable': 'check that the member runs, and the way to it',
  'invalid-change': '`rrmq cluster status` shows the members as they are',
  restoring: 'wait for the end of the restore; one that broke off ends when it is run again',
  'backup-unavailable': 'try again in a moment, or name another node with --url',
  'not-empty': 'restore into a new cluster without topics',
  'restore-conflict': 'let the other restore end, then see `rrmq topic ls`',
  'backup-malformed': 'use another backup; `rrmq backup verify` checks one',
  'unexpected-reply': 'check that --url names RRMQ nodes and not another service',
};
