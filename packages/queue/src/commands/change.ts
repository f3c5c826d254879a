import { has } from '@rrmq/contract/features';
import {
  FIELD,
  TEXT,
  U64,
  optional,
  struct,
  u32Within,
  u64From,
  u64Within,
} from '../bytes/layout.ts';
import { checkGrowth, detach, reattach } from '../lifecycle/edits.ts';
import { delayOf, rewriteMessage, waitOf } from '../lifecycle/transitions.ts';
import { DELAY_MS_MAX, PRIORITY_MAX, TTL_MS_MAX } from '../limits.ts';
import { ATTRIBUTES } from '../message/attributes.ts';
import { type Attributes, type Message, metaOf } from '../message/message.ts';
import { type QueueResult, refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import { recordUse } from '../versions.ts';
import { defineCommand, onTopic } from './definition.ts';

/**
 * Edits a ready, delayed or waiting message. The message's sequence, key and history stay the same, as does any field that is
 * omitted.
 */
export interface ChangeMessage {
  readonly kind: 'change-message';
  readonly topic: string;
  /** The expected topic number. If the topic was deleted and recreated, `sequence` would refer to a different message. */
  readonly topicNumber: number;
  readonly sequence: number;
  readonly content?: { readonly contentType: string; readonly body: Buffer };
  readonly priority?: number;
  /** New delay, measured from now. 0 makes the message ready. */
  readonly delayMs?: number;
  /** New delivery time, in wall-clock time. Mutually exclusive with `delayMs`. */
  readonly deliverAt?: number;
  /** New time to live, measured from now. 0 means that the message never expires. */
  readonly ttlMs?: number;
  /** Replaces all existing attributes. */
  readonly attributes?: Attributes;
}

export const CHANGE_MESSAGE = defineCommand<ChangeMessage>({
  kind: 'change-message',
  number: 22,
  feature: () => 'messageChanges',
  effect: 'grows',
  fields: {
    topic: TOPIC_NAME,
    topicNumber: u64From(1),
    sequence: u64From(1),
    content: optional(1, struct({ contentType: TEXT, body: FIELD })),
    priority: optional(2, u32Within(0, PRIORITY_MAX)),
    delayMs: optional(4, u64Within(0, DELAY_MS_MAX)),
    deliverAt: optional(8, U64),
    ttlMs: optional(16, u64Within(0, TTL_MS_MAX)),
    attributes: optional(32, ATTRIBUTES),
  },
  isValid: ({ delayMs, deliverAt }) => delayMs === undefined || deliverAt === undefined,
  apply: onTopic(change),
});

function change(state: QueueState, topic: Topic, command: ChangeMessage): QueueResult {
  const { topicNumber, sequence } = command;
  if (topic.number !== topicNumber) return refused('unknown-message');
  const before = topic.live.find(sequence)?.read();
  if (before === undefined) {
    return refused(topic.dead.find(sequence) === undefined ? 'unknown-message' : 'not-waiting');
  }
  const hasExpired = (before.expiresAt ?? Infinity) <= state.at;
  if (hasExpired || topic.leases.get(sequence) !== undefined) return refused('not-waiting');
  const after = changed(before, command, state.at);
  const refusal = checkGrowth(topic, before.body.length, after.body.length);
  if (refusal !== undefined) return refused(refusal);

  const row = detach(state, topic, metaOf(before));
  rewriteMessage(state, topic, before.body.length, after);
  recordUse(state, 'messageChanges');
  // A late ack would complete the job without a run that has seen the change.
  const { deliveries } = row.history;
  if (deliveries > 0 && has(state, 'expiredAcks'))
    state.attempts.update(topic, sequence, { revokedThrough: deliveries });
  const isRetimed = command.delayMs !== undefined || command.deliverAt !== undefined;
  const retimed = row.delay?.waits ? waitOf(command) : delayOf(state, command);
  const delay = isRetimed ? retimed : row.delay;
  const startsTtl = command.ttlMs === undefined ? row.delay?.startsTtl : undefined;
  reattach(state, topic, metaOf(after), { ...row, delay: delay && { ...delay, startsTtl } });
  return { ok: true, kind: 'changed', created: false };
}

function changed(before: Message, command: ChangeMessage, now: number): Message {
  const { content, priority = before.priority, attributes = before.attributes, ttlMs } = command;
  const given = ttlMs === 0 ? undefined : now + (ttlMs ?? 0);
  const expiresAt = ttlMs === undefined ? before.expiresAt : given;
  return { ...before, ...content, priority, attributes, expiresAt };
}
