import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;
let orders = 0;

beforeAll(async () => {
  real = await RealNodes.start(1);
});

afterAll(() => real[Symbol.asyncDispose]());

const run = (line: string) => real.run(line.split(' '));
const countDead = async (topic: string) => (await real.client.topics.get(topic)).stats.dead;

/** Lets an order die after it has refunded a failed shipment, and fills in a command line. */
async function refundOrder(template: string) {
  const { client } = real;
  orders += 1;
  const [topic, shipments] = [`orders${orders}`, `shipments${orders}`];
  for (const name of [topic, shipments]) await client.topics.create(name, { maxFailures: 1 });
  const { id } = await client.topic(topic).publish(1, { key: topic });
  const quiet = { onError: () => undefined };
  const consumers = [
    client.topic(topic).consume(async (job) => {
      await job.call('ship', shipments, 1).catch(async (error: unknown) => {
        await job.step('refund', () => true);
        throw error;
      });
    }, quiet),
    client.topic(shipments).consume(() => Promise.reject(new Error('No truck')), quiet),
  ];
  await until('the order is dead', async () => (await countDead(topic)) === 1);
  await Promise.all(consumers.map((each) => each.stop()));
  const line = template.replace('ORDERS', topic).replace('SHIPMENTS', shipments).replace('ID', id);
  return { shipments, line };
}

describe('a job whose failure a handler has answered', () => {
  it.each([
    ['dead redrive SHIPMENTS', 'child', 0],
    ['dead redrive ORDERS', 'parent', 0],
    ['dead redrive --all-topics --key ORDERS', 'parent', 0],
    ['dead redrive ORDERS ID', 'parent', 1],
  ])('is skipped and explained by rrmq %s, unless it is included', async (template, role, code) => {
    const { shipments, line } = await refundOrder(template);
    expect((await run(`${line} --dry-run`)).err).toContain(`This skips 1 ${role} job`);
    const skipped = await run(`${line} -o json`);
    expect([skipped.code, JSON.parse(skipped.out)]).toMatchObject([
      code,
      {
        moved: 0,
        answered: { children: Number(role === 'child'), parents: Number(role === 'parent') },
      },
    ]);
    expect(skipped.err).toContain('--include-answered');
    expect(await countDead(shipments)).toBe(1);
    expect(await run(`${line} --include-answered`)).toMatchObject({ code: 0, out: '1\n' });
    await until('the child has been redriven', async () => (await countDead(shipments)) === 0);
  });
});
