// What it costs to let batches by key fill up.
import { messagesOf } from '../load/messages.ts';
import { WAIT_MS_MAX, within } from '../waiting.ts';
import { callEach, fillTopic, measureTotalCost, type Pair, type Side } from './pair.ts';

const HOUR_MS = 3_600_000;
const KEYS = 500;
const BATCH_SIZE = 10;
const HANDLERS = 16;

/** Empties a backlog whose batches are all full, so that both sides run the same batches. */
const drainByKey =
  (maxWaitMs: number): Side =>
  async (setting, size) => {
    await fillTopic(setting, size, { keyOf: (index) => `customer-${index % KEYS}` });
    return measureTotalCost(setting, setting.nodePid, async () => {
      let left = size;
      const consumer = setting.client.topic(setting.topic).consumeBatch(
        (jobs) => {
          left -= jobs.length;
          if (left === 0) void consumer.stop();
        },
        { byKey: true, maxSize: BATCH_SIZE, maxWaitMs, concurrency: HANDLERS },
      );
      await within(WAIT_MS_MAX, 'the last job', consumer.done);
    });
  };

const orders = messagesOf('orders');

/** Publishes one job at a time, while a consumer waits for batches that never become full. */
const publishAcross =
  (keys: number): Side =>
  async (setting, size) => {
    const keyOf = (index: number): string => `customer-${index % keys}`;
    await fillTopic(setting, keys, { keyOf });
    const topic = setting.client.topic(setting.topic);
    const options = { byKey: true, maxSize: 1000, maxWaitMs: HOUR_MS };
    const consumer = topic.consumeBatch(() => undefined, options);
    try {
      return await measureTotalCost(setting, setting.nodePid, () =>
        callEach(size, 1, (index) => topic.publish(orders.next(), { key: keyOf(index) })),
      );
    } finally {
      await consumer.stop();
    }
  };

export const BATCH_PAIRS = {
  'filling-batches': {
    sizes: [10_000, 50_000],
    unit: 'jobs',
    metric: 'total CPU',
    target: 1.2,
    feature: drainByKey(1000),
    baseline: drainByKey(0),
    against: 'batches without maxWaitMs',
  },
  'filling-search': {
    sizes: [1000, 4000],
    unit: 'publishes',
    metric: 'total CPU',
    target: 1.2,
    feature: publishAcross(1000),
    baseline: publishAcross(10),
    against: 'ten filling keys instead of 1,000',
  },
} satisfies Record<string, Pair>;
