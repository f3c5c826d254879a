// The features that this process measures through the JavaScript SDK.
import type { TopicSettings } from '@rrmq/client';
import { times } from '../figures.ts';
import { messagesOf } from '../load/messages.ts';
import { GUIDE_SETTINGS } from '../load/queue-client.ts';
import { WAIT_MS_MAX, within } from '../waiting.ts';
import {
  BATCH_JOBS,
  callEach,
  checkCount,
  fillTopic,
  measureCost,
  measureTotalCost,
  type Pair,
  type Setting,
  type Side,
} from './pair.ts';

const orders = messagesOf('orders');

/** Empties a backlog with one handler. */
const drain =
  (settings: TopicSettings): Side =>
  async (setting, size) => {
    await fillTopic(setting, size, { settings });
    return measureTotalCost(setting, setting.nodePid, async () => {
      let left = size;
      const topic = setting.client.topic(setting.topic);
      const consumer = topic.consume(() => {
        if (--left === 0) void consumer.stop();
      });
      await within(WAIT_MS_MAX, 'the last job', consumer.done);
    });
  };

const KEYS = 20;
const JOBS_PER_KEY = 50;
const SMALLER_BY = 20;

/** Measures a call that returns the number of jobs of a key. Its jobs are spread evenly across the backlog. */
function byKey(call: (setting: Setting, key: string) => Promise<number>): Pair {
  const feature: Side = async (setting, size) => {
    const gap = size / JOBS_PER_KEY;
    await fillTopic(setting, size, { keyOf: (index) => `customer-${index % gap}` });
    return measureCost(setting, async () => {
      for (let key = 0; key < KEYS; key++)
        checkCount('jobs of a key', await call(setting, `customer-${key}`), JOBS_PER_KEY);
    });
  };
  return {
    sizes: [20_000, 100_000],
    unit: 'jobs',
    metric: 'time',
    target: 1.5,
    feature,
    baseline: (setting, size) => feature(setting, size / SMALLER_BY),
    against: 'a backlog a twentieth of the size',
  };
}

const CALLERS = 32;

type JobCall = (setting: Setting, id: string) => Promise<unknown>;
const cancel: JobCall = ({ client, topic }, id) => client.topic(topic).cancel(id);
const change: JobCall = ({ client, topic }, id) =>
  client.topic(topic).change(id, { body: orders.next() });

/** Compares a call for one stored job with a publish. */
function byId(call: JobCall, callers: number): Pair {
  return {
    sizes: callers === 1 ? [1000, 4000] : [5000, 20_000],
    unit: 'calls',
    metric: 'client CPU',
    target: callers === 1 ? 1.5 : 2,
    feature: async (setting, size) => {
      const ids = await fillTopic(setting, size);
      return measureCost(setting, () =>
        callEach(size, callers, (index) => call(setting, ids[index] ?? '')),
      );
    },
    baseline: async (setting, size) => {
      await fillTopic(setting, 0);
      const topic = setting.client.topic(setting.topic);
      return measureCost(setting, () =>
        callEach(size, callers, () => topic.publish(orders.next())),
      );
    },
    against: callers === 1 ? 'a publish' : 'concurrent publishes',
  };
}

const publishFlows: Side = async (setting, size) => {
  await fillTopic(setting, 0);
  const { client, topic } = setting;
  const step = (name: string) => ({ name, topic, body: orders.next() });
  const publish = () =>
    client.flows.publish([step('a'), step('b'), { ...step('parent'), after: ['a', 'b'] }]);
  return measureTotalCost(setting, setting.nodePid, () => callEach(size, CALLERS, publish));
};

const addBullmqFlows: Side = async (setting, size) => {
  const { connectRedis, FlowProducer } = await import('../compare/bullmq.ts');
  const { pid, port } = await setting.redis();
  const connection = connectRedis(port);
  const producer = new FlowProducer({ connection });
  try {
    await producer.waitUntilReady();
    const job = (name: string) => ({ name, queueName: setting.topic, data: orders.next() });
    const add = () => producer.add({ ...job('parent'), children: [job('a'), job('b')] });
    return await measureTotalCost(setting, pid, () => callEach(size, CALLERS, add));
  } finally {
    await producer.close();
    await connection.flushall();
    await connection.quit();
  }
};

/** Publishes orders that end with one more field. Building the bodies is not part of the cost. */
const publishWith =
  (accountId: number | bigint): Side =>
  async (setting, size) => {
    await fillTopic(setting, 0);
    const batch = times(BATCH_JOBS, () => ({ body: { ...(orders.next() as object), accountId } }));
    const topic = setting.client.topic(setting.topic);
    return measureCost(setting, () =>
      callEach(size / BATCH_JOBS, 1, () => topic.publishMany(batch)),
    );
  };

const { maxCrashes: _, ...WITHOUT_CRASH_LIMIT } = GUIDE_SETTINGS;

export const SDK_PAIRS = {
  'crash-limit': {
    sizes: [20_000, 100_000],
    unit: 'jobs',
    metric: 'total CPU',
    target: 1.5,
    feature: drain(GUIDE_SETTINGS),
    // A last attempt reports its start too, so this topic allows retries.
    baseline: drain({ ...WITHOUT_CRASH_LIMIT, maxFailures: 10 }),
    against: 'a drain without maxCrashes',
  },
  'cancel-by-key': byKey(
    async ({ client, topic }, key) => (await client.topic(topic).cancelKey(key)).cancelled,
  ),
  'count-by-key': byKey(
    async ({ client, topic }, key) => (await client.jobs.count({ topic, key })).count,
  ),
  'list-by-key': byKey(async ({ client, topic }, key) => {
    const ids: string[] = [];
    for await (const { id } of client.topic(topic).peek({ key })) ids.push(id);
    return ids.length;
  }),
  cancel: byId(cancel, 1),
  change: byId(change, 1),
  'concurrent-cancels': byId(cancel, CALLERS),
  bigint: {
    sizes: [20_000, 100_000],
    unit: 'jobs',
    metric: 'client CPU',
    target: 2,
    feature: publishWith(1_234_567_890_123_456_789n),
    baseline: publishWith(1_234_567_890_123_456),
    against: 'a body with a number',
  },
  'small-flows': {
    sizes: [1000, 5000],
    unit: 'flows',
    metric: 'total CPU',
    target: 0.5,
    feature: publishFlows,
    baseline: addBullmqFlows,
    against: 'BullMQ',
  },
} satisfies Record<string, Pair>;
