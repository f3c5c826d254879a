// Reads and updates the tags of a topic, which also hold the attributes that have no native setting.
import type { TopicSettings, TopicView } from '@rrmq/queue';
import { TAGS_BYTES_MAX, TAGS_MAX } from '@rrmq/queue/internal';
import type { Context } from '../context.ts';
import { invalid } from '../messages/validation.ts';
import { currentQueue } from './queue-lookup.ts';

export const tagOf = ({ tags }: TopicSettings, name: string): string | undefined =>
  tags?.find((tag) => tag.name === name)?.value;

/** Returns settings with some tags replaced. The value `undefined` removes a tag. */
export function withTags(
  { tags: before = [], ...settings }: TopicSettings,
  changes: Iterable<readonly [name: string, value: string | undefined]>,
): TopicSettings {
  const all = new Map([...before.map(({ name, value }) => [name, value] as const), ...changes]);
  const tags = [...all]
    .flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }]))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const bytes = tags.reduce((sum, { name, value }) => sum + Buffer.byteLength(name + value), 0);
  if (tags.length > TAGS_MAX || bytes > TAGS_BYTES_MAX) {
    throw invalid(
      `Tags and policies are limited to ${TAGS_MAX} entries and ${TAGS_BYTES_MAX} bytes in total.`,
    );
  }
  return tags.length === 0 ? settings : { ...settings, tags };
}

const ATTRIBUTE_PREFIX = 'aws:sqs:';

/** Returns the value of an attribute that is stored in a tag, or `undefined` if the attribute has its default value. */
export const storedValue = (settings: TopicSettings, name: string): string | undefined =>
  tagOf(settings, ATTRIBUTE_PREFIX + name);

export const withStored = (settings: TopicSettings, name: string, value?: string): TopicSettings =>
  withTags(settings, [[ATTRIBUTE_PREFIX + name, value]]);

/** Replaces a topic's settings. After a concurrent change, `change` runs again until the request times out. */
export async function updateSettings(
  context: Context,
  name: string,
  change: (topic: TopicView) => TopicSettings,
): Promise<void> {
  for (;;) {
    const topic = await currentQueue(context, name);
    const expected = { number: topic.number, version: topic.version };
    const command = {
      kind: 'update-topic',
      topic: name,
      settings: change(topic),
      expected,
    } as const;
    const { result } = await context.propose(command);
    if (result.ok) return;
    if (result.code !== 'version-mismatch') throw context.errorOf(result, command);
  }
}
