import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import { anyBoolean, anyString, integer, object, timeSchema } from '../schemas/fields.ts';

const workerSchema = object({
  name: [anyString, "The `RRMQ-Worker` header, or the worker's address if it sends none."],
  address: [anyString, 'IP address from which the worker first connected.'],
  topics: z.array(
    object({
      topic: anyString,
      held: [integer, 'Number of messages leased to the worker, including prefetched messages.'],
      ids: [z.array(anyString), 'IDs of up to 100 of those messages.'],
      waiting: [integer, 'Number of open receive requests and streams.'],
    }),
  ),
  firstSeenAt: timeSchema,
  lastSeenAt: [timeSchema, 'Time of the latest request, or the current time if a request is open.'],
  acked: [integer, 'Number of messages acked since `firstSeenAt`.'],
  failed: [integer, 'Number of messages nacked or rejected since `firstSeenAt`.'],
});

export type WorkerBody = z.infer<typeof workerSchema>;

/** `GET /v1/workers` */
export const workerListSchema = object({
  workers: [z.array(workerSchema), 'Up to 1,000 workers, sorted by name.'],
  total: [integer, 'Number of workers, including those that do not fit in the list.'],
});

export type WorkerList = z.infer<typeof workerListSchema>;

const historyPointSchema = object({
  at: [timeSchema, 'Start of the step.'],
  published: [integer, 'Messages published. This field and the next three count within the step.'],
  acked: integer,
  failed: integer,
  deadLettered: integer,
  failedSteps: [
    integer.exactOptional(),
    'Failed runs of step functions, including those that were retried or caught.',
  ],
  ready: [integer, 'Ready messages. This field and the next three count at the end of the step.'],
  leased: integer,
  delayed: integer,
  dead: integer,
  waitMs: [z.number().nullable(), 'Mean time from becoming ready to delivery.'],
  runMs: [
    z.number().nullable(),
    'Mean run time of the jobs that finished within the step. It covers all runs of a job.',
  ],
});

export type HistoryPoint = z.infer<typeof historyPointSchema>;

const nameHistorySchema = object({
  name: [
    anyString.nullable(),
    'Job name, which is empty for jobs without one. `null` stands for all names beyond the limits.',
  ],
  completed: [integer, 'Jobs acked or popped.'],
  failed: [integer, 'Failed attempts, which are nacks, rejections and expired leases.'],
  failedSteps: [integer, 'Failed runs of step functions.'],
  runMs: [z.number().nullable(), 'Mean run time of the jobs that finished.'],
  totalRunMs: [integer, 'Total run time of those jobs.'],
});

/** `GET /v1/history` */
export const historySchema = object({
  stepMs: [integer, 'Duration of each step.'],
  points: [
    z.array(historyPointSchema),
    'One point per step, oldest first. The last point is the current, unfinished step.',
  ],
  names: [
    z.array(nameHistorySchema).exactOptional(),
    "The last hour by job name, as counted by the current leader. It needs `topic`, and a token that can read the topic's jobs.",
  ],
});

export type HistoryBody = z.infer<typeof historySchema>;

export const deadReasonFields = {
  reason: [
    anyString,
    'Root cause of the last failure, on one line. If the lines differ, `*` replaces their IDs, numbers and other values. Use this text as `cause` to select the messages.',
  ],
  count: integer,
  lastAt: [timeSchema, 'Time the latest of these messages became a dead letter.'],
  exampleId: [anyString, 'ID of that message.'],
  names: [
    z.array(object({ name: anyString, count: integer })).exactOptional(),
    'The ten most frequent values of the `name` attribute among these messages, most frequent first. Omitted if none has a name.',
  ],
  parked: [
    z.array(object({ topic: anyString, count: integer })).exactOptional(),
    'How many of these messages are ready in each dead-letter topic, because `deadLetterTo` moved them there.',
  ],
} as const;

const deadReasonSchema = object(deadReasonFields);

export type DeadReason = z.infer<typeof deadReasonSchema>;

/** `GET /v1/topics/{topic}/dead/reasons` */
export const deadReasonsSchema = object({
  reasons: [z.array(deadReasonSchema), 'The 100 most frequent reasons, most frequent first.'],
  scanned: [integer, 'Number of dead letters examined.'],
  complete: [anyBoolean, 'False if some dead letters are not counted in `reasons`.'],
});

export type DeadReasons = z.infer<typeof deadReasonsSchema>;

/** The kinds of problems. Within one severity, a list has them in this order. */
export const PROBLEM_KINDS = [
  'disk-full',
  'disk-slow',
  'node-down',
  'data-damaged',
  'started-empty',
  'restore-unfinished',
  'restore-from-set',
  'secret-invalid',
  'certificate-expiring',
  'token-expiring',
  'backup-failing',
  'backup-misplaced',
  'webhook-failing',
  'topic-full',
  'workers-crashing',
  'jobs-failing',
  'dead-hook-failing',
  'jobs-dying',
  'schedule-failing',
  'no-worker',
  'job-stuck',
  'key-blocked',
  'topic-paused',
  'disk-low',
  'backlog-growing',
] as const;

const clusterProblemSchema = object({
  id: [anyString, 'Opaque ID that stays the same while the problem lasts.'],
  kind: [
    z.enum(PROBLEM_KINDS),
    'See [Problems](../operate/problems.md#kinds-of-problems). Later releases can add kinds.',
  ],
  severity: z.enum(['critical', 'warning']),
  summary: [anyString, 'What is failing, in one or two sentences.'],
  title: [
    anyString,
    'The summary without its topic and its threshold, for a line below the name of the topic. It is in the past tense if the problem has ended.',
  ],
  since: [timeSchema, 'Earliest time at which the problem is known to have existed.'],
  error: [anyString.exactOptional(), 'Root cause of the failures, on one line.'],
  advice: [anyString, 'What would help.'],
  adviceItems: [
    z.array(
      object({
        code: [
          z.enum([
            'fix',
            'recover',
            'raise-threshold',
            'outage-start',
            'missed-start',
            'review-earlier',
          ]),
          '`fix` removes the cause, `recover` follows it, and `raise-threshold` applies if the state is intended. `outage-start` explains `jobs.since`. `missed-start` and `review-earlier` warn that jobs of the outage may have died before that time. Later releases can add codes.',
        ],
        remark: [
          z.enum(['other-errors', 'topic-deleted']).exactOptional(),
          '`other-errors` says that `jobs` leaves out or includes deaths with other errors. `topic-deleted` marks an ended problem whose topic is gone. Later releases can add remarks.',
        ],
        text: anyString,
      }),
    ),
    'The parts of `advice`, in order.',
  ],
  command: [
    anyString.exactOptional(),
    'CLI command for that advice, quoted for a POSIX shell. Words in angle brackets are placeholders.',
  ],
  action: [
    z
      .enum(['run-now', 'redrive', 'accept', 'resume-receiving', 'resume-publishing'])
      .exactOptional(),
    'Operation that helps once the cause is fixed. `run-now` and `redrive` apply to `jobs`, and the others to `topic`. `accept` is only for a change of steps that is deliberate. Later releases can add actions.',
  ],
  jobs: [
    object({
      topic: anyString,
      state: z.enum(['ready', 'leased', 'retrying', 'step-retrying', 'dead', 'all']),
      attribute: anyString.exactOptional(),
      key: anyString.exactOptional(),
      waitsFor: anyString.exactOptional(),
      cause: anyString.exactOptional(),
      since: timeSchema.exactOptional(),
      until: timeSchema.exactOptional(),
    }).exactOptional(),
    'Filter that selects the affected jobs. Pass all of its fields, because `since` excludes the dead letters of earlier outages, and `cause` those with unrelated errors. An ended problem adds `until`, which excludes those of later ones.',
  ],
  threshold: [
    object({
      setting: [anyString, 'Path of the setting of `topic`, such as `alerts.maxDeadShare`.'],
      limit: [z.number(), 'Value of that setting.'],
      value: [z.number(), 'Measured value, in the unit of the setting.'],
    }).exactOptional(),
    'Threshold that was exceeded, if the rule has one that you can change.',
  ],
  topic: anyString.exactOptional(),
  name: [anyString.exactOptional(), 'The `name` attribute of the jobs, if only that name fails.'],
  key: [anyString.exactOptional(), 'Key that is blocked.'],
  messageId: [anyString.exactOptional(), 'ID of an affected job in `topic`.'],
  worker: [anyString.exactOptional(), 'Worker that holds that job.'],
  schedule: anyString.exactOptional(),
  node: [integer.exactOptional(), 'ID of the affected node.'],
});

export type ClusterProblem = z.infer<typeof clusterProblemSchema>;

/** `GET /v1/problems` */
const problemListSchema = object({
  problems: [z.array(clusterProblemSchema), 'Up to 1,000 problems, worst first.'],
  total: [integer, 'Number of problems, including those that do not fit in the list.'],
  ended: [
    object({
      problems: [
        z.array(clusterProblemSchema.extend({ endedAt: timeSchema })),
        'Each problem as it was at its worst, latest end first. One whose jobs died offers to redrive them.',
      ],
      total: [integer, 'Number of ended problems that the leader remembers.'],
      completeSince: [timeSchema, 'Problems that ended before this time may be missing.'],
    }).exactOptional(),
    'The problems that ended in the last day, if the request has `ended`. They are kept in memory, and those of failing or dying jobs outlast a change of leader.',
  ],
});

const at = '2026-12-18T04:57:11.402Z';

/** Endpoints that report what the workers and topics are doing. */
export const observationEndpoints = {
  listProblems: {
    method: 'GET',
    path: '/v1/problems',
    summary: 'Lists what is wrong now, worst first.',
    notes:
      'A problem appears within about a minute. A problem that counts recent failures can outlast its cause. In a quiet topic, `jobs-dying` stays for up to a day, unless you redrive or purge the dead letters. See [Problems](../operate/problems.md#kinds-of-problems) for the rules. A client token sees the problems of the cluster and of its own topics. Errors, job names, keys and job IDs need the `read` scope, and the names of tokens need `admin`. With `topic`, the list has only the problems of that topic and its schedules.\n\nWith `check`, an [uptime monitor](../operate/problems.md#use-an-uptime-monitor) gets status 503 while the list has such a problem or the cluster has no leader.',
    access: 'any-token',
    answeredBy: 'leader',
    parameters: ['ofTopic', 'check', 'ended', 'timeoutMs'],
    body: undefined,
    replies: { 200: problemListSchema },
    errors: ['unknown-topic', 'forbidden', 'check-failed', 'unconfirmed', 'not-committed-in-time'],
    examples: [{ query: 'topic=orders', answer: { problems: [], total: 0 } }],
  },
  listWorkers: {
    method: 'GET',
    path: '/v1/workers',
    summary: 'Lists the workers that have an open request, hold a lease or were recently active.',
    notes:
      "The list is kept in the leader's memory. After a failover, each worker reappears with its next request. A client token sees only the activity in its own topics.",
    access: 'any-token',
    answeredBy: 'leader',
    parameters: ['ofTopic', 'timeoutMs'],
    body: undefined,
    replies: { 200: workerListSchema },
    errors: ['unknown-topic', 'forbidden', 'not-committed-in-time'],
    examples: [
      {
        query: 'topic=orders',
        answer: {
          workers: [
            {
              name: '127.0.0.1',
              address: '127.0.0.1',
              topics: [{ topic: 'orders', held: 1, ids: ['1-2'], waiting: 0 }],
              firstSeenAt: at,
              lastSeenAt: at,
              acked: 1,
              failed: 2,
            },
          ],
          total: 1,
        },
      },
    ],
  },
  getHistory: {
    method: 'GET',
    path: '/v1/history',
    title: 'Get the last hour',
    summary:
      'Returns the throughput, backlog, wait time and run time of the last hour, and the outcomes by job name.',
    notes:
      'Without `topic`, the figures cover all topics that your token can access. See [Monitoring](../operate/monitoring.md#workers-and-history) for the limits.',
    access: 'any-token',
    answeredBy: 'leader',
    parameters: ['ofTopic', 'timeoutMs'],
    body: undefined,
    replies: { 200: historySchema },
    errors: ['unknown-topic', 'forbidden', 'not-committed-in-time'],
    examples: [
      {
        query: 'topic=orders',
        answer: {
          stepMs: 15000,
          points: [
            {
              at: '2026-12-18T04:57:00.000Z',
              published: 4,
              acked: 1,
              failed: 1,
              deadLettered: 1,
              failedSteps: 0,
              ready: 0,
              leased: 1,
              delayed: 1,
              dead: 1,
              waitMs: 41.5,
              runMs: 12,
            },
          ],
          names: [{ name: '', completed: 1, failed: 2, failedSteps: 0, runMs: 12, totalRunMs: 24 }],
        },
      },
    ],
  },
  listDeadReasons: {
    method: 'GET',
    path: '/v1/topics/:topic/dead/reasons',
    title: 'Group dead letters by reason',
    summary: 'Counts the dead letters of a topic by the root cause of their last failure.',
    notes:
      'Causes that differ only in IDs, numbers or other values form one group, but each status or error code has its own. Jobs in a dead-letter topic are included if your token can read it. A failure without a reason is counted under its kind, such as `lease-expired`. Expired and evicted messages are counted under `expired` and `overflow`. The scan starts with the newest job and stops after 10,000 dead letters or 32 MiB.',
    access: 'read',
    answeredBy: 'any-node',
    parameters: ['consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: deadReasonsSchema },
    errors: ['unknown-topic', 'not-committed-in-time'],
    examples: [
      {
        answer: {
          reasons: [{ reason: 'no such customer', count: 1, lastAt: at, exampleId: '1-3' }],
          scanned: 1,
          complete: true,
        },
      },
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
