// A task runs once unless its topic sets `maxFailures`, so a file that names the usual value differs from one that omits it.
import type { TopicInfo } from '@rrmq/client';
import type { Fields, Resource } from './resources.ts';

/** Returns the settings of a topic without the retry limits that are only defaults. */
export function declaredSettings({ settings, explicitLimits }: TopicInfo): object {
  if (explicitLimits === undefined) return settings;
  const { maxFailures: _failures, maxCrashes: _crashes, ...others } = settings;
  return { ...others, ...Object.fromEntries(explicitLimits.map((name) => [name, settings[name]])) };
}

/** Hides a `maxFailures` that the cluster keeps if the file omits it, because the topic is older than the record of its source. */
export function withComparableLimit(before: Resource, after: Fields): Resource {
  if (before.info?.explicitLimits !== undefined || 'maxFailures' in after) return before;
  const { maxFailures: _kept, ...fields } = before.fields;
  return { ...before, fields };
}
