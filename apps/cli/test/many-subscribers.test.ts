import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { NewMessage } from '@rrmq/client';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;

/** With 11 subscribers, a publish of 1,000 messages exceeds the limit on copies. */
beforeEach(async () => {
  real = await RealNodes.start();
  const { topics } = real.client;
  await topics.create('source');
  await Promise.all(
    numbers(11).map(async (n) => {
      await topics.create(`copy${n}`, { keys: { concurrency: null } });
      await topics.subscribe(`copy${n}`, 'source');
    }),
  );
});

afterEach(() => real[Symbol.asyncDispose]());

const numbers = (length: number) => Array.from({ length }, (_, n) => n);

/** Gives 100 messages an attribute so large that they exceed the limit on copies by themselves. */
const noteOf = (n: number) => ({ note: n >= 300 && n < 400 ? 'x'.repeat(10_000) : '' });

async function copies() {
  const bodies: unknown[] = [];
  for await (const { body } of real.client.topic('copy10').peek()) bodies.push(body);
  return bodies;
}

describe('publishing to a topic with many subscribers', () => {
  it.each<[string, (n: number) => NewMessage]>([
    ['bodies only', (n: number) => ({ body: { n } })],
    ['keys', (n: number) => ({ body: { n }, key: `k${n % 7}` })],
    ['large attributes in the middle', (n: number) => ({ body: n, attributes: noteOf(n) })],
    ['dedup ids', (n: number) => ({ body: n, dedupId: `d${n}` })],
    ['some binary bodies', (n: number) => ({ body: n % 3 === 0 ? Buffer.from([n % 256]) : n })],
  ])('publishMany publishes all messages with %s once, in order', async (_, messageOf) => {
    const messages = numbers(1250).map(messageOf);
    const receipts = await real.client.topic('source').publishMany(messages);
    expect(receipts.map(({ sequence }) => sequence - 1)).toEqual(numbers(1250));
    const asText = (body: unknown) =>
      body instanceof Uint8Array ? `bytes ${body.join()}` : JSON.stringify(body);
    expect((await copies()).map(asText)).toEqual(messages.map(({ body }) => asText(body)));
  });

  it('concurrent calls keep their order and are unaffected by later changes to their arguments', async () => {
    const source = real.client.topic('source');
    const many = numbers(1000).map((n) => ({ body: [n], key: 'k' }));
    const calls = [
      source.publishMany(many),
      ...numbers(1000).map((n) => source.publish([1000 + n], { key: 'k' })),
    ];
    for (const { body } of many) body.pop();
    await Promise.all(calls);
    expect(await copies()).toEqual(numbers(2000).map((n) => [n]));
  });

  it('publishMany reports how many messages were published before a rejected part', async () => {
    await real.client.topics.update('copy3', { limits: { maxMessageBytes: 10 } });
    const messages = numbers(1000).map((n) => ({ body: n === 350 ? 'x'.repeat(20) : n }));
    await expect(real.client.topic('source').publishMany(messages)).rejects.toMatchObject({
      code: 'message-too-large',
      published: 300,
    });
    expect(await copies()).toEqual(numbers(300));
  });

  it('rrmq publish stops at a rejected line without duplicating earlier ones', async () => {
    await real.client.topics.update('copy3', { limits: { maxMessageBytes: 10 } });
    const lines = numbers(3000).map((n) => (n === 2350 ? `"${'x'.repeat(20)}"` : n));
    const { err } = await real.run(['publish', 'source', '--jsonl'], { stdin: [lines.join('\n')] });
    expect(err).toContain('Add --skip 2350 to resume.');
    expect(await copies()).toEqual(numbers(2350));
  });
});
