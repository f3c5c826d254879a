import { type SettleBody, deliveriesOf, tokensOf } from '@rrmq/contract/internal';
import type { QueueView } from '@rrmq/queue';
import { type Settled, rangeOfToken } from '@rrmq/queue/internal';
import { idText } from '../../json/job-ids.ts';
import { type Clocks, timeText } from '../../json/message-text.ts';
import { ErrorReply, invalidBody, jsonTextReply } from '../../replies/reply.ts';
import type { MaybeReply, Call } from '../../request/call.ts';
import type { Handlers } from '../../request/handler-types.ts';
import { isPrefetching, readPollId, slotsOf } from '../../request/parameters.ts';
import { commit, withTopic } from '../../request/proposals.ts';
import { checkLeases } from './check-leases.ts';
import { parseLeaseToken, settlementsOf } from './settlements.ts';

const NO_SETTLEMENTS = invalidBody(
  'The request must contain at least one lease token to ack, nack, release, reject or extend.',
);

/** Handlers for `settle`, its single-action shortcuts and the lease check. */
export const settleCalls = {
  settle: (call, { topic, body }) => settle(call, topic, body, ''),
  ack: (call, { topic, body }) => settle(call, topic, { ack: tokensOrItems(body) }),
  nack: (call, { topic, body }) => settle(call, topic, { nack: perToken(body) }),
  release: (call, { topic, body }) => settle(call, topic, { release: tokensOrItems(body) }),
  reject: (call, { topic, body }) => settle(call, topic, { reject: perToken(body) }),
  extend: (call, { topic, body }) => settle(call, topic, { extend: perToken(body) }),
  progress: (call, { topic, body }) => settle(call, topic, { progress: perToken(body) }),
  checkLeases,
} satisfies Partial<Handlers>;

const perToken = <Body extends { tokens: string[] }>({ tokens, ...options }: Body) =>
  tokens.map((token) => ({ token, ...options }));

const tokensOrItems = <Body extends { tokens: string[] }>(body: Body) =>
  Object.keys(body).length === 1 ? body.tokens : perToken(body);

function settle(call: Call, topic: string, body: SettleBody, path?: ''): MaybeReply {
  const { queue, workers, receives } = call.node;
  const prefetchDefaultMs = isPrefetching(call) ? queue.topic(topic)?.settings.leaseMs : undefined;
  const settlements = settlementsOf(call, { topic, body, path, prefetchDefaultMs });
  if (settlements instanceof ErrorReply) return settlements;
  if (settlements.length === 0) return NO_SETTLEMENTS;
  const pollId = readPollId(call);
  if (pollId !== undefined) receives.raiseSlots(topic, pollId, slotsOf(call) ?? 0);
  return withTopic(call, topic, () =>
    commit(call, { kind: 'settle', topic, settle: settlements }, 'settled', ({ settled }) => {
      workers.settled(call, topic, settlements, settled);
      return jsonTextReply(
        200,
        `{"settled":${settledText({ topic, tokens: tokensOf(body) }, settled, call)}}`,
      );
    }),
  );
}

/**
 * Serializes settlement results to JSON. This is done by hand for speed, since there can be a thousand results.
 * `settled` has one result per delivery. Adjacent equal results for the same token are merged.
 */
export function settledText(
  { topic, tokens }: { readonly topic: string; readonly tokens: readonly string[] },
  settled: readonly Settled[],
  { node: { queue }, idempotencyKey }: Call,
): string {
  // A repeated request must get its original response, but a pause can begin or end in between.
  const reportsPauses = idempotencyKey === undefined;
  let text = '';
  let next = 0;
  for (const token of tokens) {
    const end = Math.min(next + deliveriesOf(token), settled.length);
    while (next < end) {
      const result = settled[next];
      const fields = resultFieldsText(result, queue);
      const first = next;
      do next += 1;
      while (next < end && resultFieldsText(settled[next], queue) === fields);
      const count = next - first === 1 ? '' : `,"count":${next - first}`;
      const isExtended = result?.ok === true && result.leaseExpiresAt !== undefined;
      const paused =
        isExtended && reportsPauses && isPaused(queue, topic, token) ? ',"paused":true' : '';
      text += `${text === '' ? '' : ','}{"token":"${token}"${count}${fields}${paused}}`;
    }
  }
  return `[${text}]`;
}

/** Returns whether a worker should release a message that it has not started. The token of a batch covers no keys. */
function isPaused(queue: QueueView, name: string, token: string): boolean {
  const topic = queue.topic(name);
  if (topic?.paused.receiving === true) return true;
  if (queue.rates.usage(name, queue.time)?.pausedUntil !== undefined) return true;
  if (topic?.pausedKeys === undefined) return false;
  const { sequence } = rangeOfToken(parseLeaseToken(token).token);
  return queue.obstacles.isKeyOfLeasePaused(name, sequence);
}

function resultFieldsText(settled: Settled | undefined, clocks: Clocks): string {
  if (settled === undefined) return '';
  if (!settled.ok) {
    const { code, deadLetter } = settled;
    const holder = deadLetter === undefined ? '' : `,"deadLetter":"${idText(deadLetter)}"`;
    return `,"ok":false,"code":"${code}"${holder}`;
  }
  const { already, leaseExpiresAt, skipped } = settled;
  if (skipped !== undefined) {
    const list = skipped.map((each) => ({ ...each, deadLetter: idText(each.deadLetter) }));
    return `,"ok":true,"skipped":${JSON.stringify(list)}`;
  }
  const until =
    leaseExpiresAt === undefined ? '' : `,"leaseExpiresAt":"${timeText(leaseExpiresAt, clocks)}"`;
  return already ? `,"ok":true,"already":true${until}` : `,"ok":true${until}`;
}
