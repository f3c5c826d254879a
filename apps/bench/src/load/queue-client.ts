import { connect } from '@rrmq/client';
import { urlOf } from '../cluster/server-process.ts';
import { untilAborted } from '../waiting.ts';
import type { Caller } from './load-loop.ts';
import { type Body, type MessageKind, messagesOf } from './messages.ts';
import { chanceOf } from './orders.ts';

/** Where a client finds its system, and what it publishes there. */
export interface ClientTarget {
  /** The ports of all members, the leader's first. */
  readonly ports: readonly number[];
  /** The topic, queue, stream or key. */
  readonly topic: string;
  /** A kind of messages, or the size of equal ones. */
  readonly messages: MessageKind | number;
  /** RRMQ only: each message has one of so many keys. */
  readonly keys?: number | undefined;
  /** RRMQ only: each message has attributes. */
  readonly attributes?: boolean | undefined;
}

export interface Publisher {
  /** Publishes one message; resolves when the system confirms it. */
  readonly publish: () => Promise<unknown>;
  readonly close: () => Promise<unknown>;
}

/** A system's own client library, used as an application would at full speed. */
export interface QueueClient extends Publisher {
  /** Its fastest way to publish: so many `calls` of `send` under way, each with so many `messages`. */
  readonly bulk: { readonly send: Caller; readonly messages: number; readonly calls: number };
  /** Receives and acks until `over`, then waits for its acks. */
  readonly consume: (handled: (messages: number) => void, over: AbortSignal) => Promise<void>;
}

/** Calls of `publishMany` under way, and messages in each. */
const BATCHES = 8;
const BATCH_MESSAGES = 1000;

/** Messages that the handler has at once. */
export const CONCURRENCY = 10_000;

const SEED = 20;
const REGIONS = ['eu', 'us', 'asia'];

/** `@rrmq/client`: batches, and a consumer with a handler. */
export async function openRrmq(target: ClientTarget): Promise<QueueClient> {
  const { keys, attributes } = target;
  const messages = messagesOf(target.messages);
  const chance = chanceOf(SEED);
  const fields = () => ({
    ...(keys ? { key: `customer-${chance.upTo(keys)}` } : {}),
    ...(attributes ? { attributes: { region: chance.pick(REGIONS), attempt: '1' } } : {}),
  });
  const client = connect(target.ports.map(urlOf));
  const topic = client.topic<Body>(target.topic);
  const length = Math.ceil(messages.fit(BATCHES * BATCH_MESSAGES) / BATCHES);
  const send = () =>
    topic.publishMany(Array.from({ length }, () => ({ body: messages.next(), ...fields() })));
  return {
    bulk: { send, messages: length, calls: BATCHES },
    publish: () => topic.publish(messages.next(), fields()),
    consume: async (handled, over) => {
      const consumer = topic.consume(() => handled(1), { concurrency: messages.fit(CONCURRENCY) });
      await Promise.race([consumer.done, untilAborted(over)]);
      await consumer.stop();
    },
    close: () => client.close(),
  };
}
