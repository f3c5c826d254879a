import {
  CLIENT_TOKENS_MAX,
  COPIES_MAX,
  JOB_RESULTS_BYTES_MAX,
  JOB_STEPS_MAX,
  PAUSED_KEYS_MAX,
  SIGNAL_QUEUES_MAX,
  type ProblemCode,
  SUBSCRIPTIONS_MAX,
} from '@rrmq/contract';
import { type QueueRefusal, type QueueView, type Refused, messageId } from '@rrmq/queue';
import { type PlainCommand, type ProducerStep, SCHEDULES_MAX } from '@rrmq/queue/internal';
import { quote, topicPath } from '../replies/error-text.ts';
import { UNEXPECTED_RESULT } from '../replies/errors.ts';
import { ErrorReply } from '../replies/reply.ts';

/**
 * The names and IDs that an error message can mention. The fields have the same names as in commands, so a command can
 * be passed directly.
 */
export interface ErrorSubject {
  readonly kind?: PlainCommand['kind'];
  readonly topic?: string;
  /** Target topic of a redrive, a replay or a move, or the topic in `rateFrom`. */
  readonly to?: string | undefined;
  /** A topic that shares the rates of `topic`. */
  readonly sharer?: string | undefined;
  /** Source topic of a subscription. */
  readonly source?: string;
  /** Name of a schedule, a step or a signal. */
  readonly name?: string;
  readonly fromStep?: string;
  /** ID of a message, a flow or a client token. */
  readonly id?: string;
  readonly topicNumber?: number;
  readonly sequence?: number;
  readonly producer?: ProducerStep | undefined;
  readonly idempotencyKey?: string | undefined;
}

type Describe = (subject: ErrorSubject) => string;

const topicOf: Describe = ({ topic = '' }) => quote(topic);
const pathOf: Describe = ({ topic = '' }) => topicPath(topic);
const sourceOf: Describe = ({ source = '' }) => quote(source);
const producerOf: Describe = ({ producer }) => quote(producer?.id ?? '');
const messageOf: Describe = ({ id, topicNumber = 0, sequence = 0 }) =>
  quote(id ?? messageId(topicNumber, sequence));

const isChange = ({ kind }: ErrorSubject): boolean =>
  kind === 'change-message' || kind === 'change-leased';
const lostWork: Describe = (s) =>
  isChange(s) ? 'the job was not changed' : 'the steps were not recorded';

const createIt = (topic = ''): string =>
  `${quote(topic)} does not exist. Create it with PUT ${topicPath(topic)}.`;

const TOKEN_ID = /^[\da-f]{12}$/;

/** The error message (`detail`) for each queue rejection that a client can cause. */
const details = {
  'topic-exists': (s) =>
    `Topic ${topicOf(s)} already exists. To change some of its settings and keep the others, use PATCH ${pathOf(s)}.`,
  'unknown-topic': ({ topic }) => `Topic ${createIt(topic)}`,
  'unknown-target': ({ to }) => `Target topic ${createIt(to)}`,
  'unknown-source': ({ source }) => `Source topic ${createIt(source)}`,
  'version-mismatch': (s) =>
    `Topic ${topicOf(s)} does not satisfy the If-Match or If-None-Match header. Get the topic's current ETag with GET ${pathOf(s)}.`,
  'keyed-backlog': (s) =>
    `The setting keys.byPriority cannot be turned on or off while topic ${topicOf(s)} has ready jobs with a key, so nothing was changed. Keep its current value, or repeat the change after those jobs have started.`,
  'invalid-rate-owner': ({ to }) =>
    `${to === undefined ? 'The topic in rateFrom' : `Topic ${quote(to)}`} has no rate of its own, so its rates cannot be shared. Give it a rate first. If it has a rateFrom itself, name that owner instead.`,
  'rate-in-use': (s) =>
    `Topic ${topicOf(s)} cannot be deleted or give up its rates while ${s.sharer === undefined ? 'another topic' : `topic ${quote(s.sharer)}`} shares them. Remove the rateFrom setting of each sharing topic first.`,
  'too-many-paused-keys': (s) =>
    `Topic ${topicOf(s)} already has ${PAUSED_KEYS_MAX} paused keys, so the key was not paused. Resume another key, or pause the whole topic.`,
  paused: (s) =>
    `${s.kind === 'receive' || s.kind === 'pop' ? 'Receiving from' : 'Publishing to'} topic ${topicOf(s)} is paused. Resume the topic with POST ${pathOf(s)}/resume.`,
  'topic-full': (s) =>
    isChange(s)
      ? `The new body of ${s.kind === 'change-leased' ? 'the job' : `job ${messageOf(s)}`} would put topic ${topicOf(s)} over limits.maxBytes. Send a smaller body, or raise the limit.`
      : `Topic ${topicOf(s)} is full, so nothing was published. Retry after jobs have been consumed, or raise the topic's limits.${s.kind === 'replay' ? '' : " Depending on the topic's overflow policy, some older jobs may have been removed."}`,
  'message-too-large': (s) =>
    `A job body is larger than limits.maxMessageBytes for topic ${topicOf(s)}, so nothing was ${isChange(s) ? 'changed' : 'published'}. Send a smaller body, or raise the limit.`,
  'in-progress': (s) => {
    if (s.kind === 'purge')
      return `Topic ${topicOf(s)} is already being purged. Wait for the purge to finish.`;
    const [task, path] =
      s.kind === 'start-move' ? ['move task', 'moves'] : ['redrive', 'dead/redrive'];
    return `Topic ${topicOf(s)} already has a ${task} in progress. Wait for the ${task} to finish, or cancel it with DELETE ${pathOf(s)}/${path}.`;
  },
  'no-move': (s) =>
    `Topic ${topicOf(s)} has no move task in progress. List its recent tasks with GET ${pathOf(s)}/moves.`,
  'no-redrive': (s) =>
    `Topic ${topicOf(s)} has no redrive in progress. The redrive may have finished already.`,
  'key-reused': ({ idempotencyKey = '' }) =>
    `Idempotency key ${quote(idempotencyKey)} was already used for a different request. Use a new key for each request.`,
  'producer-gap': (s) =>
    `Sequence number ${s.producer?.sequence} is not the next one for producer ${producerOf(s)}. Send the requests with the missing numbers first. A new producer or epoch must start at 1.`,
  'stale-producer': (s) =>
    `Producer ${producerOf(s)} has published with an epoch above ${s.producer?.epoch}, or sequence number ${s.producer?.sequence} is too old to deduplicate. Continue with a higher epoch or a new producer ID. Jobs that an earlier attempt published would then be published twice if you send them again.`,
  'step-reused': (s) =>
    `Producer ${producerOf(s)} already used sequence number ${s.producer?.sequence} for a different number of jobs. Use the next sequence number.`,
  restoring: () => 'A backup is being restored. Retry when the restore has finished.',
  // A value that does not look like a token ID may be a secret sent by mistake, so such a value is not echoed.
  'unknown-token': ({ id = '' }) =>
    `${TOKEN_ID.test(id) ? `Token ${quote(id)} does not exist` : 'No token has this ID'}. List tokens and their IDs with GET /v1/tokens.`,
  'too-many-tokens': () =>
    `The cluster has reached its limit of ${CLIENT_TOKENS_MAX} client tokens. Delete unused tokens with DELETE /v1/tokens/{id}.`,
  'unknown-message': (s) =>
    `Job ${messageOf(s)} is not in topic ${topicOf(s)}. Check the ID. The job may have been acked or removed.`,
  'not-waiting': (s) =>
    `Job ${messageOf(s)} in topic ${topicOf(s)} is leased, dead-lettered or expired. Only ready, delayed or waiting jobs can be changed, but you can still cancel this job.`,
  'unknown-subscription': (s) =>
    `Topic ${topicOf(s)} is not subscribed to ${sourceOf(s)}. List the topic's subscriptions with GET ${pathOf(s)}/subscriptions.`,
  'subscription-loop': (s) =>
    s.topic === s.source
      ? `Topic ${topicOf(s)} cannot subscribe to itself. Choose another source topic.`
      : `Subscribing ${topicOf(s)} to ${sourceOf(s)} would create a loop, because the source already receives copies from this topic. Remove that subscription first.`,
  'too-many-subscriptions': (s) =>
    `Subscribing ${topicOf(s)} to ${sourceOf(s)} would give a topic more than ${SUBSCRIPTIONS_MAX} subscribers or sources, counting indirect subscriptions. Remove a subscription first.`,
  'too-many-copies': (s) =>
    `This publish would send more than ${COPIES_MAX} copies to the subscribers of topic ${topicOf(s)} or give their patterns too much data to match, so nothing was published. Each KiB of attributes counts as an extra copy. Send fewer jobs per request, or smaller ones.`,
  'duplicate-of-dead-letter': (s) =>
    `The request was refused, because job ${messageOf(s)} has the same deduplication ID and is a dead letter. Running both jobs could repeat their work. Redrive that job, or delete it and publish again.`,
  'unknown-flow': ({ id = '' }) =>
    `Flow ${quote(id)} does not exist. Check the ID, which looks like "flow-12". A finished flow is deleted after its retentionMs.`,
  'lease-lost': (s) =>
    `The token is not for a current lease in topic ${topicOf(s)}, so ${lostWork(s)}. Stop working on the job, because another worker may have it.`,
  cancelled: (s) =>
    `The job in topic ${topicOf(s)} was cancelled, so ${lostWork(s)}. Stop working on the job.`,
  'step-conflict': ({ name = '' }) =>
    `Step ${quote(name)} is already recorded with another kind or another number of children, is a new call without its children, or overlaps with another wait on its signal queue. Give a changed step a new name.`,
  'unknown-step': ({ id, topic, to = topic, fromStep = '' }) =>
    `${id === undefined ? 'A selected job' : `Job ${quote(id)}`} has no step ${quote(fromStep)} in topic ${quote(to ?? '')}, so nothing was redriven. Check the name in the job's list of steps.`,
  'too-many-steps': (s) =>
    `A job in topic ${topicOf(s)} cannot have more than ${JOB_STEPS_MAX} steps and signals, or more than ${SIGNAL_QUEUES_MAX} signal queues. Move part of the work into child jobs.`,
  'results-too-large': (s) =>
    `The step and child results of a job in topic ${topicOf(s)} cannot exceed ${JOB_RESULTS_BYTES_MAX} bytes in total, so nothing was recorded. Store large values elsewhere and return a reference.`,
  'signal-too-late': (s) =>
    `Job ${messageOf(s)} in topic ${topicOf(s)} no longer accepts the signal ${quote(s.name ?? '')}, because its wait has timed out or lost a race, or the job has finished. A replayed copy is a new job, so send its signals to the ID of the copy.`,
  'unknown-schedule': ({ name = '' }) =>
    `Schedule ${quote(name)} does not exist. List schedules with GET /v1/schedules.`,
  'too-many-schedules': ({ name = '' }) =>
    `Cannot create schedule ${quote(name)} because the cluster has reached its limit of ${SCHEDULES_MAX} schedules. Delete unused schedules first.`,
} satisfies Partial<Record<QueueRefusal, Describe>>;

const MALFORMED_COMMAND = new ErrorReply(
  'internal-error',
  'The queue could not decode the command for this request. This is a bug in RRMQ.',
);

/** Returns the error response for an operation that the queue rejected, or would reject. */
export function queueError(code: QueueRefusal, subject: ErrorSubject): ErrorReply {
  switch (code) {
    case 'malformed-command':
      return MALFORMED_COMMAND;
    case 'dependents-pending':
    case 'token-exists':
    case 'no-message':
    case 'not-empty':
    case 'no-restore':
    case 'restore-incomplete':
    case 'backup-rejected':
      return UNEXPECTED_RESULT;
    default:
      return new ErrorReply(problemCodeOf(code), details[code](subject));
  }
}

function problemCodeOf(code: keyof typeof details): ProblemCode {
  if (code === 'producer-gap') return 'producer-sequence-gap';
  if (code === 'stale-producer') return 'producer-fenced';
  return code === 'step-reused' ? 'producer-step-reused' : code;
}

export const unknownTopic = (topic: string): ErrorReply => queueError('unknown-topic', { topic });

export const unknownMessage = (topic: string, id: string): ErrorReply =>
  queueError('unknown-message', { topic, id });

/**
 * Returns the error response for a receive from a paused topic. After a restore, resuming only that topic would skip the
 * review and leave the schedules paused.
 */
export function receivingPaused(queue: QueueView, topic: string): ErrorReply {
  if (queue.topic(topic)?.paused.byRestore !== true)
    return queueError('paused', { kind: 'receive', topic });
  return new ErrorReply(
    'paused',
    `Receiving from topic ${quote(topic)} is paused by a restore. Review the jobs and tokens, and send lost signals again. Then resume everything that the restore paused with POST /v1/backup/resume.`,
  );
}

/** The problem description and advice to show when a subscriber rejects a published message, by rejection reason. */
const subscriberProblems: Partial<Record<QueueRefusal, readonly [string, string]>> = {
  paused: ['is paused', 'Resume the subscriber'],
  'topic-full': ['is full', "Retry later, or raise the subscriber's limits"],
  'message-too-large': [
    'does not accept a body this large',
    'Send a smaller body, or raise limits.maxMessageBytes on the subscriber',
  ],
};

/**
 * Returns the error response for a rejected command. If a subscriber rejected a published message, the error names that
 * subscriber.
 */
export function commandError(
  { code, subscriber, deadLetter }: Refused,
  subject: ErrorSubject,
): ErrorReply {
  if (deadLetter !== undefined) {
    const id = messageId(deadLetter.topicNumber, deadLetter.sequence);
    return queueError(code, { id }).withFields({ deadLetter: id });
  }
  const error = queueError(code, subject);
  const problem = subscriberProblems[code];
  if (subscriber === undefined || problem === undefined) return error;
  const [condition, remedy] = problem;
  return new ErrorReply(
    error.code,
    `Nothing was published to topic ${topicOf(subject)} because its subscriber ${quote(subscriber)} ${condition}. ${remedy}.`,
  ).withFields({ subscriber });
}
