import type { Command, NewMessage, QueueResult } from '@rrmq/queue';
import type { Publish } from '@rrmq/queue/internal';
import { pick } from '../random.ts';
import type { Client } from './client.ts';
import { requireResult } from './client.ts';
import type { WorkTopic, WorkTraits } from './work-topics.ts';

/** Maximum delay between publishes. */
const THINK_MS = 900;

const KEYS = ['red', 'green', 'blue'] as const;
const PRIORITIES = [0, 4, 9] as const;
const BATCH_MAX = 4;
const PADDING_BYTES = 300;

/** Probability of reusing a recent deduplication ID. */
const REUSE_CHANCE = 0.15;
/** A reused deduplication ID comes from at most this many messages earlier. */
const REUSE_DISTANCE_MAX = 12;

/** Fraction of successful publishes that are sent a second time. */
const RESEND_CHANCE = 0.1;

/** Ways for the queue to recognize a retried publish. With `nothing`, the publish is never retried. */
const RETRY_MODES = ['dedup', 'once', 'producer', 'nothing'] as const;

type RetryMode = (typeof RETRY_MODES)[number];

/** Errors that a publish can legitimately get, for example because a topic is full, paused or deleted. */
const EXPECTED_ERRORS = [
  'duplicate-of-dead-letter',
  'topic-full',
  'paused',
  'message-too-large',
  'unknown-topic',
  'producer-gap',
  'stale-producer',
] as const;

/**
 * A client that publishes messages with keys, priorities, delays, TTLs and deduplication IDs. It retries publishes
 * whose outcome is unknown.
 */
export class Producer {
  readonly #client: Client;
  readonly #topics: readonly WorkTopic[];
  /** The producer's current epoch and next sequence number for each topic. */
  readonly #positions = new Map<string, { epoch: number; sequence: number }>();
  #messages = 0;
  #epochs = 0;

  constructor(client: Client, topics: readonly WorkTopic[]) {
    this.#client = client;
    this.#topics = topics;
  }

  start(): void {
    if (!this.#client.startCall()) return;
    const topic = pick(this.#client.random, this.#topics);
    const mode = this.#client.random.pick(RETRY_MODES);
    const publish = this.#publish(topic, mode);
    const command = mode === 'once' ? this.#client.once(publish) : publish;
    if (mode === 'nothing') this.#client.propose(command, () => this.#think());
    else
      this.#client.retry(command, (result) =>
        this.#handleResult(mode, command, topic.name, result),
      );
  }

  #handleResult(mode: RetryMode, command: Command, topic: string, result: QueueResult): void {
    requireResult(`a publish to ${topic}`, result, EXPECTED_ERRORS);
    this.#client.log(topic, `publish (retry mode ${mode}): ${result.ok ? 'acked' : result.code}`);
    if (mode === 'producer') this.#advance(topic, result.ok);
    if (!result.ok || !this.#client.random.chance(RESEND_CHANCE)) return this.#think();
    return this.#client.retry(command, () => this.#think());
  }

  #think(): void {
    this.#client.later(() => this.start(), THINK_MS);
  }

  #publish({ name: topic, traits }: WorkTopic, mode: RetryMode): Publish {
    const { random } = this.#client;
    const count = random.chance(0.6) ? 1 : random.between(2, BATCH_MAX);
    const messages = Array.from({ length: count }, () => this.#message(traits, mode));
    const producer =
      mode === 'producer' ? { id: this.#client.name, ...this.#positionOf(topic) } : undefined;
    return { kind: 'publish', topic, producer, messages };
  }

  #message({ keys, priorities, delays, ttls }: WorkTraits, mode: RetryMode): NewMessage {
    const { random, name } = this.#client;
    this.#messages += 1;
    const number = this.#messages;
    const padding = '.'.repeat(random.chance(0.3) ? random.between(0, PADDING_BYTES) : 0);
    const isReused = random.chance(REUSE_CHANCE);
    const dedupNumber = isReused ? number - random.between(0, REUSE_DISTANCE_MAX) : number;
    return {
      contentType: 'text/plain',
      body: Buffer.from(`${name}:${number}${padding}`),
      ...(keys && random.chance(0.7) ? { key: random.pick(KEYS) } : {}),
      ...(priorities && random.chance(0.5) ? { priority: random.pick(PRIORITIES) } : {}),
      ...(delays && random.chance(0.3) ? { delayMs: random.between(0, 2_500) } : {}),
      ...(ttls && random.chance(0.3) ? { ttlMs: random.between(1, 6_000) } : {}),
      ...(mode === 'dedup' ? { dedupId: `${name}:${dedupNumber}` } : {}),
    };
  }

  #positionOf(topic: string): { readonly epoch: number; readonly sequence: number } {
    const known = this.#positions.get(topic);
    if (known !== undefined) return known;
    this.#epochs += 1;
    const first = { epoch: this.#epochs, sequence: 1 };
    this.#positions.set(topic, first);
    return first;
  }

  /**
   * Advances the producer sequence number after a success. After an error, starts a new epoch to fence off any earlier
   * attempt that is still in flight.
   */
  #advance(topic: string, succeeded: boolean): void {
    const known = this.#positions.get(topic);
    if (!succeeded || known === undefined) this.#positions.delete(topic);
    else this.#positions.set(topic, { ...known, sequence: known.sequence + 1 });
  }
}
