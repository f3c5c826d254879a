import type { RrmqClient, TopicSettings } from '@rrmq/client';
import { times } from '../figures.ts';
import { messagesOf } from '../load/messages.ts';
import { readFamilyUsage } from '../machine/usage.ts';
import { stopwatch } from '../waiting.ts';

/** What a piece of work cost, in milliseconds. */
export interface Cost {
  readonly time: number;
  /** The CPU time of this process and of the programs that it ran. */
  readonly 'client CPU': number;
  /** The CPU time of the clients and the servers. */
  readonly 'total CPU': number;
}

/** The servers and the build that one measurement uses. */
export interface Setting {
  readonly client: RrmqClient;
  readonly url: string;
  /** The built checkout that provides the CLI, the embedded queue and the Python SDK. */
  readonly checkout: string;
  readonly python: string;
  /** Starts Redis when it is first needed, and returns its port. */
  readonly redisPort: () => Promise<number>;
  readonly serverPids: readonly number[];
  /** The name for this measurement's topic, which is deleted afterward. */
  readonly topic: string;
}

/** Prepares a workload of the given size, and measures only the work itself. */
export type Side = (setting: Setting, size: number) => Promise<Cost>;

/** A feature, and the work that it should cost about as much as. */
export interface Pair {
  readonly sizes: readonly [small: number, large: number];
  /** What the sizes count. */
  readonly unit: string;
  readonly metric: keyof Cost;
  /** The highest ratio that we aim for, if there is one. */
  readonly target?: number;
  readonly feature: Side;
  readonly baseline: Side;
  /** Describes the baseline. */
  readonly against: string;
}

export async function measureCost(
  { serverPids }: Setting,
  work: () => Promise<unknown>,
): Promise<Cost> {
  const read = () => ({
    // The servers are children of this process too.
    total: readFamilyUsage(process.pid).cpuMs,
    servers: serverPids.reduce((ms, pid) => ms + readFamilyUsage(pid).cpuMs, 0),
  });
  const before = read();
  const elapsedMs = stopwatch();
  await work();
  const time = elapsedMs();
  const after = read();
  const total = after.total - before.total;
  return { time, 'total CPU': total, 'client CPU': total - (after.servers - before.servers) };
}

const BATCH_JOBS = 1000;

/** Makes `count` calls, of which `callers` are in flight at a time. */
export async function callEach(
  count: number,
  callers: number,
  call: (index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  await Promise.all(
    times(callers, async () => {
      while (next < count) await call(next++);
    }),
  );
}

/** Creates the measurement's topic with a backlog of orders, and returns their IDs. */
export async function fillTopic(
  { client, topic }: Setting,
  count: number,
  { settings, keyOf }: { settings?: TopicSettings; keyOf?: (index: number) => string } = {},
): Promise<string[]> {
  await client.topics.create(topic, settings);
  const orders = messagesOf('orders');
  const ids: string[] = [];
  while (ids.length < count) {
    const jobs = times(Math.min(BATCH_JOBS, count - ids.length), (index) => ({
      body: orders.next(),
      ...(keyOf && { key: keyOf(ids.length + index) }),
    }));
    ids.push(...(await client.topic(topic).publishMany(jobs)).map(({ id }) => id));
  }
  return ids;
}

/** Throws if a workload has done less or more than it should, because its cost would then mean nothing. */
export function checkCount(what: string, counted: number, expected: number): void {
  if (counted !== expected)
    throw new Error(`Expected ${expected} ${what}, but counted ${counted}.`);
}
