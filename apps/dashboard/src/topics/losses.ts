import { type TopicBody, type TopicSettingsBody, durationText } from '@rrmq/contract';
import { plural } from '../format.ts';

type Bound = number | null | undefined;

const isLower = (after: Bound, before: Bound): after is number =>
  (after ?? Infinity) < (before ?? Infinity);

/** Returns a warning for each way in which the settings `after` delete completed messages or dead letters. */
export function listLosses(
  { settings: before, stats }: Pick<TopicBody, 'settings' | 'stats'>,
  after: TopicSettingsBody,
): string[] {
  const { completed = 0, dead } = stats;
  const { maxMessages, maxAgeMs } = after.deadRetention ?? {};
  const losses: string[] = [];
  if (completed > 0 && after.retention === undefined)
    losses.push(
      `Turning retention off permanently deletes ${plural(completed, 'completed message')}.`,
    );
  if (isLower(maxMessages, before.deadRetention?.maxMessages) && maxMessages < dead)
    losses.push(`The new limit permanently deletes ${plural(dead - maxMessages, 'dead letter')}.`);
  if (isLower(maxAgeMs, before.deadRetention?.maxAgeMs) && dead > 0)
    losses.push(
      `Dead letters that failed more than ${durationText(maxAgeMs)} ago are permanently deleted. The topic has ${plural(dead, 'dead letter')}.`,
    );
  return losses;
}
