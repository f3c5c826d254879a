// Takes every message option along every path that carries a job. Many of these paths list the
// options by hand, so an option that one of them lacks would still compile. A path must show an
// option unless the option's row gives a reason. docs/internals/recipes.md lists the files to change.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type MessageFields, RrmqError } from '../packages/client/src/index.ts';
import {
  MESSAGE_OPTIONS,
  optionValues,
} from '../packages/contract/src/messages/message-options.ts';
import { fieldAt } from '../packages/contract/src/schemas/field-path.ts';
import { PATHS, type Path, type PathKind } from './message-options/paths.ts';
import { type Programs, startPrograms } from './message-options/programs.ts';
import { read } from './repository-files.ts';

type OptionName = keyof typeof MESSAGE_OPTIONS;
type Job = Readonly<Record<string, unknown>>;
type Reasons = Partial<Record<PathKind, string>>;

interface Row<Value> {
  /** The value that is published, and that each path must show. It must not be the default. */
  readonly value: Value;
  /** The other options that this option requires. */
  readonly needs?: MessageFields;
  /** Set if the option conflicts with another row, so that it needs a job of its own. */
  readonly isSeparate?: true;
  /** Finds the value in a job that does not show it under the option's name. */
  readonly find?: (job: Job) => unknown;
  /** The value of a job that lacks the option, unless that is `undefined`. */
  readonly unset?: Value;
  /** Why the job at the end of these paths lacks the option. */
  readonly leftOut?: Reasons;
  /** Why these paths fail with an error that names the option, or an option that it needs. */
  readonly refused?: Reasons;
  /** Why the Python SDK has no argument for the option. */
  readonly notInPython?: string;
}

const HOUR_MS = 3_600_000;

/** Rounds to whole hours, because a copy of a job gets the time that was left of its delay or TTL. */
const toHours = (ms: number): number => Math.round(ms / HOUR_MS) * HOUR_MS;

const findTime = (job: Job, field: string): number | undefined =>
  typeof job[field] === 'string' ? Date.parse(job[field]) : undefined;

const findDueTime = (job: Job): number | undefined =>
  job['state'] === 'delayed' ? findTime(job, 'until') : undefined;

const measureFromNow = (time: number | undefined): number | undefined =>
  time && toHours(time - Date.now());

const DELAY_ENDED = 'The delay has ended before the job takes this path.';

const NOT_A_FIELD = 'The SDK copies only the fields of a job that have the name of an option.';

const DELAY_LEFT_OUT: Reasons = {
  delivery: DELAY_ENDED,
  deliveryExport: DELAY_ENDED,
  sdkCopy: NOT_A_FIELD,
  replay: DELAY_ENDED,
  move: DELAY_ENDED,
  deadCopy: DELAY_ENDED,
};

const FIXED = { change: 'The option is fixed when the job is published.' };

const RETRY_POLICY = {
  leftOut: { deadCopy: "The copy is for another handler, so it has its own topic's retry policy." },
  refused: FIXED,
};

const NEW_JOB = 'The copy is a new job, and the original keeps the deduplication ID.';

const DEDUP_LEFT_OUT: Reasons = {
  republish: 'The topic would discard the copy as a duplicate.',
  replay: NEW_JOB,
  deadCopy: NEW_JOB,
  subscription: NEW_JOB,
};

const DEDUP_REFUSED: Reasons = {
  ...FIXED,
  step: 'A flow is deduplicated as a whole.',
  schedule: 'Every run after the first would be a duplicate.',
};

const UNIQUE_REFUSED: Reasons = { ...DEDUP_REFUSED, child: 'A child cannot be a unique job.' };

const ROWS: { readonly [Name in OptionName]: Row<MessageFields[Name]> } = {
  key: { value: 'customer-7', refused: FIXED },
  priority: {
    value: 7,
    unset: 4,
    leftOut: { deadCopy: 'The copy is for another handler, so it has the default priority.' },
  },
  delayMs: {
    value: 2 * HOUR_MS,
    find: (job) => job['delayMs'] ?? measureFromNow(findDueTime(job)),
    leftOut: DELAY_LEFT_OUT,
  },
  deliverAt: {
    value: new Date(toHours(Date.now()) + 48 * HOUR_MS).toISOString(),
    isSeparate: true,
    find(job) {
      const time = findDueTime(job);
      return time && new Date(toHours(time)).toISOString();
    },
    leftOut: {
      ...DELAY_LEFT_OUT,
      headers: 'The option has no header. A request can set a delay instead.',
      flags: 'The option has no flag. A command can set a delay instead.',
    },
    refused: { schedule: 'A fixed time cannot apply to every run.' },
  },
  ttlMs: {
    value: 5 * HOUR_MS,
    find: (job) => job['ttlMs'] ?? measureFromNow(findTime(job, 'expiresAt')),
    leftOut: {
      sdkCopy: NOT_A_FIELD,
      replay: "The copy gets the target's TTL.",
      move: "The job gets the target's TTL.",
      deadCopy: "The copy gets the target's TTL.",
    },
  },
  dedupId: { value: 'order-7', leftOut: DEDUP_LEFT_OUT, refused: DEDUP_REFUSED },
  attributes: {
    value: { region: 'eu' },
    // A schedule adds attributes of its own.
    find(job) {
      const region = fieldAt(job, 'attributes.region');
      return region && { region };
    },
  },
  typedAttributes: {
    value: { count: { type: 'Number', value: '7' } },
    leftOut: { headers: 'The option has no header.', flags: 'The option has no flag.' },
    notInPython: 'The Python SDK supports only string attributes.',
    refused: FIXED,
  },
  maxFailures: { value: 7, ...RETRY_POLICY },
  maxCrashes: { value: 5, ...RETRY_POLICY },
  backoff: { value: { initialMs: 7000, maxMs: 70_000, jitter: 0.25 }, ...RETRY_POLICY },
  cost: { value: { tokens: 700 }, refused: FIXED },
  dedupUntil: {
    value: 'started',
    needs: { dedupId: 'order-7' },
    leftOut: DEDUP_LEFT_OUT,
    refused: UNIQUE_REFUSED,
  },
  onDuplicate: {
    value: 'replace',
    needs: { dedupId: 'order-7', dedupUntil: 'started' },
    isSeparate: true,
    // The queue does not store this option. Its only trace is the key that it gives the job.
    find: (job) => (job['key'] === 'order-7' ? 'replace' : undefined),
    refused: { ...UNIQUE_REFUSED, subscription: 'The copies of a job cannot be replaced.' },
  },
};

const REFUSED = 'an error that names the option';

type NamedRow = Row<unknown> & { readonly name: string };

const rows = Object.entries<Row<unknown>>(ROWS).map(([name, row]): NamedRow => ({ name, ...row }));
let programs: Programs;
let trips = 0;

beforeAll(async () => {
  programs = await startPrograms();
});

afterAll(() => programs.stop());

function listExpected(kind: PathKind): Job {
  const expected = rows.map(({ name, value, unset, leftOut, refused }) => {
    if (refused?.[kind] !== undefined) return [name, REFUSED] as const;
    return [name, leftOut?.[kind] === undefined ? value : unset] as const;
  });
  return Object.fromEntries(expected);
}

/** Puts as many options as possible on one job, which keeps the test short. */
function groupRows(kind: PathKind): NamedRow[][] {
  const separate = rows.filter((row) => row.isSeparate ?? row.refused?.[kind] !== undefined);
  return [rows.filter((row) => !separate.includes(row)), ...separate.map((row) => [row])];
}

const isRefusal = (error: unknown, options: MessageFields): boolean =>
  error instanceof RrmqError &&
  error.code.startsWith('invalid-') &&
  Object.keys(options).some((name) => error.message.includes(name));

/** Takes one job along a path, and returns the value of each option that arrives, or the error. */
async function follow(path: Path, group: readonly NamedRow[]): Promise<[string, unknown][]> {
  const { client } = programs;
  const trip = ++trips;
  const source = client.topic(`source-${trip}`);
  const target = client.topic(`target-${trip}`);
  await Promise.all([client.topics.create(source.name), client.topics.create(target.name)]);
  const options: MessageFields = {};
  for (const { name, value, needs } of group) Object.assign(options, needs, { [name]: value });
  try {
    const job = (await path({ ...programs, options, source, target })) as Job;
    return group.map(({ name, find }) => [name, find === undefined ? job[name] : find(job)]);
  } catch (error) {
    const outcome = group.length === 1 && isRefusal(error, options) ? REFUSED : String(error);
    return group.map(({ name }) => [name, outcome]);
  }
}

async function followAll(path: Path, groups: readonly NamedRow[][]): Promise<Job> {
  const shown: [string, unknown][] = [];
  for (const group of groups) shown.push(...(await follow(path, group)));
  return Object.fromEntries(shown);
}

describe('message options', () => {
  it('each have a row', () => {
    expect(Object.keys(ROWS).toSorted()).toEqual(Object.keys(MESSAGE_OPTIONS).toSorted());
  });

  it("are in the Python SDK's table of fields, unless their rows say why not", () => {
    const source = read('packages/python/src/rrmq/_messages/codec.py');
    const missing = optionValues.filter(({ path }) => !source.includes(`: ("${path}", `));
    const excused = rows.filter(({ notInPython }) => notInPython !== undefined);
    expect(new Set(missing.map(({ path }) => path.split('.')[0]))).toEqual(
      new Set(excused.map(({ name }) => name)),
    );
  });

  const paths = Object.entries<Record<string, Path>>(PATHS).flatMap(([kind, ofKind]) =>
    Object.entries(ofKind).map(([title, path]) => [kind as PathKind, title, path] as const),
  );

  it.each(paths)('follow their rows on a path of the kind "%s": %s', async (kind, _title, path) => {
    expect(await followAll(path, groupRows(kind))).toEqual(listExpected(kind));
    expect(programs.errors.splice(0)).toEqual([]);
  });

  // The SDK, the server and the queue have fast paths that only jobs with few options take.
  it.each([
    ['read', PATHS.read['topic.message()']],
    ['delivery', PATHS.delivery['topic.receive()']],
  ] as const)('follow their rows in a %s when each is on a job of its own', async (kind, path) => {
    const groups = rows.map((row) => [row]);
    expect(await followAll(path, groups)).toEqual(listExpected(kind));
    expect(programs.errors.splice(0)).toEqual([]);
  });
});
