import { describe, expect, it } from '@jest/globals';
import { CALL, JobCalls, type Json } from './support/job-calls.ts';
import { listJobs, settle } from './support/job-families.ts';
import { SUSPEND, leaseNew } from './support/step-calls.ts';

const REDRIVE = { action: 'redrive', state: 'dead' };
const call = (topic: string, name: string, fields: object = {}) => ({
  ...CALL,
  name,
  message: { topic, body: name, ...fields },
});

/** Fails a parent, which dies of two children. One child has the parent's key, and the other has died of its own child. */
async function failFamily(t: JobCalls): Promise<void> {
  const reject = async (topic: string, reason: string) =>
    t.settle('reject', await t.lease(topic), { reason }, topic);
  const children = [call('mails', 'keyed', { key: 'ann' }), call('mails', 'middle')];
  const token = await leaseNew(t, { key: 'ann', attributes: { region: 'eu' } });
  await t.record(token, children, SUSPEND);
  await reject('mails', 'mailbox is full');
  const middle = { token: await t.lease('mails'), steps: [call('mails', 'leaf')], ...SUSPEND };
  await t.ok('POST', 'topics/mails/steps', middle);
  await reject('mails', 'no such address');
  await reject('mails', 'the leaf failed');
  await reject('orders', 'the children failed');
  await t.advance(1000);
}

/** Works like a durable handler, which fails again if it sees a failed child, and waits for unfinished ones. */
async function runWorkers(t: JobCalls): Promise<void> {
  for (let isBusy = true; isBusy;) {
    isBusy = false;
    await t.advance(1000);
    await settle(t);
    for (const topic of ['orders', 'mails']) {
      const { id, token } = (await t.receive(topic)) ?? {};
      if (token === undefined) continue;
      isBusy = true;
      const { steps } = await t.get(`topics/${topic}/messages/${id}/steps`);
      const states = (steps as { state: string }[]).map(({ state }) => state);
      if (states.includes('pending') && !states.includes('failed'))
        await t.ok('POST', `topics/${topic}/steps`, { token, steps: [], ...SUSPEND });
      else await t.settle(states.includes('failed') ? 'reject' : 'ack', token, {}, topic);
    }
  }
}

/** Runs a redrive to its end. The workers run between its requests. */
async function redrive(t: JobCalls, path: string, body: object): Promise<void> {
  const { nextCursor, parkedCursor } = await t.ok('POST', path, body);
  const cursor = nextCursor ?? parkedCursor;
  await runWorkers(t);
  if (cursor !== undefined)
    await redrive(t, path.replace('dead/redrive', 'bulk'), { ...REDRIVE, ...body, cursor });
}

describe('one redrive of a parent resumes the children that it died of', () => {
  it.each<[string, object]>([
    ['topics/orders/dead/redrive', {}],
    ['topics/orders/dead/redrive', { ids: ['1-1'] }],
    ['topics/orders/bulk', { ...REDRIVE, ids: ['1-1'] }],
    ['topics/orders/bulk', { ...REDRIVE, filter: { key: 'ann' } }],
    ['bulk', REDRIVE],
    ['bulk', { ...REDRIVE, limit: 1 }],
    ['bulk', { ...REDRIVE, filter: { key: 'ann' } }],
    ['bulk', { ...REDRIVE, filter: { attribute: 'region=eu' } }],
    ['bulk', { ...REDRIVE, filter: { reason: 'failed' } }],
    ['bulk', { ...REDRIVE, filter: { cause: 'the children failed (blocked)' } }],
    ['bulk', { ...REDRIVE, search: 'order' }],
  ])('through %s with %j', async (path, body) => {
    await using t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
    await failFamily(t);
    await redrive(t, path, body);
    expect([...(await listJobs(t)).keys()]).toEqual([]);
    expect(await t.get('topics/orders')).toMatchObject({ stats: { acked: 1 } });
  });
});

describe('a redrive in all topics counts a dead parent and its dead child once each', () => {
  const OBSTACLES = {
    full: async (t: JobCalls, topic: string) => {
      await t.ok('PATCH', `topics/${topic}`, { limits: { maxMessages: 1 } });
      await t.ok('POST', `topics/${topic}/messages`, { body: 'filler' });
    },
    'limited to smaller messages': (t: JobCalls, topic: string) =>
      t.ok('PATCH', `topics/${topic}`, { limits: { maxMessageBytes: 1 } }),
    paused: (t: JobCalls, topic: string) =>
      t.ok('POST', `topics/${topic}/pause`, { publishing: true, receiving: true }),
  };

  async function count(t: JobCalls, isDryRun: boolean): Promise<object> {
    const totals = { matched: 0, changed: 0 };
    for (let cursor: unknown; cursor !== null;) {
      const step = await t.ok('POST', `bulk?dryRun=${isDryRun}`, { ...REDRIVE, cursor });
      totals.matched += Number(step['matched']);
      totals.changed += Number(step[isDryRun ? 'wouldChange' : 'changed']);
      cursor = step['nextCursor'];
    }
    return totals;
  }

  // The operation visits `orders` before `mails`. A child follows its parent regardless of its own topic's limits.
  describe.each([
    { parent: 'orders', child: 'mails', refusing: 'orders', changed: 1 },
    { parent: 'orders', child: 'mails', refusing: 'mails', changed: 2 },
    { parent: 'mails', child: 'orders', refusing: 'mails', changed: 1 },
    { parent: 'mails', child: 'orders', refusing: 'orders', changed: 2 },
  ])('with the parent in $parent', ({ parent, child, refusing, changed }) => {
    it.each(Object.entries(OBSTACLES))(`if ${refusing} is %s`, async (_, obstruct) => {
      await using t = await JobCalls.start();
      await t.ok('POST', `topics/${parent}/messages`, { body: 'parent' });
      const token = await t.lease(parent);
      await t.ok('POST', `topics/${parent}/steps`, { token, steps: [call(child, 'child')] });
      // The parent fails first, so it does not wait for the redrive of its child.
      await t.settle('reject', token, {}, parent);
      await t.fail(child);
      await obstruct(t, refusing);
      await t.advance(1000);

      const [preview, result] = [await count(t, true), await count(t, false)];
      await settle(t);
      const dead = [...(await listJobs(t)).values()].filter(({ state }) => state === 'dead');
      const counts = { matched: 2, changed };
      expect({ preview, result, dead: dead.length }).toEqual({
        preview: counts,
        result: counts,
        dead: 2 - changed,
      });
    });
  });
});

it('redrives a dead letter without its copy, even if the copy is in the dead-letter topic', async () => {
  await using t = await JobCalls.start();
  await t.ok('PATCH', 'topics/orders', { copyDeadTo: { topic: 'mails' } });
  await t.settle('reject', await leaseNew(t));
  await t.ok('PATCH', 'topics/orders', { deadLetterTo: { topic: 'mails' } });
  await t.advance(1000);

  expect(await t.ok('POST', 'bulk?dryRun=true', REDRIVE)).toMatchObject({ matched: 1 });
  for (let cursor: unknown; cursor !== null;)
    cursor = (await t.ok('POST', 'bulk', { ...REDRIVE, cursor }))['nextCursor'];
  for (const topic of ['orders', 'mails'])
    expect(await t.get(`topics/${topic}`)).toMatchObject({ stats: { ready: 1, dead: 0 } });
});

describe('a dead parent', () => {
  const reasonOf = async (t: JobCalls, topic = 'orders', id = '1-1'): Promise<unknown> =>
    ((await t.get(`topics/${topic}/messages/${id}`))['history'] as Json[]).at(-1)?.['reason'];

  it('shows the current reason of a descendant that has died again', async () => {
    await using t = await JobCalls.start();
    await failFamily(t);
    expect(await reasonOf(t)).toBe('the children failed');
    await t.ok('POST', 'topics/mails/dead/redrive', { ids: ['2-3'] });
    await t.settle('reject', await t.lease('mails'), { reason: 'the text is too long' }, 'mails');
    const current = 'Child "leaf" in topic "mails" failed: the text is too long';
    expect([await reasonOf(t), await reasonOf(t, 'mails', '2-2')]).toEqual([current, current]);
    const { reasons } = await t.get('topics/orders/dead/reasons');
    expect(reasons).toMatchObject([{ reason: `${current} (blocked)` }]);
  });

  it('shows the reason of the child that is still dead after another has completed', async () => {
    await using t = await JobCalls.start();
    await failFamily(t);
    await t.ok('POST', 'topics/mails/dead/redrive', { ids: ['2-1'] });
    await t.settle('ack', await t.lease('mails'), {}, 'mails');
    expect(await reasonOf(t)).toBe('Child "middle" in topic "mails" failed: the leaf failed');
  });
});
