import type { PeekedBody, TopicBody } from '@rrmq/contract/internal';
import { read, topicPath } from '../api.ts';
import { may } from '../session.ts';

/** Returns the topics to which `deadLetterTo` moves the failed jobs of a topic or of its subscriptions. */
export function listDeadLetterTopics(
  { settings }: TopicBody,
  sources: readonly { readonly deadLetterTo?: string }[] = [],
): string[] {
  const names = [settings.deadLetterTo?.topic, ...sources.map((each) => each.deadLetterTo)];
  return [...new Set(names)].filter((each) => each !== undefined);
}

export async function fetchDeadLetterTopics(
  topic: TopicBody,
  signal: AbortSignal,
): Promise<string[]> {
  const path = `${topicPath(topic.name)}/subscriptions`;
  const { sources } = await read<'listSubscriptions'>(path, { signal });
  return listDeadLetterTopics(topic, sources);
}

/** Returns the topic that a job failed in, if `deadLetterTo` has moved it to `holder` and no consumer has taken it. */
export function findOrigin(
  { state, origin }: Pick<PeekedBody, 'state' | 'origin'>,
  holder: string,
): string | undefined {
  const isMoved = origin !== undefined && !origin.copy && origin.topic !== holder;
  return isMoved && state === 'ready' ? origin.topic : undefined;
}

/** Returns whether the user can redrive single jobs of `source` out of `holder`. The settings must still link the two. */
export async function canRedriveFrom(
  holder: string,
  source: string,
  signal: AbortSignal,
): Promise<boolean> {
  if (!may('control', source) || !may('control', holder)) return false;
  const topic = await read<'getTopic'>(topicPath(source), { signal });
  return (await fetchDeadLetterTopics(topic, signal)).includes(holder);
}
