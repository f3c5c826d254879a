import { has } from '@rrmq/contract/features';
import { ATTRIBUTE_OVERHEAD_BYTES } from '../../src/limits.ts';
import type { Message, NewMessage } from '../../src/message/message.ts';
import type { DeathReason } from '../../src/views/queue-view.ts';
import { failStep, diesOfChild, ownStepOf, removeStep, stepOf } from './flow-steps.ts';
import { freeIdOfDiscarded } from './freed-dedup-ids.ts';
import { type Delay, type ModelMessage, originalOf, shortened } from './model-message.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

export const stepsLeft = ({ limits, spent }: ReferenceState): number => limits.steps - spent.steps;

export const mayCopyMessage = ({ version, limits, spent }: ReferenceState): boolean =>
  (has(version, 'chargedCopies') ? spent.chargedBytes : spent.deadBytes) < limits.bytes;

export const hasBudget = (state: ReferenceState): boolean =>
  stepsLeft(state) > 0 &&
  (has(state, 'chargedCopies') || state.spent.bytes < state.limits.bytes) &&
  mayCopyMessage(state);

/** Returns whether a command must stop before the next settlement, message ID or schedule that it lists. */
export const mustStop = ({ version, limits, spent }: ReferenceState, exemptBytes = 0): boolean =>
  has(version, 'chargedCopies') && spent.chargedBytes >= limits.bytes + exemptBytes;

/** Charges a command for a message that it reads or copies. A message counts once, but `extraBytes` count every time. */
export function charge(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: Pick<ModelMessage, 'message'>,
  extraBytes = 0,
): void {
  const { spent } = state;
  const id = `${topic.number}-${held.message.sequence}`;
  spent.chargedBytes += extraBytes + (spent.charged.has(id) ? 0 : sizeOf(state, held));
  spent.charged.add(id);
}

export const historySizeOf = ({ history }: Pick<ModelMessage, 'history'>): number =>
  Buffer.byteLength(history.map(({ reason }) => reason).join(''));

/** Returns the size of a message in a command's budget. */
export function sizeOf(
  { version }: ReferenceState,
  { message }: { readonly message: Pick<Message, 'body' | 'attributes' | 'job'> },
): number {
  const { body, attributes } = message;
  if (!has(version, 'entryBudget')) return body.length;
  const text = attributes.flat().join('');
  const overhead = attributes.length * ATTRIBUTE_OVERHEAD_BYTES;
  return body.length + Buffer.byteLength(text) + overhead + typedSizeOf(message);
}

/** Returns the size of a message's typed attributes in a command's budget. */
export const typedSizeOf = ({ job }: Pick<NewMessage, 'job'>): number =>
  (job?.typedAttributes ?? [])
    .map(({ name, type, value }) => Buffer.byteLength(name + type) + value.length)
    .reduce((sum, bytes) => sum + bytes + ATTRIBUTE_OVERHEAD_BYTES, 0);

export function deadLetter(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage,
  cause: DeathReason | 'dependency',
): void {
  const reason = cause === 'dependency' ? 'rejected' : cause;
  charge(state, topic, held, historySizeOf(held));
  topic.counts.deadLettered += 1;
  copyDead(state, topic, held, reason);
  topic.move(held, {
    state: 'dead',
    death: { at: state.at, reason },
    unserved: unservedDelayOf(state, held),
  });
  state.spent.deadBytes += sizeOf(state, held);
  const [step, own] = [stepOf(state, held), ownStepOf(state, held)];
  const isHandled = reason === 'failures' || reason === 'rejected';
  const given = isHandled ? held.history.at(-1) : undefined;
  const text = shortened(given?.reason ?? '') || `The message became a dead letter (${reason}).`;
  if (step !== undefined) failStep(state, step, text, cause === 'dependency');
  if (own !== undefined) failStep(state, own, text, isHandled && diesOfChild(state, held));
}

/** Prepares the copy of a message that is dying. */
export function copyDead(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage,
  death: DeathReason,
): void {
  const { copyDeadTo } = topic.settings;
  const { contentType, body, key, attributes, job, publishedAt } = held.message;
  if (copyDeadTo === undefined || job?.deadCopy !== undefined) return;
  const to = state.topics.find((each) => each.name === copyDeadTo.topic && each !== topic);
  if (to === undefined) return topic.count('deadCopiesLost');
  const reason = held.history.at(-1)?.reason ?? '';
  const identity = originalOf(topic.number, held.message);
  const deadCopy = {
    topic: topic.name,
    ...identity,
    publishedAt,
    deliveries: held.deliveries,
    death,
    reason,
  };
  const fields = {
    deadCopy,
    ...(job?.typedAttributes && { typedAttributes: job.typedAttributes }),
    ...(job?.cost && { cost: job.cost }),
  };
  state.spent.chargedBytes += sizeOf(state, held) + Buffer.byteLength(reason);
  state.spent.deadCopies.push({
    to,
    message: {
      contentType,
      body,
      attributes,
      job: fields,
      delayMs: 0,
      ...(key !== undefined && { key }),
    },
  });
}

/** Returns the delay that a message has yet to serve before its first delivery. */
function unservedDelayOf(state: ReferenceState, { status, deliveries }: ModelMessage): Delay {
  if (!has(state, 'jobIdentity') || deliveries > 0) return {};
  if (status.state === 'waiting') return status.delay;
  return status.state === 'delayed'
    ? { deliverAt: status.until - (status.byClock ? 0 : state.aheadMs) }
    : {};
}

/** For each cause of a discard, the topic's counter and the words in the reason of a step. */
const DISCARDS = {
  cancelled: ['purged', 'was cancelled'],
  purged: ['purged', 'was purged'],
  evicted: ['overflow', 'was dropped because its topic was full'],
  expired: ['expired', 'expired'],
  outlived: ['deadRemoved', 'was purged'],
} as const;

/** Removes a message that has not completed. */
export function discard(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage,
  cause: keyof typeof DISCARDS,
): void {
  const [counter, verb] = DISCARDS[cause];
  if (counter === 'deadRemoved') topic.count(counter);
  else topic.counts[counter] += 1;
  if (topic.hasSteps) charge(state, topic, held);
  topic.remove(held);
  if (cause !== 'cancelled') freeIdOfDiscarded(state, topic, held);
  for (const step of [stepOf(state, held), ownStepOf(state, held)])
    if (step !== undefined)
      removeStep(state, step, verb, cause === 'cancelled' ? 'cancel' : undefined);
}

export function expire(state: ReferenceState, topic: ReferenceTopic, held: ModelMessage): void {
  if (topic.settings.onExpiry === 'dead-letter') deadLetter(state, topic, held, 'expired');
  else discard(state, topic, held, 'expired');
}
