import type { RrmqClient, TopicSettings } from '@rrmq/client';
import type { Members } from '../cluster/server-process.ts';
import { sum, times } from '../figures.ts';
import { messagesOf } from '../load/messages.ts';
import { readFamilyUsage } from '../machine/usage.ts';
import { poll, stopwatch } from '../waiting.ts';

/** What a piece of work cost. Times are in milliseconds. */
export interface Cost {
  readonly time: number;
  /** The CPU time of this process and of the programs that it ran. */
  readonly 'client CPU'?: number;
  /** The CPU time of the client and its server. */
  readonly 'total CPU'?: number;
  /** The number of requests for the results of children. */
  readonly 'result requests'?: number;
}

/** The servers and the build that one measurement uses. */
export interface Setting {
  readonly client: RrmqClient;
  readonly url: string;
  /** The built checkout that provides the CLI, the embedded queue and the Python SDK. */
  readonly checkout: string;
  readonly python: string;
  /** A file for the standard output of programs. */
  readonly outputFile: string;
  readonly nodePid: number;
  /** Starts Redis when it is first needed. */
  readonly redis: () => Promise<Members[0]>;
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

const readCpuMs = (pid: number): number => readFamilyUsage(pid).cpuMs;

export async function measureCost(
  { serverPids }: Setting,
  work: () => Promise<unknown>,
): Promise<Cost> {
  // The servers are children of this process too.
  const readClientMs = (): number => readCpuMs(process.pid) - sum(serverPids.map(readCpuMs));
  const beforeMs = readClientMs();
  const elapsedMs = stopwatch();
  await work();
  return { time: elapsedMs(), 'client CPU': readClientMs() - beforeMs };
}

/** A server is at rest if it uses less than one clock tick in this time. */
const REST_MS = 300;

/** Also measures one server from rest to rest, which includes the work that it defers. */
export async function measureTotalCost(
  setting: Setting,
  serverPid: number,
  work: () => Promise<unknown>,
): Promise<Cost> {
  const readAtRest = (): Promise<number> => {
    let lastMs = NaN;
    const check = (): number | undefined => {
      const previousMs = lastMs;
      lastMs = readCpuMs(serverPid);
      return lastMs === previousMs ? lastMs : undefined;
    };
    return poll('the server to rest', check, { everyMs: REST_MS });
  };
  const beforeMs = await readAtRest();
  const cost = await measureCost(setting, work);
  return { ...cost, 'total CPU': (cost['client CPU'] ?? NaN) + (await readAtRest()) - beforeMs };
}

export const BATCH_JOBS = 1000;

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
