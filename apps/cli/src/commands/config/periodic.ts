import { createHash } from 'node:crypto';
import type { ScheduleInfo } from '@rrmq/client';

/** The Python SDK puts a longer topic name into a schedule's name as a hash. */
const TOPIC_BYTES_MAX = 125;

/** Returns whether a worker stores this schedule for a periodic task. */
export function isPeriodic({ name, topic, message }: Omit<ScheduleInfo, 'next'>): boolean {
  if (message.attributes?.['rrmq-periodic'] === 'true') return true;
  // A token may not see the attributes, and stored schedules can lack the mark. The SDK derives the name.
  const isLong = Buffer.byteLength(topic) > TOPIC_BYTES_MAX;
  const prefix = `task:${isLong ? createHash('sha256').update(topic).digest('hex') : topic}:`;
  const namesTask = message.hidden === true || message.attributes?.['name'] !== undefined;
  return name.startsWith(prefix) && namesTask;
}
