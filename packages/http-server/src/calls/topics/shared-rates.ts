// Checks who may share the rates of a topic, and shows how much of those rates is in use.
import type { TopicBody } from '@rrmq/contract/internal';
import type { TopicSettings } from '@rrmq/queue';
import { forbidden } from '../../access/guard.ts';
import { timeText } from '../../json/message-text.ts';
import { logTimeOf } from '../../node/serving-node.ts';
import { type ErrorReply, invalidField } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import { queueError } from '../../request/queue-errors.ts';

/** Returns an error if the client may not name this new owner. A sharing topic can use up and pause its owner's rates. */
export function checkOwnerAccess(
  { node, grant }: Call,
  topic: string,
  { rateFrom }: TopicSettings,
): ErrorReply | undefined {
  if (rateFrom === undefined || rateFrom === node.queue.topic(topic)?.settings.rateFrom)
    return undefined;
  if (rateFrom === topic) return invalidField('rateFrom', 'must not be the topic itself.');
  return grant.may('manage', rateFrom) ? undefined : forbidden('manage', rateFrom);
}

/** Returns the error with which the queue would refuse these settings, or without them the deletion of the topic. */
export function checkOwnership(
  { node, grant }: Call,
  topic: string,
  settings?: TopicSettings,
): ErrorReply | undefined {
  const { rates } = node.queue;
  const refused = rates.findRefusal(topic, settings);
  if (refused === undefined) return undefined;
  const sharer = rates.sharers(topic).find((name) => grant.may('any-token', name));
  return queueError(refused.code, { topic, to: settings?.rateFrom, sharer });
}

export function rateUsageBody({ node, grant }: Call, topic: string): Pick<TopicBody, 'rateUsage'> {
  const usage = node.queue.rates.usage(topic, logTimeOf(node));
  if (usage === undefined) return {};
  const { owner, pausedUntil } = usage;
  const rates = usage.rates.map(({ unit, limit, periodMs, used }) => ({
    ...(unit !== undefined && { unit }),
    limit,
    periodMs,
    used,
  }));
  return {
    rateUsage: {
      ...(owner !== topic && grant.may('any-token', owner) && { owner }),
      ...(pausedUntil !== undefined && { pausedUntil: timeText(pausedUntil, node.queue) }),
      rates,
    },
  };
}
