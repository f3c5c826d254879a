// Reads the subscriptions that a publish passes through. The queue's state machine makes the copies.
import { PROBLEM_MEDIA_TYPE, type Problem, problemOf } from '@rrmq/contract';
import {
  type AttributeFilter,
  type NewMessage,
  PatternMatcher,
  type QueueView,
  type Subscription,
  attributeNamesIn,
} from '@rrmq/queue';
import { quote } from '../../error-text.ts';
import { type ErrorReply, RETRY_SOON, type Reply, headOf, invalidBody } from '../../reply.ts';

/** Returns the direct and indirect subscriptions to a topic, nearest first. */
function subscriptionsTo(queue: QueueView, source: string): Subscription[] {
  const edges: Subscription[] = [];
  const topics = new Set([source]);
  for (const topic of topics) {
    for (const edge of queue.subscriptions(topic)?.subscribers ?? []) {
      edges.push(edge);
      topics.add(edge.topic);
    }
  }
  return edges;
}

/** Returns the attribute names that decide which subscribers get a message published to `topic`. */
export function filteredNames(queue: QueueView, topic: string): Set<string> {
  return new Set(
    subscriptionsTo(queue, topic).flatMap(({ filter, match }) => [
      ...filter.map(({ name }) => name),
      ...(match ? attributeNamesIn(match) : []),
    ]),
  );
}

/** Returns the positions of the messages that would be copied to `subscriber`. */
function positionsReaching(queue: QueueView, { topic, messages }: Publish, subscriber: string) {
  const edges = subscriptionsTo(queue, topic);
  const patterns = new PatternMatcher(queue);
  const known = new Map([[topic, [...messages.keys()]]]);
  // The recursion ends because subscriptions cannot form a cycle.
  const reaching = (target: string): number[] => {
    let positions = known.get(target);
    if (positions !== undefined) return positions;
    const copied = edges
      .filter((edge) => edge.topic === target)
      .flatMap(({ source, filter, match }) =>
        reaching(source).filter(
          (position) =>
            matches(filter, messages[position]) &&
            patterns.select(messages.slice(position, position + 1), match).length > 0,
        ),
      );
    positions = [...new Set(copied)].toSorted((a, b) => a - b);
    known.set(target, positions);
    return positions;
  };
  return reaching(subscriber);
}

const matches = (filter: AttributeFilter, message: NewMessage | undefined): boolean =>
  filter.every(({ name, values }) =>
    message?.attributes?.some(([given, value]) => given === name && values.includes(value)),
  );

interface Publish {
  readonly topic: string;
  readonly messages: readonly NewMessage[];
}

/**
 * Adds the subscriber that rejected a publish to the error, along with the positions of the messages that are routed to
 * that subscriber. A client that batches unrelated messages can then resend the others at once.
 */
export function withBlocked(
  error: ErrorReply,
  queue: QueueView,
  publish: Publish,
  subscriber: string,
): Reply {
  const blocked = positionsReaching(queue, publish, subscriber);
  const problem: Problem = { ...problemOf(error.code, error.detail), subscriber, blocked };
  const body = JSON.stringify(problem);
  const retry = error.status === 429 ? RETRY_SOON : [];
  return { status: error.status, head: headOf(PROBLEM_MEDIA_TYPE, body, retry), body };
}

/** Returns an error if a message asks for a replacement, which could not reach the copies in the topic's subscribers. */
export function checkReplacements(
  queue: QueueView,
  topic: string,
  messages: readonly NewMessage[],
): ErrorReply | undefined {
  if (messages.every(({ job }) => job?.onDuplicate === undefined)) return undefined;
  if ((queue.subscriptions(topic)?.subscribers.length ?? 0) === 0) return undefined;
  return invalidBody(
    `onDuplicate cannot be "replace", because topic ${quote(topic)} has subscribers, whose copies cannot be replaced. Publish to each subscriber directly, or omit onDuplicate.`,
  );
}
