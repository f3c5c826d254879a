import { Logger } from '@nestjs/common';
import type { DiscoveryService } from '@nestjs/core';
import { type HandlerConsumer, type RrmqClient, connect } from '@rrmq/client';
import { type TopicReference, getTopicName } from './decorators.ts';
import type { RrmqOptions } from './options.ts';
import { type FoundProcessor, findProcessors } from './processors.ts';

/** Leaves time to release jobs within the default grace period of Kubernetes, which is 30 seconds. */
const SHUTDOWN_TIMEOUT_MS = 25_000;

/** Starts and stops the client, the consumers and the relay. `module.ts` ties each method to a lifecycle hook. */
export class RrmqLifecycle {
  readonly client: RrmqClient;
  readonly #options: Pick<RrmqOptions, 'ensureTopics' | 'consume' | 'relay' | 'shutdownTimeoutMs'>;
  readonly #discovery: DiscoveryService;
  readonly #topics = new Map<string, TopicReference>();
  readonly #consumers: HandlerConsumer[] = [];
  #processors: readonly FoundProcessor[] = [];
  #relay: Promise<{ stop(): Promise<void> }> | undefined;
  // A hybrid application can run its hooks twice, and `close()` can overtake a slow startup.
  #phase: 'created' | 'prepared' | 'running' | 'stopped' = 'created';

  constructor(options: RrmqOptions, discovery: DiscoveryService) {
    const {
      urls,
      ensureTopics,
      consume,
      relay,
      shutdownTimeoutMs = SHUTDOWN_TIMEOUT_MS,
      ...connection
    } = options;
    if (!Number.isInteger(shutdownTimeoutMs) || shutdownTimeoutMs < 0)
      throw new RangeError('shutdownTimeoutMs must be a whole number of milliseconds.');
    this.#options = { ensureTopics, consume, relay, shutdownTimeoutMs };
    this.#discovery = discovery;
    this.client = connect(urls, connection);
  }

  /** Adds a topic to create at startup. The topic of a lazily loaded module is created at once. */
  async register(topic: TopicReference): Promise<void> {
    this.#addTopic(topic);
    if (this.#phase !== 'created') await this.#ensure([topic]);
  }

  async prepare(): Promise<void> {
    if (this.#phase !== 'created') return;
    this.#phase = 'prepared';
    this.#processors = findProcessors(this.#discovery);
    for (const { topic } of this.#processors) this.#addTopic(topic);
    await this.#ensure([...this.#topics.values()]);
  }

  /** Runs early, because the relay creates the table that the application's hooks may write to. */
  async onModuleInit(): Promise<void> {
    if (this.#phase === 'prepared') await (this.#relay ??= this.#options.relay?.(this.client));
  }

  start(): void {
    if (this.#phase !== 'prepared') return;
    this.#phase = 'running';
    if (this.#options.consume === false) return;
    for (const { name, topic, handler, options } of this.#processors) {
      const logger = new Logger(name);
      const defined = typeof topic === 'string' ? this.#topics.get(topic) : undefined;
      const consumer = this.client.topic(defined ?? topic).consume(handler, {
        onError: (error, { id }) =>
          logger.error(
            `Job ${id}: ${String(error)}`,
            error instanceof Error ? error.stack : undefined,
          ),
        onReceiveError: ({ message }) => logger.warn(message),
        ...options,
      });
      this.#consumers.push(consumer);
    }
  }

  async stop(): Promise<void> {
    this.#phase = 'stopped';
    const timeoutMs = this.#options.shutdownTimeoutMs;
    // A consumer that has failed must not prevent the rest of the application's shutdown.
    await Promise.allSettled(this.#consumers.map((consumer) => consumer.stop({ timeoutMs })));
    // The startup has already reported a relay that could not start.
    const relay = await Promise.resolve(this.#relay).catch(() => undefined);
    await relay?.stop();
  }

  /** Keeps a definition rather than a plain name. */
  #addTopic(topic: TopicReference): void {
    const name = getTopicName(topic);
    if (typeof this.#topics.get(name) !== 'object') this.#topics.set(name, topic);
  }

  async #ensure(topics: readonly TopicReference[]): Promise<void> {
    if (this.#options.ensureTopics !== false) await this.client.topics.ensure(topics);
  }
}
