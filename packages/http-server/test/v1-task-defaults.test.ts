import { describe, expect, it } from '@jest/globals';
import { FEATURES } from '@rrmq/contract/features';
import { fieldAt } from '@rrmq/contract/internal';
import { VERSION_MAX } from '@rrmq/queue';
import { JobCalls } from './support/job-calls.ts';

const REPLACE = { 'If-Match': '*' };
const TENANT_LIMIT = { keys: { concurrency: 4 } };
const OF_TASKS = [1, 3];
const OF_HANDLERS = [10, undefined];

const receiveTasks = (t: JobCalls) =>
  t.ok('POST', 'topics/new/receive', { tasks: true, waitMs: 0 }, { Prefer: 'fetch=ahead' });

async function readLimits(t: JobCalls): Promise<unknown[]> {
  const topic = await t.get('topics/new');
  return ['maxFailures', 'maxCrashes'].map((name) => fieldAt(topic, `settings.${name}`));
}

describe('a topic of tasks', () => {
  it.each([
    ['/v1/topics/new', TENANT_LIMIT, OF_TASKS],
    ['/topic', { topic: 'new' }, OF_TASKS],
    ['/v1/topics/new', { maxCrashes: 1 }, [1, 1]],
    ['/v1/topics/new', { maxFailures: 10 }, OF_HANDLERS],
    ['/v1/topics/new', { maxFailures: 2 }, [2, undefined]],
  ])('tells its first worker the limits after PUT %s with %j', async (path, body, expected) => {
    await using t = await JobCalls.start();
    await t.node.call('PUT', path, body);
    await t.ok('POST', 'topics/new/messages', { messages: [{ body: 1 }] });
    const { maxFailures, maxCrashes } = await receiveTasks(t);
    expect([maxFailures, maxCrashes]).toEqual(expected);
    expect(await readLimits(t)).toEqual(expected);
  });

  it.each([
    ['PUT', TENANT_LIMIT, {}, OF_TASKS, []],
    ['PUT', TENANT_LIMIT, REPLACE, OF_TASKS, []],
    ['PATCH', TENANT_LIMIT, {}, OF_TASKS, []],
    ['PATCH', { maxFailures: null }, {}, OF_TASKS, []],
    ['PATCH', { maxFailures: 1 }, {}, OF_TASKS, ['maxFailures', 'maxCrashes']],
    ['PATCH', { maxFailures: 10 }, {}, [10, 3], ['maxFailures', 'maxCrashes']],
    ['PUT', { maxFailures: null }, {}, [null, 3], ['maxFailures', 'maxCrashes']],
    ['PUT', { maxFailures: 10 }, REPLACE, OF_HANDLERS, ['maxFailures']],
  ])('answers %s with %j and %j', async (method, body, headers, ...outcome) => {
    const [expected, explicitLimits] = outcome;
    await using t = await JobCalls.start();
    await t.ok('PUT', 'topics/new', {});
    await receiveTasks(t);
    expect(await t.ok(method, 'topics/new', body, headers)).toMatchObject({ explicitLimits });
    expect(await readLimits(t)).toEqual(expected);
  });

  it.each([1, 10])('has the defaults once a limit of %i is no longer set', async (maxFailures) => {
    await using t = await JobCalls.start();
    await t.ok('PUT', 'topics/new', { maxFailures });
    await receiveTasks(t);
    await t.ok('PUT', 'topics/new', TENANT_LIMIT, REPLACE);
    expect(await readLimits(t)).toEqual(OF_TASKS);
  });

  it('is marked once by competing workers, and never by another consumer', async () => {
    await using t = await JobCalls.start();
    await t.ok('PUT', 'topics/new', {});
    await t.ok('POST', 'topics/new/receive', { waitMs: 0 });
    expect(await readLimits(t)).toEqual(OF_HANDLERS);
    await Promise.all([receiveTasks(t), receiveTasks(t), receiveTasks(t)]);
    expect(await t.get('topics/new')).toMatchObject({ runsTasks: true, version: 2 });
  });

  it('keeps the ten attempts of an earlier cluster version until a patch resets them', async () => {
    await using t = await JobCalls.start({}, {}, FEATURES.taskDefaults - 1);
    await t.node.group.run({ kind: 'create-topic', topic: 'new' });
    await t.node.group.run({ kind: 'raise-version', version: VERSION_MAX });
    await receiveTasks(t);
    await t.ok('PUT', 'topics/new', {}, REPLACE);
    await t.ok('PUT', 'topics/new', TENANT_LIMIT, REPLACE);
    expect(await t.ok('PATCH', 'topics/new', { leaseMs: 5000 })).not.toHaveProperty(
      'explicitLimits',
    );
    expect(await readLimits(t)).toEqual(OF_HANDLERS);
    await t.ok('PATCH', 'topics/new', { maxFailures: null });
    expect(await readLimits(t)).toEqual(OF_TASKS);
  });
});
