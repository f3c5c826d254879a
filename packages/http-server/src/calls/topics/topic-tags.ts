// Converts tags between their JSON form and their stored form. The tags of the SQS API are invisible under `/v1`.
import { type PutTopicBody, RESERVED_TAG_PREFIX } from '@rrmq/contract';
import { TAGS_BYTES_MAX, TAGS_MAX, type Tag, type TopicSettings } from '@rrmq/queue';
import { type ErrorReply, invalidBody } from '../../reply.ts';

const isReserved = ({ name }: Tag): boolean => name.startsWith(RESERVED_TAG_PREFIX);

export function tagsBody({ tags = [] }: TopicSettings): { tags?: Record<string, string> } {
  const pairs = tags.filter((tag) => !isReserved(tag)).map(({ name, value }) => [name, value]);
  return pairs.length === 0 ? {} : { tags: Object.fromEntries(pairs) as Record<string, string> };
}

/** Returns the tags of a request, together with the reserved tags of the settings that the request replaces. */
export function tagsOf(
  body: PutTopicBody,
  before: TopicSettings | undefined,
): Pick<TopicSettings, 'tags'> | ErrorReply {
  const own = Object.entries(body.tags ?? {}).map(([name, value]) => ({ name, value }));
  const reserved = before?.tags?.filter(isReserved) ?? [];
  const tags = [...own, ...reserved].toSorted((a, b) => (a.name < b.name ? -1 : 1));
  if (tags.length <= TAGS_MAX && bytesOf(tags) <= TAGS_BYTES_MAX)
    return tags.length === 0 ? {} : { tags };
  const note = reserved.length === 0 ? '' : ' The SQS API uses the rest of the limit.';
  return invalidBody(
    `tags must have at most ${TAGS_MAX - reserved.length} entries and ${TAGS_BYTES_MAX - bytesOf(reserved)} bytes of names and values.${note}`,
  );
}

const bytesOf = (tags: readonly Tag[]): number =>
  tags.reduce((sum, { name, value }) => sum + Buffer.byteLength(name + value), 0);
