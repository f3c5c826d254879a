import type { TopicBody } from '@rrmq/contract/internal';
import { read, topicPath } from '../api.ts';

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
