import { rangeOfToken } from '@rrmq/queue/internal';
import { jsonReply } from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import type { Input } from '../../request/handler-types.ts';
import { withTopic } from '../../request/proposals.ts';
import { parseLeaseToken } from './settlements.ts';

/** Reports the leases that have ended. Signatures are not verified, because the caller may also peek at the messages. */
export function checkLeases(call: Call, { topic, body }: Input<'checkLeases'>): MaybeReply {
  const { queue, workers } = call.node;
  workers.checked(call, topic);
  const hasEnded = (text: string): boolean => {
    const { token, part } = parseLeaseToken(text);
    const { sequence, delivery } = rangeOfToken(token);
    const message = { sequence: sequence + (part?.first ?? 0) };
    return queue.leaseEndsAt(topic, { message, deliveries: delivery }) === undefined;
  };
  return withTopic(call, topic, () =>
    jsonReply(200, {
      ended: body.tokens.filter(hasEnded),
      leaseMs: queue.topic(topic)?.settings.leaseMs,
    }),
  );
}
