// A topic that only forwards jobs accepts every publish, and discards the jobs that no subscriber takes.
import type { SubscriptionBody, SubscriptionsBody, TopicBody } from '@rrmq/contract/internal';
import { call, topicPath } from '../api.ts';
import { may } from '../session.ts';

const takesAll = ({ filter, match }: SubscriptionBody): boolean =>
  match === undefined && Object.keys(filter).length === 0;

/** Returns a warning if the topic discards new jobs when it has these settings. */
export async function findDiscards(
  { name, settings }: Pick<TopicBody, 'name' | 'settings'>,
  signal?: AbortSignal,
): Promise<string | undefined> {
  if (settings.onCopied !== 'remove-all') return undefined;
  const path = `${topicPath(name)}/subscriptions`;
  return describeDiscards(name, await call<'listSubscriptions'>(path, signal && { signal }));
}

/** Describes the jobs that a forwarding topic discards. Returns `undefined` if there are none. */
export function describeDiscards(
  topic: string,
  { subscribers, incomplete }: Pick<SubscriptionsBody, 'subscribers' | 'incomplete'>,
): string | undefined {
  if (subscribers.some(takesAll)) return undefined;
  // Only a token that may manage the topic learns whether some subscribers are hidden from it.
  const hasNone = subscribers.length === 0 && incomplete !== true && may('manage', topic);
  return hasNone
    ? 'This topic has no subscribers, so “Remove every job” permanently discards every new job.'
    : 'With “Remove every job”, this topic permanently discards every new job that no subscriber takes.';
}
