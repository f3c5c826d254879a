import { has } from '@rrmq/contract/features';
import type { ChangeLeased } from '../../src/commands/change-leased.ts';
import type { ChangeMessage } from '../../src/commands/change.ts';
import { type QueueResult, refused } from '../../src/results/result.ts';
import { openToken } from './durable-steps.ts';
import { blocksKey, bytesOf } from './model-message.ts';
import { statusOf } from './new-messages.ts';
import { leaseOf } from './settling.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

export function changeMessage(
  state: ReferenceState,
  topic: ReferenceTopic,
  command: ChangeMessage,
): QueueResult {
  const { topicNumber, sequence, content, priority, attributes, ttlMs } = command;
  const held = topic.number === topicNumber ? topic.find(sequence) : undefined;
  if (held === undefined) return refused('unknown-message');
  const { status, message: before } = held;
  const isEditable = status.state !== 'leased' && status.state !== 'dead';
  if (!isEditable || (before.expiresAt ?? Infinity) <= state.at) return refused('not-waiting');
  const message = { ...before, ...content };
  if (priority !== undefined) message.priority = priority;
  if (attributes !== undefined) message.attributes = attributes;
  if (ttlMs !== undefined) message.expiresAt = ttlMs === 0 ? undefined : state.at + ttlMs;
  const refusal = checkGrowth(topic, before.body, message.body);
  if (refusal !== undefined) return refusal;

  const blocks = blocksKey(held);
  const isRetimed = command.delayMs !== undefined || command.deliverAt !== undefined;
  const retimed =
    status.state === 'waiting' ? { ...status, delay: command } : statusOf(state, command);
  const next = isRetimed ? retimed : status;
  // Take the message out of the ready state. If its round-robin group has no other ready message, the group loses its
  // position.
  topic.move(held, { state: 'delayed', until: Infinity, byClock: false, waits: false, blocks });
  held.message = message;
  if (held.deliveries > 0 && has(state, 'expiredAcks')) {
    held.revokedThrough = held.deliveries;
    topic.usesJobs = true;
  }
  if (next.state === 'waiting' && ttlMs !== undefined)
    topic.move(held, { ...next, startsTtl: false });
  else if (next.state !== 'delayed') topic.move(held, next);
  else topic.move(held, { ...next, blocks, waits: next.byClock && next.until <= state.at });
  return { ok: true, kind: 'changed', created: false };
}

export function changeLeased(
  state: ReferenceState,
  topic: ReferenceTopic,
  command: ChangeLeased,
): QueueResult {
  const { sequence = 0, delivery } = openToken(state, topic, command) ?? {};
  const held = topic.find(sequence);
  if (held === undefined || held.deliveries !== delivery || !leaseOf(state, held)) {
    const how = topic.settlements.get(`${sequence}/${delivery}`);
    return refused(how === 'cancelled' ? how : 'lease-lost');
  }
  const { content, priority = held.message.priority } = command;
  const message = { ...held.message, ...content, priority };
  const refusal = checkGrowth(topic, held.message.body, message.body);
  if (refusal !== undefined) return refusal;
  held.message = message;
  return { ok: true, kind: 'changed', created: false };
}

function checkGrowth(
  topic: ReferenceTopic,
  before: Buffer,
  after: Buffer,
): QueueResult | undefined {
  const { maxMessageBytes = Infinity, maxBytes = Infinity } = topic.settings.limits;
  const growth = after.length - before.length;
  if (growth <= 0) return undefined;
  if (after.length > maxMessageBytes) return refused('message-too-large');
  return bytesOf(topic.live()) + growth > maxBytes ? refused('topic-full') : undefined;
}
