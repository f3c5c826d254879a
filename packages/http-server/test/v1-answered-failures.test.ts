import { describe, expect, it } from '@jest/globals';
import { FEATURES, VERSION_MAX } from '@rrmq/contract/features';
import { CALL, JOB, JobCalls, type Json } from './support/job-calls.ts';
import { settle } from './support/job-families.ts';
import { leaseNew, readField } from './support/step-calls.ts';

const SHIP = { name: CALL.name, kind: 'call', error: { message: 'no truck' } };
const CAUGHT = { ...SHIP, caught: true };
const REFUND = { name: 'refund', kind: 'run', after: 1 };
const CONFLICT = {
  name: 'rrmq:conflict:1',
  kind: 'run',
  after: 1,
  retryInMs: 1000,
  error: { name: 'StepConflict', message: 'The steps have changed.' },
};
const REDRIVE = { action: 'redrive', state: 'dead' };
const CHILD = { children: 1, parents: 0 };
const PARENT = { children: 0, parents: 1 };

/** Records each update in a request of its own, and then settles the job. */
async function react(
  t: JobCalls,
  lease: string | { readonly token: string; readonly topic: string },
  updates: readonly object[],
  action: string,
): Promise<void> {
  const { token, topic } = typeof lease === 'string' ? { token: lease, topic: 'orders' } : lease;
  await t.advance(10);
  for (const update of updates)
    await t.ok('POST', `topics/${topic}/steps`, { token, steps: [update] });
  await t.settle(action, token, {}, topic);
  await t.advance(10);
}

/** Lets the child of an order die in `mails`, and then lets the order's handler react. */
async function failChild(t: JobCalls, updates: readonly object[], action: string): Promise<void> {
  const token = await leaseNew(t);
  await t.record(token, [CALL]);
  await t.fail('mails');
  await react(t, token, updates, action);
}

const raise = (t: JobCalls) => t.node.group.run({ kind: 'raise-version', version: VERSION_MAX });

const countDead = (t: JobCalls, topic: string): number | undefined =>
  t.node.group.machine.stats(topic)?.dead;

/** Checks that a request skips what its dry run has shown, and returns the counts. */
async function redrive(t: JobCalls, path: string, body: object): Promise<Json> {
  const preview = await t.ok('POST', `${path}?dryRun=true`, body);
  const { moved, changed = moved, answered } = await t.ok('POST', path, body);
  await settle(t);
  expect([preview['wouldChange'] ?? preview['moved'], preview['answered']]).toEqual([
    changed,
    answered,
  ]);
  return { changed, answered };
}

const WAYS: [string, object][] = [
  ['dead/redrive', {}],
  ['dead/redrive', { to: 'failed' }],
  ['dead/redrive', { ids: ['1-1', '2-1', '3-1'] }],
  ['bulk', REDRIVE],
  ['bulk', { ...REDRIVE, filter: { since: '2020-01-01T00:00:00Z' } }],
];

/** The last column says whether the parent has died of the child. */
const ANSWERS: [string, object[], string, boolean][] = [
  ['refunds and completes', [CAUGHT, REFUND], 'ack', false],
  ['only completes', [], 'ack', false],
  ['refunds and throws another error', [CAUGHT, REFUND], 'reject', false],
  ['refunds and rethrows', [CAUGHT, REFUND, { ...SHIP, answered: true }], 'reject', true],
  ['refunds and rethrows on release 0.1.0', [CAUGHT, REFUND, SHIP], 'reject', true],
];

describe.each(ANSWERS)('a parent that %s', (_, updates, action, diedOfChild) => {
  it.each(WAYS)('keeps its child from %s with %j', async (path, body) => {
    await using t = await JobCalls.start();
    await failChild(t, updates, action);
    const skipped = await redrive(t, `topics/mails/${path}`, body);
    expect(skipped).toEqual({ changed: 0, answered: CHILD });
    expect(await redrive(t, `topics/orders/${path}`, body)).toEqual(
      diedOfChild ? { changed: 0, answered: PARENT } : { changed: action === 'ack' ? 0 : 1 },
    );
    expect(countDead(t, 'mails')).toBe(1);
    const included = await redrive(t, `topics/mails/${path}`, { ...body, includeAnswered: true });
    expect(included).toEqual({ changed: 1 });
  });

  it('keeps its child from a redrive if it did so before the cluster had the feature', async () => {
    await using t = await JobCalls.start({}, {}, FEATURES.answeredFailures - 1);
    const unmarked = updates.map((update) => ({ ...update, answered: undefined }));
    await failChild(t, unmarked, action);
    await raise(t);
    for (const [path, body] of WAYS)
      expect(await redrive(t, `topics/mails/${path}`, body)).toMatchObject({ answered: CHILD });
    expect(countDead(t, 'mails')).toBe(1);
  });
});

describe('a redrive', () => {
  it.each<[string, object[]]>([
    ['has made no further call', []],
    ['has withdrawn a provisional mark', [CAUGHT, SHIP]],
    ['has only a call from before the failure', [{ ...REFUND, after: 0 }]],
    ['has only reported a conflict', [CONFLICT]],
    ['has only undone a race', [{ ...REFUND, error: SHIP.error }]],
  ])('repeats the child of a parent that %s', async (_, updates) => {
    await using t = await JobCalls.start();
    await failChild(t, updates, 'reject');
    expect(await redrive(t, 'topics/orders/dead/redrive', {})).toEqual({ changed: 1 });
    expect(countDead(t, 'mails')).toBe(0);
  });

  it('repeats a child that died after its parent had completed', async () => {
    await using t = await JobCalls.start();
    await react(t, await leaseNew(t), [CALL], 'ack');
    await t.fail('mails');
    expect(await redrive(t, 'topics/mails/dead/redrive', {})).toEqual({ changed: 1 });
  });

  it.each([FEATURES.answeredFailures - 1, FEATURES.answeredFailures])(
    'skips a sibling that died after the answer, and its parent, from data of version %i',
    async (version) => {
      await using t = await JobCalls.start({}, {}, version);
      await failChild(t, [{ ...CALL, name: 'other' }, CAUGHT, REFUND], 'reject');
      await t.fail('mails');
      await t.advance(10);
      await raise(t);
      const found = [];
      for (const topic of ['orders', 'mails'])
        found.push(await redrive(t, `topics/${topic}/bulk`, REDRIVE));
      expect(found).toEqual([
        { changed: 0, answered: PARENT },
        { changed: 0, answered: { children: 2, parents: 0 } },
      ]);
      await t.ok('POST', 'topics/mails/purge', { state: 'dead' });
      await settle(t);
      expect(await redrive(t, 'topics/orders/bulk', REDRIVE)).toEqual({ changed: 1 });
    },
  );

  it('skips a child again if it dies once more, also after its parent has left the history', async () => {
    await using t = await JobCalls.start();
    await failChild(t, [], 'ack');
    expect(await readField(t, 'answered')).toEqual({ [CALL.name]: true });
    await t.ok('POST', 'topics/orders/purge', { state: 'completed' });
    await t.redrive({ includeAnswered: true }, 'mails');
    await t.advance(1000);
    await t.fail('mails');
    expect(await redrive(t, 'topics/mails/dead/redrive', {})).toMatchObject({ answered: CHILD });
  });

  it.each(WAYS.filter(([, body]) => !('ids' in body)))(
    'moves the other dead letters of %s with %j',
    async (path, body) => {
      await using t = await JobCalls.start();
      await failChild(t, [CAUGHT], 'ack');
      await t.ok('POST', 'topics/mails/messages', { body: 'alone' });
      await t.fail('mails');
      await t.advance(10);
      expect(await redrive(t, `topics/mails/${path}`, body)).toEqual({
        changed: 1,
        answered: CHILD,
      });
    },
  );

  it('counts both jobs in all topics, and includes them on request', async () => {
    await using t = await JobCalls.start();
    await failChild(t, [CAUGHT, REFUND, SHIP], 'reject');
    expect(await t.ok('POST', 'bulk?dryRun=true', REDRIVE)).toMatchObject({
      wouldChange: 0,
      answered: { children: 1, parents: 1 },
      topics: [{ answered: PARENT }, { answered: CHILD }],
    });
    expect(await t.redrive({ includeAnswered: true })).toMatchObject({
      moved: 1,
      cascade: [{ topic: 'mails', redriven: 1 }],
    });
    expect(await readField(t, 'phase')).toEqual({ [CALL.name]: 'pending', refund: 'completed' });
  });

  it('from a step repeats an answered child', async () => {
    await using t = await JobCalls.start();
    await failChild(t, [CAUGHT, REFUND, SHIP], 'reject');
    const body = { ids: ['1-1'], fromStep: 'refund' };
    expect(await redrive(t, 'topics/orders/dead/redrive', body)).toEqual({ changed: 1 });
    expect(countDead(t, 'mails')).toBe(0);
  });

  it('returns a parent from its dead-letter topic without its child', async () => {
    await using t = await JobCalls.start({ deadLetterTo: { topic: 'failed' } });
    await failChild(t, [CAUGHT, REFUND], 'reject');
    expect(await redrive(t, 'topics/orders/bulk', REDRIVE)).toEqual({ changed: 1 });
    expect(countDead(t, 'mails')).toBe(1);
  });

  it('follows a failure through the step function that it has escaped from', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [{ ...CALL, within: 'outer' }]);
    await t.fail('mails');
    const outer = { name: 'outer', kind: 'run', error: SHIP.error };
    await react(
      t,
      token,
      [
        { ...outer, exhausted: true },
        { ...outer, caught: true },
      ],
      'release',
    );
    expect(await redrive(t, 'topics/mails/dead/redrive', {})).toMatchObject({ answered: CHILD });
  });

  it.each([
    ['the middle job', [CAUGHT, REFUND, SHIP], [], [PARENT, PARENT, CHILD]],
    ['the first job', [], [CAUGHT, REFUND, SHIP], [PARENT, CHILD, CHILD]],
    ['no job', [], [], [undefined, undefined, undefined]],
  ])('skips three generations if %s has answered', async (_, middle, first, expected) => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [CALL]);
    const child = await t.lease('mails');
    const steps = [{ ...CALL, message: { topic: 'failed', body: 1 } }];
    await t.ok('POST', 'topics/mails/steps', { token: child, steps });
    await t.fail('failed');
    await react(t, { token: child, topic: 'mails' }, middle, 'reject');
    await react(t, token, first, 'reject');
    const found = [];
    for (const topic of ['orders', 'mails', 'failed'])
      found.push((await redrive(t, `topics/${topic}/dead/redrive`, {}))['answered']);
    expect(found).toEqual(expected);
  });

  it.each([PARENT, undefined])(
    'searches many children over several entries, and finds %j',
    async (answered) => {
      await using t = await JobCalls.start();
      const { group } = t.node;
      const token = await leaseNew(t);
      const total = 5000;
      await t.record(token, [{ name: 'all', kind: 'calls', children: { topic: 'mails', total } }]);
      const messages = Array.from({ length: 1000 }, () => ({ contentType: '', body: '1' }));
      const page = {
        topic: 'orders',
        token: Buffer.from(token, 'base64url'),
        step: 'all',
        to: 'mails',
      };
      for (let from = 0; from < total; from += messages.length)
        await group.run({ kind: 'add-children', ...page, from, messages });
      for (let left = total - 1; left > 0; left -= 1000)
        await t.ok('POST', 'topics/mails/bulk', {
          action: 'reject',
          state: 'ready',
          limit: Math.min(left, 1000),
        });
      const last = await t.lease('mails');
      await t.ok('POST', 'topics/mails/steps', { token: last, steps: [CALL] });
      await t.fail('mails');
      await react(
        t,
        { token: last, topic: 'mails' },
        answered ? [{ ...SHIP, answered: true }] : [],
        'reject',
      );
      await react(t, token, [], 'reject');
      const { moved, remaining, ...rest } = await t.send('POST', 'topics/orders/dead/redrive', {});
      expect([moved, remaining, rest['answered']]).toEqual([0, 1, answered]);
      await settle(t);
      expect([countDead(t, 'orders'), countDead(t, 'mails')]).toEqual(
        answered ? [1, total + 1] : [0, 0],
      );
    },
  );

  it('is explained by the diagnosis of a skipped job', async () => {
    await using t = await JobCalls.start();
    await failChild(t, [CAUGHT, REFUND, SHIP], 'reject');
    expect(JSON.stringify(await t.get(`${JOB}/diagnosis`))).toContain('--include-answered');
  });
});

describe('accepting a change', () => {
  it('skips a dead child whose failure has been answered, unless the request includes it', async () => {
    await using t = await JobCalls.start();
    const token = await leaseNew(t);
    await t.record(token, [CALL]);
    const child = await t.lease('mails');
    const difference = {
      kind: 'missing-calls',
      position: 1,
      total: 1,
      calls: [{ name: 'a', kind: 'run' }],
    };
    const error = { ...CONFLICT.error, data: { difference, since: '2020-01-01T00:00:00.000Z' } };
    await react(t, { token: child, topic: 'mails' }, [{ ...CONFLICT, error }], 'reject');
    await react(t, token, [CAUGHT, REFUND], 'ack');
    const body = { action: 'accept', state: 'dead', ids: ['2-1'] };
    expect(await redrive(t, 'topics/mails/bulk', body)).toEqual({ changed: 0, answered: CHILD });
    const included = await redrive(t, 'topics/mails/bulk', { ...body, includeAnswered: true });
    expect(included).toEqual({ changed: 1 });
  });
});
