import { describe, expect, it } from '@jest/globals';
import { headers } from '@rrmq/contract';
import { fieldAt } from '@rrmq/contract/internal';
import { VERSION_MAX } from '@rrmq/queue';
import { CALL, JobCalls, SIGNAL } from './support/job-calls.ts';

const DEBOUNCED = { dedupId: 'page', dedupUntil: 'started', onDuplicate: 'replace' };

const readSetting = async (t: JobCalls, topic: string): Promise<unknown> =>
  fieldAt(await t.get(`topics/${topic}`), 'settings.keys.holdDuringCalls');

/** Returns whether a later job of a key waits while an earlier one calls a child. */
async function isHeld(t: JobCalls, topic: string): Promise<boolean> {
  const messages = [1, 2].map((body) => ({ body, key: 'k' }));
  await t.ok('POST', `topics/${topic}/messages`, { messages });
  const token = await t.lease(topic);
  await t.ok('POST', `topics/${topic}/steps`, { token, steps: [CALL], suspend: true });
  return (await t.receive(topic)) === undefined;
}

describe('keys.holdDuringCalls', () => {
  it.each([
    ['/v1/topics/new', {}, true],
    ['/topic', { topic: 'new' }, true],
    ['/v1/topics/new', { keys: { holdDuringCalls: false } }, false],
    ['/v1/topics/new', { keys: { byPriority: true } }, false],
  ])('holds the key after PUT %s with %j: %s', async (path, body, expected) => {
    await using t = await JobCalls.start();
    await t.node.call('PUT', path, body);
    expect(await isHeld(t, 'new')).toBe(expected);
  });

  it('costs a plain topic no job counters', async () => {
    await using t = await JobCalls.start();
    expect((await t.ok('PUT', 'topics/new', {}))['stats']).not.toHaveProperty('waitingMessages');
  });

  it('stays off in a topic from cluster version 24 until a request turns it on', async () => {
    await using t = await JobCalls.start({}, {}, 24);
    await t.node.group.run({ kind: 'create-topic', topic: 'old' });
    await t.node.group.run({ kind: 'raise-version', version: VERSION_MAX });
    await t.ok('PUT', 'topics/old', { maxFailures: 2 });
    await t.ok('PUT', 'topics/old', { keys: { rate: null } }, { 'If-Match': '*' });
    await t.ok('PATCH', 'topics/old', { maxFailures: 3 });
    expect([await readSetting(t, 'old'), await isHeld(t, 'old')]).toEqual([false, false]);
    await t.ok('PATCH', 'topics/old', { keys: { holdDuringCalls: true } });
    expect(await readSetting(t, 'old')).toBeUndefined();
  });
});

it('the diagnosis of a key that a step blocks says how to retry that step now', async () => {
  await using t = await JobCalls.start();
  for (const body of [1, 2]) await t.publish({ body, key: 'k' });
  const step = {
    name: 'save',
    kind: 'run',
    error: { message: 'down' },
    attempt: 1,
    retryInMs: 9000,
  };
  await t.record(await t.lease(), [step], { suspend: true });
  expect(await t.get('topics/orders/messages/1-2/diagnosis')).toMatchObject({
    cause: 'blocked-key',
    command: 'rrmq jobs run-now orders 1-1 --state step-retrying',
  });
});

it('the diagnosis does not advise canceling a job that may have failed for its batch', async () => {
  await using t = await JobCalls.start();
  for (const body of [1, 2]) await t.publish({ body, key: 'k' });
  await t.ok('POST', 'topics/orders/nack', { tokens: [await t.lease()] });
  for (const path of ['diagnosis', 'messages/1-1/diagnosis', 'messages/1-2/diagnosis'])
    expect(JSON.stringify(await t.get(`topics/orders/${path}`))).not.toMatch(/cancel/i);
  expect(await t.get('topics/orders/messages/1-2/diagnosis')).toMatchObject({
    cause: 'blocked-key',
    advice: expect.stringContaining('a later job of the key'),
  });
});

it('a running job that keeps its key while its child waits for a signal is diagnosed and listed', async () => {
  await using t = await JobCalls.start({ leaseMs: 20_000 });
  for (const body of [1, 2]) await t.publish({ body, key: 'k' });
  const head = { 'RRMQ-Worker': 'w1' };
  const token = await t.lease('orders', head);
  await t.record(token, [{ ...CALL, within: 'checkout' }], {}, head);
  const diagnose = () => t.get('topics/orders/messages/1-2/diagnosis');
  expect(await diagnose()).toMatchObject({ cause: 'dominant-key' });
  const wait = { token: await t.lease('mails'), steps: [SIGNAL], suspend: true };
  await t.ok('POST', 'topics/mails/steps', wait);
  const advice = expect.stringContaining('outside a step function');
  expect(await diagnose()).toMatchObject({ cause: 'blocked-key', messageId: '1-1', advice });
  for (let seconds = 0; seconds < 60; seconds += 10) {
    await t.ok('POST', 'topics/orders/extend', { tokens: [token] }, head);
    await t.advance(10_000);
  }
  expect((await t.get('problems'))['problems']).toContainEqual(
    expect.objectContaining({ kind: 'job-stuck', messageId: '1-1', advice }),
  );
});

it('nobody is advised to cancel a running job that will free its key when it is suspended', async () => {
  await using t = await JobCalls.start();
  for (const body of [1, 2]) await t.publish({ body, key: 'k' });
  await t.record(await t.lease('orders'), [CALL]);
  const wait = { token: await t.lease('mails'), steps: [SIGNAL], suspend: true };
  await t.ok('POST', 'topics/mails/steps', wait);
  const diagnosis = await t.get('topics/orders/messages/1-2/diagnosis');
  expect(diagnosis).toMatchObject({ cause: 'dominant-key' });
});

describe('the key of a debounced job', () => {
  const PATH = '/v1/topics/mails/messages';
  const message = { body: 1, ...DEBOUNCED };
  const inHeaders = {
    [headers.dedupId]: 'page',
    [headers.dedupUntil]: 'started',
    [headers.onDuplicate]: 'replace',
  };

  it.each<[string, unknown, object, string | undefined]>([
    ['JSON', message, {}, 'page'],
    ['a list', { messages: [message] }, {}, 'page'],
    [
      'NDJSON',
      Buffer.from(JSON.stringify(message)),
      { 'Content-Type': 'application/x-ndjson' },
      'page',
    ],
    ['headers', { body: 1 }, inHeaders, 'page'],
    ['JSON with a key', { ...message, key: 'own' }, {}, 'own'],
    ['JSON with a key in a header', message, { [headers.key]: 'own' }, 'own'],
    ['a job that drops duplicates', { ...message, onDuplicate: 'drop' }, {}, undefined],
  ])('is right for %s', async (_, body, head, key) => {
    await using t = await JobCalls.start();
    expect((await t.node.call('POST', PATH, body, head)).status).toBe(201);
    expect((await t.receive('mails'))?.key).toBe(key);
  });

  it('is the dedup ID for a follow-up job', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const publish = [{ topic: 'mails', ...message }];
    await t.ok('POST', 'topics/orders/settle', {
      ack: [{ token: await t.lease(), publish }],
    });
    expect((await t.receive('mails'))?.key).toBe('page');
  });
});
