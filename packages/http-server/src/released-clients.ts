// The SDK and CLI from before cluster version 8 reject responses with values that they do not know. Their consumers
// read the topic at startup, and would crash.
import type { IncomingMessage } from 'node:http';
import { FAILURES_MAX, type TopicBody } from '@rrmq/contract';
import type { Flow, PeekedMessage } from '@rrmq/queue';

/** The exact `User-Agent` of those clients. Later SDKs append a version. */
export const EARLIER_SDK_AGENT = 'rrmq-client';

export const isEarlierSdk = ({ headers }: IncomingMessage): boolean =>
  headers['user-agent'] === EARLIER_SDK_AGENT;

/** Returns the topic as the client can read it. An earlier SDK gets the highest `maxFailures` instead of unlimited. */
export function readableTopic(request: IncomingMessage, topic: TopicBody): TopicBody {
  if (!isEarlierSdk(request)) return topic;
  const { purge, ...rest } = topic;
  const isKnownPurge = purge?.state !== 'waiting' && purge?.state !== 'completed';
  const settings = { ...topic.settings, maxFailures: topic.settings.maxFailures ?? FAILURES_MAX };
  if (settings.onCopied === 'remove-all') settings.onCopied = 'remove';
  return { ...(isKnownPurge ? topic : rest), settings };
}

/** Returns the message as the client can read it. To an earlier SDK, a waiting message is delayed and a completed one is gone. */
export function readableMessage(
  request: IncomingMessage,
  peeked: PeekedMessage | undefined,
): PeekedMessage | undefined {
  if (peeked?.state === 'waiting' && isEarlierSdk(request)) return { ...peeked, state: 'delayed' };
  return peeked?.state === 'completed' && isEarlierSdk(request) ? undefined : peeked;
}

/** SDKs from before cluster version 12 know a cancelled flow as failed. */
export const knowsCancelledFlows = ({ headers }: IncomingMessage): boolean =>
  headers['user-agent'] !== `${EARLIER_SDK_AGENT}/2`;

/** Returns the states of the flows that the client sees in `state`. */
export const statesShownAs = (request: IncomingMessage, state: Flow['state']): Flow['state'][] =>
  state === 'failed' && !knowsCancelledFlows(request) ? [state, 'cancelled'] : [state];

/** Returns a flow as the client can read it. */
export function readableFlow(request: IncomingMessage, flow: Flow): Flow {
  if (knowsCancelledFlows(request)) return flow;
  const { cancelled = 0, failed, state, ...rest } = flow;
  return { ...rest, failed: failed + cancelled, state: state === 'cancelled' ? 'failed' : state };
}
