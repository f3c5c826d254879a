// Copies dead jobs to the topic that `copyDeadTo` names.
import type { DeliveryHistory } from '../message/delivery-history.ts';
import { incomingOf } from '../message/incoming-message.ts';
import { type Message, PLAIN } from '../message/message.ts';
import { identityOf } from '../state/jobs/job-index.ts';
import type { QueueState } from '../state/queue-state.ts';
import { addTally } from '../state/topics/topic-record.ts';
import type { Topic } from '../state/topics/topic.ts';
import type { DeathReason } from '../views/queue-view.ts';
import { chargeBytes, sizeOf } from './budget.ts';
import { addMessage } from './transitions.ts';

interface DeadJob {
  readonly message: Message;
  readonly history: DeliveryHistory;
  readonly death: DeathReason;
}

/** Prepares the copy of a job that dies in a topic, if the topic asks for copies. A copy is never copied again. */
export function copyDeadJob(
  state: QueueState,
  topic: Topic,
  { message, history, death }: DeadJob,
): void {
  const { copyDeadTo } = topic.settings;
  if (copyDeadTo === undefined || message.job?.deadCopy !== undefined) return;
  const target = state.topics.get(copyDeadTo.topic);
  if (target === undefined || target === topic) {
    state.dirty.touched(topic);
    return addTally(topic, 'deadCopiesLost');
  }
  const { contentType, key, attributes, publishedAt } = message;
  const { typedAttributes, cost } = message.job ?? {};
  const { deliveries, events } = history;
  const reason = events.at(-1)?.reason ?? '';
  const deadCopy = {
    ...identityOf(topic.number, message),
    topic: topic.name,
    publishedAt,
    deliveries,
    death,
    reason,
  };
  const job = { ...(typedAttributes && { typedAttributes }), ...(cost && { cost }), deadCopy };
  // The body is a view of a command or a page, which the new message must not keep in memory.
  const body = Buffer.from(message.body);
  chargeBytes(state, sizeOf(state, message) + Buffer.byteLength(reason));
  const copy = incomingOf({ ...PLAIN, contentType, body, key, attributes, job, delayMs: 0 });
  state.deadCopies.push({ target, message: copy });
}

/**
 * Adds the copies that a command has prepared, regardless of the limits of their targets. This is the last step of the
 * command, because a job can die while a publish makes room, after that publish has chosen its sequences.
 */
export function addDeadCopies(state: QueueState): void {
  if (state.deadCopies.length === 0) return;
  for (const { target, message } of state.deadCopies.splice(0)) {
    target.rates.note(state.at, target.counters);
    addMessage(state, target, message);
  }
}
