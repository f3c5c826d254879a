import { describe, expect, it } from '@jest/globals';
import { type NodeUnderTest, startNode, until } from './support/node-under-test.ts';
import { json, refusal } from './support/v1-topic-calls.ts';

async function withTopic(): Promise<NodeUnderTest> {
  const node = await startNode();
  await node.call('PUT', '/v1/topics/orders', {});
  return node;
}

async function fill({ group }: NodeUnderTest, count: number): Promise<void> {
  const message = { contentType: 'application/json', body: '"old"' };
  for (let left = count; left > 0; left -= 1000) {
    await group.publish(
      'orders',
      Array.from({ length: Math.min(left, 1000) }, () => message),
    );
  }
}

/** Runs the leader's background work until nothing is due. */
async function goOn({ group }: NodeUnderTest): Promise<void> {
  while (group.machine.ongoing('orders')?.purge !== undefined) await group.run({ kind: 'advance' });
}

describe('POST /v1/topics/{topic}/purge', () => {
  it('discards all messages or a subset', async () => {
    await using node = await withTopic();
    const publish = (body: object) => node.call('POST', '/v1/topics/orders/messages', body);
    const purge = async (body: object) =>
      json((await node.call('POST', '/v1/topics/orders/purge', body)).text);
    await publish({ messages: [{ body: 1 }, { body: 2 }, { body: 3, delayMs: 1000 }] });
    expect(await purge({ olderThanMs: 1000 })).toEqual({ purged: 0, goesOn: false });
    expect(await purge({ state: 'delayed' })).toEqual({ purged: 1, goesOn: false });
    expect(await purge({})).toEqual({ purged: 2, goesOn: false });
  });

  it('runs in steps for many messages, rejects a second purge, and responds when finished', async () => {
    await using node = await withTopic();
    await fill(node, 2500);
    const purge = (body: object, head = {}) =>
      node.call('POST', '/v1/topics/orders/purge', body, head);
    const key = { 'Idempotency-Key': 'one' };
    const purged = purge({}, key);
    await until(() => node.group.machine.isPurging('orders'));
    expect(await refusal(purge({}))).toEqual([409, 'in-progress']);
    const shown = await node.call('GET', '/v1/topics/orders');
    expect(json(shown.text)).toMatchObject({ purge: { state: 'all' } });
    await goOn(node);
    expect(json((await purged).text)).toEqual({ purged: 2500, goesOn: false });
    expect(json((await purge({}, key)).text)).toEqual({ purged: 2500, goesOn: false });
    expect(await refusal(purge({ state: 'x' }))).toEqual([400, 'invalid-body']);
    const nowhere = node.call('POST', '/v1/topics/nowhere/purge', {});
    expect(await refusal(nowhere)).toEqual([404, 'unknown-topic']);
  });

  it('responds shortly before its timeout and reports that it is still running', async () => {
    await using node = await withTopic();
    await fill(node, 1500);
    const head = { 'RRMQ-Timeout-Ms': '1000' };
    const { text } = await node.call('POST', '/v1/topics/orders/purge', {}, head);
    expect(json(text)).toEqual({ purged: 1000, goesOn: true });
  });

  it('ends when its topic is deleted, even if the name is reused', async () => {
    await using node = await withTopic();
    await fill(node, 1500);
    const purged = node.call('POST', '/v1/topics/orders/purge', {});
    await until(() => node.group.machine.isPurging('orders'));
    await node.call('DELETE', '/v1/topics/orders');
    expect(json((await purged).text)).toEqual({ purged: 1000, goesOn: false });
  });

  it('Q20 prevents pops, receives and redrives of messages it has yet to discard', async () => {
    await using node = await withTopic();
    await fill(node, 1500);
    const purged = node.call('POST', '/v1/topics/orders/purge', {});
    await until(() => node.group.machine.isPurging('orders'));
    node.group.batches.length = 0;
    const key = { 'Idempotency-Key': 'two' };
    const others = [
      node.call('GET', '/message/orders'),
      node.call('POST', '/v1/topics/orders/receive', { waitMs: 0 }),
      node.call('POST', '/v1/topics/orders/receive', { waitMs: 0 }, key),
      node.call('POST', '/v1/topics/orders/dead/redrive', {}),
    ];
    await until(() => node.group.reads > 0);
    await node.call('POST', '/v1/topics/orders/messages', { body: 'new' });
    await goOn(node);
    await purged;
    const texts = (await Promise.all(others)).map(({ text }) => text).join('');
    expect(texts.match(/"new"/g)).toHaveLength(1);
    expect(node.group.machine.stats('orders')).toMatchObject({ redriven: 0, delivered: 1 });
  });

  it('cancels a redrive of the dead letters that it discards', async () => {
    await using node = await withTopic();
    await fill(node, 3);
    const receive = { max: 3, waitMs: 0 };
    const { text } = await node.call('POST', '/v1/topics/orders/receive', receive);
    const tokens = [...text.matchAll(/"token":"([^"]+)"/g)].map(([, token]) => token);
    await node.call('POST', '/v1/topics/orders/settle', {
      reject: tokens.map((token) => ({ token })),
    });
    await fill(node, 1000);
    await node.call('POST', '/v1/topics/orders/dead/redrive', { ratePerSecond: 1 });
    const purged = node.call('POST', '/v1/topics/orders/purge', {});
    await until(() => node.group.machine.isPurging('orders'));
    node.group.nowMs += 10_000;
    await goOn(node);
    expect(json((await purged).text)).toEqual({ purged: 1003, goesOn: false });
    expect(node.group.machine.stats('orders')).toMatchObject({ ready: 0, dead: 0, redriven: 1 });
  });
});
