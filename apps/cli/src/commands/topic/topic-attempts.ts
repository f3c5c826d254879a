// Tasks have other default attempts than handlers, so it matters whether a topic sets `maxFailures`.
import type { TopicInfo } from '@rrmq/client';
import type { Facts } from '../../output.ts';

const isSet = ({ explicitLimits }: TopicInfo): boolean =>
  explicitLimits?.includes('maxFailures') ?? true;

const describe = (topic: TopicInfo): string =>
  `${topic.settings.maxFailures}${isSet(topic) ? '' : ' (default)'}`;

/** Describes a `maxFailures` that has become set or unset, although its value is the same. */
export function limitSourceFacts(before: TopicInfo, after: TopicInfo): Facts {
  if (before.settings.maxFailures !== after.settings.maxFailures) return [];
  if (isSet(before) === isSet(after)) return [];
  return [['max failures', `${describe(before)} → ${describe(after)}`]];
}

/** Explains why a topic allows only one attempt, although nobody has asked for that. */
export const taskFacts = (topic: TopicInfo): Facts =>
  topic.runsTasks && !isSet(topic)
    ? [['runs tasks', 'yes, so the default of max failures is 1']]
    : [];
