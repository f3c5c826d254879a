// For random families of dead jobs in topics that fill up, the dry run of a redrive, its result and two listings must agree.
import { expect, it, jest } from '@jest/globals';
import { type BulkStep, type BulkTotals, runBulkSteps } from '@rrmq/contract/internal';
import { SimRandom } from '@rrmq/raft/testing';
import { CascadeWalk } from '../src/calls/cascades/cascade-walk.ts';
import { JobCalls } from './support/job-calls.ts';
import { TOPICS, createFamilies, listJobs, settle } from './support/job-families.ts';

const FIRST_SEED = Number(process.env['RRMQ_SEED'] ?? 1);
const SEEDS = Number(process.env['RRMQ_CASCADE_SEEDS'] ?? 24);
const REDRIVE = { action: 'redrive', state: 'dead' };

interface Operation {
  readonly topic?: string | undefined;
  readonly max?: number | undefined;
  readonly body?: object;
}

async function redrive(t: JobCalls, { topic, max, body }: Operation, isDryRun: boolean) {
  const path = `${topic === undefined ? '' : `topics/${topic}/`}bulk?dryRun=${isDryRun}`;
  async function send(fields: object): Promise<BulkStep> {
    t.node.group.nowMs += isDryRun ? 0 : 1;
    const step = await t.ok('POST', path, { ...REDRIVE, ...body, ...fields });
    await settle(t);
    return step as BulkStep;
  }
  let last: BulkTotals = { matched: 0, changed: 0, blocked: 0, topics: [] };
  for await (const { totals } of runBulkSteps({ topic, isDryRun, max, send })) last = totals;
  return { ...last, topics: last.topics.toSorted((a, b) => a.topic.localeCompare(b.topic)) };
}

/** Runs a redrive, and checks its dry run and the number of jobs that it has changed. */
async function checkRedrive(t: JobCalls, operation: Operation = {}): Promise<BulkTotals> {
  const before = await listJobs(t);
  const preview = await redrive(t, operation, true);
  const result = await redrive(t, operation, false);
  const after = await listJobs(t);
  const moved = [...before.values()].filter(({ body, topic, sequence }) => {
    const now = after.get(body);
    return now?.topic !== topic || now.sequence !== sequence;
  });
  const followers = (result.cascade ?? []).reduce((sum, { redriven }) => sum + redriven, 0);
  expect(preview).toEqual(result);
  expect(result.changed + followers).toBe(moved.length);
  return result;
}

it.each(Array.from({ length: SEEDS }, (_, index) => FIRST_SEED + index))(
  'previews a redrive into topics that fill up with seed %i',
  async (seed) => {
    const random = new SimRandom(seed);
    await using t = await JobCalls.start({}, { cascadeWaitMsMax: Infinity });
    await createFamilies(t, random);
    const jobs = [...(await listJobs(t)).values()];
    for (const topic of TOPICS) {
      const live = jobs.filter((job) => job.topic === topic && job.state !== 'dead');
      const { bytes } = (await t.get(`topics/${topic}`))['stats'] as { bytes: number };
      const limits = random.pick<object>([
        { maxMessages: Math.max(live.length + random.between(0, 3), 1) },
        { maxMessages: live.length + random.between(1, 6) },
        { maxBytes: bytes + random.between(1, 8) },
        { maxMessageBytes: 1 },
        {},
      ]);
      await t.ok('PATCH', `topics/${topic}`, { limits });
    }
    const topic = random.chance(0.8) ? undefined : random.pick(TOPICS);
    const max = random.chance(0.2) ? 1000 : undefined;

    const { matched } = await checkRedrive(t, { topic, max });
    const failed = jobs.filter(
      ({ state, origin }) => state === 'dead' || (state === 'ready' && origin),
    );
    const coversAll = topic === undefined && max === undefined;
    expect(matched).toBe(coversAll ? failed.length : Math.min(matched, failed.length));
  },
);

/** Creates 150 dead parents that have one dead child each. */
async function createDeadPairs(t: JobCalls, parents: string, children: string): Promise<void> {
  async function receive(topic: string): Promise<string[]> {
    const { messages } = await t.ok('POST', `topics/${topic}/receive`, { max: 150, waitMs: 0 });
    return (messages as { token: string }[]).map(({ token }) => token);
  }
  const messages = Array.from({ length: 150 }, (_, body) => ({ body }));
  await t.ok('POST', `topics/${parents}/messages`, { messages });
  const tokens = await receive(parents);
  for (const token of tokens) {
    const steps = [{ name: 'child', kind: 'call', message: { topic: children, body: token } }];
    await t.ok('POST', `topics/${parents}/steps`, { token, steps });
  }
  await t.ok('POST', `topics/${parents}/reject`, { tokens });
  await t.ok('POST', `topics/${children}/reject`, { tokens: await receive(children) });
}

it.each([
  { parents: 'orders', children: 'mails', room: { orders: 1, mails: 1000 }, changed: 151 },
  { parents: 'orders', children: 'mails', room: { orders: 120, mails: 125 }, changed: 245 },
  { parents: 'mails', children: 'orders', room: { orders: 10, mails: 120 }, changed: 240 },
  { parents: 'orders', children: 'orders', room: { orders: 130 }, changed: 200 },
])(
  'previews several steps with parents in $parents, children in $children and the room $room',
  async ({ parents, children, room, changed }) => {
    await using t = await JobCalls.start({ leaseMs: 3_600_000 }, { cascadeWaitMsMax: Infinity });
    await createDeadPairs(t, parents, children);
    for (const [topic, maxMessages] of Object.entries(room))
      await t.ok('PATCH', `topics/${topic}`, { limits: { maxMessages } });
    await t.advance(1000);

    expect(await checkRedrive(t)).toMatchObject({ matched: 300, changed });
  },
);

/** Starts a node whose dead children in `orders` come before their dead parents in `mails`. Both topics are full. */
async function startFull(): Promise<JobCalls> {
  const t = await JobCalls.start({ leaseMs: 3_600_000 }, { cascadeWaitMsMax: Infinity });
  await createDeadPairs(t, 'mails', 'orders');
  for (const topic of ['orders', 'mails']) {
    await t.ok('PATCH', `topics/${topic}`, { limits: { maxMessages: 1 } });
    await t.ok('POST', `topics/${topic}/messages`, { messages: [{ body: topic }] });
  }
  await t.advance(1000);
  return t;
}

it('previews a topic that is full already in large steps', async () => {
  await using t = await startFull();
  const body = { ...REDRIVE, filter: { since: new Date(0).toISOString() } };
  using clock = jest.spyOn(performance, 'now');
  clock.mockReturnValue(performance.now());
  const step = await t.ok('POST', 'topics/mails/bulk?dryRun=true', body);
  expect(step).toMatchObject({ matched: 150, wouldChange: 0, nextCursor: null });
});

it('reports that a redrive had no time to count the children of refused parents', async () => {
  await using t = await startFull();
  using hasTime = jest.spyOn(CascadeWalk.prototype, 'hasTime');
  hasTime.mockImplementation(function (this: CascadeWalk) {
    this.isComplete = false;
    return false;
  });
  expect(await redrive(t, {}, false)).toMatchObject({ changed: 0, cascadeIncomplete: true });
});
