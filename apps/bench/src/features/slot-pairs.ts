// What the other topics of a worker cost when they share its slots.
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type * as Sdk from '@rrmq/client';
import { TestProxy } from '@rrmq/test-support/test-proxy';
import { times } from '../figures.ts';
import { WAIT_MS_MAX, within } from '../waiting.ts';
import { fillTopic, measureCost, type Pair, type Side } from './pair.ts';

const SLOTS = 4;
const ROUND_TRIP_MS = 80;
const JOB_MS = 200;

/** Empties a backlog from a distance. The measurement includes the start of the consumers. */
const drainBeside =
  (emptyTopics: number): Side =>
  async (setting, size) => {
    const { checkout, topic } = setting;
    const sdkUrl = pathToFileURL(`${checkout}/packages/client/dist/index.js`);
    const { connect, SharedSlots } = (await import(sdkUrl.href)) as typeof Sdk;
    const empty = times(emptyTopics, (index) => `${topic}-empty-${index}`);
    await Promise.all(empty.map((name) => setting.client.topics.create(name)));
    await fillTopic(setting, size);
    using link = await new TestProxy(setting.url).listen();
    link.latencyMs = ROUND_TRIP_MS / 2;
    await using worker = connect(link.url);
    const slots = new SharedSlots(SLOTS);
    let left = size;
    const drain = (finish: (value?: unknown) => void): void => {
      const handle = async (): Promise<void> => {
        await sleep(JOB_MS);
        if (--left === 0) finish();
      };
      for (const name of [...empty, topic]) worker.topic(name).consume(handle, { slots });
    };
    return await measureCost(setting, () =>
      within(WAIT_MS_MAX, 'the last job', new Promise(drain)),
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
