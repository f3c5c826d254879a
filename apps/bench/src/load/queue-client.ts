import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { connect, Delivery, TopicSettings } from '@rrmq/client';
import { urlOf } from '../cluster/server-process.ts';
import { untilAborted } from '../waiting.ts';
import type { Caller } from './load-loop.ts';
import { type Body, type MessageKind, type Messages, messagesOf } from './messages.ts';
import { createRandom } from './orders.ts';

/** Specifies where a client connects and what it publishes. */
export interface ClientTarget {
  /** Ports of all members, with the leader first. */
  readonly ports: readonly number[];
  /** Path to a built checkout whose SDK is used instead of this build's (RRMQ only). */
  readonly from?: string | undefined;
  /** Name of the topic, queue or stream. */
  readonly topic: string;
  readonly messages: MessageKind;
  /** Number of distinct keys to spread the messages across (RRMQ only). */
  readonly keys?: number | undefined;
  /** Whether each message has a new key, instead of one of `keys` (RRMQ only). */
  readonly uniqueKeys?: boolean | undefined;
  /** The name of every job (RRMQ and BullMQ only). */
  readonly jobName?: string | undefined;
  /** Whether each message has a unique deduplication ID (RRMQ and BullMQ only). */
  readonly dedup?: boolean | undefined;
  /** Whether completed jobs are kept, with a result from `resultOf` (RRMQ and BullMQ only). */
  readonly keepsResults?: boolean | undefined;
  /** With `keepsResults`: how many completed jobs are kept. By default, all of them are. */
  readonly retained?: number | undefined;
  /** With `keepsResults`: whether each handler awaits one progress report. */
  readonly reportsProgress?: boolean | undefined;
  /** Number of concurrent publish calls or handlers. The default is whatever suits the client's maximum throughput. */
  readonly concurrency?: number | undefined;
}

/** An adapter for a system's own client library, configured for maximum throughput. */
export interface QueueClient {
  /** Publishes one message and resolves when the system confirms it. */
  readonly publish: () => Promise<unknown>;
  /**
   * The client's fastest way to publish. `calls` is the number of concurrent `send` calls, and `messages` is the maximum
   * number of messages that each call publishes.
   */
  readonly bulk: { readonly send: Caller; readonly messages: number; readonly calls: number };
  /** Receives and acks messages until `signal` aborts, then waits for the outstanding acks. */
  readonly consume: (handled: (messages: number) => void, signal: AbortSignal) => Promise<void>;
  /** Publishes one job and resolves with its result (RRMQ and BullMQ only). */
  readonly publishAndWait?: () => Promise<unknown>;
  readonly close: () => Promise<unknown>;
}

/** Number of concurrent batch publishes. */
const BATCHES = 8;
const BATCH_MESSAGES = 1000;

/** Maximum number of messages that a consumer handles concurrently. */
const CONCURRENCY = 10_000;

const SEED = 20;

const OWN_SDK = dirname(createRequire(import.meta.url).resolve('@rrmq/client/package.json'));

/** Returns a small result, like the receipt of an external service. */
export const resultOf = (id: string | undefined): object => ({
  status: 'sent',
  receipt: `r-${id}`,
});

export const PROGRESS = { percent: 50 };

/** The options that an application gives a job. See "Real jobs" in docs/internals/benchmarks.md. */
export const REAL_JOB = {
  work: 'end-to-end',
  jobName: 'send-invoice',
  keys: 701,
  dedup: true,
  keepsResults: true,
  retained: 1000,
  concurrency: 20,
  connections: 2,
} as const;

/** The settings that the BullMQ guide recommends. Python tasks have the same limits by default. */
export const GUIDE_SETTINGS = {
  maxFailures: 1,
  maxCrashes: 3,
  retention: { completedMs: 86_400_000 },
} satisfies TopicSettings;

/** Keeps every completed message for the duration of a run. */
const KEEP_ALL = { retention: { completedMs: 86_400_000 } };

/** Returns the bulk settings for a client that has a method to publish a batch. */
export function bulkOf(messages: Messages, send: Caller): QueueClient['bulk'] {
  const batch = Math.ceil(messages.fit(BATCHES * BATCH_MESSAGES) / BATCHES);
  return { send, messages: batch, calls: BATCHES };
}

/** Returns a function that picks one of `count` keys at random. */
function randomKeys(count: number): () => string {
  const random = createRandom(SEED);
  return () => `customer-${random.upTo(count)}`;
}

/**
 * Returns the SDK's `connect` function from the built checkout at `from`, or by default from this checkout. The copy
 * that is bundled with the benchmarks is compiled differently, so measuring it would bias a comparison of builds.
 */
export async function loadConnect(from: string | undefined): Promise<typeof connect> {
  const sdk = from === undefined ? OWN_SDK : join(from, 'packages/client');
  const { href } = pathToFileURL(join(sdk, 'dist/index.js'));
  return ((await import(href)) as { readonly connect: typeof connect }).connect;
}

/** Opens an `@rrmq/client` adapter that publishes in batches and consumes with a handler. */
export async function openRrmq(target: ClientTarget): Promise<QueueClient> {
  const { keys, dedup, jobName, retained } = target;
  const messages = messagesOf(target.messages);
  const nextKey = target.uniqueKeys ? randomUUID : keys ? randomKeys(keys) : undefined;
  const fields = () => ({
    ...(nextKey ? { key: nextKey() } : {}),
    ...(jobName ? { name: jobName } : {}),
    ...(dedup ? { dedupId: randomUUID() } : {}),
  });
  const client = (await loadConnect(target.from))(target.ports.map(urlOf));
  const topic = client.topic<Body>(target.topic);
  const settings = retained === undefined ? KEEP_ALL : { retention: { maxMessages: retained } };
  if (target.keepsResults) await client.topics.update(target.topic, settings);
  const send = (length: number) =>
    topic.publishMany(Array.from({ length }, () => ({ body: messages.next(), ...fields() })));
  return {
    bulk: bulkOf(messages, send),
    publish: () => topic.publish(messages.next(), fields()),
    publishAndWait: () => topic.publishAndWait(messages.next(), fields()),
    consume: async (handled, signal) => {
      const concurrency = target.concurrency ?? messages.fit(CONCURRENCY);
      const withResult = ({ id }: { readonly id: string }): object => {
        handled(1);
        return resultOf(id);
      };
      const withProgress = async (job: Delivery): Promise<object> => {
        await job.progress(PROGRESS);
        return withResult(job);
      };
      const returnsResult = target.reportsProgress ? withProgress : withResult;
      const handler = target.keepsResults ? returnsResult : () => handled(1);
      const consumer = topic.consume(handler, { concurrency });
      await Promise.race([consumer.done, untilAborted(signal)]);
      await consumer.stop();
    },
    close: () => client.close(),
  };
}
