import { describe, expect, it } from '@jest/globals';
import { historySchema } from '@rrmq/contract/internal';
import { CALL, JOB, JobCalls, SIGNAL, SLEEP } from './support/job-calls.ts';
import { FAILED, SUSPEND, resume, signal } from './support/step-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const NAMED = { attributes: { name: 'ship' } };
const NO_BACKOFF = { backoff: { initialMs: 0, maxMs: 0 } };

const scrape = async (t: JobCalls, head?: object): Promise<string[]> =>
  (await t.node.call('GET', '/metrics', undefined, head)).text.split('\n');

const listNames = async (t: JobCalls, head?: object) =>
  historySchema.parse(await t.get('history?topic=orders', head)).names;

/** Lets a step function run for `runMs`, and records it. */
async function runStep(t: JobCalls, token: string, name: string, runMs: number): Promise<void> {
  await t.advance(runMs);
  await t.record(token, [{ name, kind: 'run', result: 1, runMs }]);
}

/** Records a wait, and suspends the job after an idle second, as the SDKs do. */
async function waitFor(t: JobCalls, token: string, wait: object): Promise<void> {
  await t.record(token, [wait]);
  await t.advance(1000);
  await t.record(token, [wait], SUSPEND);
}

async function finish(t: JobCalls, token: string, ms: number, fields = {}): Promise<void> {
  await t.advance(ms);
  await t.settle('ack', token, fields);
}

/** Each job works for three seconds in total. */
const JOBS: Record<string, (t: JobCalls, token: string) => Promise<void>> = {
  'a single run': (t, token) => finish(t, token, 3000),
  'a prefetched run that reports its time': (t, token) => finish(t, token, 9000, { runMs: 3000 }),
  async 'a run whose lease was extended'(t, token) {
    await t.advance(2000);
    await t.settle('extend', token);
    await finish(t, token, 1000);
  },
  async 'retries of the job'(t, token) {
    await t.advance(2000);
    await t.settle('nack', token);
    await t.advance(5000);
    await finish(t, await t.lease(), 1000);
  },
  async 'a snooze'(t, token) {
    await t.advance(2000);
    await t.settle('release', token, { delayMs: 5000 });
    await t.advance(5000);
    await finish(t, await t.lease(), 1000);
  },
  async 'a prefetched lease that was never used'(t, token) {
    await t.ok('POST', 'topics/orders/extend', { tokens: [token] }, { Prefer: 'fetch=ahead' });
    await t.advance(500);
    await t.settle('release', token);
    await finish(t, await t.lease(), 3000);
  },
  async 'a crash after an extension'(t, token) {
    await t.advance(2000);
    await t.settle('extend', token, { leaseMs: 5000 });
    await t.advance(5000);
    await finish(t, await t.lease(), 1000);
  },
  async 'a late ack'(t, token) {
    await t.advance(1000);
    await t.settle('extend', token, { leaseMs: 1000 });
    await finish(t, token, 2000);
  },
  async 'a sleep'(t, token) {
    await runStep(t, token, 'pack', 2000);
    await waitFor(t, token, SLEEP);
    await t.advance(4000);
    await finish(t, await t.lease(), 1000, { runMs: 1000 });
  },
  async 'a sleep that ends before the suspension'(t, token) {
    await runStep(t, token, 'pack', 2000);
    await t.record(token, [SLEEP]);
    await t.advance(5000);
    await finish(t, token, 1000, { runMs: 8000 });
  },
  async 'work outside a step before an immediate suspension'(t, token) {
    await t.advance(2000);
    await t.record(token, [SLEEP], SUSPEND);
    await t.advance(5000);
    await finish(t, await t.lease(), 1000);
  },
  async 'a step beside a sleep'(t, token) {
    await t.record(token, [{ ...SLEEP, sleepMs: 1000 }]);
    await t.advance(1000);
    await t.advance(2000);
    await t.record(token, [{ name: 'pack', kind: 'run', result: 1, runMs: 3000 }]);
    await finish(t, token, 0);
  },
  async 'work beside a wait that never ends'(t, token) {
    await t.record(token, [SIGNAL]);
    await finish(t, token, 3000);
  },
  async 'a signal'(t, token) {
    await runStep(t, token, 'pack', 2000);
    await waitFor(t, token, SIGNAL);
    await t.advance(60_000);
    await signal(t);
    await t.advance(0);
    await finish(t, await t.lease(), 1000);
  },
  async 'a handler that continues after its suspension'(t, token) {
    await runStep(t, token, 'pack', 2000);
    await waitFor(t, token, SIGNAL);
    await t.advance(7000);
    const resumed = await resume(t, { token });
    await finish(t, String(resumed['token']), 1000, { runMs: 11_000 });
  },
  async 'a resumption before the end of a backoff'(t, token) {
    await t.advance(2000);
    await t.record(token, [{ ...FAILED, attempt: 1, retryInMs: 5000, runMs: 2000 }]);
    await t.advance(1000);
    await t.record(token, [], SUSPEND);
    await t.advance(3000);
    const resumed = String((await resume(t, { token }))['token']);
    await t.advance(1000);
    await runStep(t, resumed, FAILED.name, 1000);
    await finish(t, resumed, 0);
  },
  async 'a child'(t, token) {
    await runStep(t, token, 'pack', 2000);
    await waitFor(t, token, CALL);
    await t.advance(7000);
    await t.complete('sent', 'mails');
    await finish(t, await t.lease(), 1000);
  },
};

describe('the run time of a job', () => {
  it.each(Object.entries(JOBS))('is the time of its work with %s', async (_, play) => {
    await using t = await JobCalls.start(NO_BACKOFF);
    await t.publish(NAMED);
    await play(t, await t.lease());
    expect(await scrape(t)).toEqual(
      expect.arrayContaining([
        'rrmq_topic_run_seconds_sum{topic="orders"} 3',
        'rrmq_topic_run_seconds_count{topic="orders"} 1',
        'rrmq_job_run_seconds_sum{topic="orders",name="ship"} 3',
        'rrmq_job_completed_total{topic="orders",name="ship"} 1',
      ]),
    );
    const { points, names } = historySchema.parse(await t.get('history?topic=orders'));
    expect(points.flatMap(({ runMs }) => runMs ?? [])).toEqual([3000]);
    expect(names).toMatchObject([{ name: 'ship', completed: 1, runMs: 3000 }]);
    const { runMs, startedAt, completedAt } = await t.get(JOB);
    expect(runMs ?? Date.parse(String(completedAt)) - Date.parse(String(startedAt))).toBe(3000);
  });

  it.each([
    ['dies', (t: JobCalls, token: string) => t.settle('reject', token)],
    ['is canceled', (t: JobCalls) => t.ok('DELETE', JOB)],
  ])('counts when the job %s', async (_, end) => {
    await using t = await JobCalls.start(NO_BACKOFF);
    await t.publish(NAMED);
    const first = await t.lease();
    await t.advance(2000);
    await t.settle('nack', first);
    const second = await t.lease();
    await t.advance(1000);
    await end(t, second);
    expect(await listNames(t)).toMatchObject([{ name: 'ship', completed: 0, totalRunMs: 3000 }]);
  });
});

describe('the counts by job name', () => {
  it('include nacks, expired leases, rejections and failed steps, each of them once', async () => {
    await using t = await JobCalls.start({ ...NO_BACKOFF, leaseMs: 5000 });
    await t.publish(NAMED);
    const first = await t.lease();
    await t.settle('nack', first);
    await t.settle('nack', first);
    await t.lease();
    await t.advance(5000);
    const token = await t.lease();
    await t.record(token, [{ ...FAILED, attempt: 1 }]);
    await t.record(token, [{ ...FAILED, attempt: 1 }]);
    await t.settle('reject', token);
    expect(await listNames(t)).toMatchObject([{ name: 'ship', failed: 3, failedSteps: 1 }]);
    expect(await scrape(t)).toEqual(
      expect.arrayContaining([
        'rrmq_job_failed_total{topic="orders",name="ship"} 3',
        'rrmq_job_failed_steps_total{topic="orders",name="ship"} 1',
        'rrmq_topic_failed_steps_total{topic="orders"} 1',
      ]),
    );
  });

  it('include a batch of jobs without a name, and a popped job', async () => {
    await using t = await JobCalls.start();
    await t.ok('POST', 'topics/orders/messages', { messages: [{ body: 1 }, { body: 2 }] });
    const head = { Prefer: 'return=minimal' };
    const { messages } = await t.ok('POST', 'topics/orders/receive', { max: 2 }, head);
    await finish(t, `${(messages as [{ token: string }])[0].token}.0-1`, 500);
    await t.publish(NAMED);
    await t.node.call('GET', '/message/orders');
    expect(await listNames(t)).toMatchObject([
      { name: '', completed: 2, runMs: 500, totalRunMs: 1000 },
      { name: 'ship', completed: 1, runMs: null },
    ]);
  });

  it('escape a name, and end with their topic', async () => {
    await using t = await JobCalls.start();
    await t.publish({ attributes: { name: 'a"\n\\' } });
    await t.complete(1);
    const line = String.raw`rrmq_job_completed_total{topic="orders",name="a\"\n\\"} 1`;
    expect(await scrape(t)).toContain(line);
    await t.node.group.run({ kind: 'delete-topic', topic: 'orders' });
    await t.node.group.run({ kind: 'create-topic', topic: 'orders' });
    expect(await scrape(t)).not.toContain(line);
    expect(await listNames(t)).toEqual([]);
  });

  it.each([
    [['metrics'], true, false],
    [['metrics', 'publish:orders'], true, false],
    [['publish:*', 'manage:*'], false, false],
    [['publish:orders', 'read:mails'], false, false],
    [['read:orders'], true, true],
    [['receive:orders'], true, true],
  ])(
    'for the scopes %j are in the metrics: %s, and in the history: %s',
    async (scopes, isInMetrics, isInHistory) => {
      await using t = await JobCalls.start();
      await t.publish(NAMED);
      await t.complete(1);
      const head = await bearerOf(t.node, ...scopes);
      const lines = await scrape(t, head);
      expect(lines).toContain('rrmq_topic_failed_steps_total{topic="orders"} 0');
      expect(lines.some((line) => line.includes('"ship"'))).toBe(isInMetrics);
      const history = await t.get('history?topic=orders', head);
      expect(JSON.stringify(history).includes('"ship"')).toBe(isInHistory);
      expect(await t.get('history', head)).not.toHaveProperty('names');
    },
  );
});
