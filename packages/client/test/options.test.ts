import { afterEach, describe, expect, it, jest } from '@jest/globals';
import type * as sdk from '@rrmq/client';
import { type RrmqClient, connect, defineTopic } from '@rrmq/client';
import { OPTIONS } from '../src/common/option-names.ts';
import { errorOf, useFixture } from './support/fixture.ts';

const fixture = useFixture();

type Call = (client: RrmqClient, options: object) => unknown;

const SCHEDULE = { topic: 't', everyMs: 1000, message: { body: 1 } };

const calls = {
  connect: (_, options) => connect(fixture().cluster.urls, options),
  defineTopic: (_, options) => defineTopic('t', options),
  topic: (client, options) => client.topic('t', options),
  publish: (client, options) => client.topic('t').publish(1, options),
  'a message in publishMany': (client, options) =>
    client.topic('t').publishMany([{ body: 1 }, { body: 2, ...options }]),
  publishMany: (client, options) => client.topic('t').publishMany([{ body: 1 }], options),
  receive: (client, options) => client.topic('t').receive(options),
  consume: (client, options) => client.topic('t').consume(() => undefined, options),
  'a loop': (client, options) => client.topic('t').consume(options),
  change: (client, options) => client.topic('t').change('1-1', {}, options),
  cancel: (client, options) => client.topic('t').cancel('1-1', options),
  cancelKey: (client, options) => client.topic('t').cancelKey('k', options),
  'topics.create': (client, options) => client.topics.create('t', {}, options),
  'topics.ensure': (client, options) => client.topics.ensure('t', options),
  'topics.update': (client, options) => client.topics.update('t', {}, options),
  'topics.delete': (client, options) => client.topics.delete('t', options),
  'topics.pause': (client, options) => client.topics.pause('t', options),
  'schedules.put': (client, options) => client.schedules.put('s', SCHEDULE, options),
  'schedules.delete': (client, options) => client.schedules.delete('s', options),
  'cluster.removeMembers': (client, options) => client.cluster.removeMembers([2], options),
} satisfies Record<string, Call>;

const REFUSED: [keyof typeof calls, object, string][] = [
  [
    'publish',
    { delay: 5 },
    'publish() has no option "delay". Did you mean "delayMs" (in milliseconds)?',
  ],
  ['publish', { DelaySeconds: 5 }, 'Did you mean "delayMs"'],
  ['publish', { delay_ms: 5 }, 'Did you mean "delayMs"'],
  ['publish', { dealyMs: 5 }, 'Did you mean "delayMs"'],
  ['publish', { startAfter: 5 }, 'Did you mean "delayMs"'],
  ['publish', { runAt: new Date(0) }, 'Did you mean "deliverAt"?'],
  ['publish', { ttl: 5 }, 'Did you mean "ttlMs"'],
  ['publish', { expireInSeconds: 5 }, 'pass jobTimeoutMs to consume()'],
  ['publish', { jobId: 'a' }, "dedupId with dedupUntil: 'finished'"],
  ['publish', { dedupeId: 'a' }, 'Did you mean "dedupId"?'],
  ['publish', { MessageGroupId: 'a' }, 'Did you mean "key"?'],
  ['publish', { prioirty: 1 }, 'Did you mean "priority"?'],
  ['publish', { headers: {} }, 'Did you mean "attributes"?'],
  ['publish', { attempts: 1 }, 'Did you mean "maxFailures"?'],
  ['publish', { repeat: { every: 5 } }, 'client.schedules.put()'],
  ['publish', { colour: 'red' }, 'has no option "colour". Its options are signal,'],
  ['publish', { removeOnComplete: true }, "Set the topic's retention"],
  ['publish', { timeout: 5 }, 'pass jobTimeoutMs to consume()'],
  ['publish', { sequence: 1, publishedAt: '', delay: 5 }, 'Did you mean "delayMs"'],
  ['connect', { prefix: 'staging' }, 'use a second server'],
  ['topic', { prefix: 'staging' }, 'use a second server'],
  ['defineTopic', { prefix: 'staging' }, 'use a second server'],
  ['defineTopic', { settings: { maxFailure: 1 } }, 'Did you mean "maxFailures"?'],
  ['defineTopic', { settings: { keys: { concurency: 1 } } }, 'Did you mean "concurrency"?'],
  ['topics.ensure', { backoff: { delay: 5 } }, 'The setting backoff has no option "delay".'],
  ['topics.ensure', { keys: { rate: { max: 5 } } }, 'The setting keys.rate has no option "max".'],
  ['consume', { prefix: 'staging' }, 'use a second server'],
  ['consume', { autorun: false }, 'call consume() later'],
  ['publish', { dryRun: false }, 'does not support a dry run'],
  ['publish', { dryRun: true }, 'does not support a dry run'],
  ['a message in publishMany', { delay: 5 }, 'Did you mean "delayMs"'],
  ['a message in publishMany', { opts: { delay: 5 } }, 'without nesting'],
  ['publishMany', { delayMs: 5 }, 'on each message'],
  ['publishMany', { groupId: 'a' }, 'on each message'],
  ['connect', { fifo: true }, 'Did you mean "ordered"?'],
  ['topic', { validator: {} }, 'Did you mean "schema"?'],
  ['topic', { schema: { parse: JSON.parse } }, 'Standard Schema'],
  ['topic', { '~standard': { validate: JSON.parse } }, 'client.topic(name, { schema })'],
  ['receive', { VisibilityTimeout: 30 }, 'Did you mean "leaseMs"'],
  ['receive', { filter: { type: 'a' } }, 'subscribe another topic'],
  ['consume', { timeoutMs: 5 }, 'Did you mean "jobTimeoutMs"'],
  ['consume', { limiter: { max: 1 } }, 'the setting rate'],
  ['a loop', { autoAck: true }, 'must settle each delivery'],
  ['change', { delayMs: 5 }, 'second argument'],
  ['cancelKey', { state: 'dead' }, 'Its options are signal, timeoutMs, dryRun.'],
  ['cancel', { freeDedupId: 'true' }, 'must be of type boolean'],
  ['topics.update', { dryRun: 'true' }, 'must be of type boolean'],
  ['schedules.put', { dryRun: 1 }, 'must be of type boolean'],
  ['cancelKey', { dry_run: true }, 'Did you mean "dryRun"?'],
  ['topics.create', { ttlMs: 5 }, 'second argument'],
  ['topics.create', { ordering: 'fifo' }, 'second argument'],
  ['topic', { tags: {} }, 'client.topics.ensure(name, settings)'],
  ['topics.update', { etag: '1-1' }, 'Did you mean "ifMatch"?'],
  ['topics.delete', { dryrun: true }, 'Did you mean "dryRun"?'],
  ['topics.pause', { publishing: true }, 'Did you mean "only"?'],
  ['schedules.put', { tz: 'Europe/Berlin' }, 'second argument'],
  ['schedules.delete', { dryRun: true }, 'does not support a dry run'],
  ['cluster.removeMembers', { dryRun: true }, 'does not support a dry run'],
];

function spyOnWarnings(): () => unknown[] {
  const spy = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  return () => spy.mock.calls.map(([text]) => text);
}

afterEach(() => void jest.restoreAllMocks());

const DESTRUCTIVE: Record<string, Call> = {
  cancel: calls.cancel,
  cancelKey: calls.cancelKey,
  'topics.delete': calls['topics.delete'],
  'schedules.delete': calls['schedules.delete'],
  'topics.purge': (client, options) => client.topics.purge('t', options),
  'topics.unsubscribe': (client, options) => client.topics.unsubscribe('t', 'u', options),
  'flows.cancel': (client, options) => client.flows.cancel('flow-1', options),
  'jobs.delete': (client, options) => client.jobs.delete(options as sdk.DeleteJobsOptions),
  'jobs.redrive': (client, options) => client.jobs.redrive(options),
  'deadLetters.redrive': (client, options) => client.topic('t').deadLetters.redrive(options),
  'moves.start': (client, options) => client.topic('t').moves.start(options),
};

describe('a destructive call', () => {
  it.each(Object.entries(DESTRUCTIVE))(
    'sends nothing if %s gets a wrong name or type',
    async (name, call) => {
      const onRequest = jest.fn();
      const client = fixture().connect({ onRequest });
      const required = name === 'jobs.delete' && { state: 'dead' };
      const fields = [
        { dryRun: 'true' },
        { dryRun: null },
        { colour: 'red' },
        { state: null },
        { topic: null },
        { key: '' },
        { ids: '1-1' },
        { ids: [] },
        { search: () => 'a' },
      ];
      const others: unknown[] = [true, 'dead', null, ['1-1'], Promise.resolve({ dryRun: true })];
      for (const options of [...fields.map((each) => ({ ...required, ...each })), ...others]) {
        const { code } = await errorOf(call(client, options as object) as Promise<unknown>);
        expect([options, code]).toEqual([options, expect.stringMatching(/^invalid-/)]);
      }
      expect(onRequest).not.toHaveBeenCalled();
    },
  );

  const SELECTING = {
    redriveJobs: (client, options) => client.jobs.redrive(options),
    runJobsNow: (client, options) => client.jobs.runNow(options),
    acceptJobs: (client, options) => client.jobs.accept(options),
    rejectJobs: (client, options) => client.jobs.reject({ state: 'ready', ...options }),
    deleteJobs: (client, options) => client.jobs.delete({ state: 'ready', ...options }),
    purge: (client, options) => client.topics.purge('t', options),
    redrive: (client, options) => client.topic('t').deadLetters.redrive(options),
    move: (client, options) => client.topic('t').moves.start(options),
  } satisfies Record<string, Call>;
  /** The options that select nothing. The test takes any new option for a filter. */
  const OPTIONAL =
    'signal timeoutMs dryRun matchByPosition onProgress ratePerSecond to fromStep includeAnswered recordedReason';

  it.each(Object.entries(SELECTING))('refuses each undefined filter of %s', async (rule, call) => {
    const client = fixture().connect();
    for (const name of Object.keys(OPTIONS[rule as keyof typeof SELECTING].known)) {
      if (name === 'signal') continue;
      const error = await errorOf(call(client, { signal: AbortSignal.abort(), [name]: undefined }));
      const refused = { code: 'invalid-parameter', outcome: 'none', field: name };
      const expected = OPTIONAL.split(' ').includes(name) ? { code: 'aborted' } : refused;
      expect([name, error]).toMatchObject([name, expected]);
    }
  });

  it.each(['purge', 'redrive', 'deleteJobs'] as const)(
    'refuses a misspelled filter of %s that is undefined',
    async (rule) => {
      const options = { signal: AbortSignal.abort(), olderThan: undefined };
      const error = await errorOf(SELECTING[rule](fixture().connect(), options));
      expect(error.message).toContain('has no option "olderThan"');
    },
  );

  it('refuses an undefined value inside a filter', async () => {
    const onRequest = jest.fn();
    const client = fixture().connect({ onRequest });
    const missing = undefined as never;
    for (const call of [
      () => client.jobs.delete({ topic: 't', state: 'all', ids: [missing] }),
      () => client.jobs.delete({ topic: 't', state: 'all', ids: [{ dedupId: missing }] }),
      () => client.topic('t').deadLetters.redrive({ ids: [missing] }),
      () => client.topic('t').cancel({ dedupId: missing }),
      () => client.topics.subscribe('t', 'u', { filter: { customer: missing } }),
      () => client.topics.subscribe('t', 'u', { match: { body: { customer: { id: missing } } } }),
    ])
      expect((await errorOf(call())).code).toMatch(/^invalid-/);
    expect(onRequest).not.toHaveBeenCalled();
  });
});

describe('an unknown option', () => {
  it.each(REFUSED)('is rejected by %s if it is %j', async (name, options, advice) => {
    const onRequest = jest.fn();
    const client = fixture().connect({ onRequest });
    const call = async (): Promise<unknown> => calls[name](client, options);
    // Unlike a warning, the error is not limited to the first call.
    for (const error of [await errorOf(call()), await errorOf(call())]) {
      expect(error).toMatchObject({ code: 'invalid-parameter', outcome: 'none' });
      expect(error.message).toContain(advice);
    }
    expect(onRequest).not.toHaveBeenCalled();
  });

  it('gives no advice about environments if a prefix is meant as a filter', async () => {
    const options = { prefix: 'mail-', signal: AbortSignal.abort() };
    const { message } = await errorOf(fixture().connect().topics.list(options).next());
    expect(message).toBe(
      'topics.list() has no option "prefix". Its options are signal, timeoutMs.',
    );
  });

  it.each([
    ['it is undefined', { delay: undefined }],
    ['it is a field of a stored message', { sequence: 1, publishedAt: '', expiresAt: '' }],
  ])('is accepted silently if %s', async (_, options) => {
    const warnings = spyOnWarnings();
    fixture().cluster.topics.set('t', []);
    await calls.publish(fixture().connect(), options);
    expect([fixture().cluster.topics.get('t'), warnings()]).toEqual([[1], []]);
  });
});

it.each([new Event('abort'), Object.assign(new Error('Disconnected.'), { code: 'EPIPE' })])(
  'a consumer stops if stop() is a listener that receives %s',
  async (argument) => {
    const warnings = spyOnWarnings();
    fixture().cluster.topics.set('t', []);
    const consumer = fixture()
      .connect()
      .topic('t')
      .consume(() => undefined);
    await consumer.stop(argument as sdk.StopOptions);
    await consumer.done;
    expect(warnings()).toEqual([expect.stringContaining('The argument is ignored.')]);
  },
);

/** The options that each rule describes. */
interface OptionTypes {
  read: sdk.CallOptions;
  write: sdk.CallOptions;
  conditionalWrite: sdk.IfMatchOptions;
  remove: sdk.CallOptions;
  removeIf: sdk.IfMatchOptions;
  purge: sdk.PurgeOptions;
  redrive: sdk.RedriveOptions;
  move: sdk.MoveOptions;
  deleteTopic: sdk.ChangeTopicOptions;
  dryRun: sdk.DryRunOptions;
  connect: sdk.ConnectOptions;
  topic: sdk.TopicOptions;
  defineTopic: sdk.DefineTopicOptions & sdk.DefineNamedTopicOptions<never>;
  defineJob: sdk.JobDefinition;
  child: sdk.ChildOptions;
  children: sdk.CallManyOptions;
  updateJob: sdk.JobUpdate;
  settings: object;
  ensureTopics: sdk.CallOptions;
  ensureCall: sdk.CallOptions;
  publish: sdk.PublishOptions;
  message: sdk.NewMessage;
  stage: sdk.MessageFields;
  followUp: sdk.FollowUp;
  step: sdk.FlowStep;
  publishFlow: sdk.PublishFlowOptions;
  stepPolicy: sdk.StepPolicy;
  stepBackoff: NonNullable<sdk.StepPolicy['backoff']>;
  race: sdk.RaceOptions;
  guard: sdk.GuardOptions;
  waitForSignal: sdk.WaitForSignalOptions;
  signal: sdk.SignalOptions;
  watch: sdk.WatchOptions;
  steps: sdk.StepsOptions;
  output: sdk.OutputOptions;
  listFlows: sdk.ListFlowsOptions;
  cancel: sdk.CancelOptions;
  replay: sdk.ReplayOptions;
  observe: sdk.ObserveOptions;
  problems: sdk.ProblemsOptions;
  ack: sdk.AckOptions;
  release: sdk.ReleaseOptions;
  publishMany: sdk.CallOptions;
  change: sdk.CallOptions;
  receive: sdk.ReceiveOptions;
  loop: sdk.ConsumeOptions;
  handle: sdk.HandleOptions;
  batch: sdk.BatchOptions;
  nack: sdk.NackOptions;
  stop: sdk.StopOptions;
  peek: sdk.PeekOptions;
  searchJobs: sdk.SearchOptions;
  countJobs: sdk.CountOptions;
  runJobsNow: sdk.RunNowOptions;
  acceptJobs: sdk.AcceptJobsOptions;
  rejectJobs: sdk.RejectJobsOptions;
  causes: sdk.CausesOptions;
  redriveJobs: sdk.RedriveJobsOptions;
  deleteJobs: sdk.DeleteJobsOptions;
  createTopic: sdk.CreateTopicOptions;
  changeTopic: sdk.ChangeTopicOptions;
  pause: sdk.PauseOptions;
  putSchedule: sdk.PutScheduleOptions;
  restore: sdk.RestoreOptions & sdk.CallOptions;
  listSchedules: sdk.ListSchedulesOptions;
  clusterStatus: sdk.ClusterStatusOptions;
  transfer: sdk.TransferOptions;
}

// The type check fails if an option is added to a type but not to its rule.
OPTIONS satisfies {
  [Rule in keyof typeof OPTIONS]: { known: Record<keyof OptionTypes[Rule], true> };
};
