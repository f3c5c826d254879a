import type { V1ParameterValue } from '@rrmq/contract';
import type { QueueView } from '@rrmq/queue';

/** Returns whether a topic passes the `filter` of the topic list. `now` is the log time. */
export function passesFilter(
  queue: QueueView,
  topic: string,
  filter: V1ParameterValue<'topicFilter'>,
  now: number,
): boolean {
  const { ready = 0, leased = 0, dead = 0 } = queue.stats(topic) ?? {};
  if (filter === 'dead') return dead > 0;
  const activity = ready > 0 && leased === 0 ? queue.activity(topic, now) : undefined;
  if (activity === undefined) return false;
  const { available, rates } = activity;
  return available > 0 && rates.deliveredPerSecond === 0 && rates.ackedPerSecond === 0;
}
