import type { TopicBody } from '@rrmq/contract/internal';

/**
 * Removes the retry limits that a form only shows as defaults. Sending them would count as a choice, and give tasks the
 * attempts of a handler.
 */
export function withoutDefaultLimits(
  edited: object,
  { settings, explicitLimits }: Pick<TopicBody, 'settings' | 'explicitLimits'>,
): object {
  const { maxFailures, maxCrashes, ...others } = edited as Record<string, unknown>;
  if (explicitLimits === undefined || explicitLimits.includes('maxFailures')) return edited;
  if (maxFailures !== settings.maxFailures) return edited;
  const isDefault = maxCrashes === settings.maxCrashes && !explicitLimits.includes('maxCrashes');
  return isDefault ? others : { ...others, maxCrashes };
}
