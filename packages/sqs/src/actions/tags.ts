import type { TopicSettings } from '@rrmq/queue';
import { type Action, action, actionWithoutResult } from '../action.ts';
import { sqsErrors } from '../errors.ts';
import { FORBIDDEN_CHARACTER } from '../messages/content.ts';
import { invalid } from '../messages/validation.ts';
import { type Shape, list, map, string } from '../protocol/shapes.ts';
import { currentQueue, queueName } from './queue-lookup.ts';
import { updateSettings, withTags } from './topic-tags.ts';

type Tags = ReadonlyMap<string, string>;

export const tagMap: Shape<Tags> = map(string, { flatName: 'Tag', key: 'Key', value: 'Value' });

export const USER_TAGS_MAX = 50;
const KEY_LENGTH_MAX = 128;
const VALUE_LENGTH_MAX = 256;

const isReserved = (key: string): boolean => /^aws:/i.test(key);

export const userTagsOf = ({ tags = [] }: TopicSettings): Tags =>
  new Map(tags.filter(({ name }) => !isReserved(name)).map(({ name, value }) => [name, value]));

function checkKey(key: string): void {
  if (key === '' || key.length > KEY_LENGTH_MAX)
    throw invalid(`Tag keys must be between 1 and ${KEY_LENGTH_MAX} characters in length.`);
  if (isReserved(key)) throw invalid('Tag keys must not start with the reserved prefix "aws:".');
}

/** Validates a user's tags, and returns the settings with those tags added. */
export function withUserTags(name: string, settings: TopicSettings, tags: Tags): TopicSettings {
  if (new Map([...userTagsOf(settings), ...tags]).size > USER_TAGS_MAX)
    throw invalid(`Too many tags added for queue ${name}.`);
  for (const [key, value] of tags) {
    checkKey(key);
    if (value.length > VALUE_LENGTH_MAX)
      throw invalid(`Tag values must be between 0 and ${VALUE_LENGTH_MAX} characters in length.`);
    if (FORBIDDEN_CHARACTER.test(`${key} ${value}`))
      throw invalid('Tag keys and values must not contain control characters.');
  }
  return withTags(settings, tags);
}

export const tagQueue: Action = actionWithoutResult({
  input: { QueueUrl: string, Tags: tagMap },
  run: ({ QueueUrl, Tags }, context) =>
    updateSettings(context, queueName(context, QueueUrl, 'manage'), ({ name, settings }) => {
      if (Tags === undefined || Tags.size === 0) throw sqsErrors.missing('Tags');
      return withUserTags(name, settings, Tags);
    }),
});

export const untagQueue: Action = actionWithoutResult({
  input: { QueueUrl: string, TagKeys: list(string, 'TagKey') },
  run: ({ QueueUrl, TagKeys = [] }, context) =>
    updateSettings(context, queueName(context, QueueUrl, 'manage'), ({ settings }) => {
      // AWS reports an empty list as an empty key.
      for (const key of TagKeys.length === 0 ? [''] : TagKeys) checkKey(key);
      return withTags(
        settings,
        TagKeys.map((key) => [key, undefined]),
      );
    }),
});

export const listQueueTags: Action = action({
  input: { QueueUrl: string },
  output: { Tags: tagMap },
  async run({ QueueUrl }, context) {
    const { settings } = await currentQueue(context, queueName(context, QueueUrl, 'any-token'));
    return { Tags: userTagsOf(settings) };
  },
});
