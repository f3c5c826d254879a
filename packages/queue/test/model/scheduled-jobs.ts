// The jobs that a schedule has caused.
import { isParked, withLinks } from '../../src/message/job-fields.ts';
import type { NewMessage } from '../../src/message/message.ts';
import { charge } from './budget.ts';
import { type ModelMessage, isDead } from './model-message.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Returns the schedule that a message holds up. */
export const scheduleOf = (topic: ReferenceTopic, held: ModelMessage): string | undefined =>
  isDead(held) || isParked(topic.number, held.message.job)
    ? undefined
    : held.message.job?.links?.schedule;

/** Records that a topic has received a job of a schedule. */
export function noteReached(
  { schedules, topics }: ReferenceState,
  topic: ReferenceTopic,
  name = '',
): void {
  const known = schedules.get(name);
  if (known === undefined || known.schedule.topic === topic.name) return;
  const { reached = [] } = known.schedule;
  if (reached.includes(topic.number)) return;
  const existing = reached.filter((number) => topics.some((each) => each.number === number));
  known.schedule = { ...known.schedule, reached: [...existing, topic.number] };
}

/** Returns a follow-up or a child with the schedule of the message that causes it. */
export function inheritSchedule(
  state: ReferenceState,
  topic: ReferenceTopic,
  cause: ModelMessage,
  message: NewMessage,
): NewMessage {
  const schedule = scheduleOf(topic, cause);
  const { links, dedupUntil } = cause.message.job ?? {};
  if ((schedule ?? links?.original ?? dedupUntil) !== undefined) charge(state, topic, cause);
  return schedule === undefined
    ? message
    : { ...message, job: withLinks(message.job, { schedule }) };
}
