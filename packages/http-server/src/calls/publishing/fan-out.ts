// Reads the subscriptions that a publish passes through. The queue's state machine makes the copies.
import type { Message, NewMessage, QueueView } from '@rrmq/queue';
import {
  type AttributeFilter,
  PatternMatcher,
  type Subscription,
  attributeNamesIn,
  isForwarded,
} from '@rrmq/queue/internal';
import type { ServingNode } from '../../node/serving-node.ts';
import { quote } from '../../replies/error-text.ts';
import { type ErrorReply, type Reply, invalidField } from '../../replies/reply.ts';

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
  const known = new Map([
    [topic, [...messages.keys()].filter((at) => isForwarded(messages[at] ?? {}))],
  ]);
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

/** A new or a stored message. */
type Content = NewMessage | Message;

const matches = (filter: AttributeFilter, message: Content | undefined): boolean =>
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
  return error.withFields({ subscriber, blocked: positionsReaching(queue, publish, subscriber) });
}

/** Returns an error if a message has an option for unique jobs that cannot work with the subscribers of its topic. */
export function checkUniqueJobs(
  node: ServingNode,
  topic: string,
  messages: readonly NewMessage[],
): ErrorReply | undefined {
  if (messages.every(({ job }) => job?.dedupUntil === undefined)) return undefined;
  const { queue } = node;
  const subscriptions = queue.subscriptions(topic)?.subscribers ?? [];
  if (subscriptions.length === 0) return undefined;
  if (messages.some(({ job }) => job?.onDuplicate !== undefined))
    return invalidField(
      'onDuplicate',
      `cannot be "replace", because topic ${quote(topic)} has subscribers, whose copies cannot be replaced. Publish to each subscriber directly, or omit onDuplicate, dedupUntil and dedupId.`,
    );
  const unique = messages.filter((each) => each.job?.dedupUntil !== undefined && isForwarded(each));
  if (unique.length === 0) return undefined;
  const patterns = new PatternMatcher(queue);
  const copiesAny = ({ filter, match, topic: name }: Subscription, all: readonly Content[]) => {
    const passing = all.filter((message) => matches(filter, message));
    return queue.has(name) && patterns.select(passing, match).length > 0;
  };
  const onCopied = queue.topic(topic)?.settings.onCopied;
  const isRemoved =
    onCopied === 'remove-all' ||
    (onCopied === 'remove' && subscriptions.some((each) => copiesAny(each, unique)));
  if (isRemoved)
    return invalidField(
      'dedupUntil',
      `has no effect in topic ${quote(topic)}, because onCopied removes each job at once and the subscribers' copies have no dedupId. ${UNIQUE_ADVICE}`,
    );
  if (queue.stats(topic)?.delivered !== 0 || node.workers.hasWorker(topic)) return undefined;
  // Without a consumer, the first job with an ID never ends. Dropping a duplicate is right only while the copies wait too.
  const duplicates = unique.flatMap((message) => {
    const id = queue.jobs.idOf(topic, message.dedupId ?? '');
    const found = id && queue.jobs.find(id);
    const isWaiting = found?.topic === topic && found.peeked.state === 'ready';
    return isWaiting ? { message, holder: found.peeked.message } : [];
  });
  if (duplicates.length === 0) return undefined;
  const missed = subscriptions.find((each) => {
    const hasWaitingCopies = each.copied > 0 && queue.stats(each.topic)?.delivered === 0;
    const { oldestPublishedAt = Infinity } = queue.activity(each.topic, queue.time) ?? {};
    return duplicates.some(({ message, holder }) => {
      const mayHaveCopy =
        hasWaitingCopies && oldestPublishedAt <= holder.publishedAt && copiesAny(each, [holder]);
      return !mayHaveCopy && copiesAny(each, [message]);
    });
  });
  return (
    missed &&
    invalidField(
      'dedupUntil',
      `would keep this job from subscriber ${quote(missed.topic)}, because an earlier job with the same dedupId is waiting in topic ${quote(topic)}, which has never had a consumer. ${UNIQUE_ADVICE} If topic ${quote(topic)} has its own worker, start that worker.`,
    )
  );
}

const UNIQUE_ADVICE =
  'Publish the unique job to each subscriber directly, or omit both dedupUntil and dedupId.';
