import type { NewMessage, QueueView } from '@rrmq/queue';
import type { ChangeMessage, PlainCommand } from '@rrmq/queue/internal';
import { maybePick, pick } from '../random.ts';
import { type Client, requireResult } from './client.ts';
import { COLORS, KEYS, WORKFLOW_TOPICS, bodyOf } from './workflow-topics.ts';

/** Maximum delay between requests. */
const THINK_MS = 250;

/** Fraction of requests that change a message. */
const CHANGE_CHANCE = 0.45;

/**
 * Number of oldest messages in a topic that the client considers when it picks one to edit. The oldest messages have
 * usually been flushed to the store.
 */
const OLDEST_CANDIDATES = 6;

const EXPECTED_ERRORS = [
  'duplicate-of-dead-letter',
  'unknown-topic',
  'paused',
  'topic-full',
  'message-too-large',
  'unknown-message',
  'not-waiting',
] as const;

/** A client that publishes messages with keys and attributes. It also edits queued messages, including fan-out copies. */
export class MessageEditor {
  readonly #client: Client;
  #written = 0;
  /** The message that this client changed most recently. */
  #last: Pick<ChangeMessage, 'topic' | 'topicNumber' | 'sequence'> | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  start(): void {
    this.#client.later(() => this.#next(), THINK_MS);
  }

  #next(): void {
    const client = this.#client;
    if (!client.startCall()) return;
    const view = client.random.chance(CHANGE_CHANCE) ? client.target()?.machine : undefined;
    const command = (view && this.#maybeChange(view)) ?? this.#publish();
    client.retry(client.random.chance(0.5) ? client.once(command) : command, (result) => {
      requireResult(command.kind, result, EXPECTED_ERRORS);
      client.log(command.topic, `${command.kind}: ${result.ok ? 'done' : result.code}`);
      this.start();
    });
  }

  #publish(): PlainCommand & { kind: 'publish' } {
    const { random } = this.#client;
    const topic = random.chance(0.6) ? WORKFLOW_TOPICS[0] : pick(random, WORKFLOW_TOPICS);
    // Sometimes publish messages that have only a body, because the queue stores such messages together as a batch.
    const isBodyOnly = random.chance(0.2);
    const messages = Array.from({ length: random.between(1, 3) }, () =>
      isBodyOnly ? this.#content(0.1) : this.#message(),
    );
    return { kind: 'publish', topic, producer: undefined, messages };
  }

  #content(largeShare: number) {
    const { name, random } = this.#client;
    this.#written += 1;
    return { contentType: '', body: bodyOf(random, `${name}-${this.#written}`, largeShare) };
  }

  #message(): NewMessage {
    const { random } = this.#client;
    return {
      ...this.#content(0.1),
      ...(random.chance(0.8) && { key: pick(random, random.chance(0.4) ? ['ann'] : KEYS) }),
      ...(random.chance(0.7) && { attributes: [['color', pick(random, COLORS)]] }),
      ...(random.chance(0.15) && { priority: random.between(3, 6) }),
      ...(random.chance(0.15) && { delayMs: random.between(1, 2_000) }),
      ...(random.chance(0.1) && { ttlMs: random.between(500, 4_000) }),
      ...(random.chance(0.1) && { dedupId: `id-${random.between(1, 3)}` }),
    };
  }

  #maybeChange(view: QueueView): ChangeMessage | undefined {
    const { random } = this.#client;
    if (random.chance(0.75)) this.#last = this.#maybeFind(view);
    if (this.#last === undefined) return undefined;
    // The time is 0 on a node that has not applied any entry yet.
    const deliverAt = Math.max(0, view.time - view.aheadMs + random.between(-500, 2_000));
    const timing = random.pick([{ delayMs: 0 }, { delayMs: 900 }, { deliverAt }]);
    return {
      kind: 'change-message',
      ...this.#last,
      ...(random.chance(0.7) && { content: this.#content(0.4) }),
      ...(random.chance(0.3) && { priority: random.between(3, 6) }),
      ...(random.chance(0.4) && timing),
      ...(random.chance(0.2) && { ttlMs: random.pick([0, 700, 4_000]) }),
      ...(random.chance(0.3) && { attributes: [['color', pick(random, COLORS)]] }),
    };
  }

  #maybeFind(view: QueueView) {
    const { random } = this.#client;
    const topic = pick(random, WORKFLOW_TOPICS);
    const state = random.pick(['ready', 'ready', 'delayed', 'all'] as const);
    const page = view.peek(topic, { state, after: 0, limit: OLDEST_CANDIDATES });
    const sequence = maybePick(random, page?.messages ?? [])?.message.sequence;
    const topicNumber = view.topic(topic)?.number;
    if (sequence === undefined || topicNumber === undefined) return undefined;
    return { topic, topicNumber, sequence };
  }
}
