// The schemas of a durable step, as a worker sends it and as a node reports it.
import * as z from 'zod';
import { callChildrenField, childCountsSchema } from '../schemas/child-counts.ts';
import {
  anyString,
  delaySchema,
  integer,
  object,
  oneOf,
  shortText,
  strictObject,
  timeSchema,
  wholeNumber,
} from '../schemas/fields.ts';
import {
  BODY_BYTES_MAX,
  CHILDREN_MAX,
  CHILD_DIGEST_CHARS,
  DELAY_MS_MAX,
  LARGE_RESULT_BYTES_MAX,
  MESSAGES_PER_CALL_MAX,
  RANKS_PER_ORDER,
  SIGNAL_QUEUE_NAME_BYTES_MAX,
  STEP_ERROR_BYTES_MAX,
  STEP_NAME_BYTES_MAX,
  THROWN_AFTER_BYTES_MAX,
  WAIT_DESCRIPTION_BYTES_MAX,
} from '../schemas/limits.ts';
import { listedFailureField } from './failure-details.ts';
import { stepName, stepState } from './flows.ts';
import { checkMessage, requestFields, targetTopicField } from './publishing.ts';
import {
  newDroppedResultSchema,
  newResultTypeFields,
  resultDetailFields,
} from './result-fields.ts';

const kinds = ['run', 'call', 'calls', 'signal', 'sleep'] as const;
const phases = [
  'pending',
  'running',
  'retrying',
  'due',
  'kept',
  'completed',
  'timed-out',
  'failed',
  'exhausted',
  'caught',
] as const;
const differences = ['added', 'removed', 'moved'] as const;
const guards = ['added', 'removed'] as const;
const durationMs = wholeNumber(0, DELAY_MS_MAX).exactOptional();
const text = z.string('must be a string');
export const onlyTrue = z.literal(true, 'must be true').exactOptional();

/** Counts that a step stores have 32 bits. */
export const COUNT_MAX = 0xffff_ffff;

const errorFields = {
  message: [text, 'Description of the error.'],
  name: [text.exactOptional(), 'Type of the error.'],
  stack: [text.exactOptional(), 'Stack trace.'],
  data: [
    z.unknown().exactOptional(),
    'Other properties that the handler needs to recognize the error.',
  ],
} as const;

export const queueName = shortText(SIGNAL_QUEUE_NAME_BYTES_MAX);

const AFTER = 'The highest `order` that the handler had received when it first made this call.';
const WITHIN = 'Name of the step whose function made this call.';

const BEHIND = 'the handler made this call while it had yet to repeat calls of an earlier run.';

const GUARDED =
  'Lets a handler without this step ignore it (`added`), or says that the step is a placeholder for a call that the handler has skipped (`removed`).';

const THROWN_AFTER =
  'The error that the handler has thrown outside a step after it had made this call.';

const CALL_RANK = `The rank of the last result that the handler had received at this call. Without \`rank\`, it is \`after\` times ${RANKS_PER_ORDER}.`;
const RESULT_RANK = `The position at which the handler receives the result. By default, it is \`order\` times ${RANKS_PER_ORDER}.`;
const rankValue = wholeNumber(0, COUNT_MAX * RANKS_PER_ORDER);

/** The optional fields that every kind of step accepts. */
const SHARED_FIELDS = ['after', 'within', 'behind', 'rank', 'guarded', 'thrownAfter'];

/** The other optional fields that each kind of step accepts. */
const FIELDS_BY_KIND: Readonly<Record<(typeof kinds)[number], readonly string[]>> = {
  run: [
    'result',
    'resultTypes',
    'typesRequired',
    'droppedResult',
    'error',
    'caught',
    'runMs',
    'started',
    'attempt',
    'retryInMs',
    'exhausted',
    'reopen',
  ],
  call: ['message', 'error', 'caught', 'answered'],
  calls: ['children', 'error', 'caught', 'answered', 'unrelated', 'closed'],
  signal: ['timeoutMs', 'queue', 'description', 'invalid', 'closed'],
  sleep: ['sleepMs', 'closed'],
};

const referenceFields = {
  name: [stepName, 'Name of the step.'],
  kind: [oneOf(kinds), 'Kind of the step.'],
} as const;

/** Identifies a step of a job. */
export const stepReferenceSchema = strictObject(referenceFields);

export const stepDifferenceSchema = strictObject({
  ...referenceFields,
  difference: [oneOf(differences), 'How the call differs from an earlier run of the handler.'],
});

const digestsSchema = strictObject({
  each: [
    text.regex(/^[A-Za-z\d+/]+$/, 'must be base64 without padding'),
    `The concatenated digests of all children, in order. Each is the first ${CHILD_DIGEST_CHARS} characters of a SHA-256 hash in base64. The SDKs hash the child's body or identity as canonical JSON (RFC 8785) in which integers keep all digits. They hash a binary value as \`base64:\` followed by that encoding.`,
  ],
  ordered: [shortText(64), 'The digest of `each`.'],
  unordered: [shortText(64), 'The digest of the same digests in sorted order.'],
  replace: [
    onlyTrue,
    'Replaces the other digests of a recorded step. Without this field, they are a `step-conflict`.',
  ],
});

/** The fields that publish consecutive children of a `calls` step. */
export const childPageFields = {
  name: [stepName, 'Name of the `calls` step.'],
  topic: [
    targetTopicField[0],
    'Topic to publish to. A client token needs the `publish` scope on it.',
  ],
  from: [wholeNumber(0, CHILDREN_MAX - 1), 'Index of the first listed child, starting at 0.'],
  messages: [
    z
      .array(
        strictObject(requestFields('child')).superRefine(checkMessage),
        'must be an array of messages',
      )
      .min(1, 'must not be empty')
      .max(MESSAGES_PER_CALL_MAX, `must have at most ${MESSAGES_PER_CALL_MAX} messages`),
    'Consecutive children of the step.',
  ],
} as const;

export const stepUpdateSchema = strictObject({
  name: [
    stepName,
    `Step name of at most ${STEP_NAME_BYTES_MAX} bytes, unique among the steps that this topic records for the job.`,
  ],
  kind: [
    oneOf(kinds),
    '`run` records the outcome of a function, `call` publishes a child job, `calls` waits for many children, `signal` waits for a signal, and `sleep` waits for a duration.',
  ],
  after: [wholeNumber(0, COUNT_MAX).exactOptional(), AFTER],
  within: [stepName.exactOptional(), WITHIN],
  behind: [
    onlyTrue,
    `Says that ${BEHIND} A step keeps it from the record that gives it its \`after\`.`,
  ],
  guarded: [oneOf(guards).exactOptional(), `${GUARDED} A step gets it like \`behind\`.`],
  rank: [
    strictObject({
      call: [rankValue, CALL_RANK],
      result: [
        rankValue.exactOptional(),
        `${RESULT_RANK} It is ignored if the step has no \`order\`.`,
      ],
    }).exactOptional(),
    'Gives the step a new place among the calls and results of the handler. The step loses `optional`, and has `behind` only if this record has it.',
  ],
  thrownAfter: [
    shortText(THROWN_AFTER_BYTES_MAX).exactOptional(),
    `${THROWN_AFTER} It has at most ${THROWN_AFTER_BYTES_MAX} bytes, and replaces an earlier one.`,
  ],
  started: [
    onlyTrue,
    'Records only that the function of a `run` has started. A recorded step keeps its phase.',
  ],
  result: [
    z.unknown().exactOptional(),
    `Result of a \`run\`, of at most ${LARGE_RESULT_BYTES_MAX} bytes.`,
  ],
  ...newResultTypeFields,
  droppedResult: [
    newDroppedResultSchema.exactOptional(),
    'Completes a `run` whose function has succeeded, but whose result cannot be sent.',
  ],
  error: [
    strictObject(errorFields).exactOptional(),
    `Error of a failed \`run\`, \`call\` or \`calls\`, of at most ${STEP_ERROR_BYTES_MAX} bytes.`,
  ],
  caught: [
    z.boolean('must be true or false').exactOptional(),
    'Whether the handler has continued after the `error`. A caught error is final. Otherwise, a `run` can be recorded again, and the dead children of a `call` or `calls` are redriven with their job. Default: `false`.',
  ],
  answered: [
    onlyTrue,
    'Reports that the handler made another call before the `error` of a `call` or `calls` escaped. A redrive then needs `includeAnswered`. The step keeps this mark.',
  ],
  unrelated: [
    z.literal(true, 'must be true').exactOptional(),
    'Reports that the handler has failed with an error of its own after a `calls` step with `settle`. The dead children are still redriven with their job, but do not count as the cause of its failure.',
  ],
  attempt: [
    wholeNumber(1, COUNT_MAX).exactOptional(),
    'Number of failed runs of the function, including the one with this `error`. Default: one more than before.',
  ],
  retryInMs: [
    delaySchema.exactOptional(),
    'Backoff after the `error`. When it ends, the step becomes `due`.',
  ],
  exhausted: [onlyTrue, 'Marks the `error` as the last one that the retry policy allows.'],
  reopen: [
    onlyTrue,
    'Makes an `exhausted` function `failed`, so that it runs again, if `attempt` is its latest failure. The `error` is not counted.',
  ],
  runMs: [durationMs, 'How long a `run` took.'],
  message: [
    strictObject({ topic: targetTopicField, ...requestFields('child') })
      .superRefine(checkMessage)
      .exactOptional(),
    'The child of a new `call`. A client token needs the `publish` scope on its topic.',
  ],
  children: [
    strictObject({
      topic: targetTopicField,
      total: [wholeNumber(0, CHILDREN_MAX), 'Number of children.'],
      settle: [
        z.boolean('must be true or false').exactOptional(),
        'Whether the step waits for every child, and completes even if some fail. Default: `false`.',
      ],
      largestBytes: [
        wholeNumber(0, BODY_BYTES_MAX).exactOptional(),
        'Size of the largest body. The step is refused if the topic would refuse that body.',
      ],
      digests: [
        digestsSchema.exactOptional(),
        'Lets a resumed worker match its bodies to the children. A step that was recorded without digests ignores them.',
      ],
    }).exactOptional(),
    'Announces the children of a new `calls` step, which the worker then [publishes](#publish-children). A client token needs the `publish` scope on their topic.',
  ],
  timeoutMs: [durationMs, 'How long to wait for a `signal`. By default, there is no limit.'],
  queue: [
    queueName.exactOptional(),
    'Makes a new `signal` step take the oldest unread signal that was appended under this name. A queue can have one unfinished wait at a time.',
  ],
  description: [
    z.unknown().exactOptional(),
    `Says what a \`signal\` step asks for, as a string or an object of at most ${WAIT_DESCRIPTION_BYTES_MAX} bytes. A step keeps the first description that it gets.`,
  ],
  invalid: [
    strictObject({
      order: [wholeNumber(1, COUNT_MAX), 'The `order` that the signal had with this payload.'],
      reason: [text, 'Why the payload is invalid.'],
    }).exactOptional(),
    'Discards the payload of a `signal`, unless its `order` has changed. The next spare payload or queued signal takes its place, or else the wait continues.',
  ],
  sleepMs: [delaySchema.exactOptional(), 'Duration of a `sleep`.'],
  closed: [
    z.boolean('must be true or false').exactOptional(),
    'With `true`, a pending `signal` or `sleep` ends as if its time were up, and a `calls` step completes without its unpublished children. With `false`, a step that was closed continues, with its original deadline. A wait on a `queue` ignores this field, and so does a `calls` step that has published all of its children.',
  ],
}).superRefine(({ name: _name, kind, ...fields }, context) => {
  const reject = (field: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [field], message });
  for (const field of Object.keys(fields)) {
    if (!SHARED_FIELDS.includes(field) && !FIELDS_BY_KIND[kind].includes(field))
      reject(field, `is not allowed in a step of the kind "${kind}"`);
  }
  if (kind === 'sleep' && fields.sleepMs === undefined) reject('sleepMs', 'is required');
  if ('error' in fields && ('result' in fields || 'message' in fields))
    reject('error', 'cannot be combined with result or message');
  if ('error' in fields && 'children' in fields)
    reject('error', 'cannot be combined with children');
  const { total = 0, digests } = fields.children ?? {};
  if (digests !== undefined && digests.each.length !== total * CHILD_DIGEST_CHARS)
    reject('children', `must have ${CHILD_DIGEST_CHARS} characters in digests.each for each child`);
  if ('started' in fields && ('result' in fields || 'error' in fields))
    reject('started', 'cannot be combined with result or error');
  if ('droppedResult' in fields && ['result', 'error', 'started'].some((name) => name in fields))
    reject('droppedResult', 'cannot be combined with result, error or started');
  for (const field of ['caught', 'answered', 'unrelated', 'attempt', 'retryInMs', 'exhausted'])
    if (field in fields && !('error' in fields)) reject(field, 'requires error');
  if ('unrelated' in fields && fields.caught === true)
    reject('unrelated', 'cannot be combined with caught');
  const isOutcome = 'retryInMs' in fields || 'exhausted' in fields || fields.caught === true;
  if ('reopen' in fields && (isOutcome || !('attempt' in fields)))
    reject(
      'reopen',
      'requires attempt, and cannot be combined with retryInMs, exhausted or caught',
    );
  if ('retryInMs' in fields && ('exhausted' in fields || fields.caught === true))
    reject('retryInMs', 'cannot be combined with exhausted or caught');
});
export type StepUpdateBody = z.infer<typeof stepUpdateSchema>;

export const jobStepSchema = object({
  name: [anyString, 'Name of the step.'],
  kind: [z.enum(kinds), 'Kind of the step.'],
  phase: [z.enum(phases), 'The [phase](#record-steps) of the step.'],
  state: [z.enum(['pending', 'completed', 'failed']), 'A summary of `phase`.'],
  order: [
    integer.exactOptional(),
    'Position of a finished step in the order of finishing, starting at 1.',
  ],
  after: [integer.exactOptional(), AFTER],
  within: [anyString.exactOptional(), WITHIN],
  behind: [onlyTrue, `Present if ${BEHIND}`],
  strict: [
    onlyTrue,
    'Present on some steps that a release up to 0.2.0 has recorded. It has no effect.',
  ],
  guarded: [z.enum(guards).exactOptional(), GUARDED],
  rank: [
    object({
      call: [integer, CALL_RANK],
      result: [integer.exactOptional(), RESULT_RANK],
    }).exactOptional(),
    'Present if a worker has given the step a new place among the calls and results of the handler.',
  ],
  difference: [
    z.enum(differences).exactOptional(),
    'The latest difference from an earlier run that a worker has reported for this step.',
  ],
  generation: [
    integer.exactOptional(),
    "The job's `generation` when the step was first recorded. Omitted if it was 0.",
  ],
  usage: [
    z.number().exactOptional(),
    "The largest share of one of the job's limits that was used when the step got its `order`, from 0.01 to 1. The limits are those on steps and unread signals, on output and on large results. Omitted below 0.01.",
  ],
  optional: [onlyTrue, 'Present if a resumed handler may never ask for this step.'],
  recordedIn: [
    anyString.exactOptional(),
    'Topic in which the step matches. It is the topic whose handler recorded the step, until an operator redrives or moves the job to another one. A step without it matches in every topic.',
  ],
  startedAt: timeSchema,
  finishedAt: timeSchema.exactOptional(),
  until: [
    timeSchema.exactOptional(),
    'Time a sleep or a backoff ends, or a wait for a signal times out.',
  ],
  queue: [anyString.exactOptional(), 'Name of the queue from which a wait takes its signal.'],
  description: [
    z.unknown().exactOptional(),
    'What a wait for a signal asks for. The list of steps includes it, and so does a watch event while the wait is pending.',
  ],
  timedOut: [onlyTrue, 'Present if a wait completed without its signal.'],
  closed: [
    onlyTrue,
    'Present if a worker has ended a wait, a sleep or a `calls` step early, because it lost a race.',
  ],
  child: [
    object({ topic: anyString, id: anyString, state: stepState[0] }).exactOptional(),
    'The child job of a `call`, or the child that a `calls` step has failed with, with the topic that holds it now.',
  ],
  children: callChildrenField,
  reason: [anyString.exactOptional(), 'Why the step failed.'],
  failure: listedFailureField,
  failures: [integer.exactOptional(), 'The `attempt` of the latest failed run of a function.'],
  failedIn: [
    object({ id: anyString, attempt: integer }).exactOptional(),
    'The ID and the attempt of the job when the function last failed. Omitted if the job has been redriven or moved since, which restarts the count of failures.',
  ],
  attempts: [
    z
      .array(object({ startedAt: timeSchema, finishedAt: timeSchema, reason: anyString }))
      .exactOptional(),
    'The last ten failed runs of a function, or invalid payloads of a signal, oldest first.',
  ],
  error: [
    object(errorFields).exactOptional(),
    'The error that the worker recorded. Only the list of steps and `changes` include it.',
  ],
  thrownAfter: [
    anyString.exactOptional(),
    `${THROWN_AFTER} Only the list of steps and \`changes\` include it.`,
  ],
  caught: [onlyTrue, 'Present if the handler has continued after the error.'],
  answered: [
    onlyTrue,
    'Present if the handler has made another call or completed after the failure of a child, although the step is not `caught`.',
  ],
  result: [
    z.unknown().exactOptional(),
    'Result of the step, or payload of the signal. Only the list of steps and `changes` include it.',
  ],
  ...resultDetailFields,
  resultBytes: [
    integer.exactOptional(),
    'Size of a result that was left out because of `maxResultBytes`.',
  ],
  resultDropped: [
    onlyTrue,
    'Present if a child has completed, but its result did not fit into the total limit of its job or its `calls` step.',
  ],
});
export type JobStepBody = z.infer<typeof jobStepSchema>;

/** The fields of a redrive that reruns jobs from a step. */
export const fromStepField = [
  stepName.exactOptional(),
  'Name of a durable step. Each job in `ids` forgets this step and all later ones, so that they run again, and their children are discarded. If a job has no such step, or descends from another job in `ids`, the request fails and changes nothing.',
] as const;

export const forgottenStepsField = [
  z
    .array(
      object({
        id: [anyString, 'ID of the job.'],
        steps: z.array(
          object({
            name: anyString,
            kind: z.enum(kinds),
            recordedIn: anyString.exactOptional(),
            children: [
              childCountsSchema.exactOptional(),
              'The children of a `call` or `calls` step. The job publishes all of them again, including the completed ones.',
            ],
            hasLostChild: [
              z.literal(true).exactOptional(),
              'Present if the step has failed with a deleted child, which only a rerun brings back.',
            ],
          }),
        ),
      }),
    )
    .exactOptional(),
  'Returned by a dry run with `fromStep`, if the token has the `read` scope. The steps that each job would forget. Jobs are left out once the list exceeds 4 MiB.',
] as const;

export const lastOrder = [integer, "Highest `order` among the job's steps, or 0."] as const;

export const REVISION = "A number that rises with every change of any of the job's steps.";
export const HISTORY =
  'Identifies the history of the steps. It changes with a restore, a forced new cluster, and a redrive or a move of the job. Revisions of different histories are not comparable.';

export const stepChangesSchema = object({
  history: [anyString, HISTORY],
  revision: [integer, REVISION],
  lastOrder,
  steps: [
    z.array(jobStepSchema).exactOptional(),
    'The steps that changed after `afterRevision`, with their results and errors. If this field is omitted, for example because of its size, [list the steps](#list-the-steps-of-a-job) instead.',
  ],
  childLists: [
    z
      .array(
        object({
          index: [integer, 'Position of the `calls` step in `steps`, starting at 0.'],
          json: [anyString, 'The response that lists all of its children, as JSON text.'],
        }),
      )
      .exactOptional(),
    'With `withChildren`, the children of completed `calls` steps. If a step is omitted, for example because of its size, [list its children](#list-the-children-of-a-step) instead.',
  ],
});
export type StepChangesBody = z.infer<typeof stepChangesSchema>;
