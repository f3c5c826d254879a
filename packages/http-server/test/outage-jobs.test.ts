import { describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import type { ClusterProblem } from '@rrmq/contract/internal';
import { term } from '@rrmq/raft/internal';
import { JobCalls } from './support/job-calls.ts';
import { TopicCalls, bearerOf } from './support/v1-topic-calls.ts';

const [SECOND_MS, MINUTE_MS, HOUR_MS] = [1000, 60_000, 3_600_000];

const CARD = 'Card number is invalid';
const REFUSED = 'connect ECONNREFUSED 10.0.0.7:443';
const TIMEOUT = 'The request timed out';

type Reason = string | ((index: number) => string);

const list = async (t: JobCalls, head?: object) =>
  v1Endpoints.listProblems.replies[200].parse(await t.get('problems?ended=100', head));

const listEnded = async (t: JobCalls) => (await list(t)).ended?.problems ?? [];

/** Lets time pass, with a check for problems after each step. */
async function pass(t: JobCalls, ms: number, stepMs = Math.min(ms, MINUTE_MS)): Promise<void> {
  for (let passed = 0; passed < ms; passed += stepMs) {
    await t.advance(stepMs);
    await list(t);
  }
}

/** Settles up to `max` ready jobs. They die of `reason`, or else succeed. */
async function settle(t: JobCalls, max: number, reason?: Reason): Promise<void> {
  const jobs = (await new TopicCalls(t.node, 'orders').receive({ max })).messages;
  const nack = jobs.map(({ token }, index) => ({
    token,
    reason: typeof reason === 'function' ? reason(index) : reason,
  }));
  const body = reason === undefined ? { ack: jobs.map(({ token }) => token) } : { nack };
  await t.ok('POST', 'topics/orders/settle', body);
  await t.advance(SECOND_MS);
}

/** Publishes jobs whose body is `label`, and settles them. */
async function run(t: JobCalls, count: number, label = 'ok', reason?: Reason): Promise<void> {
  const messages = Array.from({ length: count }, () => ({ body: label }));
  await t.ok('POST', 'topics/orders/messages', { messages });
  await settle(t, count, reason);
}

async function recover(t: JobCalls): Promise<void> {
  await pass(t, 6 * MINUTE_MS);
  await run(t, 100);
  await pass(t, MINUTE_MS);
  expect((await list(t)).problems).toEqual([]);
}

/** Returns how many jobs of each label a problem's filter finds, after checking that its redrive agrees. */
async function select(t: JobCalls, { jobs }: ClusterProblem): Promise<Record<string, number>> {
  const { topic = '', state, ...filter } = jobs ?? {};
  const query = new URLSearchParams({ topic, state: 'dead', limit: '1000', ...filter }).toString();
  const counts: Record<string, number> = {};
  for (let cursor: string | null = ''; cursor !== null;) {
    const page = v1Endpoints.searchCluster.replies[200].parse(
      await t.get(`search?${query}${cursor && `&cursor=${cursor}`}`),
    );
    for (const { body } of page.messages) counts[String(body)] = (counts[String(body)] ?? 0) + 1;
    cursor = page.nextCursor;
  }
  const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
  expect(await redrive(t, { topic, state: 'dead', ...filter }, true)).toBe(total);
  expect(state).toBe('dead');
  return counts;
}

async function redrive(t: JobCalls, jobs: ClusterProblem['jobs'], isDry = false): Promise<number> {
  const { topic, state, ...filter } = jobs ?? {};
  let matched = 0;
  for (let cursor: unknown; cursor !== null;) {
    const body = { action: 'redrive', state, filter, cursor };
    const step = await t.ok('POST', `topics/${topic}/bulk?dryRun=${isDry}`, body);
    matched += Number(step['matched']);
    cursor = step['nextCursor'];
  }
  return matched;
}

function selectAll(t: JobCalls, problems: readonly ClusterProblem[]) {
  const offers = problems.filter(({ action }) => action === 'redrive');
  return Promise.all(offers.map((problem) => select(t, problem)));
}

/** Expects that both problems of an outage select these jobs, while they are listed and after their end. */
async function expectOutage(t: JobCalls, expected: Record<string, number>): Promise<string> {
  await pass(t, 15 * SECOND_MS);
  const { problems } = await list(t);
  expect(await selectAll(t, problems)).toEqual([expected, expected]);
  await recover(t);
  const ended = (await listEnded(t)).slice(0, 2);
  expect(await selectAll(t, ended)).toEqual([expected, expected]);
  return ended[0]?.advice ?? '';
}

describe.each([
  ['in its topic', {}],
  ['in a dead-letter topic', { deadLetterTo: { topic: 'failed' } }],
])('the redrive of an outage, with dead letters %s,', (_, settings) => {
  const start = () => JobCalls.start({ maxFailures: 1, ...settings });

  it.each([
    ['five minutes earlier', 150, 5 * MINUTE_MS],
    ['just before it', 150, SECOND_MS],
    ['that are still listed as a problem', 20, 4 * MINUTE_MS],
  ])('leaves out deaths with another error %s', async (_title, successes, gapMs) => {
    await using t = await start();
    await run(t, 4, 'card', CARD);
    await run(t, successes);
    await pass(t, gapMs);
    await run(t, 50, 'outage', REFUSED);
    await expectOutage(t, { outage: 50 });
  });

  it('leaves out a problem with another error that ended minutes earlier', async () => {
    await using t = await start();
    await run(t, 30, 'card', CARD);
    await recover(t);
    await run(t, 20, 'outage', REFUSED);
    await expectOutage(t, { outage: 20 });
    expect(await selectAll(t, (await listEnded(t)).slice(2))).toEqual([{ card: 30 }, { card: 30 }]);
  });

  it('leaves out the same error from months ago', async () => {
    await using t = await start();
    await run(t, 7, 'old', REFUSED);
    await recover(t);
    await t.advance(2000 * HOUR_MS);
    await run(t, 50, 'outage', REFUSED);
    await expectOutage(t, { outage: 50 });
  });

  it.each([
    ['are rare', 0, 2],
    ['were as common before', 4, 5],
  ])('leaves out and reports errors during it that %s', async (_title, before, during) => {
    await using t = await start();
    await run(t, 200);
    if (before > 0) await run(t, before, 'card', CARD);
    await pass(t, 10 * MINUTE_MS);
    await run(t, 200);
    await run(t, 25, 'outage', REFUSED);
    await run(t, during, 'card', CARD);
    await run(t, 25, 'outage', REFUSED);
    const advice = await expectOutage(t, { outage: 50 });
    expect(advice).toContain(`leaves out ${during} jobs that died of other errors`);
  });

  it.each([
    ['between two checks', SECOND_MS],
    ['minutes apart', 3 * MINUTE_MS],
  ])('includes each of several errors that follow one another %s', async (_title, gapMs) => {
    await using t = await start();
    await run(t, 60, 'timeout', TIMEOUT);
    await pass(t, gapMs);
    await run(t, 3, 'reset', 'read ECONNRESET');
    await run(t, 50, 'refused', REFUSED);
    const advice = await expectOutage(t, { timeout: 60, reset: 3, refused: 50 });
    expect(advice).not.toContain('leaves out');
  });

  it('includes errors that differ in their IDs, but not another status code', async () => {
    await using t = await start();
    await run(t, 40, 'outage', (index) => `Order ${1000 + index} failed with status 503`);
    await run(t, 1, 'declined', 'Order 7 failed with status 402');
    await expectOutage(t, { outage: 40 });
  });

  it.each(['', ' '])('includes every streak of deaths with the blank reason %j', async (reason) => {
    await using t = await start();
    for (let round = 0; round < 3; round += 1) {
      await run(t, 25);
      await run(t, 30, 'outage', reason);
    }
    await expectOutage(t, { outage: 90 });
  });

  it('includes the jobs that expired during it', async () => {
    await using t = await start();
    await run(t, 30, 'outage', REFUSED);
    await t.ok('PATCH', 'topics/orders', { onExpiry: 'dead-letter' });
    const messages = Array.from({ length: 5 }, () => ({ body: 'expired', ttlMs: 5000 }));
    await t.ok('POST', 'topics/orders/messages', { messages });
    await pass(t, 10 * SECOND_MS);
    await expectOutage(t, { outage: 30, expired: 5 });
  });

  it('includes the jobs whose workers crashed', async () => {
    await using t = await start();
    await run(t, 30, 'outage', REFUSED);
    const messages = Array.from({ length: 4 }, () => ({ body: 'crashed' }));
    await t.ok('POST', 'topics/orders/messages', { messages });
    await new TopicCalls(t.node, 'orders').receive({ max: 4, leaseMs: 5000 });
    await pass(t, 10 * SECOND_MS);
    await expectOutage(t, { outage: 30, crashed: 4 });
  });

  it('says so if it has too many errors for a filter, and then selects by time', async () => {
    await using t = await start();
    const toName = (index: number) =>
      String(index).replaceAll(/\d/g, (n) => 'ghijklmnop'[+n] ?? '');
    await run(t, 300, 'outage', (index) => `Cannot reach the bank of ${toName(index)}`);
    await pass(t, 15 * SECOND_MS);
    await recover(t);
    for (const { jobs, advice } of await listEnded(t)) {
      expect(await redrive(t, jobs, true)).toBe(300);
      expect(advice).toContain('includes every job that died in its period');
    }
    expect(await listEnded(t)).toHaveLength(2);
  });

  it('follows the jobs that die again of its error, but no others', async () => {
    await using t = await start();
    await run(t, 35, 'outage', REFUSED);
    await expectOutage(t, { outage: 35 });
    await run(t, 1, 'card', CARD);
    for (const [redriven, again] of [
      [35, 5],
      [5, 2],
    ] as const) {
      await pass(t, HOUR_MS, 10 * MINUTE_MS);
      expect(await redrive(t, (await listEnded(t))[0]?.jobs)).toBe(redriven);
      await settle(t, again, REFUSED);
      await settle(t, 100);
      await run(t, 100);
      await pass(t, 2 * MINUTE_MS);
      expect(await selectAll(t, await listEnded(t))).toEqual([
        { outage: again },
        { outage: again },
      ]);
    }
    await run(t, 1, 'later', REFUSED);
    await pass(t, MINUTE_MS);
    expect(await selectAll(t, await listEnded(t))).toEqual([{ outage: 2 }, { outage: 2 }]);
  });

  it('leaves out a job that dies of its error right after its end, in the same minute', async () => {
    await using t = await start();
    await run(t, 20, 'outage', REFUSED);
    await pass(t, 15 * SECOND_MS);
    await run(t, 300);
    await pass(t, 5 * SECOND_MS);
    expect((await list(t)).problems).toEqual([]);
    await run(t, 1, 'later', REFUSED);
    await pass(t, 5 * SECOND_MS);
    expect(await selectAll(t, await listEnded(t))).toEqual([{ outage: 20 }, { outage: 20 }]);
  });

  it('does not take in a later outage when its jobs die again', async () => {
    await using t = await start();
    await t.ok('PATCH', 'topics/orders', { alerts: { maxDeadShare: null } });
    for (const label of ['first', 'second']) {
      await run(t, 30, label, REFUSED);
      await recover(t);
      await pass(t, 2 * HOUR_MS, 10 * MINUTE_MS);
    }
    await redrive(t, (await listEnded(t))[1]?.jobs);
    await settle(t, 5, REFUSED);
    await settle(t, 100);
    await pass(t, MINUTE_MS);
    expect(await selectAll(t, await listEnded(t))).toEqual([{ second: 30 }, {}, { first: 5 }]);
  });

  it('stays the same when the node loses and regains the leadership', async () => {
    await using t = await start();
    await run(t, 4, 'card', CARD);
    await run(t, 150);
    await run(t, 50, 'outage', REFUSED);
    await pass(t, MINUTE_MS);
    t.node.group.overrides = { term: term(4) };
    await expectOutage(t, { outage: 50 });
    t.node.group.overrides = { term: term(6) };
    expect(await selectAll(t, await listEnded(t))).toEqual([{ outage: 50 }, { outage: 50 }]);
  });

  it('is gone once the topic has been deleted, even if another takes its name', async () => {
    await using t = await start();
    await run(t, 30, 'outage', REFUSED);
    await pass(t, MINUTE_MS);
    await t.ok('DELETE', 'topics/orders');
    await t.ok('PUT', 'topics/orders', {});
    await pass(t, MINUTE_MS);
    const deleted = { adviceItems: [{ code: 'recover', remark: 'topic-deleted' }] };
    const ended = await listEnded(t);
    expect(ended).toMatchObject([deleted, deleted]);
    expect(JSON.stringify(ended)).not.toMatch(/"(?:action|command|jobs)"/);
  });
});

it('shows the errors of an outage only to a token that may read every topic with its jobs', async () => {
  await using t = await JobCalls.start({ maxFailures: 1, deadLetterTo: { topic: 'failed' } });
  await run(t, 30, 'outage', REFUSED);
  const readAs = async (...scopes: string[]) =>
    JSON.stringify(await list(t, await bearerOf(t.node, ...scopes)));
  for (const next of [() => pass(t, MINUTE_MS), () => recover(t)]) {
    await next();
    expect(await readAs('read:orders', 'read:failed')).toContain(`--cause '`);
    for (const scope of ['read:orders', 'publish:orders'])
      expect(await readAs(scope)).not.toContain('ECONNREFUSED');
  }
});

it('quotes an error that looks like an option in its command', async () => {
  await using t = await JobCalls.start({ maxFailures: 1 });
  await run(t, 30, 'outage', '-ERR max number of clients reached');
  await recover(t);
  const [problem] = await listEnded(t);
  expect(problem?.command).toMatch(/ --cause '-ERR max number of clients reached'$/);
});

it('does not end an outage that continues through a change of leader', async () => {
  await using t = await JobCalls.start({ maxFailures: 1 });
  await run(t, 30, 'outage', REFUSED);
  await pass(t, MINUTE_MS);
  await run(t, 30, 'outage', REFUSED);
  t.node.group.overrides = { term: term(4) };
  const { problems, ended } = await list(t);
  expect(problems.map(({ kind }) => kind)).toEqual(['jobs-failing', 'jobs-dying']);
  expect(ended?.problems).toEqual([]);
});

it('still tells errors apart after hours in which many kinds of jobs have died', async () => {
  await using t = await JobCalls.start({ maxFailures: 1, alerts: { maxFailedShare: null } });
  await run(t, 30, 'first', TIMEOUT);
  await recover(t);
  await t.ok('PATCH', 'topics/orders', { alerts: { maxDeadShare: null } });
  const messages = Array.from({ length: 50 }, (_, n) => ({
    body: 'card',
    attributes: { name: `shop ${n}` },
  }));
  for (let round = 0; round < 54; round += 1) {
    await t.ok('POST', 'topics/orders/messages', { messages });
    await settle(t, 50, CARD);
    await pass(t, 5 * MINUTE_MS, 5 * MINUTE_MS);
  }
  await pass(t, HOUR_MS, HOUR_MS);
  await run(t, 100);
  await run(t, 50, 'outage', REFUSED);
  await t.ok('PATCH', 'topics/orders', { alerts: { maxDeadShare: 0.1 } });
  await pass(t, MINUTE_MS);
  const { problems } = await list(t);
  expect(await selectAll(t, problems)).toEqual([{ outage: 50 }]);
  expect(await selectAll(t, await listEnded(t))).toEqual([{ first: 30 }]);
});

it('selects several groups with one cause on each line, and none with an empty line', async () => {
  await using t = await JobCalls.start({ maxFailures: 1 });
  await run(t, 1, 'card', CARD);
  await run(t, 2, 'timeout', TIMEOUT);
  await run(t, 4, 'order', (index) => `Order ${index} is locked`);
  await t.publish();
  const count = async (cause: string) =>
    (await t.get(`count?topic=orders&cause=${encodeURIComponent(cause)}`))['count'];
  expect(await count(`${CARD}\nOrder * is locked`)).toBe(5);
  expect(await count(`${TIMEOUT}\nOrder 1 is locked\n`)).toBe(3);
  expect(await count('\n')).toBe(0);
});
