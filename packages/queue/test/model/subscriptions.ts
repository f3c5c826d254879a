import type { Subscribe, Unsubscribe } from '../../src/commands/subscribe.ts';
import { SUBSCRIPTIONS_MAX } from '../../src/limits.ts';
import type { NewMessage } from '../../src/message/message.ts';
import { type QueueResult, refused } from '../../src/results/result.ts';
import type { Conditional } from '../../src/settings/etags.ts';
import { subscriptionEtag } from '../../src/settings/subscribers.ts';
import type { Subscription, SubscriptionsView } from '../../src/views/queue-view.ts';
import { matchesPatterns } from './patterns.ts';
import type { ReferenceState } from './state.ts';

export const exists = ({ topics }: ReferenceState, topic: string): boolean =>
  topics.some(({ name }) => name === topic);

const hasOtherEtag = (known: Subscription | undefined, { expected }: Conditional): boolean =>
  expected !== undefined && expected.etag !== (known && subscriptionEtag(known));

export function subscribe(state: ReferenceState, command: Subscribe): QueueResult {
  const { kind: _kind, expected: _expected, ...definition } = command;
  const { topic, source } = command;
  if (!command.keepIfMissing && !exists(state, topic)) return refused('unknown-topic');
  if (!exists(state, source)) return refused('unknown-source');
  const known = state.subscriptions.find((each) => each.topic === topic && each.source === source);
  if (hasOtherEtag(known, command)) return refused('version-mismatch');
  const wanted = { ...definition, copied: known?.copied ?? 0 };
  const all = state.subscriptions.map((each) => (each === known ? wanted : each));
  if (known === undefined) all.push(wanted);
  const names = new Set(all.flatMap((each) => [each.source, each.topic]));
  const reaches = [...names].map((name) => ({ name, reach: findReachable(all, name) }));
  if (reaches.some(({ name, reach }) => reach.has(name))) return refused('subscription-loop');
  const widths = reaches.flatMap(({ name, reach }) => [
    reach.size,
    reaches.filter((other) => other.reach.has(name)).length,
  ]);
  if (Math.max(...widths) > SUBSCRIPTIONS_MAX) return refused('too-many-subscriptions');
  state.subscriptions = all;
  if (known === undefined)
    state.topics.find(({ name }) => name === source)?.servedSubscribers.delete(topic);
  return { ok: true, kind: 'changed', created: known === undefined };
}

/** Returns all direct and indirect subscribers of `source`. */
export function findReachable(all: readonly Subscription[], source: string): Set<string> {
  const below = (from: string) => all.filter((each) => each.source === from);
  const found = new Set(below(source).map(({ topic }) => topic));
  for (const each of found) for (const { topic } of below(each)) found.add(topic);
  return found;
}

export function unsubscribe(state: ReferenceState, command: Unsubscribe): QueueResult {
  const { topic, source } = command;
  const known = state.subscriptions.find((each) => each.topic === topic && each.source === source);
  if (known === undefined)
    return refused(exists(state, topic) ? 'unknown-subscription' : 'unknown-topic');
  if (hasOtherEtag(known, command)) return refused('version-mismatch');
  state.subscriptions = state.subscriptions.filter((each) => each !== known);
  return { ok: true, kind: 'changed', created: false };
}

export const subscriptionsOf = (
  { topics, subscriptions }: ReferenceState,
  name: string,
): SubscriptionsView => ({
  sources: topics.flatMap((from) =>
    subscriptions.filter(({ topic, source }) => topic === name && source === from.name),
  ),
  subscribers: subscriptions.filter(({ source }) => source === name),
});

/**
 * The arrival of a message in a topic. `by` is the subscription that copied the message there, or `undefined` if the
 * message was published directly to the topic.
 */
export interface Arrival {
  readonly topic: string;
  /** Position of the message in its publish command. */
  readonly position: number;
  readonly by: Subscription | undefined;
}

export const passes = (
  state: ReferenceState,
  { filter, match }: Subscription,
  message: NewMessage,
): boolean =>
  (match === undefined || matchesPatterns(state, match, message)) &&
  filter.every(({ name, values }) =>
    values.some((value) =>
      message.attributes?.some((pair) => pair[0] === name && pair[1] === value),
    ),
  );

/** Returns the fan-out of a publish in breadth-first order. Each message reaches each existing topic at most once. */
export function arrivalsOf(
  state: ReferenceState,
  source: string,
  messages: readonly NewMessage[],
): Arrival[] {
  const waves: Arrival[][] = [
    messages.map((_, position) => ({ topic: source, position, by: undefined })),
  ];
  const seen = new Set<string>();
  for (const wave of waves) {
    for (const by of state.subscriptions.filter((each) => each.source === wave[0]?.topic)) {
      const { topic } = by;
      const isMissing = !exists(state, topic);
      if (isMissing && by.deadLetterTo === undefined) continue;
      const next = wave
        .filter(({ position }) => messages[position]?.recovery?.isOwnTopic !== true)
        .filter(({ position }) => isMissing || !seen.has(`${position} ${topic}`))
        .filter(({ position }) =>
          messages.slice(position, position + 1).some((m) => passes(state, by, m)),
        )
        .map(({ position }) => ({ topic, position, by }));
      for (const { position } of next) seen.add(`${position} ${topic}`);
      if (next.length > 0) waves.push(next);
    }
  }
  return waves.flat();
}
