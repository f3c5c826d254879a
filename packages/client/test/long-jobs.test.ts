import { expect, it, jest } from '@jest/globals';
import { connect, type Delivery, type Topic } from '@rrmq/client';
import type { SettleBody } from '@rrmq/contract/internal';
import { until } from './support/fixture.ts';
import { json, V1Node } from './support/v1-node.ts';

const HOUR_MS = 3_600_000;
/** The first extension of this lease is due after more than an hour. */
const leaseMs = 4 * HOUR_MS;

type Hold = (job: Delivery | undefined) => Promise<never>;

const STYLES: [string, (topic: Topic, hold: Hold, options: object) => unknown][] = [
  ['a handler', (topic, hold, options) => topic.consume(hold, options)],
  ['a batch', (topic, hold, options) => topic.consumeBatch(([job]) => hold(job), options)],
  [
    'a loop',
    async (topic, hold, options) => {
      for await (const job of topic.consume({ ...options, prefetch: 0 })) await hold(job);
    },
  ],
];

it.each(STYLES)('the lease of %s is extended for more than an hour', async (_, start) => {
  const left = [{ id: '1-1', token: 'T', body: 1, deliveries: 1, failures: 0 }];
  let extensions = 0;
  await using node = await V1Node.startAlone(({ body }, response) => {
    const asked = JSON.parse(body) as SettleBody & { max?: number; settle?: SettleBody };
    const given = (asked.max === undefined ? asked : asked.settle) ?? {};
    if (given.extend !== undefined) extensions++;
    const settled = Object.values(given)
      .flat()
      .map(() => ({ token: 'T', ok: true }));
    const messages = asked.max === undefined ? [] : left.splice(0);
    return setTimeout(() => json(response, 200, { settled, messages }), 5);
  });
  await using client = connect(node.url);
  let running: Delivery | undefined;
  let finish = (): void => undefined;
  const hold: Hold = (job) => {
    running = job;
    return new Promise((resolve) => (finish = resolve as () => void));
  };
  start(client.topic('t'), hold, { leaseMs, onReceiveError: () => undefined });
  await until(() => running !== undefined);
  try {
    jest.advanceTimersByTime(0.7 * leaseMs);
    await until(() => extensions > 0);
    expect(running?.signal.aborted).toBe(false);
  } finally {
    finish();
  }
});
