import type { TopicBody } from '@rrmq/contract/internal';
import { read, topicPath } from '../api.ts';

/** Returns the topics to which `deadLetterTo` moves the failed jobs of a topic or of its subscriptions. */
export async function fetchDeadLetterTopics(
  { name, settings }: TopicBody,
  signal: AbortSignal,
): Promise<string[]> {
  const path = `${topicPath(name)}/subscriptions`;
  const { sources } = await read<'listSubscriptions'>(path, { signal });
  const names = [settings.deadLetterTo?.topic, ...sources.map((each) => each.deadLetterTo)];
  return [...new Set(names)].filter((each) => each !== undefined);
}
