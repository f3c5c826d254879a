import { FIELD, TEXT, U32, optional, struct, u32Within } from '../bytes/layout.ts';
import { checkGrowth, hashChange } from '../lifecycle/edits.ts';
import { LEASE_TOKEN, heldLease, openToken } from '../lifecycle/held-lease.ts';
import { rewriteMessage } from '../lifecycle/transitions.ts';
import { PRIORITY_MAX } from '../limits.ts';
import { metaOf } from '../message/message.ts';
import { noteChange } from '../observations/watchers.ts';
import { type QueueResult, refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import { SettledAs } from '../state/leases/settlements.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import { defineCommand, onTopic } from './definition.ts';

/** Edits a message under its lease, for later deliveries. The lease and any field that is omitted stay the same. */
export interface ChangeLeased {
  readonly kind: 'change-leased';
  readonly topic: string;
  readonly token: Buffer;
  /** The position of the delivery, if the token covers a batch. */
  readonly part?: number;
  readonly content?: { readonly contentType: string; readonly body: Buffer };
  readonly priority?: number;
}

export const CHANGE_LEASED = defineCommand<ChangeLeased>({
  kind: 'change-leased',
  number: 45,
  feature: () => 'leasedChanges',
  effect: 'grows',
  fields: {
    topic: TOPIC_NAME,
    token: LEASE_TOKEN,
    part: optional(1, U32),
    content: optional(2, struct({ contentType: TEXT, body: FIELD })),
    priority: optional(4, u32Within(0, PRIORITY_MAX)),
  },
  apply: onTopic(changeLeased),
});

function changeLeased(state: QueueState, topic: Topic, command: ChangeLeased): QueueResult {
  const delivery = openToken(state, topic, command);
  if (delivery === undefined) return refused('lease-lost');
  const lease = heldLease(state, topic, delivery);
  if (lease === undefined)
    return refused(
      topic.settlements.find(delivery) === SettledAs.cancelled ? 'cancelled' : 'lease-lost',
    );
  const before = topic.live.get(lease.sequence).read();
  const after = { ...before, ...command.content, priority: command.priority ?? before.priority };
  const refusal = checkGrowth(topic, before.body.length, after.body.length);
  if (refusal !== undefined) return refused(refusal);
  rewriteMessage(state, topic, before.body.length, after);
  topic.leases.set({ ...lease, meta: metaOf(after) });
  noteChange(state, topic, lease.sequence);
  hashChange(state, topic, lease.sequence);
  return { ok: true, kind: 'changed', created: false };
}
