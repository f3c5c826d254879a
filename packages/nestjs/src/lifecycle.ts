import * as nest from '@nestjs/common';
import type { DiscoveryService } from '@nestjs/core';
import { type Middleware, type RrmqClient, connect } from '@rrmq/client';
import { Subject } from 'rxjs';
import { type ConsumerPlan, checkHooks, checkMiddleware, planConsumers } from './consumer-plans.ts';
import { ConsumerGroup } from './consumers.ts';
import { type TopicReference, getTopicName, wrongCall } from './decorators.ts';
import type { RrmqOptions } from './options.ts';
import { findMethods } from './processors.ts';

/** Leaves time to release jobs within the default grace period of Kubernetes, which is 30 seconds. */
const SHUTDOWN_TIMEOUT_MS = 25_000;

/** Nest does not export its version, but `IntrinsicException` is new in version 11. */
function warnAboutOldNest(): void {
  if (Object.hasOwn(nest, 'IntrinsicException')) return;
  new nest.Logger('RrmqModule').warn(
    'RRMQ does not support NestJS 10 or earlier. These versions run the shutdown hooks in another order, so your providers can be destroyed while jobs are still running. Upgrade to NestJS 11 or later.',
  );
}

/** Starts and stops the client, the consumers and the relay. `module.ts` ties each method to a lifecycle hook. */
export class RrmqLifecycle {
  readonly client: RrmqClient;
  readonly #options: Pick<RrmqOptions, 'ensureTopics' | 'consume' | 'relay' | 'shutdownTimeoutMs'>;
  readonly #discovery: DiscoveryService;
  readonly #topics = new Map<string, TopicReference>();
  readonly #middleware: readonly Middleware[];
  /** The consumers by topic name. */
  readonly #groups = new Map<string, ConsumerGroup>();
  /** Fails when the consumers have stopped, which ends the Observables of unfinished hooks. */
  readonly #shutdown = new Subject<never>();
  #plans: readonly ConsumerPlan[] = [];
  #relay: Promise<{ stop(): Promise<void> }> | undefined;
  // A hybrid application can run its hooks twice, and `close()` can overtake a slow startup.
  #phase: 'created' | 'prepared' | 'running' | 'stopped' = 'created';

  constructor(options: RrmqOptions, discovery: DiscoveryService) {
    if (options?.urls === undefined)
      throw wrongCall(
        "RrmqModule needs the option urls, as in RrmqModule.forRoot({ urls: 'http://127.0.0.1:7001' }).",
      );
    const {
      urls,
      ensureTopics,
      consume,
      relay,
      middleware = [],
      shutdownTimeoutMs = SHUTDOWN_TIMEOUT_MS,
      ...connection
    } = options;
    if (!Number.isInteger(shutdownTimeoutMs) || shutdownTimeoutMs < 0)
      throw new RangeError('shutdownTimeoutMs must be a whole number of milliseconds.');
    checkMiddleware('RrmqModule', middleware);
    warnAboutOldNest();
    this.#options = { ensureTopics, consume, relay, shutdownTimeoutMs };
    this.#middleware = middleware;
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
    const methods = findMethods(this.#discovery);
    for (const { topic } of methods) this.#addTopic(topic);
    if (this.#options.consume !== false) checkHooks(methods);
    this.#plans = planConsumers(methods, this.#topics, this.#middleware, this.#shutdown);
    for (const { topic } of this.#plans) this.#groups.set(getTopicName(topic), new ConsumerGroup());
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
    for (const { topic, handler, options } of this.#plans)
      this.findConsumers(topic).add(this.client.topic(topic).consume(handler, options));
  }

  findConsumers(topic: TopicReference): ConsumerGroup {
    const name = getTopicName(topic);
    const group = this.#groups.get(name);
    if (group !== undefined) return group;
    throw new Error(
      this.#phase === 'created'
        ? 'The processors are not known yet. Call RrmqConsumers.get() in onModuleInit or later.'
        : `Topic ${JSON.stringify(name)} has no consumer, because no provider of this application has a @Processor() for it.`,
    );
  }

  async stop(): Promise<void> {
    this.#phase = 'stopped';
    const timeoutMs = this.#options.shutdownTimeoutMs;
    await Promise.all([...this.#groups.values()].map((group) => group.stop({ timeoutMs })));
    this.#shutdown.error(new Error('The application shut down before the hook finished.'));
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
