// For random states and operations, the preview, the result and the difference between two listings must agree.
import { expect, it } from '@jest/globals';
import type { Cascading } from '@rrmq/contract';
import {
  type BulkRun,
  type BulkStep,
  type BulkTotals,
  runBulkSteps,
} from '@rrmq/contract/internal';
import { INITIAL_BUDGET } from '@rrmq/queue/testing';
import { SimRandom } from '@rrmq/raft/testing';
import { JobCalls, type Json } from './support/job-calls.ts';
import {
  KEYS,
  type ListedJob,
  REASONS,
  TOPICS,
  createFamilies,
  listJobs,
  settle,
} from './support/job-families.ts';
import { json } from './support/v1-topic-calls.ts';

const FIRST_SEED = Number(process.env['RRMQ_SEED'] ?? 1);
const SEEDS = Number(process.env['RRMQ_CASCADE_SEEDS'] ?? 60);
const OPERATIONS_PER_SEED = 6;

const EFFECTS = { delete: 'deleted', reject: 'failed', redrive: 'redriven' } as const;

/** One item for each changed job, such as `deleted in orders`. */
type Changes = string[];

const repeat = (count: unknown, effect: string, topic: string | null): Changes =>
  Array.from({ length: Number(count) }, () => `${effect} in ${topic}`);

const listCascade = ({ cascade = [] }: Cascading): Changes =>
  cascade.flatMap((row) =>
    Object.values(EFFECTS).flatMap((effect) => repeat(row[effect], effect, row.topic)),
  );

const listParents = ({ cascade = [] }: Cascading): Changes =>
  cascade.flatMap((row) => [
    ...repeat(row.failingParents ?? 0, 'failing parent', row.topic),
    ...repeat(row.strandedParents ?? 0, 'stranded parent', row.topic),
  ]);

interface Operation {
  readonly title: string;
  /** Whether a job in a dead-letter topic is reported under the topic that it failed in. */
  readonly selectsParked?: boolean;
  /** Whether the operation is exact only within one log entry. See `docs/internals/queue-rules.md#purges-and-cascades`. */
  readonly needsOneEntry?: boolean;
  /** Whether the operation stops early, so that its steps cannot know which parents it selects. */
  readonly isLimited?: boolean;
  run(isDryRun: boolean): Promise<{ readonly direct: Changes; readonly report: Cascading }>;
}

type Request = readonly [method: string, path: string, body?: object | undefined];

interface World {
  readonly t: JobCalls;
  readonly random: SimRandom;
  readonly jobs: readonly [ListedJob, ...ListedJob[]];
}

/** Sends a request, and meanwhile runs the background work like a leader. */
async function send(t: JobCalls, [method, path, body]: Request, isDryRun: boolean): Promise<Json> {
  t.node.group.nowMs += isDryRun ? 0 : 1;
  const timer = setInterval(() => void settle(t), 1);
  const { status, text } = await t.node
    .call(method, `/v1/${path}?dryRun=${isDryRun}`, body)
    .finally(() => clearInterval(timer));
  if (status !== 200) throw new Error(`${method} ${path} failed: ${text}`);
  return json(text);
}

function bulk({ t, random, jobs }: World): Operation {
  const action = random.pick(['delete', 'delete', 'reject', 'redrive', 'redrive'] as const);
  const states: [string, ...string[]] = [
    'all',
    'all',
    'ready',
    'leased',
    'waiting',
    ...(action === 'delete' ? ['dead', 'dead'] : []),
  ];
  const state = action === 'redrive' ? 'dead' : random.pick(states);
  const topic = random.chance(0.5) ? undefined : random.pick(TOPICS);
  const cause = state === 'dead' && random.chance(0.4) ? random.pick(REASONS) : undefined;
  const key = random.chance(0.4) ? random.pick(KEYS) : undefined;
  const filter = (cause ?? key) === undefined ? undefined : { cause, key };
  const ids =
    topic && random.chance(0.2)
      ? jobs.filter((_, index) => index === 0 || random.chance(0.5)).map(({ id }) => id)
      : undefined;
  // With a limit, a step that fails and is deleted later is reported both times.
  const max =
    (action !== 'delete' || state !== 'all') && random.chance(0.2)
      ? random.between(1, 6)
      : undefined;
  const operation = runBulk(t, topic, { action, state, filter, ids }, max);
  const selectsParked = action === 'redrive' || cause !== undefined;
  return { ...operation, selectsParked, isLimited: max !== undefined };
}

function runBulk(
  t: JobCalls,
  topic: string | undefined,
  body: Json & { readonly action: keyof typeof EFFECTS },
  max?: number,
): Operation {
  const path = topic === undefined ? 'bulk' : `topics/${topic}/bulk`;
  return {
    title: `${path} ${JSON.stringify({ ...body, max })}`,
    async run(isDryRun) {
      const sendStep: BulkRun['send'] = async (fields) =>
        (await send(t, ['POST', path, { ...body, ...fields }], isDryRun)) as BulkStep;
      let report: BulkTotals = { matched: 0, changed: 0, blocked: 0, topics: [] };
      for await (const { totals } of runBulkSteps({ topic, isDryRun, max, send: sendStep }))
        report = totals;
      return {
        report,
        direct: report.topics.flatMap((row) =>
          repeat(row.changed, EFFECTS[body.action], row.topic),
        ),
      };
    },
  };
}

const request = (
  t: JobCalls,
  [method, path, body]: Request,
  list: (reply: Json) => Changes,
): Operation => ({
  title: `${method} ${path} ${JSON.stringify(body)}`,
  async run(isDryRun) {
    const report = await send(t, [method, path, body], isDryRun);
    return { report, direct: list(report) };
  },
});

function purge({ t, random, jobs }: World): Operation {
  const { topic, state } = random.pick(jobs);
  const body = {
    state: random.pick([state, state, 'all']),
    ...(random.chance(0.3) && { olderThanMs: 500 }),
  };
  const operation = request(t, ['POST', `topics/${topic}/purge`, body], ({ purged }) =>
    repeat(purged, 'deleted', topic),
  );
  return { ...operation, needsOneEntry: body.state === 'ready' || body.state === 'waiting' };
}

function cancel({ t, random, jobs }: World): Operation {
  const { topic, id } = random.pick(jobs);
  return request(t, ['DELETE', `topics/${topic}/messages/${id}`], () =>
    repeat(1, 'deleted', topic),
  );
}

async function cancelFlow({ t, random, jobs }: World): Promise<Operation> {
  const id = `flow-${random.between(1, 12)}`;
  const flow = await t.get(`flows/${id}`);
  if (flow['steps'] === undefined) return cancelFlow({ t, random, jobs });
  const open = (flow['steps'] as ListedJob[]).filter(
    ({ state }) => !['completed', 'removed'].includes(state),
  );
  return request(t, ['DELETE', `flows/${id}`], ({ cancelled }) =>
    Array.from({ length: Number(cancelled) }, (_, index) => `deleted in ${open[index]?.topic}`),
  );
}

function redrive({ t, random, jobs }: World): Operation {
  const { topic, id } = random.pick(jobs);
  const body = random.pick<object>([{}, { max: 2 }, { ids: [id] }]);
  return request(t, ['POST', `topics/${topic}/dead/redrive`, body], ({ moved }) =>
    repeat(moved, 'redriven', topic),
  );
}

/** Redrives durable jobs from their first or second child. */
async function rerun(world: World): Promise<Operation> {
  const { t, random, jobs } = world;
  const fromStep = random.pick(['child-0', 'child-1']);
  const candidates: { readonly topic: string; readonly id: string }[] = [];
  for (const { topic, id, state, origin, ownFlow, flow } of jobs) {
    const source = state === 'dead' ? topic : state === 'ready' ? origin?.topic : undefined;
    // A request must not list both a job and its descendant.
    if (source === undefined || ownFlow === undefined || flow?.step.startsWith('child')) continue;
    const { steps } = await t.get(`topics/${topic}/messages/${id}/steps`);
    if (
      (steps as Json[]).some((step) => step['name'] === fromStep && step['recordedIn'] === source)
    )
      candidates.push({ topic: source, id: state === 'dead' ? id : (origin?.id ?? id) });
  }
  const [first, ...others] = candidates;
  if (first === undefined) return bulk(world);
  const { topic } = random.pick([first, ...others]);
  const ids = candidates.filter((job) => job.topic === topic).map(({ id }) => id);
  const operation = runBulk(t, topic, { action: 'redrive', state: 'dead', ids, fromStep });
  return { ...operation, selectsParked: true };
}

function deleteTopic({ t, random }: World): Operation {
  const topic = random.pick(TOPICS);
  return request(t, ['DELETE', `topics/${topic}`], ({ messages }) =>
    repeat(messages, 'deleted', topic),
  );
}

function compare(
  before: ListedJob,
  after: ListedJob | undefined,
  { selectsParked }: Operation,
): Changes {
  const topic = (selectsParked && before.state === 'ready' && before.origin?.topic) || before.topic;
  if (after === undefined) return [`deleted in ${topic}`];
  if (after.topic !== before.topic || after.sequence !== before.sequence)
    return [`redriven in ${topic}`];
  return after.state === 'dead' && before.state !== 'dead' ? [`failed in ${topic}`] : [];
}

/** Lists the unchanged ancestors of the jobs that were deleted or rejected. No generated handler catches a failure. */
function findParents(before: Map<unknown, ListedJob>, after: Map<unknown, ListedJob>): Changes {
  const isChanged = ({ body, state }: ListedJob): boolean =>
    !after.has(body) || (state !== 'dead' && after.get(body)?.state === 'dead');
  const hasFailed = ({ topic, state, origin }: ListedJob): boolean =>
    state === 'dead' || (topic === 'failed' && origin !== undefined && origin.topic !== topic);
  const findParent = ({ flow }: ListedJob): ListedJob | undefined =>
    flow && [...before.values()].find(({ ownFlow }) => ownFlow === flow.id);
  const parents = new Set<ListedJob>();
  for (const job of [...before.values()].filter(isChanged)) {
    for (let parent = findParent(job); parent && !isChanged(parent); parent = findParent(parent)) {
      if (after.has(job.body) && hasFailed(parent)) break;
      parents.add(parent);
    }
  }
  return [...parents].map(
    (job) => `${hasFailed(job) ? 'stranded' : 'failing'} parent in ${job.topic}`,
  );
}

const seen = new Set<string>();

it.each(Array.from({ length: SEEDS }, (_, index) => FIRST_SEED + index))(
  'previews and reports exactly what changes with seed %i',
  async (seed) => {
    const random = new SimRandom(seed);
    // A step that stopped waiting for the cascade of the previous step would count its jobs again.
    await using t = await JobCalls.start({}, { cascadeWaitMsMax: Infinity });
    await createFamilies(t, random);
    for (let left = OPERATIONS_PER_SEED; left > 0; left -= 1) {
      const before = await listJobs(t);
      const [first, ...others] = before.values();
      if (first === undefined) break;
      const create =
        left === 1
          ? deleteTopic
          : random.pick([bulk, bulk, bulk, bulk, purge, cancel, cancelFlow, redrive, rerun]);
      const operation = await create({ t, random, jobs: [first, ...others] });
      // A small budget spreads an operation over many steps and log entries. A redrive task reports only its first entry.
      const isSpread = create !== redrive && random.chance(0.6) && operation.needsOneEntry !== true;
      await t.node.group.run({
        kind: 'set-budget',
        limits: { ...INITIAL_BUDGET, ...(isSpread && { bytes: 1 }) },
      });
      const describe = async (isDryRun: boolean) => {
        const { direct, report } = await operation.run(isDryRun);
        return {
          title: operation.title,
          isSpread,
          direct: direct.toSorted(),
          cascade: listCascade(report).toSorted(),
          parents: operation.isLimited ? [] : listParents(report).toSorted(),
        };
      };
      const preview = await describe(true);
      expect(await listJobs(t)).toEqual(before);
      const result = await describe(false);
      await settle(t);
      const after = await listJobs(t);
      const changes = [...before].flatMap(([body, job]) =>
        compare(job, after.get(body), operation),
      );
      expect([result.title, isSpread, ...[...result.direct, ...result.cascade].toSorted()]).toEqual(
        [result.title, isSpread, ...changes.toSorted()],
      );
      expect({ [result.title]: preview }).toEqual({ [result.title]: result });
      const endsJobs = !operation.title.includes('redrive') && operation.isLimited !== true;
      const parents = endsJobs ? findParents(before, after).toSorted() : [];
      expect({ [result.title]: result.parents }).toEqual({ [result.title]: parents });
      for (const change of [...result.cascade, ...parents])
        seen.add(`${create.name} ${change.split(' ')[0]}`);
    }
  },
);

it.each(Array.from({ length: SEEDS }, (_, index) => FIRST_SEED + index))(
  'matches every failed job once in a dry run of a redrive in all topics with seed %i',
  async (seed) => {
    const random = new SimRandom(seed);
    await using t = await JobCalls.start();
    await createFamilies(t, random);
    for (const topic of TOPICS) {
      if (random.chance(0.2))
        await t.ok('POST', `topics/${topic}/pause`, { publishing: true, receiving: true });
      else if (random.chance(0.3)) {
        await t.ok('POST', `topics/${topic}/messages`, { body: topic });
        await t.ok('PATCH', `topics/${topic}`, { limits: { maxMessages: 1 } });
      }
    }
    if (random.chance(0.5))
      await t.node.group.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, bytes: 1 } });
    const failed = [...(await listJobs(t)).values()].filter(
      ({ state, origin }) => state === 'dead' || (state === 'ready' && origin !== undefined),
    );
    const { report } = await runBulk(t, undefined, { action: 'redrive', state: 'dead' }).run(true);
    expect(report).toMatchObject({ matched: failed.length });
  },
);

it('has generated every kind of cascade', () => {
  const deleting = ['bulk', 'cancel', 'cancelFlow', 'deleteTopic', 'purge'];
  const wanted = [
    ...deleting.map((name) => `${name} deleted`),
    'bulk failed',
    'bulk failing',
    'bulk stranded',
    'purge failing',
    'deleteTopic failed',
    'bulk redriven',
    'redrive redriven',
    'rerun deleted',
    'rerun redriven',
  ];
  expect(wanted.filter((each) => !seen.has(each))).toEqual([]);
});
