import type { HandlerConsumer, StopOptions } from '@rrmq/client';
import type { TopicReference } from './decorators.ts';

/** Controls the processors of one topic in this process. */
export type ConsumerControl = Pick<
  HandlerConsumer,
  'isPaused' | 'pause' | 'resume' | 'setConcurrency'
>;

/** Gives access to the consumers of the application's processors. Any module can inject it. */
export class RrmqConsumers {
  readonly #find: (topic: TopicReference) => ConsumerControl;

  constructor(find: (topic: TopicReference) => ConsumerControl) {
    this.#find = find;
  }

  /**
   * Returns the controls of a topic's consumer. A change during the startup applies from the first job. With
   * `consume: false`, the controls have no effect.
   *
   * Each unnamed processor has its own consumer, and a call applies to all those of the topic. If there are several, do not
   * await `pause()` in a handler, because their handlers could wait for each other.
   * @throws {Error} before `onModuleInit`, or if the application has no processor for the topic.
   */
  get(topic: TopicReference): ConsumerControl {
    return this.#find(topic);
  }
}

/** The consumers of one topic. The group exists before they start, and passes on the changes made until then. */
export class ConsumerGroup implements ConsumerControl {
  readonly #consumers: HandlerConsumer[] = [];
  #isPaused = false;
  #concurrency: number | undefined;

  get isPaused(): boolean {
    return this.#isPaused;
  }

  add(consumer: HandlerConsumer): void {
    this.#consumers.push(consumer);
    if (this.#isPaused) void consumer.pause();
    if (this.#concurrency !== undefined) consumer.setConcurrency(this.#concurrency);
  }

  async pause(): Promise<void> {
    this.#isPaused = true;
    await Promise.all(this.#consumers.map((consumer) => consumer.pause()));
  }

  resume(): void {
    this.#isPaused = false;
    for (const consumer of this.#consumers) consumer.resume();
  }

  setConcurrency(concurrency: number): void {
    for (const consumer of this.#consumers) consumer.setConcurrency(concurrency);
    this.#concurrency = concurrency;
  }

  /** Never rejects, because a consumer that has failed must not prevent the rest of the application's shutdown. */
  async stop(options: StopOptions): Promise<void> {
    await Promise.allSettled(this.#consumers.map((consumer) => consumer.stop(options)));
  }
}
