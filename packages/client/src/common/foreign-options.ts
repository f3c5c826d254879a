/** Translates the option names of other queues, for the errors of `checkOptions`. */

/** Option names that a method lacks, separated by spaces, and the advice for those names. */
export type Unsupported = readonly [names: string, advice: string];

/** What other queues and common guesses call each option. Case, separators and time units do not matter. */
export const ALIASES: Readonly<Record<string, string>> = {
  key: 'group groupId groupKey messageGroupId orderingKey partitionKey sessionId',
  priority: 'prio',
  delayMs: 'after countdown deliverAfter retryAfter retryDelay runAfter startAfter',
  deliverAt:
    'at delayUntil eta notBefore processAt runAt scheduleAt scheduledAt scheduledFor sendAt startAt',
  ttlMs: 'expiration expire expiresAt expiresIn expiry retention timeToLive',
  dedupId: `debounce dedup dedupKey dedupeKey deduplication deduplicationId idempotencyKey jobId jobKey
    messageDeduplicationId messageId msgId singletonKey uniqueKey`,
  attributes: 'attrs headers messageAttributes meta metadata properties',
  contentType: 'mimeType',
  maxFailures: 'attempts maxAttempts maxRetries retries retryLimit',
  maxCrashes: 'maxStalledCount',
  backoff: 'retryBackoff',
  after: 'dependencies dependsOn deps needs',
  runAnyway: 'ignoreDependencyOnFailure',
  result: 'output returnValue',
  publish: 'followUps messages',
  idempotencyKey: 'flowId',
  leaseMs: 'ackDeadline ackWait lockDuration visibilityTimeout',
  jobTimeoutMs: 'handlerTimeout timeout',
  ordered: 'fifo order ordering',
  schema: 'validate validator',
  dryRun: 'dry preview',
  ifMatch: 'etag version',
  only: 'publishing receiving',
  both: 'all',
  to: 'target',
  copyDeadTo: 'deadLetter',
  concurrency: 'localConcurrency teamConcurrency teamSize',
  max: 'batchSize count limit maxMessages maxNumberOfMessages',
  maxSize: 'batchSize max maxBatchSize maxMessages size',
  waitMs: 'waitTime',
  maxWaitMs: 'linger maxBatchTimeout wait',
  prefetch: 'prefetchCount',
  signal: 'abortSignal',
  state: 'status',
};

/**
 * Advice for names whose meaning differs from that of the closest option. The first row applies whose names match, and
 * whose option the method has.
 */
export const ADVICE: readonly (readonly [names: string, option: string, advice: string])[] = [
  [
    'debounce jobKey',
    'dedupUntil',
    "Pass the ID as dedupId with dedupUntil: 'started' and onDuplicate: 'replace'. Set the quiet period with delayMs.",
  ],
  [
    'singletonKey',
    'dedupUntil',
    "To run one job at a time, use key. To keep one waiting job, use dedupId with dedupUntil: 'started'.",
  ],
  [
    'deduplication jobId uniqueKey',
    'dedupUntil',
    "Use dedupId with dedupUntil: 'finished'. A dedupId alone also drops new jobs after the first one has ended.",
  ],
  [
    'debounce deduplication jobId jobKey singletonKey uniqueKey',
    'dedupId',
    'The closest option is dedupId, but it also drops duplicates after the first job has ended.',
  ],
  [
    'maxRetries retries retryLimit',
    'maxFailures',
    'Use maxFailures and add 1, because it also counts the first attempt.',
  ],
  ['maxStalledCount', 'maxCrashes', 'Use maxCrashes and add 1.'],
  [
    'maxCrashes maxStalledCount',
    'prefetch',
    'Set maxCrashes on the topic or on each message. It equals maxStalledCount plus 1.',
  ],
  ['retryDelay retryBackoff', 'backoff', 'Set retry delays with backoff: { initialMs, maxMs }.'],
  [
    'expire timeout jobTimeout',
    'ttlMs',
    'To limit an attempt, pass jobTimeoutMs to consume(). To give up on a job that waits too long, use ttlMs.',
  ],
  [
    'retention',
    'priority',
    "To keep completed jobs, set the topic's retention. To give up on a job that waits too long, use ttlMs.",
  ],
  ['prio', 'priority', 'Use priority, from 0 to 9. Higher numbers run first.'],
  ['batch batchSize', 'maxSize', 'Use maxSize.'],
];

/** Adds the aliases of each option to a list of names. */
export const withAliases = (names: string): string =>
  names
    .split(' ')
    .map((name) => `${name} ${ALIASES[name] ?? name}`)
    .join(' ');

/** Job options of other queues that have no counterpart on a message. */
export const FOREIGN_JOB_OPTIONS: readonly Unsupported[] = [
  ['cron every repeat', 'To publish on a schedule, use client.schedules.put().'],
  ['lifo', 'To deliver a message earlier, give it a priority above the default of 4.'],
  ['children dependsOn parent', 'Use client.flows.publish(), and list dependencies in after.'],
  ['removeOnComplete removeOnFail', "Set the topic's retention and deadRetention instead."],
  ['options opts', 'Set options such as delayMs directly, without nesting them.'],
];

/** Worker options of other queues that have no counterpart on a consumer. */
export const FOREIGN_CONSUMER_OPTIONS: readonly Unsupported[] = [
  ['autorun', 'A consumer starts at once. To start it later, call consume() later.'],
  ['limiter rate rateLimit', 'Rate limits are configured on the topic, with the setting rate.'],
  ['autoAck manualAck noAck', 'A handler acks by returning, and a loop must settle each delivery.'],
  ['schema', 'Pass the schema to client.topic(name, { schema }).'],
  [
    'batch batchSize maxBatchSize maxSize maxWaitMs byKey',
    'A handler gets one job. For batches, call topic.consumeBatch().',
  ],
  [
    withAliases('maxFailures backoff retryDelay'),
    'Set maxFailures, which also counts the first attempt, and backoff on the topic or on each message.',
  ],
];

export const PREFIX: Unsupported = [
  'prefix',
  'All clients of a cluster share its topics and schedules. To separate environments, use a second server, or prefix the names of your topics and schedules.',
];

export const SELECTION: Unsupported = [
  'attributes filter key selector where',
  'A consumer receives all messages of its topic. To receive only some, subscribe another topic with a filter.',
];

export const DEFAULT_JOB_OPTIONS: Unsupported = [
  'defaultJobOptions',
  'Pass message options to each publish call.',
];
