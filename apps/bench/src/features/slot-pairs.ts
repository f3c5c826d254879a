// What the other topics of a worker cost when they share its slots.
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type * as Sdk from '@rrmq/client';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { times } from '../figures.ts';
import { WAIT_MS_MAX, within } from '../waiting.ts';
import { measureCost, type Pair, type Side } from './pair.ts';

const SLOTS = 4;
const ROUND_TRIP_MS = 80;
const JOB_MS = 200;

/** Empties a backlog from a distance. Each topic runs one job beforehand, so that all consumers have started. */
const drainBeside =
  (emptyTopics: number): Side =>
  async (setting, size) => {
    const { checkout, client, topic } = setting;
    const sdkUrl = pathToFileURL(`${checkout}/packages/client/dist/index.js`);
    const { connect, SharedSlots } = (await import(sdkUrl.href)) as typeof Sdk;
    const empty = times(emptyTopics, (index) => `${topic}-empty-${index}`);
    const names = [...empty, topic];
    await Promise.all(names.map((name) => client.topics.create(name)));
    using link = await new TestProxy(setting.url).listen();
    link.latencyMs = ROUND_TRIP_MS / 2;
    await using worker = connect(link.url);
    const slots = new SharedSlots(SLOTS);
    let left = 0;
    let finish: (value?: unknown) => void = () => undefined;
    const handle = async ({ body }: Sdk.Delivery<number>): Promise<void> => {
      await sleep(body);
      if (--left === 0) finish();
    };
    const runJobs = async (count: number, publish: () => Promise<unknown>): Promise<void> => {
      left = count;
      const finished = new Promise((resolve) => (finish = resolve));
      await within(WAIT_MS_MAX, 'the last job', Promise.all([finished, publish()]));
    };
    for (const name of names) worker.topic<number>(name).consume(handle, { slots });
    await runJobs(names.length, () =>
      Promise.all(names.map((name) => client.topic(name).publish(0))),
    );
    const backlog = times(size, () => ({ body: JOB_MS }));
    return await measureCost(setting, () =>
      runJobs(size, () => client.topic(topic).publishMany(backlog)),
    );
  };

export const SLOT_PAIRS = {
  'empty-topics': {
    sizes: [50, 200],
    unit: 'jobs',
    metric: 'time',
    target: 1.2,
    feature: drainBeside(49),
    baseline: drainBeside(0),
    against: 'a worker without the empty topics',
  },
} satisfies Record<string, Pair>;
