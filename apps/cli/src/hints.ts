import type { RrmqError, RrmqErrorCode } from '@rrmq/client';
import { asSentence, onOneLine } from './terminal/text.ts';
import { formatDuration } from './units.ts';

/** The parts of the command line that an error hint can mention. */
export interface Invocation {
  /** The command as typed, such as `rrmq topic create`. */
  readonly command: string;
  /** Long names of the options that were passed, such as `--lease`. */
  readonly flags: readonly string[];
  /**
   * Values of the arguments and options that hold a single string, such as the topic name, keyed by argument or option
   * name.
   */
  readonly names: Readonly<Partial<Record<string, string>>>;
}

const noInvocation: Invocation = { command: 'rrmq', flags: [], names: {} };

/** Returns a topic name for use in a suggested command, or a placeholder if the name would need shell quoting. */
export function topicArgument(name: string | undefined): string {
  return name !== undefined && /^\w[\w.:/@-]*$/.test(name) ? name : 'TOPIC';
}

/** Returns an ID for a suggested command, or a placeholder if a shell would interpret the ID. */
export const idArgument = (id: string): string => (topicArgument(id) === id ? id : 'ID');

/** The help of every command that takes the ID of a job. */
export const ID_HELP = `A job keeps its ID through redrives and moves.
You can also pass "dedup:" followed by the job's deduplication ID.`;

/**
 * Matches the space between two sentences. Also matches quoted names, so that a period inside a name is not mistaken
 * for the end of a sentence. A sentence that refers to the previous one stays attached to it.
 */
const SENTENCE_GAP =
  /"(?:[^"\\]|\\.)*"|(?<=\.) (?=[A-Z])(?!Until then|Then\b|Otherwise|Alternatively|After that)/g;
const ENDPOINT = /\b(?:GET|PUT|POST|PATCH|DELETE) \//;
const ADVICE =
  /^(?:Ask|Change|Check|Choose|Connect|Consume|Create|Delete|If (?:the error|that port)|Lower|Remove|Resume|Retry|Run|Send|Split|Start|To|Upgrade|Upload|Use|Wait)\b/;

/**
 * Splits an error message into what went wrong and what to do about it. The advice from nodes and the SDK is written
 * for API users, so the CLI replaces that advice with a command-line hint where possible.
 */
function splitReason({ reason }: RrmqError): { readonly facts: string; readonly advice: string } {
  const lines = onOneLine(reason).replaceAll(SENTENCE_GAP, (match) =>
    match === ' ' ? '\n' : match,
  );
  const [first = '', ...others] = lines.split('\n');
  const rest = others.filter((sentence) => !ENDPOINT.test(sentence));
  return {
    facts: asSentence([first, ...rest.filter((sentence) => !ADVICE.test(sentence))].join(' ')),
    advice: rest.filter((sentence) => ADVICE.test(sentence)).join(' '),
  };
}

/** Describes a failed request in terms of the command line, without advice. */
export function describeError(error: RrmqError, invocation = noInvocation): string {
  const { facts } = splitReason(error);
  if (error.code === 'version-mismatch') {
    return facts.replace(
      /does not satisfy .*? header/,
      'was changed by another client while the command was running',
    );
  }
  const flag = invalidFlag(error, invocation);
  if (flag !== undefined) return `Invalid value for ${flag}. ${facts}`;
  return facts
    .replace(/backoff\.initialMs \((\d+)\)/, (_, ms) => `--backoff (${formatDuration(Number(ms))})`)
    .replace(/backoff\.maxMs \((\d+)\)/, (_, ms) => `--backoff-max (${formatDuration(Number(ms))})`)
    .replace(
      /\S*backoff\.initialMs (must not exceed) backoff\.maxMs\./,
      '--backoff $1 --backoff-max.',
    )
    .replace('limits.maxMessageBytes', 'the --max-message-bytes setting')
    .replace('limits.maxBytes', 'its --max-bytes setting');
}

/** Returns the advice for a request that failed without taking effect. */
export function hintFor(error: RrmqError, invocation = noInvocation): string {
  const { code } = error;
  if (isInvalidValue(error)) return valueHint(error, invocation);
  if (code === 'unreachable' && isConnectionReset(error)) return checkScheme;
  if (code === 'step-conflict' && invocation.command === 'rrmq signal')
    return `Send the signal ${invocation.flags.includes('--append') ? 'without' : 'with'} --append.`;
  if (code === 'backup-unavailable' && !error.retryable) return 'Keep your earlier backups.';
  if (code === 'paused' && error.reason.includes('POST /v1/backup/resume.')) return finishRestore;
  const certificateHint = certificateHints[systemCodeOf(error) ?? ''];
  return (
    certificateHint ??
    topicHints(error, invocation)[code] ??
    hints[code] ??
    (splitReason(error).advice || 'Run `rrmq status` to check the cluster.')
  );
}

function systemCodeOf({ cause }: { cause?: unknown }): string | undefined {
  if (!(cause instanceof Error)) return undefined;
  if (cause.cause !== undefined) return systemCodeOf(cause);
  return 'code' in cause ? String(cause.code) : undefined;
}

/**
 * Returns whether an unencrypted HTTP connection was reset. This happens if the port expects TLS or the node is
 * exiting.
 */
function isConnectionReset(error: RrmqError): boolean {
  return error.url?.startsWith('http:') === true && systemCodeOf(error) === 'ECONNRESET';
}

/** Maps each option to the API field that it sets. Used to find the option that caused a validation error. */
const fieldsByFlag: Readonly<Record<string, string>> = {
  '--at': 'deliverAt',
  '--attribute': 'attributes',
  '--content-type': 'contentType',
  '--copy-dead-to': 'copyDeadTo',
  '--cron': 'cron',
  '--dedup': 'dedupMs',
  '--dedup-id': 'dedupId',
  '--dead-letter-to': 'deadLetterTo',
  '--filter': 'filter',
  '--for-key': 'exceptions',
  '--from-step': 'fromStep',
  '--idempotency-key': 'idempotencyKey',
  '--include-answered': 'includeAnswered',
  '--key': 'key',
  '--lease': 'leaseMs',
  '--max-failures': 'maxFailures',
  '--max-in-flight': 'maxInFlight',
  '--reason': 'reason',
  '--tag': 'tags',
  '--time-zone': 'timeZone',
  '--ttl': 'ttlMs',
};

const isInvalidValue = ({ code }: RrmqError): boolean =>
  code === 'invalid-body' || code === 'invalid-parameter';

/**
 * Returns the option whose value failed validation, or `undefined` if the error does not name a field that an option
 * sets.
 */
function invalidFlag(error: RrmqError, { flags }: Invocation): string | undefined {
  if (!isInvalidValue(error)) return undefined;
  const flagsByField = new Map(flags.map((flag) => [fieldsByFlag[flag], flag]));
  const field = error.field?.split('.').find((part) => flagsByField.has(part));
  return field === undefined ? undefined : flagsByField.get(field);
}

function valueHint(error: RrmqError, invocation: Invocation): string {
  if (error.field?.endsWith('backoff.initialMs') === true)
    return 'Lower --backoff, or raise --backoff-max.';
  const flag = invalidFlag(error, invocation);
  // The advice about a flow names steps in the user's file, such as those that form a cycle.
  if (flag === undefined && invocation.command === 'rrmq flow publish')
    return splitReason(error).advice || 'Correct the steps, and run the command again.';
  const purpose = flag === undefined ? 'for usage' : `to see the values that ${flag} accepts`;
  return `Run \`${invocation.command} --help\` ${purpose}.`;
}

type Hints = Partial<Record<RrmqErrorCode, string>>;

function topicHints({ rejectedBy }: RrmqError, { command, names }: Invocation): Hints {
  const topic = topicArgument(rejectedBy ?? names['topic']);
  const create = (name: string): string =>
    `Create it with \`rrmq topic create ${name}\`, or list topics with \`rrmq topic ls\`.`;
  const isSetting = command.startsWith('rrmq topic ');
  const [target, targetFlag] = isSetting
    ? [names['deadLetterTo'], '--dead-letter-to']
    : [names['to'], '--to'];
  const checkOrder = `The first argument is the topic that receives the copies. Run \`rrmq topic subscriptions ${topic}\` to list that topic's subscriptions.`;
  return {
    'unknown-topic': create(topic),
    'unknown-source': create(topicArgument(names['source'])),
    'unknown-target': `Create it with \`rrmq topic create ${topicArgument(target)}\`, or pass another topic to ${targetFlag}.`,
    'unknown-message':
      command === 'rrmq replay'
        ? `Run \`rrmq peek ${topic} --state completed\` to list the completed jobs.`
        : `Run \`rrmq peek ${topic}\` or \`rrmq dead ls ${topic}\` to list the current job IDs.`,
    'not-waiting': `Check the job's state with \`rrmq peek ${topic} --id ID\`.`,
    'no-retention': `Keep results with \`rrmq topic set ${topic} --retention 1d\`.`,
    'not-completed': `Check the job's state with \`rrmq show ${topic} ID\`. To retry a dead letter, run \`rrmq dead redrive ${topic} ID\`.`,
    'unknown-step':
      command === 'rrmq dead redrive'
        ? `Run \`rrmq show ${topic} ID\` to list the job's steps. If another topic recorded the step, pass that topic to --to.`
        : 'Run the command without a step name to list the steps.',
    'unknown-subscription': checkOrder,
    'subscription-loop': checkOrder,
    'no-redrive': `Run \`rrmq topic show ${topic}\` to see the topic's running operations.`,
    'no-move': `Run \`rrmq move ls ${topic}\` to see the topic's move tasks.`,
    'in-progress':
      command === 'rrmq move start'
        ? `Follow the task with \`rrmq move ls ${topic}\`, or stop it with \`rrmq move cancel ${topic}\`.`
        : `Follow the progress with \`rrmq topic show ${topic}\`. To stop a redrive, run \`rrmq dead cancel ${topic}\`.`,
    paused: `Resume the topic with \`rrmq topic resume ${topic}\`.`,
    'topic-full': `Wait for consumers to catch up, or raise the limits with \`rrmq topic set ${topic}\`.`,
    'message-too-large': `Publish a smaller job, or raise the limit with \`rrmq topic set ${topic} --max-message-bytes SIZE\`.`,
    'version-mismatch': `Review the topic with \`rrmq topic show ${topic}\`, then run the command again.`,
  };
}

const finishRestore =
  'Review the jobs and tokens, and send lost signals again. Then run `rrmq backup resume`, which resumes everything that the restore paused.';
const checkScheme =
  'If the nodes use TLS, use https:// in --url or RRMQ_URL. Otherwise, check that the nodes are running.';
const waitForLeader =
  'Try again shortly. If the error persists, check with `rrmq status` that a majority of the nodes are running.';
const useListedName = 'In --url or RRMQ_URL, use a host name that the certificate lists.';

/** Advice for certificate errors that `--ca` cannot fix, by Node.js error code. */
const certificateHints: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "Renew the node's certificate, or check the system clock.",
  CERT_NOT_YET_VALID: 'Check the system clock.',
  ERR_TLS_CERT_ALTNAME_INVALID: useListedName,
  HOSTNAME_MISMATCH: useListedName,
};

const hints: Hints = {
  unreachable: 'Start a local cluster with `rrmq dev`, or set --url or RRMQ_URL to your nodes.',
  'untrusted-certificate': 'Pass the certificate of the issuing CA with --ca.',
  'wrong-scheme': 'Use http:// in --url or RRMQ_URL, or start the nodes with TLS.',
  'unexpected-reply': 'Check that --url or RRMQ_URL points to RRMQ nodes, not another service.',
  timeout: 'Check the nodes with `rrmq status`, or increase --timeout.',
  'not-leader': waitForLeader,
  'no-leader': waitForLeader,
  unconfirmed: waitForLeader,
  transferring: waitForLeader,
  'shutting-down': waitForLeader,
  'disk-full':
    'Add disk space to the nodes, or run `rrmq problems` to see which jobs use the space.',
  'topic-exists':
    'Pass --if-not-exists to ignore existing topics, or change the settings with `rrmq topic set`.',
  'invalid-topic-name': 'Choose a name of 1 to 4096 bytes of UTF-8.',
  'body-too-large':
    'Send less data. The limit is 8 MiB per job. Text counts with its JSON escapes.',
  'too-many-copies': 'Use fewer or smaller attributes, or remove some subscribers.',
  'duplicate-of-dead-letter':
    'Inspect that job with `rrmq show`, and retry it with `rrmq dead redrive`.',
  'cost-above-limit':
    'Split the job, or run `rrmq topic set` on that topic, with one --rate for each of its rates.',
  'invalid-rate-owner': 'Check the settings of that topic with `rrmq topic show`.',
  'rate-in-use': 'Run `rrmq topic set TOPIC --rate-from none` for each sharing topic first.',
  'too-many-subscriptions': 'Remove a subscription with `rrmq topic unsubscribe`.',
  'unknown-flow': 'Run `rrmq flow ls` to list the flow IDs.',
  'schedule-exists':
    'Choose another name. To move the schedule to this topic, delete it first with `rrmq schedule delete`, or use `rrmq apply`.',
  'unknown-schedule': 'Run `rrmq schedule ls` to list the schedules.',
  'too-many-schedules':
    'Find unused schedules with `rrmq schedule ls`, and remove them with `rrmq schedule delete`.',
  unauthorized: 'Pass a valid token with --token-file, or set RRMQ_TOKEN or RRMQ_ADMIN_TOKEN.',
  forbidden: 'Use a token with the required scope. `rrmq token ls` lists the scopes of each token.',
  'unknown-token': 'Run `rrmq token ls` to list the token IDs.',
  'too-many-tokens':
    'Find unused tokens with `rrmq token ls`, and revoke them with `rrmq token rm`.',
  'admin-token-required':
    "Run the command on the leader's machine as the user who runs the node. Alternatively, start the nodes with an admin token and pass that token with --token-file.",
  'unknown-member': 'Run `rrmq cluster status` to list the member IDs.',
  'address-taken': 'Run `rrmq cluster status` to see which member has this address.',
  'change-in-progress':
    'Wait for the current change to finish, then try again. You can follow the change with `rrmq cluster status --watch`.',
  'would-lose-quorum':
    'Restart the nodes that are down, or wait for new nodes to catch up. `rrmq cluster status` shows the state of each node.',
  'not-caught-up':
    "Watch the member's replication lag with `rrmq cluster status --watch`, and try again when the member has caught up.",
  'not-voter': 'Promote the member first with `rrmq cluster promote`.',
  'member-unreachable': 'Check that the member is running and reachable from the leader.',
  'stale-cursor': 'Run the command without --after.',
  'signal-too-late': 'Run `rrmq show TOPIC ID` to see the state and the steps of the job.',
  'member-outdated': 'Run `rrmq cluster status` to see the progress of the upgrade.',
  'invalid-change': 'Run `rrmq cluster status` to see the current members and their roles.',
  restoring: 'Wait for the restore to finish. If the restore was interrupted, run it again.',
  'backup-unavailable': 'Try again shortly, or choose another node with --url.',
  'not-empty': 'Start a new cluster, and point --url at it.',
  'restore-conflict': 'Wait for the other restore to finish, then check `rrmq topic ls`.',
  'backup-malformed': 'Use another backup. You can check a backup with `rrmq backup verify`.',
};
