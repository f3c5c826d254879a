import * as z from 'zod';
import { problemSchema } from '../errors/problems.ts';
import type { V1Endpoint } from '../http/endpoint.ts';
import { callChildrenField, childCountsSchema } from '../schemas/child-counts.ts';
import {
  allMessageStates,
  anyString,
  flowStates,
  integer,
  object,
  shortText,
  strictObject,
  timeSchema,
  wholeNumber,
} from '../schemas/fields.ts';
import {
  FLOWS_PER_BATCH_MAX,
  FLOW_DEPENDENCIES_MAX,
  FLOW_RETENTION_MS_DEFAULT,
  FLOW_RETENTION_MS_MAX,
  MESSAGES_PER_CALL_MAX,
  STEP_NAME_BYTES_MAX,
} from '../schemas/limits.ts';
import { cascadeFields } from './cascades.ts';
import { listedFailureField } from './failure-details.ts';
import { checkMessage, requestFields, targetTopicField } from './publishing.ts';
import { resultDetailFields } from './result-fields.ts';

export const stepName = shortText(STEP_NAME_BYTES_MAX);
const { key, attributes, dedupId } = requestFields('publish');

const newStepSchema = strictObject({
  name: [stepName, `Step name of at most ${STEP_NAME_BYTES_MAX} bytes, unique within the flow.`],
  topic: targetTopicField,
  after: [
    z
      .array(stepName, 'must be an array of step names')
      .max(FLOW_DEPENDENCIES_MAX, `must have at most ${FLOW_DEPENDENCIES_MAX} dependencies`)
      .exactOptional(),
    'Names of the steps that must complete before this step runs.',
  ],
  runAnyway: [
    z.boolean('must be true or false').exactOptional(),
    'If `true`, the step runs once its dependencies have finished, even if some of them failed.',
  ],
  ...requestFields('step'),
}).superRefine(checkMessage);

export type NewStepBody = z.infer<typeof newStepSchema>;

/** `POST /v1/flows` */
export const publishFlowBodySchema = strictObject({
  messages: [
    z
      .array(newStepSchema, 'must be an array of steps')
      .min(1, 'must not be empty')
      .max(MESSAGES_PER_CALL_MAX, `must have at most ${MESSAGES_PER_CALL_MAX} steps`)
      .refine(
        (steps) =>
          steps.reduce((sum, { after = [] }) => sum + after.length, 0) <= FLOW_DEPENDENCIES_MAX,
        `must have at most ${FLOW_DEPENDENCIES_MAX} dependencies in total`,
      ),
    'Steps of the flow, in any order.',
  ],
  name: [
    stepName.exactOptional(),
    `Name of at most ${STEP_NAME_BYTES_MAX} bytes. Default: the name of the last step.`,
  ],
  key: [key[0], 'Key of the flow, and of each step that has no key of its own.'],
  attributes: [
    attributes[0],
    'Attributes of the flow. Each step gets them too, unless the step has its own value.',
  ],
  dedupId: [
    dedupId[0],
    "Publishing another flow with this ID returns the first flow, or fails with `duplicate-of-dead-letter` if that flow has failed and has dead letters. The ID belongs to the topic of the first step. It is reserved for that topic's `dedupMs`, and for as long as the flow has live or dead steps.",
  ],
  retentionMs: [
    wholeNumber(0, FLOW_RETENTION_MS_MAX).exactOptional(),
    `How long the flow and its results are kept after its last message is completed or removed. Default: ${FLOW_RETENTION_MS_DEFAULT} (24 hours).`,
  ],
});

export type PublishFlowBody = z.infer<typeof publishFlowBodySchema>;

/** `POST /v1/flows/batch`. The server validates each flow separately, so that an invalid one fails alone. */
const flowBatchSchema = strictObject({
  flows: [
    z
      .array(z.unknown(), 'must be an array of flows')
      .min(1, 'must not be empty')
      .max(FLOWS_PER_BATCH_MAX, `must have at most ${FLOWS_PER_BATCH_MAX} flows`),
    'The flows, each as the body of a request that publishes one flow.',
  ],
});

const flowId = [anyString, 'Flow ID, such as `flow-12`.'] as const;

const stepIdentity = {
  name: [anyString, 'Name of the step.'],
  topic: [anyString, 'Topic of the step.'],
  id: [anyString, "ID of the step's job."],
  originalId: [
    anyString.exactOptional(),
    'Equals `id`. Present if the job has been redriven or moved.',
  ],
} as const;

export const stepState = [
  z.enum([...allMessageStates, 'removed']),
  "State of the step's message. `removed` means that the message was discarded before it completed.",
] as const;

const result = [z.unknown().exactOptional(), 'Result that the step was acked with.'] as const;

const nextCursor = [
  anyString.nullable(),
  'Pass this as `cursor` to get the next page. `null` on the last page.',
] as const;

/** The response to `POST /v1/flows`. */
const flowPublishedSchema = object({
  id: flowId,
  messages: [z.array(object(stepIdentity)), 'One item per step, in request order.'],
  duplicate: [
    z.literal(true).exactOptional(),
    'Present if the `dedupId` belongs to an earlier flow, which the response then describes.',
  ],
});

export type FlowPublished = z.infer<typeof flowPublishedSchema>;

const summaryFields = {
  id: flowId,
  name: [
    anyString,
    'Name of the flow. By default, it is the name of the last step, or the topic of a durable job.',
  ],
  key: [anyString.exactOptional(), 'Key of the flow.'],
  dedupId: [anyString.exactOptional(), 'Deduplication ID of the flow.'],
  attributes: [attributes[0], 'Attributes of the flow.'],
  durable: [
    z.literal(true).exactOptional(),
    "Present if the flow holds the steps of a durable job. Its first step is the job itself, and decides the flow's state.",
  ],
  state: [
    z.enum(flowStates),
    '`running` until every step has finished. After that, `completed` if every step completed, `cancelled` if the flow was cancelled or only cancelled steps kept it from completing, and otherwise `failed`.',
  ],
  createdAt: timeSchema,
  finishedAt: [timeSchema.exactOptional(), 'Time the last step finished.'],
  size: [integer, 'Number of steps.'],
  completed: [integer, 'Number of completed steps.'],
  failed: [integer, 'Number of steps that are dead or removed, except for the cancelled ones.'],
  cancelled: [integer.exactOptional(), 'Number of cancelled steps, if there are any.'],
} as const;

const listedJobField = [
  object({
    topic: [anyString, 'Topic that holds the job.'],
    id: [anyString, 'ID of the job.'],
    children: [childCountsSchema.exactOptional(), 'The children of the job, if it has any.'],
  }).exactOptional(),
  'The durable job whose steps the flow holds.',
] as const;

/** `GET /v1/flows` */
export const flowPageSchema = object({
  flows: [z.array(object({ ...summaryFields, job: listedJobField })), 'Flows, newest first.'],
  nextCursor,
});

export type FlowPage = z.infer<typeof flowPageSchema>;
export type FlowSummary = FlowPage['flows'][number];

const stepFields = {
  ...stepIdentity,
  state: stepState,
  after: [z.array(anyString), 'Names of the steps that this step depends on.'],
  runAnyway: [z.literal(true).exactOptional(), 'Present if the step runs after failures too.'],
  kind: [
    z.enum(['job', 'run', 'call', 'calls', 'signal', 'sleep']).exactOptional(),
    'Kind of a durable step. A step without a message has the topic and the ID of its job.',
  ],
  children: callChildrenField,
  reason: [anyString.exactOptional(), 'Why the step is dead or removed.'],
  failure: listedFailureField,
  blocked: [
    z.literal(true).exactOptional(),
    'Present if the step is dead only because a dependency failed or was removed.',
  ],
  cancelled: [
    z.literal(true).exactOptional(),
    "Present if the step's message was cancelled before it finished.",
  ],
  progress: [z.unknown().exactOptional(), 'Latest progress that a consumer reported.'],
} as const;

/** `GET /v1/flows/{id}` */
export const flowSchema = object({
  ...summaryFields,
  steps: [z.array(object(stepFields)), 'Steps in the order in which they were published.'],
  truncated: [
    z.boolean().exactOptional(),
    'Set only in a [watch event](#watch-a-flow) whose steps exceed 1 MiB.',
  ],
});

export type FlowBody = z.infer<typeof flowSchema>;

/** `GET /v1/flows/{id}/steps/{step}` */
export const flowStepSchema = object({ ...stepFields, result, ...resultDetailFields });

export type FlowStepBody = z.infer<typeof flowStepSchema>;

/** `GET /v1/topics/{topic}/messages/{id}/dependencies` */
export const dependencyPageSchema = object({
  dependencies: [
    z.array(object({ ...stepIdentity, state: stepState, result, ...resultDetailFields })),
    'The steps that the message depends on.',
  ],
  nextCursor,
});

export type DependencyPage = z.infer<typeof dependencyPageSchema>;
export type DependencyBody = DependencyPage['dependencies'][number];

const params = { id: 'flow-1' };
const total = { name: 'total', topic: 'invoices', id: '3-3' };
const mail = { name: 'mail', topic: 'invoices', id: '3-4' };

const summary = {
  id: 'flow-1',
  name: 'mail',
  state: 'running',
  createdAt: '2026-12-18T04:57:12.511Z',
  size: 2,
  completed: 1,
  failed: 0,
};

/** Flow endpoints. A token's scopes are checked against the topics that the flow was published to and that its steps are in. */
export const flowEndpoints = {
  publishFlow: {
    method: 'POST',
    path: '/v1/flows',
    title: 'Publish a flow',
    summary: 'Atomically publishes messages that depend on each other, across topics.',
    notes: `A step with \`after\` is in the state \`waiting\` until its dependencies complete, and its \`delayMs\` counts from then. If a dependency fails or is removed, the step becomes a dead letter unless it has \`runAnyway\`. A flow can have up to ${MESSAGES_PER_CALL_MAX} steps and ${FLOW_DEPENDENCIES_MAX} dependencies, and no cycles. Steps are not copied to subscribers.`,
    access: 'publish',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'traceParent', 'traceState', 'timeoutMs'],
    body: publishFlowBodySchema,
    keepsBody: true,
    replies: { 200: flowPublishedSchema },
    errors: [
      'forbidden',
      'unknown-topic',
      'paused',
      'member-outdated',
      'message-too-large',
      'duplicate-of-dead-letter',
      'topic-full',
      'restoring',
      'disk-full',
    ],
    examples: [
      {
        body: {
          messages: [
            { name: 'total', topic: 'invoices', body: { order: 4712 } },
            { name: 'mail', topic: 'invoices', body: { to: 'ada@example.com' }, after: ['total'] },
          ],
        },
        answer: { id: 'flow-1', messages: [total, mail] },
      },
    ],
  },
  publishFlowBatch: {
    method: 'POST',
    path: '/v1/flows/batch',
    title: 'Publish several flows',
    summary: 'Combines several requests to [publish a flow](#publish-a-flow) into one.',
    notes:
      "The flows are published in request order, and each one succeeds or fails independently. Together, they must stay within one flow's limits on steps, dependencies and inherited attributes. A repeated request returns the first outcome of every flow, so publish a refused flow again with a new idempotency key.",
    access: 'publish',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'traceParent', 'traceState', 'timeoutMs'],
    body: flowBatchSchema,
    replies: {
      200: object({
        flows: [
          z.array(
            object({
              published: [
                flowPublishedSchema.exactOptional(),
                'The response, if the flow succeeded.',
              ],
              error: [problemSchema.exactOptional(), 'The error, if the flow failed.'],
            }),
          ),
          'One item per flow, in request order.',
        ],
      }),
    },
    errors: ['forbidden', 'member-outdated', 'restoring', 'disk-full'],
    examples: [
      {
        body: {
          flows: [{ messages: [{ name: 'total', topic: 'invoices', body: { order: 4713 } }] }],
        },
        answer: { flows: [{ published: { id: 'flow-3', messages: [{ ...total, id: '3-8' }] } }] },
      },
    ],
  },
  listFlows: {
    method: 'GET',
    path: '/v1/flows',
    summary: 'Lists published flows, newest first.',
    notes:
      'A job that has durable steps or children is still one job, so its `ownFlow` is listed only with `includeJobs`. A flow is omitted unless your token has the `read` scope on all of its topics, including those that a step was moved to. A page can be short or even empty, so keep paging until `nextCursor` is `null`.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: [
      'flowState',
      'flowKey',
      'flowName',
      'includeJobs',
      'topLevel',
      'limit',
      'pageCursor',
      'consistency',
      'minIndex',
      'timeoutMs',
    ],
    body: undefined,
    replies: { 200: flowPageSchema },
    errors: ['not-committed-in-time'],
    examples: [{ query: 'state=running', answer: { flows: [summary], nextCursor: null } }],
  },
  getFlow: {
    method: 'GET',
    path: '/v1/flows/:id',
    title: 'Get a flow',
    summary: 'Returns a flow and the state of each step.',
    notes:
      'With `waitMs`, the request waits until the flow is no longer `running`. If the time runs out first, the response shows the running flow.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: ['waitMs', 'consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: flowSchema },
    errors: ['forbidden', 'unknown-flow', 'not-committed-in-time'],
    examples: [
      {
        params,
        answer: {
          ...summary,
          steps: [
            { ...total, state: 'completed', after: [] },
            { ...mail, state: 'ready', after: ['total'] },
          ],
        },
      },
    ],
  },
  getFlowStep: {
    method: 'GET',
    path: '/v1/flows/:id/steps/:step',
    title: 'Get a step',
    summary: 'Returns one step of a flow with its result.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: ['consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: flowStepSchema },
    errors: ['forbidden', 'unknown-flow', 'unknown-step', 'not-committed-in-time'],
    examples: [
      {
        params: { ...params, step: 'total' },
        answer: { ...total, state: 'completed', after: [], result: { cents: 1250 } },
      },
    ],
  },
  getDependencies: {
    method: 'GET',
    path: '/v1/topics/:topic/messages/:id/dependencies',
    title: 'Get the dependencies of a step',
    summary: 'Returns the states and results of the steps that a message depends on.',
    notes:
      'The list is empty for a message that is not part of a flow. A client token needs the `read` scope on the topic of this message. If a dependency was moved to a topic outside the flow and has a result, the token also needs that scope on that topic.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: ['readsTypes', 'pageCursor', 'consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: dependencyPageSchema },
    errors: ['unknown-topic', 'unknown-message', 'unknown-flow', 'not-committed-in-time'],
    examples: [
      {
        params: { topic: 'invoices', id: mail.id },
        answer: {
          dependencies: [{ ...total, state: 'completed', result: { cents: 1250 } }],
          nextCursor: null,
        },
      },
    ],
  },
  cancelFlow: {
    method: 'DELETE',
    path: '/v1/flows/:id',
    title: 'Cancel a flow',
    summary: 'Discards all messages of a flow that have not completed, including dead letters.',
    access: 'control',
    answeredBy: 'leader',
    parameters: ['dryRun', 'idempotencyKey', 'timeoutMs'],
    body: undefined,
    replies: {
      200: object({
        id: flowId,
        cancelled: [integer, 'Number of messages discarded.'],
        ...cascadeFields,
      }),
    },
    errors: ['forbidden', 'unknown-flow'],
    examples: [{ params, answer: { id: 'flow-1', cancelled: 1 } }],
  },
} as const satisfies Record<string, V1Endpoint>;
