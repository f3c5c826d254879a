// What many concurrent parents cost if each waits for a few children and collects their results.
import type { Delivery } from '@rrmq/client';
import { sum, times } from '../figures.ts';
import { loadConnect } from '../load/queue-client.ts';
import { WAIT_MS_MAX, within } from '../waiting.ts';
import {
  type Cost,
  callEach,
  checkCount,
  measureTotalCost,
  type Pair,
  type Setting,
  type Side,
} from './pair.ts';

const CALLERS = 32;
const CHILDREN_MAX = 10;

/** Returns the bodies of a parent's 3 to 10 children. */
const rowsOf = (parent: number): number[] => times(3 + (parent % 8), (row) => parent + row);

const childrenOf = ({ topic }: Setting): string => `${topic}-children`;

interface Workload {
  readonly publish: () => Promise<unknown>;
  readonly collect: (parent: Delivery) => Promise<unknown[]>;
}

/** Runs `size` parents and their children to completion, and checks the results. */
async function runParents(setting: Setting, size: number, work: Workload): Promise<Cost> {
  const { client, topic } = setting;
  await client.topics.create(topic);
  await client.topics.create(childrenOf(setting));
  return measureTotalCost(setting, setting.nodePid, async () => {
    await using _ = client
      .topic(childrenOf(setting))
      .consume(({ body }) => body, { concurrency: CALLERS * CHILDREN_MAX });
    let [left, total] = [size, 0];
    const finish = async (job: Delivery): Promise<void> => {
      const results = await work.collect(job);
      total += sum(results as number[]);
      if (--left === 0) void parents.stop();
    };
    const parents = client.topic(topic).consume(finish, { concurrency: CALLERS });
    await work.publish();
    await within(WAIT_MS_MAX, 'the last parent', parents.done);
    checkCount('as the sum of all results', total, sum(times(size, rowsOf).map(sum)));
  });
}

const runFanOuts: Side = (setting, size) => {
  const topic = setting.client.topic(setting.topic);
  return runParents(setting, size, {
    publish: () => callEach(size, CALLERS, (parent) => topic.publish(parent)),
    collect: (job) => job.callMany('rows', childrenOf(setting), rowsOf(Number(job.body))),
  });
};

const runFlows: Side = async (setting, size) => {
  const connect = await loadConnect(setting.checkout);
  // Each caller has its own client, so that no two flows share a request.
  const callers = times(CALLERS, () => connect(setting.url, { timeoutMs: WAIT_MS_MAX }));
  let next = 0;
  const publishFrom = async ({ flows }: Setting['client']): Promise<void> => {
    while (next < size) {
      const parent = next++;
      const topic = childrenOf(setting);
      const rows = rowsOf(parent).map((body) => ({ name: `row-${body}`, topic, body }));
      const after = rows.map(({ name }) => name);
      await flows.publish([...rows, { name: 'parent', topic: setting.topic, body: parent, after }]);
    }
  };
  try {
    // Connecting is not part of the cost.
    for (const { cluster } of callers) await cluster.status();
    return await runParents(setting, size, {
      publish: () => Promise.all(callers.map(publishFrom)),
      collect: async (job) => Object.values(await job.results()),
    });
  } finally {
    await Promise.all(callers.map((caller) => caller.close()));
  }
};

export const FAN_OUT_PAIRS = {
  'small-fan-outs': {
    sizes: [1000, 5000],
    unit: 'parents',
    metric: 'total CPU',
    // In release 0.1.0, fan-outs cost up to twice as much as flows.
    target: 1,
    feature: runFanOuts,
    baseline: runFlows,
    against: 'flows with one request each',
  },
} satisfies Record<string, Pair>;
