import { SUBSCRIPTIONS_MAX } from '../limits.ts';
import { type QueueRefusal, type QueueResult, refused } from '../results/result.ts';
import { type Conditional, conditionalFeature, expectedField } from '../settings/etags.ts';
import {
  type AttributeFilter,
  FILTER,
  OPTION_FIELDS,
  type Subscriber,
  type SubscriptionOptions,
  WHEN_FULL,
  type WhenFull,
  findReachable,
  subscriptionEtag,
  subscriptionFeature,
} from '../settings/subscribers.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import { recordUse } from '../versions.ts';
import type { Subscription, SubscriptionsView } from '../views/queue-view.ts';
import { defineCommand } from './definition.ts';

/** Copies future messages of `source` into `topic`. Replaces any existing subscription between the two topics. */
export interface Subscribe extends Conditional, SubscriptionOptions {
  readonly kind: 'subscribe';
  readonly topic: string;
  readonly source: string;
  readonly filter: AttributeFilter;
  readonly whenFull: WhenFull;
}

export const SUBSCRIBE = defineCommand<Subscribe>({
  kind: 'subscribe',
  number: 23,
  feature: (command) => conditionalFeature(command, subscriptionFeature(command)),
  effect: 'grows',
  fields: {
    topic: TOPIC_NAME,
    source: TOPIC_NAME,
    filter: FILTER,
    whenFull: WHEN_FULL,
    expected: expectedField(1),
    ...OPTION_FIELDS,
  },
  isValid: ({ topic, source, whenFull, deadLetterTo }) =>
    deadLetterTo === undefined ||
    (whenFull === 'dead-letter' && deadLetterTo !== topic && deadLetterTo !== source),
  apply: subscribe,
});

export interface Unsubscribe extends Conditional {
  readonly kind: 'unsubscribe';
  readonly topic: string;
  readonly source: string;
}

export const UNSUBSCRIBE = defineCommand<Unsubscribe>({
  kind: 'unsubscribe',
  number: 24,
  feature: (command) => conditionalFeature(command, 'subscriptions'),
  effect: 'shrinks',
  fields: { topic: TOPIC_NAME, source: TOPIC_NAME, expected: expectedField(1) },
  apply(state, command) {
    const name = command.topic;
    const known = state.topics.get(command.source)?.subscribers.find(({ topic }) => topic === name);
    if (known === undefined && !state.topics.has(name)) return refused('unknown-topic');
    if (known === undefined) return refused('unknown-subscription');
    if (!isExpected(known, command)) return refused('version-mismatch');
    unlink(state, name, command.source);
    return changed(false);
  },
});

const isExpected = (known: Subscriber | undefined, { expected }: Conditional): boolean =>
  expected === undefined || expected.etag === (known && subscriptionEtag(known));

const changed = (created: boolean): QueueResult => ({ ok: true, kind: 'changed', created });

function subscribe(state: QueueState, command: Subscribe): QueueResult {
  const name = command.topic;
  if (!command.keepIfMissing && !state.topics.has(name)) return refused('unknown-topic');
  const source = state.topics.get(command.source);
  if (source === undefined) return refused('unknown-source');
  const { subscribers } = source;
  const known = subscribers.find(({ topic }) => topic === name);
  if (!isExpected(known, command)) return refused('version-mismatch');
  const refusal = known === undefined ? checkNewSubscription(state, name, source.name) : undefined;
  if (refusal !== undefined) return refused(refusal);
  const { kind: _kind, source: _source, expected: _expected, ...definition } = command;
  const subscriber = { ...definition, copied: known?.copied ?? 0 };
  source.subscribers =
    known === undefined
      ? [...subscribers, subscriber]
      : subscribers.map((each) => (each === known ? subscriber : each));
  state.sources.add(name, source.name);
  recordUse(state, 'subscriptions');
  state.dirty.touched(source);
  return changed(known === undefined);
}

/**
 * Returns an error code if a new subscription would create a cycle or connect too many topics. Limiting direct and
 * indirect subscriptions keeps both publishing and this check cheap.
 */
function checkNewSubscription(
  state: QueueState,
  topic: string,
  source: string,
): QueueRefusal | undefined {
  const receivers = (from: string) => receiversOf(state, from);
  const upstreamOf = (to: string) => findReachable(to, (each) => state.sources.of(each));
  const [below, above] = [receivers(topic), upstreamOf(source)];
  if (below.has(source)) return 'subscription-loop';
  const areTooMany = (some: Set<string>, more: Set<string>) =>
    new Set([...some, ...more]).size - 1 > SUBSCRIPTIONS_MAX;
  const isTooWide =
    [...above].some((each) => areTooMany(receivers(each), below)) ||
    [...below].some((each) => areTooMany(upstreamOf(each), above));
  return isTooWide ? 'too-many-subscriptions' : undefined;
}

/** Returns `source` and all its direct and indirect subscribers. */
export const receiversOf = ({ topics }: QueueState, source: string): Set<string> =>
  findReachable(source, (each) => topics.get(each)?.subscribers.map(({ topic }) => topic) ?? []);

/** Removes a subscription if it exists. */
function unlink(state: QueueState, topic: string, sourceName: string): void {
  const source = state.topics.get(sourceName);
  const others = source?.subscribers.filter((each) => each.topic !== topic) ?? [];
  if (source === undefined || others.length === source.subscribers.length) return;
  source.subscribers = others;
  state.sources.delete(topic, sourceName);
  state.dirty.touched(source);
}

/** Removes all subscriptions to and from a deleted topic, except its own subscriptions with `keepIfMissing`. */
export function endSubscriptions(state: QueueState, { name, subscribers }: Topic): void {
  for (const source of state.sources.of(name)) {
    const known = state.topics.get(source)?.subscribers.find(({ topic }) => topic === name);
    if (!known?.keepIfMissing) unlink(state, name, source);
  }
  for (const { topic } of subscribers) state.sources.delete(topic, name);
}

export function subscriptionsOf(state: QueueState, topic: Topic): SubscriptionsView {
  const to = ({ name: source, subscribers }: Topic): Subscription[] =>
    subscribers.map((each) => ({ ...each, source }));
  const sources = [...state.sources.of(topic.name)]
    .flatMap((name) => state.topics.get(name) ?? [])
    .toSorted((a, b) => a.number - b.number);
  return {
    sources: sources.flatMap(to).filter((each) => each.topic === topic.name),
    subscribers: to(topic),
  };
}
