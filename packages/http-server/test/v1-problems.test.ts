import { describe, expect, it, jest } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import type { ClusterProblem } from '@rrmq/contract/internal';
import { type PeerGauges, logIndex, nodeId } from '@rrmq/raft';
import { term } from '@rrmq/raft/internal';
import { JobCalls, RUN, SIGNAL, SLEEP } from './support/job-calls.ts';
import { startNode, until } from './support/node-under-test.ts';
import { TopicCalls, bearerOf } from './support/v1-topic-calls.ts';

const STEP_MS = 5000;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DOWN = 'Error: connect ECONNREFUSED';
const SLOW_RETRIES = { backoff: { initialMs: 600_000, maxMs: 600_000 } };

type Act = (t: JobCalls) => Promise<unknown>;

const listProblems = async (t: JobCalls, head?: object, query = ''): Promise<ClusterProblem[]> =>
  v1Endpoints.listProblems.replies[200].parse(await t.get(`problems${query}`, head)).problems;

/** Lets time pass, and returns the problems after each step. `act` runs in every step. */
async function observe(t: JobCalls, ms: number, act?: Act): Promise<ClusterProblem[][]> {
  const lists = [];
  for (let passed = 0; passed < ms; passed += STEP_MS) {
    await act?.(t);
    await t.advance(STEP_MS);
    lists.push(await listProblems(t));
  }
  return lists;
}

const publish = (t: JobCalls, count: number, fields: object = {}, topic = 'orders') =>
  t.ok('POST', `topics/${topic}/messages`, {
    messages: Array.from({ length: count }, (_, body) => ({ body, ...fields })),
  });

const named = (name: string) => ({ attributes: { name } });

const receive = async (t: JobCalls, topic = 'orders') =>
  (await new TopicCalls(t.node, topic).receive({ max: 200 }, { 'RRMQ-Worker': 'w1' })).messages;

/** Runs the ready jobs. Those that `fails` selects are nacked, after the others have been acked. */
async function work(
  t: JobCalls,
  fails: (name: string | undefined, index: number) => boolean = () => false,
  topic = 'orders',
): Promise<void> {
  const jobs = await receive(t, topic);
  const failed = jobs.filter((job, index) => fails(job.attributes?.['name'], index));
  const ack = jobs.filter((job) => !failed.includes(job)).map(({ token }) => token);
  const nack = failed.map(({ token }) => ({ token, reason: `${DOWN}\n    at run (app.js:1:1)` }));
  if (jobs.length > 0) await t.ok('POST', `topics/${topic}/settle`, { ack, nack });
}

const failAll = (t: JobCalls, topic = 'orders') => work(t, () => true, topic);

/** Does what a problem recommends. */
async function follow(t: JobCalls, { action, jobs, topic }: ClusterProblem): Promise<void> {
  if (action === undefined) return;
  const { state, attribute, key, waitsFor, since } = jobs ?? {};
  const fields = { attribute, key, waitsFor, since };
  const filter = Object.values(fields).some((value) => value !== undefined) ? fields : undefined;
  if (action === 'run-now' || action === 'redrive')
    await t.ok('POST', `topics/${topic}/bulk`, { action, state, filter });
  else await t.ok('POST', `topics/${topic}/resume`, { [action.slice('resume-'.length)]: true });
}

const peer = (changes: Partial<PeerGauges>): PeerGauges => ({
  id: nodeId(2),
  state: 'replicate',
  match: logIndex(1),
  lagEntries: 0,
  inflightAppends: 0,
  inflightBytes: 0,
  live: true,
  room: true,
  reached: { index: logIndex(0), hash: 0 },
  connected: true,
  queuedBytes: 0,
  ...changes,
});

const setGauges =
  (gauges: JobCalls['node']['group']['gaugeOverrides']): Act =>
  async ({ node }) => {
    node.group.gaugeOverrides = gauges;
  };

const putSchedule = (t: JobCalls, topic = 'orders') =>
  t.ok('PUT', 'schedules/nightly', { topic, cron: '0 3 1 6 *' });
const runSchedule = (t: JobCalls) => t.ok('POST', 'schedules/nightly/run');

const held = new WeakMap<JobCalls, string>();
const hold = async (t: JobCalls) => held.set(t, (await receive(t))[0]?.token ?? '');
const extend = (t: JobCalls) => t.settle('extend', held.get(t) ?? '');

const charge = (fields: object = {}) => ({
  name: 'charge',
  kind: 'run',
  error: { message: 'no truck' },
  ...fields,
});

/** Runs the ready jobs with a durable handler that records `steps` and then waits. */
async function suspendAll(t: JobCalls, steps: (id: string) => object[]): Promise<void> {
  for (const { token, id } of await receive(t)) await t.record(token, steps(id), { suspend: true });
}

const completeCharges = (t: JobCalls) =>
  suspendAll(t, () => [{ name: 'charge', kind: 'run', result: 1 }, SIGNAL]);

/** Starts a node that applies the same log, as a follower does, and makes it the leader of a later term. */
async function failOver({ node: { group } }: JobCalls): Promise<JobCalls> {
  const successor = await startNode();
  successor.group.applyLogOf(group);
  successor.group.overrides = { term: term(4) };
  return new JobCalls(successor);
}

/** Starts a node that has only the stored state, as after a restart. */
async function restart({ node: { group } }: JobCalls): Promise<JobCalls> {
  const successor = await startNode();
  await (
    await successor.group.install(group)
  )();
  successor.group.nowMs = group.nowMs;
  return new JobCalls(successor);
}

interface Outage {
  readonly title: string;
  readonly settings?: object;
  readonly start: Act;
  /** What the application keeps doing during the outage. */
  readonly meanwhile?: Act;
  readonly problem: Partial<ClusterProblem>;
  /** Whether `jobs-dying` is listed after that problem. */
  readonly isDying?: true;
  /** Runs after the action that the problem recommends. By default, workers process the ready jobs. */
  readonly fix?: Act;
}

const OUTAGES: readonly Outage[] = [
  {
    title: 'all jobs failing',
    settings: SLOW_RETRIES,
    start: (t) => publish(t, 50).then(() => failAll(t)),
    problem: {
      kind: 'jobs-failing',
      severity: 'critical',
      summary:
        'Jobs are failing in topic "orders": 20 of the last 20 attempts failed; the limit is 66.7%.',
      threshold: { setting: 'alerts.maxFailedShare', limit: 0.667, value: 1 },
      error: DOWN,
      jobs: { topic: 'orders', state: 'retrying' },
      action: 'run-now',
    },
  },
  {
    title: 'all jobs failing after a time of success',
    start: (t) => publish(t, 200).then(() => work(t)),
    meanwhile: (t) => publish(t, 2).then(() => failAll(t)),
    problem: { kind: 'jobs-failing', error: DOWN },
  },
  {
    title: 'nine of ten jobs failing',
    settings: SLOW_RETRIES,
    start: (t) => t.advance(0),
    meanwhile: (t) => publish(t, 20).then(() => work(t, (_, index) => index % 10 > 0)),
    problem: { kind: 'jobs-failing', error: DOWN },
  },
  {
    title: 'all jobs dying',
    isDying: true,
    settings: { maxFailures: 1 },
    start: (t) => publish(t, 5).then(() => failAll(t)),
    problem: { kind: 'jobs-failing', error: DOWN, action: 'redrive' },
  },
  {
    title: 'all jobs moving to a dead-letter topic',
    isDying: true,
    settings: { maxFailures: 1, deadLetterTo: { topic: 'failed' } },
    start: (t) => publish(t, 5).then(() => failAll(t)),
    problem: { kind: 'jobs-failing', topic: 'orders', error: DOWN, action: 'redrive' },
  },
  {
    title: 'all jobs dying in a topic that keeps no dead letters',
    isDying: true,
    settings: { maxFailures: 1, deadRetention: { maxMessages: 0 } },
    start: (t) => publish(t, 5).then(() => failAll(t)),
    problem: { kind: 'jobs-failing', severity: 'critical', error: DOWN },
    fix: (t) => publish(t, 10).then(() => work(t)),
  },
  {
    title: 'all jobs moving to a dead-letter topic that a worker drains',
    isDying: true,
    settings: { maxFailures: 1, deadLetterTo: { topic: 'failed' } },
    start: (t) => publish(t, 5).then(() => failAll(t)),
    meanwhile: (t) => work(t, undefined, 'failed'),
    problem: { kind: 'jobs-failing', topic: 'orders', error: DOWN },
    fix: (t) => publish(t, 10).then(() => work(t)),
  },
  {
    title: 'failing jobs that an operator then deletes',
    settings: SLOW_RETRIES,
    start: (t) => publish(t, 5).then(() => failAll(t)),
    problem: { kind: 'jobs-failing' },
    fix: (t) => t.ok('POST', 'topics/orders/bulk', { action: 'delete', state: 'all' }),
  },
  {
    title: 'dead letters that an operator then purges',
    isDying: true,
    settings: { maxFailures: 1 },
    start: (t) => publish(t, 5).then(() => failAll(t)),
    problem: { kind: 'jobs-failing' },
    fix: (t) => t.ok('POST', 'topics/orders/purge', { state: 'all' }),
  },
  {
    title: 'one job name failing',
    settings: SLOW_RETRIES,
    start: (t) => t.advance(0),
    meanwhile: async (t) => {
      await publish(t, 1, named('invoice'));
      await publish(t, 20, named('welcome'));
      await work(t, (name) => name === 'invoice');
    },
    problem: {
      kind: 'jobs-failing',
      summary:
        'Jobs named "invoice" are failing in topic "orders": 12 of the last 12 attempts failed; the limit is 66.7%.',
      name: 'invoice',
      error: DOWN,
      jobs: { topic: 'orders', state: 'retrying', attribute: 'name=invoice' },
      command: "rrmq jobs run-now orders --state retrying -a 'name=invoice'",
    },
  },
  {
    title: 'a step failing in every durable job',
    start: async (t) => {
      await publish(t, 5, named('checkout'));
      const step = { name: 'charge', kind: 'run', error: { name: 'Error', message: 'no truck' } };
      for (const { token } of await receive(t))
        await t.record(token, [{ ...step, retryInMs: 70_000 }], { suspend: true });
    },
    problem: { kind: 'jobs-failing', name: 'checkout', error: 'no truck' },
    fix: completeCharges,
  },
  {
    title: 'a step failing after other steps have succeeded',
    start: (t) => t.advance(0),
    meanwhile: async (t) => {
      for (const name of ['checkout', 'renewal']) await publish(t, 1, named(name));
      await suspendAll(t, () => [RUN, { ...RUN, name: 'tax' }, charge({ retryInMs: 600_000 })]);
    },
    problem: {
      kind: 'jobs-failing',
      summary:
        'Jobs are failing at step "charge" in topic "orders": 20 of the last 20 attempts failed; the limit is 66.7%.',
      jobs: { topic: 'orders', state: 'step-retrying', waitsFor: 'charge' },
      command: 'rrmq jobs run-now orders --state step-retrying --waits-for charge',
    },
    fix: completeCharges,
  },
  {
    title: 'a failing step whose name contains the ID of its job',
    start: async (t) => {
      await publish(t, 5);
      await suspendAll(t, (id) => [RUN, charge({ name: `charge-${id}`, retryInMs: 600_000 })]);
    },
    problem: { kind: 'jobs-failing', jobs: { topic: 'orders', state: 'step-retrying' } },
    fix: (t) => suspendAll(t, (id) => [{ name: `charge-${id}`, kind: 'run', result: 1 }, SIGNAL]),
  },
  {
    title: 'durable jobs that all fail after a sleep',
    settings: { maxFailures: 1 },
    start: (t) => t.advance(0),
    meanwhile: async (t) => {
      await failAll(t);
      await publish(t, 2);
      await suspendAll(t, () => [SLEEP]);
    },
    problem: { kind: 'jobs-dying', severity: 'critical', error: DOWN, action: 'redrive' },
  },
  {
    title: 'a dying schedule',
    settings: { maxFailures: 1, alerts: { maxDeadShare: null } },
    start: async (t) => {
      await putSchedule(t);
      await runSchedule(t);
      await failAll(t);
    },
    problem: { kind: 'schedule-failing', schedule: 'nightly', error: DOWN, messageId: '1-1' },
    fix: (t) => runSchedule(t).then(() => work(t)),
  },
  {
    title: 'a hung handler',
    start: (t) => publish(t, 1).then(() => hold(t)),
    meanwhile: extend,
    problem: { kind: 'job-stuck', messageId: '1-1', worker: 'w1' },
    fix: (t) => t.send('POST', 'topics/orders/ack', { tokens: [held.get(t)] }),
  },
  {
    title: 'a crashing worker',
    settings: { leaseMs: 20_000 },
    start: (t) => t.advance(0),
    meanwhile: (t) => publish(t, 1).then(() => receive(t)),
    problem: { kind: 'workers-crashing', error: expect.stringContaining('lease expired') as never },
  },
  {
    title: 'a worker that crashes before it reports that its jobs have started',
    settings: { leaseMs: 20_000 },
    start: (t) => publish(t, 3),
    meanwhile: (t) =>
      new TopicCalls(t.node, 'orders').receive({ max: 3 }, { Prefer: 'fetch=ahead' }),
    problem: { kind: 'workers-crashing', since: '2026-01-01T00:00:20.000Z' },
  },
  {
    title: 'no worker',
    start: (t) => publish(t, 3),
    problem: { kind: 'no-worker', jobs: { topic: 'orders', state: 'ready' } },
  },
  {
    title: 'a worker that has stopped',
    start: async (t) => {
      await publish(t, 3).then(() => work(t));
      await t.advance(1000);
    },
    meanwhile: (t) => publish(t, 1),
    problem: { kind: 'no-worker' },
  },
  {
    title: 'the only worker dying during a job with a long lease',
    settings: { leaseMs: 1_800_000, concurrency: 1 },
    start: async (t) => {
      await publish(t, 1);
      await new TopicCalls(t.node, 'orders').receive({ max: 1 }, { Prefer: 'fetch=ahead' });
    },
    meanwhile: (t) => publish(t, 1),
    problem: { kind: 'no-worker', severity: 'warning' },
  },
  {
    title: 'a blocked key',
    settings: SLOW_RETRIES,
    start: (t) => publish(t, 4, { key: 'customer-9' }).then(() => failAll(t)),
    meanwhile: (t) => publish(t, 5).then(() => work(t)),
    problem: { kind: 'key-blocked', key: 'customer-9', messageId: '1-1', error: DOWN },
  },
  {
    title: 'a blocked key beside a paused one with a larger backlog',
    settings: SLOW_RETRIES,
    start: async (t) => {
      await publish(t, 4, { key: 'customer-9' }).then(() => failAll(t));
      await t.ok('POST', 'topics/orders/pause', { key: 'acme' });
      await publish(t, 10, { key: 'acme' });
    },
    meanwhile: (t) => publish(t, 5).then(() => work(t)),
    problem: { kind: 'key-blocked', key: 'customer-9', messageId: '1-1', error: DOWN },
  },
  {
    title: 'a key that a failing step blocks',
    start: async (t) => {
      await publish(t, 4, { key: 'customer-9' });
      await suspendAll(t, () => [charge({ retryInMs: 600_000 })]);
    },
    problem: {
      kind: 'key-blocked',
      messageId: '1-1',
      error: 'no truck',
      jobs: { topic: 'orders', state: 'step-retrying', key: 'customer-9' },
      command: 'rrmq jobs run-now orders 1-1 --state step-retrying',
    },
  },
  {
    title: 'a forgotten pause',
    start: (t) => t.ok('POST', 'topics/orders/pause', { receiving: true }),
    meanwhile: (t) => publish(t, 1),
    problem: { kind: 'topic-paused', action: 'resume-receiving' },
  },
  {
    title: 'a forgotten pause of publishing',
    start: (t) => t.ok('POST', 'topics/orders/pause', { publishing: true }),
    problem: { kind: 'topic-paused', action: 'resume-publishing' },
  },
  {
    title: 'a full topic',
    settings: { limits: { maxMessages: 3 } },
    start: (t) => publish(t, 3, { delayMs: 600_000 }),
    problem: { kind: 'topic-full', summary: expect.stringContaining('3 jobs') as never },
    fix: (t) => t.ok('PATCH', 'topics/orders', { limits: { maxMessages: 10 } }),
  },
  {
    title: 'a failing onDead',
    settings: { maxFailures: 1, copyDeadTo: { topic: 'failed' } },
    start: (t) => publish(t, 50).then(() => work(t, (_, index) => index < 3)),
    meanwhile: (t) => failAll(t, 'failed'),
    problem: {
      kind: 'dead-hook-failing',
      topic: 'failed',
      summary: expect.stringContaining('The onDead hook of topic "orders"') as never,
      error: DOWN,
    },
    fix: (t) => work(t, undefined, 'failed').then(() => t.advance(3 * MINUTE_MS)),
  },
  {
    title: 'a low disk',
    start: setGauges({ freeBytes: 400e6 }),
    problem: { kind: 'disk-low', node: 1, summary: 'The disk of node 1 has only 400 MB left.' },
    fix: setGauges({ freeBytes: 9e9 }),
  },
  {
    title: 'a hung disk, but not the handler that waits for it',
    start: async (t) => {
      await publish(t, 1).then(() => hold(t));
      await setGauges({ unfinishedSyncMs: 20_000, slowSyncMs: 20_000 })(t);
    },
    meanwhile: extend,
    problem: {
      kind: 'disk-slow',
      severity: 'critical',
      summary: 'The disk of node 1 has not finished a write for 20 seconds.',
    },
    fix: (t) =>
      setGauges({})(t).then(() => t.send('POST', 'topics/orders/ack', { tokens: [held.get(t)] })),
  },
  {
    title: 'a slow disk, but not the jobs that time out because of it',
    settings: SLOW_RETRIES,
    start: setGauges({ syncMsMax: 1500, slowSyncMs: 4500 }),
    meanwhile: (t) => publish(t, 5).then(() => failAll(t)),
    problem: {
      kind: 'disk-slow',
      summary: 'The disk of node 1 takes up to 1.5 seconds per write.',
    },
    fix: setGauges({}),
  },
  {
    title: 'a full disk on a follower',
    start: setGauges({ peers: [peer({ room: false })] }),
    problem: { kind: 'disk-full', node: 2, severity: 'critical' },
    fix: setGauges({ peers: [peer({})] }),
  },
  {
    title: 'a dead node',
    start: setGauges({ peers: [peer({ live: false })] }),
    problem: { kind: 'node-down', node: 2, severity: 'critical' },
    fix: setGauges({ peers: [peer({})] }),
  },
];

describe('the list of problems', () => {
  it.each(OUTAGES)('shows $title within a minute, until it is fixed', async (outage) => {
    const { settings, start, meanwhile, problem, fix = work } = outage;
    await using t = await JobCalls.start(settings);
    const startedAt = new Date(t.node.group.nowMs).toISOString();
    expect(await listProblems(t)).toEqual([]);
    await start(t);
    const [previous, last = []] = (await observe(t, MINUTE_MS, meanwhile)).slice(-2);
    const dying = outage.isDying ? [{ kind: 'jobs-dying', severity: 'critical', error: DOWN }] : [];
    expect(last).toEqual([problem, ...dying].map((each) => expect.objectContaining(each)));
    expect(previous).toMatchObject(last.map(({ id, since }) => ({ id, since })));
    for (const found of last) {
      expect(found.since >= startedAt).toBe(true);
      const topic = found.topic === undefined ? '' : `,topic="${found.topic}"`;
      expect((await t.node.call('GET', '/metrics')).text).toContain(
        `rrmq_problems{kind="${found.kind}",severity="${found.severity}"${topic}} 1\n`,
      );
      await follow(t, found);
    }
    expect((await observe(t, 35_000, (each) => fix(each))).at(-1)).toEqual([]);
  });

  it('stays empty with delayed jobs, long sleeps, occasional retries and long jobs that report progress', async () => {
    await using t = await JobCalls.start({ backoff: { initialMs: 20_000, maxMs: 20_000 } });
    await publish(t, 30, { delayMs: 86_400_000 });
    await publish(t, 5, named('reminder'));
    for (const { token } of await receive(t))
      await t.record(token, [{ ...SLEEP, sleepMs: 86_400_000 }], { suspend: true });
    await publish(t, 1, named('export'));
    await hold(t);
    await putSchedule(t);
    const lists = await observe(t, 90_000, async () => {
      await t.ok('POST', 'topics/orders/settle', {
        extend: [{ token: held.get(t) }],
        progress: [{ token: held.get(t), progress: 1 }],
      });
      await runSchedule(t);
      await publish(t, 30, named('welcome'));
      await work(t, (_, index) => index % 10 === 9);
    });
    expect(lists.flat()).toEqual([]);
  });

  it.each<[string, Act]>([
    [
      'jobs that an operator has rejected',
      async (t) => {
        await publish(t, 10);
        await t.ok('POST', 'topics/orders/bulk', { action: 'reject', state: 'ready' });
      },
    ],
    [
      'a topic that only fans out',
      async (t) => {
        await t.ok('PUT', 'topics/mails/subscriptions/orders', {});
        await publish(t, 3);
        await work(t, undefined, 'mails');
      },
    ],
    [
      'a paused topic without jobs',
      (t) => t.ok('POST', 'topics/orders/pause', { receiving: true }),
    ],
    [
      'five declined cards in 100 orders that then sleep',
      async (t) => {
        await publish(t, 100);
        const orders = await receive(t);
        for (const { token } of orders.slice(5))
          await t.record(token, [{ name: 'charge', kind: 'run', result: 1 }, SIGNAL], {
            suspend: true,
          });
        for (const { token } of orders.slice(0, 5)) {
          await t.record(token, [charge()]);
          await t.settle('reject', token);
        }
      },
    ],
    [
      'five jobs of a batch that time out long after the others have succeeded',
      async (t) => {
        await publish(t, 1000, named('import'));
        const slow = (await receive(t)).map(({ token }) => token);
        for (let batch = 1; batch < 5; batch += 1) await work(t);
        await t.ok('POST', 'topics/orders/ack', { tokens: slow.splice(5) });
        await t.advance(29_000);
        await t.ok('POST', 'topics/orders/nack', { tokens: slow, reason: 'Timeout' });
      },
    ],
    [
      'one crash of a worker that held many jobs',
      async (t) => {
        await publish(t, 20).then(() => receive(t));
        await t.advance(31_000);
        await new TopicCalls(t.node, 'orders').receive({ max: 20, leaseMs: 600_000 });
        await t.ok('PATCH', 'topics/orders', { leaseMs: 600_000 });
      },
    ],
    ['one retry', (t) => publish(t, 1).then(() => failAll(t))],
  ])('ignores %s', async (_, start) => {
    await using t = await JobCalls.start(SLOW_RETRIES);
    await start(t);
    expect((await observe(t, MINUTE_MS)).flat()).toEqual([]);
  });

  it.each([
    { failed: 39, acked: 20, kinds: [] },
    { failed: 42, acked: 20, kinds: ['jobs-failing'] },
  ])(
    'reports an outage only above two thirds of the attempts: $failed fail and $acked succeed',
    async ({ failed, acked, kinds }) => {
      await using t = await JobCalls.start(SLOW_RETRIES);
      await publish(t, failed + acked);
      await work(t, (_, index) => index < failed);
      expect((await observe(t, 20_000)).at(-1)?.map(({ kind }) => kind)).toEqual(kinds);
    },
  );

  it.each([
    { failed: 2, acked: 0, kinds: [] },
    { failed: 3, acked: 0, kinds: ['jobs-failing'] },
    { failed: 3, acked: 2, kinds: [] },
    { failed: 4, acked: 1, kinds: ['jobs-failing'] },
  ])(
    'needs three failures that still outweigh the successes: $failed fail and then $acked succeed',
    async ({ failed, acked, kinds }) => {
      await using t = await JobCalls.start(SLOW_RETRIES);
      await publish(t, failed).then(() => failAll(t));
      if (acked > 0) await publish(t, acked).then(() => work(t));
      expect((await observe(t, 20_000)).at(-1)?.map(({ kind }) => kind)).toEqual(kinds);
    },
  );

  it('learns how long the jobs of a name take', async () => {
    await using t = await JobCalls.start();
    const run = async (ms: number) => {
      await publish(t, 1, named('export'));
      await hold(t);
      const lists = await observe(t, ms, extend);
      await t.settle('ack', held.get(t) ?? '');
      return lists.flat().map(({ kind }) => kind);
    };
    expect(await run(30_000)).toEqual([]);
    expect(await run(100_000)).toEqual([]);
    await t.ok('PATCH', 'topics/orders', { leaseMs: 20_000 });
    await publish(t, 1, named('welcome'));
    await hold(t);
    expect((await observe(t, MINUTE_MS, extend)).at(-1)).toMatchObject([{ kind: 'job-stuck' }]);
  });

  it('shows a busy worker neither as missing nor as stuck, until its own timeout has passed', async () => {
    await using t = await JobCalls.start({ leaseMs: 120_000 });
    await publish(t, 1).then(() => hold(t));
    await publish(t, 3);
    const head = { 'RRMQ-Worker': 'w1', Prefer: 'job-timeout=300000' };
    const run = async (ms: number) => {
      await extend(t);
      const check = () =>
        t.ok('POST', 'topics/orders/leases/check', { tokens: [held.get(t)] }, head);
      return (await observe(t, ms, check)).flat().map(({ kind }) => kind);
    };
    for (let part = 0; part < 3; part += 1) expect(await run(100_000)).toEqual([]);
    expect(await run(15_000)).toEqual(['job-stuck']);
  });

  it('allows five minutes of silence to a busy worker that does not check its leases', async () => {
    await using t = await JobCalls.start({ leaseMs: 1_800_000 });
    await publish(t, 1).then(() => hold(t));
    await publish(t, 3);
    await t.advance(4 * MINUTE_MS);
    expect(await listProblems(t)).toEqual([]);
    await t.advance(MINUTE_MS);
    expect(await listProblems(t)).toMatchObject([{ kind: 'no-worker' }]);
  });

  it('keeps the failures of an unchanged topic for 15 minutes, and its deaths for a day', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await publish(t, 5).then(() => failAll(t));
    const counts = [];
    for (let minutes = 1; minutes <= 17; minutes += 1) {
      await t.advance(MINUTE_MS);
      counts.push((await listProblems(t)).length);
    }
    expect(counts.join('')).toMatch(/^2{14,16}1+$/);
    await t.advance(23 * HOUR_MS);
    expect(await listProblems(t)).toMatchObject([{ kind: 'jobs-dying' }]);
    await t.advance(HOUR_MS);
    expect(await listProblems(t)).toEqual([]);
  });

  it('shows a backlog that keeps growing', async () => {
    await using t = await JobCalls.start({ alerts: { maxWaitMs: MINUTE_MS } });
    const lists = await observe(t, 100_000, () => publish(t, 5).then(() => t.complete(1)));
    expect(lists.at(-1)).toMatchObject([{ kind: 'backlog-growing' }]);
  });

  it('survives a failover, worst first', async () => {
    await using t = await JobCalls.start(SLOW_RETRIES);
    const since = new Date(t.node.group.nowMs).toISOString();
    await publish(t, 50);
    await failAll(t);
    await publish(t, 1, {}, 'mails');
    await t.ok('POST', 'topics/failed/pause', { publishing: true, receiving: true });
    await t.advance(2 * MINUTE_MS);
    await using next = await failOver(t);
    next.node.group.gaugeOverrides = { freeBytes: 1 };
    expect(await listProblems(next)).toHaveLength(3);
    // The workers get some time to find the new leader.
    expect((await observe(next, 10_000)).at(-1)).toMatchObject([
      { kind: 'jobs-failing', since, error: DOWN },
      { kind: 'no-worker', topic: 'mails' },
      { kind: 'topic-paused', topic: 'failed' },
      { kind: 'disk-low' },
    ]);
  });

  it.each<[string, object, Act]>([
    ['dead letters in topic "orders". Redrive', { maxFailures: 1 }, (t) => failAll(t)],
    [
      'dead letters in topic "failed". Redrive',
      { maxFailures: 1, deadLetterTo: { topic: 'failed' } },
      (t) => failAll(t),
    ],
    ['completed jobs in topic "orders". Lower', {}, (t) => work(t)],
    ['ready jobs in topic "orders". Let workers', {}, (t) => t.advance(0)],
    ['delayed and waiting jobs in topic "orders"', SLOW_RETRIES, (t) => failAll(t)],
  ])('says that a full disk holds %s', async (text, settings, act) => {
    await using t = await JobCalls.start(settings);
    await publish(t, 2, { body: 'x'.repeat(600_000) }).then(() => act(t));
    const stranger = await bearerOf(t.node, 'receive:mails');
    await setGauges({ hasRoom: false })(t);
    expect((await listProblems(t))[0]?.advice).toContain(
      `Jobs use 1 MB, of which 1 MB are ${text}`,
    );
    expect(JSON.stringify(await listProblems(t, stranger))).not.toMatch(/orders|failed/);
  });

  it('says that history was deleted to free disk space', async () => {
    const info = { version: 'test', clusterId: 'c0ffee', clusterEpoch: 1 };
    const historyPurgedAt = () => Date.UTC(2026, 0, 1);
    await using t = new JobCalls(await startNode({}, { node: { ...info, historyPurgedAt } }));
    await t.advance(MINUTE_MS);
    await setGauges({ freeBytes: 2e8 })(t);
    expect((await listProblems(t))[0]?.advice).toMatch(
      /^The leader has deleted the oldest completed/,
    );
  });

  it('keeps an outage that began before the disk filled up', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await observe(t, 20_000, () => publish(t, 5).then(() => failAll(t)));
    await setGauges({ hasRoom: false, slowSyncMs: 5000 })(t);
    await t.advance(STEP_MS);
    const kinds = (await listProblems(t)).map(({ kind }) => kind);
    expect(kinds).toEqual(['disk-full', 'disk-slow', 'jobs-failing', 'jobs-dying']);
  });

  it('does not show an outage again after a restart', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await publish(t, 5).then(() => failAll(t));
    await publish(t, 50).then(() => work(t));
    await using next = await restart(t);
    expect((await observe(next, MINUTE_MS)).flat()).toEqual([]);
  });

  it('offers to run the jobs whose steps wait for a retry', async () => {
    await using t = await JobCalls.start();
    await publish(t, 3).then(() => suspendAll(t, () => [charge({ retryInMs: 600_000 })]));
    await t.advance(MINUTE_MS);
    expect(await listProblems(t)).toMatchObject([
      { jobs: { state: 'step-retrying' }, action: 'run-now' },
    ]);
  });

  it('shows a token only its own topics, and their contents only with the receive scope', async () => {
    await using t = await JobCalls.start(SLOW_RETRIES);
    for (const topic of ['orders', 'mails']) {
      await publish(t, 5, named('secret-name'), topic);
      await failAll(t, topic);
    }
    await t.advance(MINUTE_MS);
    const [reader, writer] = [
      await bearerOf(t.node, 'receive:mails'),
      await bearerOf(t.node, 'publish:mails'),
    ];
    expect(await listProblems(t, reader)).toMatchObject([{ topic: 'mails', error: DOWN }]);
    const hidden = await t.get('problems', writer);
    expect(hidden).toMatchObject({ problems: [{ topic: 'mails' }], total: 1 });
    expect(JSON.stringify(hidden)).not.toMatch(/secret|ECONN|orders|messageId/);
    expect(await t.get('problems?topic=orders', reader)).toMatchObject({ code: 'forbidden' });
    expect(await listProblems(t, {}, '?topic=orders')).toMatchObject([{ topic: 'orders' }]);
  });

  it('reads no idle topic again, and writes nothing to the log', async () => {
    await using t = await JobCalls.start(SLOW_RETRIES);
    await publish(t, 1, { delayMs: 600_000 });
    await publish(t, 1).then(() => failAll(t));
    await observe(t, STEP_MS);
    const { group } = t.node;
    const { appliedIndex } = group.machine;
    const stats = jest.spyOn(group.machine, 'stats');
    group.nowMs += MINUTE_MS;
    await t.get('history');
    stats.mockClear();
    await listProblems(t);
    expect(stats).not.toHaveBeenCalled();
    expect(group.machine.appliedIndex).toBe(appliedIndex);
  });
});

/** Lets time pass, and returns the problems of one kind. */
async function listAfter(
  t: JobCalls,
  kind: ClusterProblem['kind'],
  ms = 15_000,
): Promise<ClusterProblem[]> {
  await t.advance(ms);
  return (await listProblems(t)).filter((problem) => problem.kind === kind);
}

const setAlerts = (t: JobCalls, alerts: object | null) =>
  t.ok('PATCH', 'topics/orders', { alerts });

describe('the setting alerts', () => {
  it('is merged, turns a rule off with null, and is omitted while it has its defaults', async () => {
    await using t = await JobCalls.start({ alerts: { maxDeadShare: 0 } });
    const alerts = {
      maxDeadShare: 0,
      maxFailedShare: 0.667,
      maxWaitMs: null,
      maxSkippedMs: HOUR_MS,
    };
    expect(await setAlerts(t, { maxWaitMs: null })).toMatchObject({ settings: { alerts } });
    expect(await setAlerts(t, null)).not.toHaveProperty('settings.alerts');
  });

  it.each([{ maxDeadShare: 10 }, { maxWaitMs: 0 }, { maxWait: null }])(
    'rejects %j',
    async (alerts) => {
      await using t = await JobCalls.start();
      expect(await t.send('PATCH', 'topics/orders', { alerts })).toMatchObject({
        code: 'invalid-body',
      });
    },
  );
});

describe('jobs-dying', () => {
  const run = (t: JobCalls, died: number, jobs: number) =>
    publish(t, jobs).then(() => work(t, (_, index) => index < died));
  const counts = async (t: JobCalls) =>
    (await listAfter(t, 'jobs-dying'))[0]?.summary.split(' jobs')[0];
  const PARKS = { deadLetterTo: { topic: 'failed' } };

  it.each([
    [1, 1, 0.1, 'warning'],
    [2, 2, 0.1, 'warning'],
    [3, 3, 0.1, 'critical'],
    [1, 200, 0, 'warning'],
    [10, 100, 0.1, undefined],
    [11, 100, 0.1, 'warning'],
    [50, 100, 0.1, 'critical'],
    [3, 200, 0, 'warning'],
    [50, 100, 0.5, undefined],
    [9, 9, null, undefined],
  ])('with %i of %i jobs and the limit %s is %s', async (died, jobs, maxDeadShare, severity) => {
    await using t = await JobCalls.start({ maxFailures: 1, alerts: { maxDeadShare } });
    await run(t, died, jobs);
    expect((await listAfter(t, 'jobs-dying'))[0]?.severity).toBe(severity);
  });

  it('counts five minutes of jobs, or the last 100 if those are more', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await run(t, 150, 150).then(() => run(t, 0, 50));
    await t.advance(HOUR_MS);
    expect(await counts(t)).toBe('150 of the last 200');
    await run(t, 0, 1);
    expect(await counts(t)).toBe('49 of the last 100');
  });

  it('counts a job once, however often it has waited', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await publish(t, 4);
    for (const name of ['a', 'b', 'c']) {
      await suspendAll(t, () => [{ ...SLEEP, name, sleepMs: 1000 }]);
      await t.advance(1000);
    }
    await work(t, (_, index) => index < 3);
    expect(await counts(t)).toBe('3 of the last 4');
  });

  it.each([
    { ttlMs: 1000 },
    { ttlMs: 1000, onExpiry: 'discard' },
    { limits: { maxMessages: 5, overflow: 'dead-letter' } },
  ])('counts jobs that never ran (%j), except in a topic that only fans out', async (settings) => {
    await using t = await JobCalls.start(settings);
    await t.ok('PUT', 'topics/events', settings);
    await t.ok('PUT', 'topics/mails/subscriptions/events', {});
    for (const topic of ['orders', 'orders', 'events', 'events']) await publish(t, 5, {}, topic);
    await t.advance(1000);
    expect(await listAfter(t, 'jobs-dying')).toMatchObject([{ topic: 'orders' }]);
  });

  it.each([{ deadRetention: { maxAgeMs: 1000 } }, PARKS])(
    'outlasts retention until a purge (%j)',
    async (settings) => {
      await using t = await JobCalls.start({ maxFailures: 1, ...settings });
      await t.ok('PATCH', 'topics/failed', { ttlMs: 1000, onExpiry: 'discard' });
      await run(t, 5, 10);
      await t.advance(2000);
      expect(await listAfter(t, 'jobs-dying')).toMatchObject([{ topic: 'orders' }]);
      await t.ok('POST', 'topics/orders/purge', { state: 'dead' });
      expect(await counts(t)).toBeUndefined();
    },
  );

  it.each([{}, PARKS, { deadRetention: { maxMessages: 2 } }])(
    'stops counting the jobs that an operator deletes or redrives (%j)',
    async (settings) => {
      await using t = await JobCalls.start({ maxFailures: 1, ...settings });
      await run(t, 10, 10);
      await t.advance(HOUR_MS);
      await t.ok(
        'DELETE',
        settings === PARKS ? 'topics/failed/messages/3-10' : 'topics/orders/messages/1-10',
      );
      expect(await counts(t)).toBe('9 of the last 9');
      await t.ok('POST', 'topics/orders/bulk', { action: 'redrive', state: 'dead' });
      expect(await counts(t)).toBeUndefined();
    },
  );

  it('survives a failover', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await run(t, 5, 10);
    await using next = await failOver(t);
    expect(await counts(next)).toBe('5 of the last 10');
  });
});

describe('jobs-failing', () => {
  it('follows the threshold of its topic, and lasts while a retry waits', async () => {
    await using t = await JobCalls.start({ backoff: { initialMs: 2 * HOUR_MS } });
    await publish(t, 200).then(() => work(t, (_, index) => index < 50));
    expect(await listAfter(t, 'jobs-failing')).toEqual([]);
    await setAlerts(t, { maxFailedShare: 0.2 });
    expect(await listAfter(t, 'jobs-failing', HOUR_MS)).toMatchObject([
      { threshold: { limit: 0.2, value: 0.25 } },
    ]);
    await setAlerts(t, { maxFailedShare: null });
    expect(await listAfter(t, 'jobs-failing')).toEqual([]);
  });

  it('ignores two jobs that fail again and again', async () => {
    await using t = await JobCalls.start();
    await publish(t, 2);
    expect((await observe(t, MINUTE_MS, failAll)).flat()).toEqual([]);
  });

  it.each<[string, object[], 'ack' | 'nack', number]>([
    ['escapes', [{}], 'nack', 1],
    ['escapes after a cleanup', [{}, { caught: true }, { caught: false }], 'nack', 1],
    ['is caught at once, as in a race', [{ caught: true }], 'nack', 0],
    ['is caught later', [{}, { caught: true }], 'nack', 0],
    ['is caught by a handler that returns', [{}], 'ack', 0],
    ['is caught after its retries', [{ retryInMs: 0 }, { exhausted: true }], 'ack', 0],
  ])(
    'counts a step failure only if the handler does not catch it: one that %s',
    async (_, updates, action, count) => {
      await using t = await JobCalls.start(SLOW_RETRIES);
      await publish(t, 20).then(() => work(t));
      await publish(t, 4);
      for (const { token } of await receive(t)) {
        for (const update of updates)
          expect(await t.record(token, [charge(update)])).not.toHaveProperty('code');
        await t.settle(action, token);
      }
      expect(await listAfter(t, 'jobs-failing')).toHaveLength(count);
    },
  );

  it('does not join the rare failures of a name whose successes a busy topic has not read', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    for (let round = 0; round < 3; round += 1) {
      await t.advance(HOUR_MS);
      await publish(t, 2, named('invoice'));
      await publish(t, 152, named('welcome'));
      const tokens = (await receive(t)).map(({ token }) => token);
      await t.ok('POST', 'topics/orders/ack', { tokens: tokens.toReversed() });
      await publish(t, 1, named('invoice')).then(() => failAll(t));
    }
    expect(await listAfter(t, 'jobs-failing')).toEqual([]);
  });

  it('keeps a failing name among many names that never recur', async () => {
    await using t = await JobCalls.start(SLOW_RETRIES);
    await publish(t, 3, named('invoice')).then(() => failAll(t));
    const messages = Array.from({ length: 400 }, (_, body) => ({ body, ...named(`n${body}`) }));
    await t.ok('POST', 'topics/orders/messages', { messages });
    await failAll(t).then(() => failAll(t));
    await publish(t, 20).then(() => work(t));
    expect(await listAfter(t, 'jobs-failing')).toMatchObject([{ name: 'invoice' }]);
  });
});

describe('backlog-growing', () => {
  const rate = { limit: 1, periodMs: HOUR_MS };

  it.each([
    [{ keys: { concurrency: 3 } }, '2 ready jobs and 1 job in flight'],
    [{ keys: { concurrency: 3 }, concurrency: 1 }, 'limit of 1 job in flight'],
    [{ keys: { concurrency: 3 }, rate }, "topic's rate limit of 1/1h"],
    [{ keys: { concurrency: 3, rate } }, 'Key "acme" has a rate limit of 1/1h'],
    [{}, 'Key "acme" runs only 1 job at a time'],
  ])('names what holds the job with %j', async (settings, text) => {
    await using t = await JobCalls.start({ leaseMs: HOUR_MS, ...settings });
    await publish(t, 3, { key: 'acme' });
    await new TopicCalls(t.node, 'orders').receive({ max: 1 });
    expect(await listAfter(t, 'backlog-growing', 10 * MINUTE_MS)).toEqual([]);
    expect(await listAfter(t, 'backlog-growing')).toMatchObject([
      { severity: 'warning', messageId: '1-2', summary: expect.stringContaining(text) },
    ]);
    const writer = await bearerOf(t.node, 'publish:orders');
    expect(JSON.stringify(await listProblems(t, writer))).not.toContain('acme');
    await setAlerts(t, { maxWaitMs: null });
    expect(await listAfter(t, 'backlog-growing')).toEqual([]);
  });

  it('counts neither a delay nor a sleep, even after a restart', async () => {
    await using t = await JobCalls.start();
    await publish(t, 1).then(() => suspendAll(t, () => [{ ...SLEEP, sleepMs: HOUR_MS }]));
    await publish(t, 1, { key: 'acme', delayMs: HOUR_MS });
    expect(await listAfter(t, 'backlog-growing', HOUR_MS)).toEqual([]);
    await using next = await restart(t);
    expect(await listAfter(next, 'backlog-growing', 9 * MINUTE_MS)).toEqual([]);
    expect(await listAfter(next, 'backlog-growing', 2 * MINUTE_MS)).toHaveLength(1);
  });

  it('ignores dead-letter topics and topics that only fan out', async () => {
    await using t = await JobCalls.start({ maxFailures: 1, deadLetterTo: { topic: 'failed' } });
    await t.ok('PUT', 'topics/orders/subscriptions/mails', {});
    await publish(t, 1, {}, 'mails').then(() => failAll(t));
    expect(await listAfter(t, 'backlog-growing', HOUR_MS)).toEqual([]);
  });
});

describe('a schedule that skips its runs', () => {
  it.each([
    [24 * HOUR_MS, 3],
    [5 * MINUTE_MS, 14],
  ])('every %i ms is listed after %i of them, until it runs again', async (everyMs, skips) => {
    await using t = await JobCalls.start();
    await t.ok('PUT', 'schedules/tick', { topic: 'orders', everyMs, overlap: 'skip' });
    const tick = async () => {
      await t.advance(everyMs);
      const { group } = t.node;
      const times = { dueAt: group.nowMs, nextAt: group.nowMs + everyMs };
      const due = [{ name: 'tick', version: 1, isMissed: false, ...times }];
      await group.run({ kind: 'advance-schedules', due });
      return listAfter(t, 'schedule-failing', 0);
    };
    for (let run = 0; run < skips; run += 1) expect(await tick()).toEqual([]);
    const threshold = { limit: HOUR_MS, value: (skips - 1) * everyMs };
    expect(await tick()).toMatchObject([{ severity: 'warning', messageId: '1-1', threshold }]);
    await setAlerts(t, { maxSkippedMs: null });
    expect(await tick()).toEqual([]);
    await setAlerts(t, null);
    await work(t);
    expect(await tick()).toEqual([]);
  });
});

describe('the runs of a schedule', () => {
  const lastRun = async (t: JobCalls, head?: object) => {
    const { schedules } = v1Endpoints.listSchedules.replies[200].parse(
      await t.get('schedules', head),
    );
    return { failing: schedules[0]?.failing, job: schedules[0]?.runs[0]?.job };
  };
  const cancel = (t: JobCalls) => t.ok('DELETE', 'topics/mails/messages/2-1');
  const fail = (t: JobCalls) => failAll(t, 'mails');
  const succeed = (t: JobCalls) => work(t, undefined, 'mails');
  const once = { maxFailures: 1 };

  it.each<[string, object, Act, object]>([
    ['ready', {}, (t) => t.advance(0), {}],
    ['leased', { leaseMs: 600_000 }, (t) => receive(t, 'mails'), {}],
    ['retrying', SLOW_RETRIES, fail, { error: DOWN }],
    ['completed', {}, succeed, {}],
    ['dead', once, fail, { error: DOWN }],
    ['dead', { ...once, deadLetterTo: { topic: 'failed' } }, fail, { error: DOWN }],
    ['dead', once, (t) => fail(t).then(() => cancel(t)), {}],
    ['dead', { ttlMs: 1000, onExpiry: 'discard' }, (t) => t.advance(0), {}],
    ['removed', {}, cancel, {}],
    [
      'completed',
      once,
      (t) =>
        fail(t)
          .then(() => t.redrive({}, 'mails'))
          .then(() => succeed(t)),
      {},
    ],
  ])(
    'show a job that is %s in a topic without retention (%j)',
    async (state, settings, act, more) => {
      await using t = await JobCalls.start();
      await t.ok('PATCH', 'topics/mails', { leaseMs: 30_000, ...settings });
      await putSchedule(t, 'mails');
      await runSchedule(t);
      await act(t);
      await observe(t, STEP_MS);
      await t.advance(2 * MINUTE_MS);
      expect(await lastRun(t)).toMatchObject({
        job: { state, ...more },
        failing: state === 'dead' || undefined,
      });
      const { schedules } = await t.get('schedules?filter=failing');
      expect(schedules).toHaveLength(state === 'dead' ? 1 : 0);
    },
  );

  it.each<[string, Act]>([
    ['completed', succeed],
    ['unknown', cancel],
  ])('show %s on a node that did not see the job end', async (state, act) => {
    await using t = await JobCalls.start();
    await putSchedule(t, 'mails');
    await runSchedule(t);
    await act(t);
    await t.advance(3_600_000);
    await using next = new JobCalls(await startNode());
    await (
      await next.node.group.install(t.node.group)
    )();
    expect(await lastRun(next)).toEqual({ job: { state }, failing: undefined });
  });

  it('hide the error from a token that may not receive', async () => {
    await using t = await JobCalls.start(once);
    await putSchedule(t);
    await runSchedule(t);
    await failAll(t);
    const writer = await bearerOf(t.node, 'publish:orders');
    expect(await lastRun(t, writer)).toEqual({ job: { state: 'dead' }, failing: true });
    expect(JSON.stringify(await listProblems(t, writer))).not.toContain('ECONN');
  });
});

it('redirects a request for the problems if leadership moves while it is served', async () => {
  await using node = await startNode();
  node.group.behaviour = 'hang';
  const answer = node.call('GET', '/v1/problems');
  await until(() => node.group.held === 1);
  node.group.follow();
  node.group.release();
  expect(JSON.parse((await answer).text)).toMatchObject({ code: 'not-leader' });
});

describe('the threshold maxUnattendedMs', () => {
  const alerts = { maxUnattendedMs: 2 * HOUR_MS };

  it.each<[ClusterProblem['kind'], object | undefined]>([
    ['no-worker', undefined],
    ['topic-paused', { receiving: true }],
    ['topic-paused', { publishing: true }],
  ])('delays or turns off %s with the pause %j, also after a failover', async (kind, pause) => {
    await using first = await JobCalls.start({ alerts });
    await publish(first, 1);
    if (pause !== undefined) await first.ok('POST', 'topics/orders/pause', pause);
    await using t = await failOver(first);
    expect([await listAfter(t, kind), await listAfter(t, kind, HOUR_MS)]).toEqual([[], []]);
    const threshold = { setting: 'alerts.maxUnattendedMs', limit: 2 * HOUR_MS };
    expect(await listAfter(t, kind, HOUR_MS)).toMatchObject([{ threshold }]);
    await setAlerts(t, { maxUnattendedMs: null });
    expect(await listAfter(t, kind)).toEqual([]);
    const reset = await setAlerts(t, { maxUnattendedMs: 30_000, maxWaitMs: null });
    expect(reset).not.toHaveProperty('settings.alerts.maxUnattendedMs');
    expect(await listAfter(t, kind)).toHaveLength(1);
  });

  it('restarts with each visit of a worker that leaves jobs behind', async () => {
    await using t = await JobCalls.start({ alerts });
    await publish(t, 9);
    for (let hour = 0; hour < 4; hour += 1) {
      expect(await listAfter(t, 'no-worker', HOUR_MS)).toEqual([]);
      await t.settle('ack', await t.lease());
    }
    expect(await listAfter(t, 'no-worker', 3 * HOUR_MS)).toHaveLength(1);
  });
});

describe.each(['jobs-dying', 'jobs-failing'] as const)('the redrive of %s', (kind) => {
  const kill = (t: JobCalls, count: number) => publish(t, count).then(() => failAll(t));

  it.each([[[4]], [[1, 1, 1]], [[120, 120, 30]]])(
    "selects today's deaths %j, but not last year's",
    async (counts) => {
      await using t = await JobCalls.start({ maxFailures: 1 });
      await kill(t, 7);
      await listAfter(t, kind);
      await listAfter(t, kind, 300 * 24 * HOUR_MS);
      for (const count of counts)
        await kill(t, count).then(() => listAfter(t, kind, 10 * MINUTE_MS));
      // One request redrives up to 100 jobs.
      for (const problem of await listAfter(t, kind))
        for (let page = 0; page < 3; page += 1) await follow(t, problem);
      expect(await t.get('topics/orders')).toMatchObject({ stats: { dead: 7 } });
    },
  );

  it("comes with today's cause, and ends the problem although older dead letters stay", async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await kill(t, 7).then(() => t.advance(300 * 24 * HOUR_MS));
    await t.publish();
    await t.settle('nack', await t.lease(), { reason: 'New today' });
    const problems = await listAfter(t, kind);
    expect(problems).toMatchObject([{ error: 'New today' }]);
    for (const problem of problems) await follow(t, problem);
    expect(await listAfter(t, kind)).toEqual([]);
  });
});
