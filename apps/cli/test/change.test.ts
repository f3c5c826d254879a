import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
  await real.client.topics.create('t');
});

afterAll(() => real[Symbol.asyncDispose]());

/** Publishes a delayed message, runs `rrmq change` on it with "piped" on standard input, and returns the updated message. */
async function changed(...args: string[]) {
  const topic = real.client.topic('t');
  const fields = { delayMs: 600_000, ttlMs: 1_200_000, attributes: { old: 'yes' } };
  const { id } = await topic.publish('old', fields);
  const ran = await real.run(['change', 't', id, ...args], { stdin: ['piped'] });
  expect(ran).toEqual({ code: 0, out: `${id}\n`, err: '' });
  return topic.message(id);
}

describe('rrmq change', () => {
  it('keeps unspecified fields and does not read standard input by default', async () => {
    expect(await changed('--priority', '0')).toMatchObject({
      priority: 0,
      body: 'old',
      state: 'delayed',
      attributes: { old: 'yes' },
      expiresAt: expect.any(String),
    });
  });

  it.each([
    [['{"n":1}'], 'body', { n: 1 }],
    [[''], 'body', ''],
    [['-'], 'body', 'piped'],
    [['--content-type', 'image/png'], 'contentType', 'image/png'],
    [['--delay', '0s'], 'state', 'ready'],
    [['--ttl', 'never'], 'expiresAt', undefined],
    [['-a', 'a=1', '-a', 'b=2'], 'attributes', { a: '1', b: '2' }],
    [['--clear-attributes'], 'attributes', {}],
  ] as const)('with %j sets %s', async (args, name, value) => {
    expect((await changed(...args))[name]).toEqual(value);
  });

  it('delays a message until the time given by --at', async () => {
    const at = new Date(Date.now() + 60_000).toISOString();
    const { until = '' } = await changed('--at', at);
    expect(Math.abs(Date.parse(until) - Date.parse(at))).toBeLessThan(1000);
  });

  it('reports a message that is leased or does not exist', async () => {
    await real.client.topics.create('held');
    const topic = real.client.topic('held');
    const { id } = await topic.publish('x');
    const [delivery] = await topic.receive();
    expect(await real.run(['change', 'held', id, 'y'])).toMatchObject({
      code: 1,
      err: expect.stringContaining(
        "[not-waiting]\nnext: Check the job's state with `rrmq peek held --id",
      ),
    });
    await delivery?.ack();
    expect((await real.run(['change', 'held', id, 'y'])).code).toBe(3);
  });
});
