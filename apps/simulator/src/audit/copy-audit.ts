import {
  type DecodedMessage,
  type Subscribe,
  type Unsubscribe,
  subscriptionEtag,
} from '@rrmq/queue/internal';
import type { Coverage } from '../coverage.ts';
import { InvariantViolated } from '../report.ts';
import type { Step } from './rules.ts';
import type { Added, TopicAudit } from './topic-audit.ts';

/** Tracks subscriptions from their commands and checks that each topic receives the right fan-out copies. */
export class CopyAudit {
  #subscriptions: readonly Subscribe[] = [];
  readonly #topics: ReadonlyMap<string, TopicAudit>;
  readonly #coverage: Coverage;

  constructor(topics: ReadonlyMap<string, TopicAudit>, coverage: Coverage) {
    this.#topics = topics;
    this.#coverage = coverage;
  }

  subscribed(command: Subscribe, now: Step): void {
    const { topic, source } = command;
    this.#checkCondition(command);
    if (reachableFrom(this.#subscriptions, topic).has(source)) {
      throw new InvariantViolated(
        `entry ${now.index}: subscribing ${topic} to ${source} created a loop`,
      );
    }
    this.#subscriptions = [...this.#others(command), command];
  }

  unsubscribed(command: Unsubscribe): void {
    this.#checkCondition(command);
    this.#subscriptions = this.#others(command);
    this.#coverage.add('unsubscribed');
  }

  topicDeleted(name: string): void {
    const stays = ({ topic, source }: Subscribe) => topic !== name && source !== name;
    this.#subscriptions = this.#subscriptions.filter(stays);
  }

  /** Fans out a new message. Every topic reachable through subscriptions with matching filters must get exactly one copy. */
  fanOut(origin: TopicAudit, { message, tracked }: Added, now: Step): void {
    const matching = this.#subscriptions.filter((each) => matchesFilter(message, each));
    const reached = reachableFrom(matching, origin.name);
    const used = matching.filter(({ source }) => reached.has(source));
    const candidates = this.#subscriptions.filter(({ source }) => reached.has(source));
    if (used.length < candidates.length) this.#coverage.add('copy-filtered-out');
    for (const name of reached) {
      const topic = this.#topics.get(name);
      if (topic === undefined) continue;
      const routes = used.filter((each) => each.topic === name);
      const own = topic === origin ? tracked : this.#copy(topic, { message, routes, origin }, now);
      const wasCopied = used.some(({ source }) => source === name);
      if (!wasCopied || topic.settings.onCopied !== 'remove') continue;
      topic.removedAfterFanOut(own);
      this.#coverage.add('removed-on-copy');
    }
  }

  #copy(topic: TopicAudit, { message, routes, origin }: Arrival, now: Step): Added['tracked'] {
    const { tracked } = topic.addNext({ ...message, dedupId: undefined }, now);
    this.#coverage.add('copied');
    if (routes.length > 1) this.#coverage.add('copied-once-of-two-ways');
    if (routes.every(({ source }) => source !== origin.name)) this.#coverage.add('copy-of-a-copy');
    const found = now.view.message(topic.name, tracked.sequence);
    // The copy may have been removed after fan-out, or dropped by a later schedule run in the same entry.
    if (found === undefined) return tracked;
    const which = `entry ${now.index}, ${topic.name}: copy ${tracked.sequence}`;
    if (!found.message.body.equals(message.body)) {
      throw new InvariantViolated(`${which} has a different body than the original message`);
    }
    if (found.history.length === 0) return tracked;
    if (routes.every(({ whenFull }) => whenFull === 'refuse')) {
      throw new InvariantViolated(
        `${which} was dead-lettered, but the publish should have been rejected`,
      );
    }
    tracked.end = 'rejected';
    this.#coverage.add('copy-dead-lettered');
    return tracked;
  }

  /** Checks that a successful change found the ETag that it expected. */
  #checkCondition({ topic, source, expected }: Subscribe | Unsubscribe): void {
    const known = this.#subscriptions.find(
      (each) => each.topic === topic && each.source === source,
    );
    if (expected === undefined || expected.etag === (known && subscriptionEtag(known))) return;
    throw new InvariantViolated(
      `the subscription of ${topic} to ${source} was changed although it had another ETag`,
    );
  }

  #others({ topic, source }: Subscribe | Unsubscribe): Subscribe[] {
    return this.#subscriptions.filter((each) => each.topic !== topic || each.source !== source);
  }
}

interface Arrival {
  readonly message: DecodedMessage;
  readonly origin: TopicAudit;
  /** The subscriptions through which the message can reach the topic. */
  readonly routes: readonly Subscribe[];
}

function matchesFilter({ attributes }: DecodedMessage, { filter }: Subscribe): boolean {
  const given = new Map(attributes);
  return filter.every(({ name, values }) => values.some((value) => value === given.get(name)));
}

/** Returns all topics reachable from `from` through the given subscriptions, including `from` itself. */
function reachableFrom(subscriptions: readonly Subscribe[], from: string): Set<string> {
  const reached = new Set([from]);
  for (const name of reached) {
    for (const { source, topic } of subscriptions) if (source === name) reached.add(topic);
  }
  return reached;
}
