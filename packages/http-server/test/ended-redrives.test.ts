import { describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import type { ClusterProblem } from '@rrmq/contract/internal';
import { logIndex, logTime } from '@rrmq/raft';
import { term } from '@rrmq/raft/internal';
import { JobCalls } from './support/job-calls.ts';
import { startNode } from './support/node-under-test.ts';
import { TopicCalls, bearerOf } from './support/v1-topic-calls.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

const list = async (t: JobCalls, head?: object) =>
  v1Endpoints.listProblems.replies[200].parse(await t.get('problems?ended=100', head));

async function pass(t: JobCalls, ms: number, stepMs = 15_000): Promise<void> {
  for (let passed = 0; passed < ms; passed += stepMs) {
    await t.advance(stepMs);
    await list(t);
  }
}

/** Runs `count` jobs with one outcome, and lets half a minute pass. */
async function run(
  t: JobCalls,
  outcome: 'ack' | 'nack',
  count: number,
  { name = 'charge', reason = 'Down' } = {},
) {
  const messages = Array.from({ length: count }, () => ({ body: 1, attributes: { name } }));
  await t.ok('POST', 'topics/orders/messages', { messages });
  const jobs = (await new TopicCalls(t.node, 'orders').receive({ max: count })).messages;
  const settled = jobs.map(({ token }) => (outcome === 'ack' ? token : { token, reason }));
  await t.ok('POST', 'topics/orders/settle', { [outcome]: settled });
  await pass(t, 30_000);
}

async function recover(t: JobCalls, successes = 100): Promise<void> {
  await pass(t, 6 * MINUTE_MS, MINUTE_MS);
  await run(t, 'ack', successes);
  expect((await list(t)).problems).toEqual([]);
}

/** Returns how many jobs the redrive of each problem selects, by kind. */
async function countSelected(t: JobCalls, problems: readonly ClusterProblem[] = []) {
  const counts: string[] = [];
  for (const { kind, action, jobs } of problems) {
    const { topic, state, ...filter } = jobs ?? {};
    const body = { action, state, ...(Object.keys(filter).length > 0 && { filter }) };
    const { matched } = await t.ok('POST', `topics/${topic}/bulk?dryRun=true`, body);
    counts.push(`${kind} ${String(matched)}`);
  }
  return counts;
}

const countEnded = async (t: JobCalls) => countSelected(t, (await list(t)).ended?.problems);

describe.each([
  ['in its topic', {}],
  ['in a dead-letter topic', { deadLetterTo: { topic: 'failed' } }],
])('the redrive of an ended problem, with dead letters %s,', (_, settings) => {
  const start = () => JobCalls.start({ maxFailures: 1, ...settings });

  it('selects the whole outage, but neither an earlier nor a later one', async () => {
    await using t = await start();
    await run(t, 'nack', 31);
    await recover(t);
    await t.advance(48 * HOUR_MS);
    await run(t, 'nack', 40);
    await run(t, 'nack', 2);
    await recover(t);
    await pass(t, HOUR_MS, 10 * MINUTE_MS);
    await run(t, 'nack', 53);
    expect(await countEnded(t)).toEqual(['jobs-failing 42', 'jobs-dying 42']);
  });

  it('leaves out the deaths of an earlier outage that are still counted', async () => {
    await using t = await start();
    await run(t, 'nack', 30);
    await recover(t, 91);
    await pass(t, HOUR_MS, 10 * MINUTE_MS);
    await run(t, 'nack', 4);
    await t.ok('PATCH', 'topics/orders', { alerts: { maxDeadShare: 0.05, maxFailedShare: 0.1 } });
    await pass(t, MINUTE_MS);
    await recover(t);
    expect(await countEnded(t)).toEqual([
      'jobs-failing 4',
      'jobs-dying 4',
      'jobs-failing 30',
      'jobs-dying 30',
    ]);
  });

  it('covers every job name that the outage has reached', async () => {
    await using t = await start();
    await run(t, 'nack', 30, { name: 'charge' });
    await run(t, 'nack', 30, { name: 'refund' });
    await run(t, 'ack', 20, { name: 'charge' });
    await run(t, 'ack', 20, { name: 'refund' });
    expect(await countEnded(t)).toContain('jobs-failing 60');
  });
});

describe('a second outage, while the deaths of the first are still counted,', () => {
  async function playTwo(alerts: object, first: (t: JobCalls) => Promise<void>) {
    await using t = await JobCalls.start({ maxFailures: 1, alerts });
    await first(t);
    await pass(t, 3 * HOUR_MS, 5 * MINUTE_MS);
    const earlier = (await list(t)).ended?.problems ?? [];
    await run(t, 'nack', 25);
    await recover(t);
    const { problems = [] } = (await list(t)).ended ?? {};
    const later = problems.filter(({ id }) => !earlier.some((each) => each.id === id));
    return { earlier, later, counts: (await countSelected(t, later)).toSorted() };
  }

  it('is redriven alone if the topic does not watch its deaths', async () => {
    const { counts } = await playTwo({ maxDeadShare: null }, async (t) => {
      await run(t, 'nack', 30);
      await run(t, 'ack', 20);
    });
    expect(counts).toEqual(['jobs-failing 25']);
  });

  it('is redriven alone if the first affected only a rare job name', async () => {
    const { counts } = await playTwo({}, async (t) => {
      await run(t, 'ack', 100);
      await run(t, 'nack', 8, { name: 'refund' });
      await run(t, 'ack', 20, { name: 'refund' });
    });
    expect(counts).toEqual(['jobs-dying 25', 'jobs-failing 25']);
  });

  it('has a redrive of its own if the first is still listed for its deaths', async () => {
    const { counts } = await playTwo({}, async (t) => {
      await run(t, 'nack', 30);
      await run(t, 'ack', 20);
    });
    expect(counts).toEqual(['jobs-dying 55', 'jobs-failing 25']);
  });

  // The dashboard joins the redrives whose periods overlap.
  it('starts after the first has ended', async () => {
    const { earlier, later } = await playTwo({}, async (t) => {
      await run(t, 'nack', 3);
      await recover(t, 40);
    });
    const endedAt = Math.max(...earlier.map((each) => Date.parse(each.endedAt)));
    expect(later.map(({ jobs }) => Date.parse(jobs?.since ?? '') > endedAt)).toEqual([true, true]);
  });
});

describe.each([
  ['in its topic', {}],
  ['in a dead-letter topic', { deadLetterTo: { topic: 'failed' } }],
])('an outage after three earlier deaths, with dead letters %s,', (_, settings) => {
  it.each([
    ['have another error', { reason: 'Invalid address', successes: 0, deaths: 30 }, 30],
    [
      'have another error, and are among the last attempts',
      { reason: 'Invalid address', successes: 0, deaths: 15 },
      15,
    ],
    ['were followed by a success', { reason: 'Down', successes: 1, deaths: 30 }, 30],
    ['began the same outage', { reason: 'Down', successes: 0, deaths: 30 }, 33],
  ])(
    'selects its own jobs if those deaths %s',
    async (_title, { reason, successes, deaths }, selected) => {
      await using t = await JobCalls.start({ maxFailures: 1, ...settings });
      await run(t, 'ack', 60);
      await run(t, 'nack', 3, { reason });
      if (successes > 0) await run(t, 'ack', successes);
      await pass(t, 3 * HOUR_MS, 30 * MINUTE_MS);
      await run(t, 'nack', deaths);
      const expected = [`jobs-failing ${selected}`, `jobs-dying ${selected}`];
      expect(await countSelected(t, (await list(t)).problems)).toEqual(expected);
      await recover(t);
      expect(await countEnded(t)).toEqual(expected);
    },
  );
});

describe('an outage that follows a listed problem with another error', () => {
  it.each([40, 180])('selects only its own jobs after %i minutes', async (minutes) => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await run(t, 'nack', 20, { reason: 'Invalid address' });
    await pass(t, minutes * MINUTE_MS, 10 * MINUTE_MS);
    await run(t, 'nack', 1);
    await run(t, 'nack', 29);
    const expected = ['jobs-failing 30', 'jobs-dying 30'];
    expect(await countSelected(t, (await list(t)).problems)).toEqual(expected);
    await recover(t);
    expect(await countEnded(t)).toEqual(expect.arrayContaining(expected));
  });

  it('keeps to its own jobs after its failures have ended', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await run(t, 'nack', 20, { reason: 'Invalid address' });
    await pass(t, HOUR_MS, 10 * MINUTE_MS);
    await run(t, 'nack', 5);
    await pass(t, HOUR_MS, 10 * MINUTE_MS);
    expect(await countSelected(t, (await list(t)).problems)).toEqual(['jobs-dying 5']);
  });

  it('does not begin with one stray death', async () => {
    await using t = await JobCalls.start({ maxFailures: 1, alerts: { maxFailedShare: null } });
    await run(t, 'nack', 30);
    await pass(t, HOUR_MS, 10 * MINUTE_MS);
    await run(t, 'nack', 1, { reason: 'Invalid address' });
    expect(await countSelected(t, (await list(t)).problems)).toEqual(['jobs-dying 30']);
  });
});

describe('a problem of dying jobs', () => {
  const start = () => JobCalls.start({ maxFailures: 1, alerts: { maxFailedShare: null } });

  it('redrives all deaths of a quiet topic in which one job dies every hour', async () => {
    await using t = await start();
    for (let hour = 0; hour < 3; hour += 1) {
      await pass(t, HOUR_MS, 30 * MINUTE_MS);
      await run(t, 'ack', 3);
      await run(t, 'nack', 1);
    }
    expect(await countSelected(t, (await list(t)).problems)).toEqual(['jobs-dying 3']);
  });

  it('shows its most common error, even if that is neither the latest nor a majority', async () => {
    await using t = await start();
    await run(t, 'nack', 9, { reason: 'Down' });
    await run(t, 'nack', 6, { reason: 'Refused' });
    await run(t, 'nack', 5, { reason: 'Invalid address' });
    expect((await list(t)).problems).toMatchObject([{ error: 'Down' }]);
  });

  it('keeps its highest count when it ends', async () => {
    await using t = await start();
    await run(t, 'nack', 40);
    await run(t, 'ack', 5);
    await run(t, 'nack', 60);
    await recover(t);
    expect((await list(t)).ended?.problems).toMatchObject([
      { title: '100 of the last 105 jobs died at the worst point.' },
    ]);
  });
});

describe('an ended problem', () => {
  it('redrives the deaths of an earlier outage if only they caused it', async () => {
    await using t = await JobCalls.start({ maxFailures: 1, alerts: { maxDeadShare: null } });
    await run(t, 'nack', 30);
    await run(t, 'ack', 20);
    await pass(t, HOUR_MS, 5 * MINUTE_MS);
    await t.ok('PATCH', 'topics/orders', { alerts: { maxDeadShare: 0.1 } });
    await pass(t, MINUTE_MS);
    await recover(t);
    expect(await countEnded(t)).toEqual(['jobs-dying 30', 'jobs-failing 30']);
  });

  it('keeps a redrive that it offered only after its worst moment', async () => {
    const backoff = { initialMs: 2 * MINUTE_MS, maxMs: 2 * MINUTE_MS, jitter: 0 };
    await using t = await JobCalls.start({ backoff, alerts: { maxDeadShare: null } });
    await run(t, 'nack', 20);
    expect((await list(t)).problems).toMatchObject([{ action: 'run-now' }]);
    await t.advance(2 * MINUTE_MS);
    const jobs = (await new TopicCalls(t.node, 'orders').receive({ max: 20 })).messages;
    const tokens = jobs.map(({ token }) => token);
    const reject = tokens.slice(5).map((token) => ({ token, reason: 'Down' }));
    await t.ok('POST', 'topics/orders/settle', { ack: tokens.slice(0, 5), reject });
    await pass(t, MINUTE_MS);
    await recover(t);
    expect(await countEnded(t)).toEqual(['jobs-failing 15']);
  });

  it('offers no redrive if its jobs survived, although an old death is still counted', async () => {
    const backoff = { initialMs: 2 * MINUTE_MS, maxMs: 2 * MINUTE_MS, jitter: 0 };
    await using t = await JobCalls.start({ backoff, alerts: { maxDeadShare: null } });
    const topic = new TopicCalls(t.node, 'orders');
    await t.ok('POST', 'topics/orders/messages', { body: 1, attributes: { name: 'charge' } });
    const reject = (await topic.receive({})).messages.map(({ token }) => ({ token }));
    await t.ok('POST', 'topics/orders/settle', { reject });
    await run(t, 'ack', 40);
    await pass(t, 3 * HOUR_MS, 30 * MINUTE_MS);
    await run(t, 'nack', 20);
    await t.advance(2 * MINUTE_MS);
    const ack = (await topic.receive({ max: 20 })).messages.map(({ token }) => token);
    await t.ok('POST', 'topics/orders/settle', { ack });
    await recover(t);
    expect((await list(t)).ended?.problems).toMatchObject([{ action: 'run-now' }]);
  });

  it('still selects its first deaths after a correction of the clock', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    const { group } = t.node;
    await run(t, 'nack', 30);
    await recover(t);
    const index = logIndex(group.machine.appliedIndex + 1);
    group.machine.clocksSet(logTime(group.nowMs), { steppedMs: 0, aheadMs: 50 }, index);
    expect(await countEnded(t)).toEqual(['jobs-failing 30', 'jobs-dying 30']);
  });

  it('prints its redrive, but not for a token that may not read the jobs', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await run(t, 'nack', 30, { name: "it's" });
    await run(t, 'ack', 20, { name: "it's" });
    const [problem] = (await list(t)).ended?.problems ?? [];
    expect(problem?.command).toBe(
      `rrmq dead redrive orders -a 'name=it'\\''s' --since ${problem?.jobs?.since} --until ${problem?.endedAt} --cause Down`,
    );
    const { ended } = await list(t, await bearerOf(t.node, 'publish:orders'));
    expect(ended?.total).toBe(1);
    expect(JSON.stringify(ended)).not.toMatch(/name=|--until/);
  });
});

describe.each([
  ['in its topic', {}],
  ['in a dead-letter topic', { deadLetterTo: { topic: 'failed' } }],
])('an outage of one job name in a busy topic, with dead letters %s,', (_, settings) => {
  const backoff = { initialMs: 90_000, maxMs: 90_000, jitter: 0 };

  /** Adds 2 texts and 40 mails, and runs every ready job. Only the texts can fail. */
  async function serve(t: JobCalls, rounds: number, isDown: boolean): Promise<void> {
    for (let round = 0; round < rounds; round += 1) {
      const names = Array.from({ length: 42 }, (_unused, n) => (n % 21 === 0 ? 'text' : 'mail'));
      const messages = names.map((name) => ({ body: name, attributes: { name } }));
      await t.ok('POST', 'topics/orders/messages', { messages });
      const jobs = (await new TopicCalls(t.node, 'orders').receive({ max: 100 })).messages;
      const failing = jobs.filter(({ body }) => isDown && body === 'text');
      const ack = jobs.filter((job) => !failing.includes(job)).map(({ token }) => token);
      const nack = failing.map(({ token }) => ({ token, reason: 'Down' }));
      await t.ok('POST', 'topics/orders/settle', { ack, ...(isDown && { nack }) });
      await pass(t, MINUTE_MS, 30_000);
    }
  }

  async function play(maxFailures: number) {
    await using t = await JobCalls.start({ maxFailures, backoff, ...settings });
    await run(t, 'ack', 100, { name: 'mail' });
    await serve(t, 10, true);
    expect((await list(t)).problems).toMatchObject([{ name: 'text', action: 'run-now' }]);
    await serve(t, 8, false);
    const { problems, ended } = await list(t);
    expect(problems).toEqual([]);
    return await countSelected(
      t,
      ended?.problems.filter(({ action }) => action === 'redrive'),
    );
  }

  it('offers a redrive when it ends, although it offered to run its retries until then', async () => {
    // The texts of the first 6 rounds have had all 3 attempts.
    expect(await play(3)).toEqual(['jobs-failing 12']);
  });

  it('offers no redrive if every job survived', async () => {
    expect(await play(50)).toEqual([]);
  });
});

it('an ended crash loop offers to redrive the jobs that it killed', async () => {
  const alerts = { maxDeadShare: null, maxFailedShare: null, maxUnattendedMs: null };
  await using t = await JobCalls.start({ maxFailures: 3, backoff: { initialMs: 0 }, alerts });
  await t.ok('POST', 'topics/orders/messages', { messages: [{ body: 1 }, { body: 2 }] });
  for (let attempt = 0; attempt < 3; attempt += 1) {
    await new TopicCalls(t.node, 'orders').receive({ max: 2, leaseMs: 20_000 });
    await pass(t, 30_000);
  }
  await pass(t, 20 * MINUTE_MS, MINUTE_MS);
  expect(await countEnded(t)).toEqual(['workers-crashing 2']);
});

describe('the advice for a redrive', () => {
  const MISSED = /before this leader took over, so jobs that died before \S+ are not included/;

  async function failOver(t: JobCalls): Promise<void> {
    await using previous = t.node;
    t.node = await startNode();
    t.node.group.applyLogOf(previous.group);
    t.node.group.overrides = { term: term(4) };
  }

  async function restart(t: JobCalls): Promise<void> {
    await using previous = t.node;
    t.node = await startNode();
    const finish = await t.node.group.install(previous.group);
    await finish();
    t.node.group.nowMs = previous.group.nowMs;
  }

  /** Returns the advice of two problems while they are listed, and after their end. */
  async function collectAdvice(t: JobCalls): Promise<string[]> {
    await run(t, 'nack', 20);
    const { problems } = await list(t);
    await recover(t);
    const { ended } = await list(t);
    const all = [...problems, ...(ended?.problems.slice(0, 2) ?? [])];
    expect(all).toHaveLength(4);
    return all.map(({ advice }) => advice);
  }

  it.each([
    ['a failover', failOver],
    ['a restart', restart],
  ])('says that earlier deaths are not included after %s', async (_, changeLeader) => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    for (let round = 0; round < 15; round += 1) await run(t, 'nack', 20);
    await changeLeader(t);
    await pass(t, 30_000);
    for (const advice of await collectAdvice(t)) {
      expect(advice).toMatch(MISSED);
      expect(advice).not.toContain('earlier outages');
    }
  });

  it('does not mention the leader in a topic that is newer than the leader', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    const messages = Array.from({ length: 60 }, () => ({ body: 1 }));
    await t.ok('POST', 'topics/orders/messages', { messages });
    await pass(t, 15_000);
    await run(t, 'nack', 60);
    const advice = (await list(t)).problems.map((each) => each.advice).join();
    expect(advice).toContain('redrive');
    expect(advice).not.toContain('leader');
  });

  it('does not mention the leader if it saw the outage begin', async () => {
    await using t = await JobCalls.start({ maxFailures: 1 });
    await run(t, 'nack', 20);
    await recover(t);
    await pass(t, 2 * HOUR_MS, 10 * MINUTE_MS);
    expect((await collectAdvice(t)).join()).not.toContain('leader');
  });
});
