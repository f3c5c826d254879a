import type { MessageState, PeekedMessage, QueueView } from '@rrmq/queue';
import type { MaybeReply, Call } from '../../call.ts';
import { quote, topicPath } from '../../error-text.ts';
import { JsonText } from '../../json/message-text.ts';
import { unknownMessage, unknownTopic } from '../../queue-errors.ts';
import { readableMessage } from '../../released-clients.ts';
import { ErrorReply, jsonTextReply } from '../../reply.ts';
import type { Input } from '../../v1-api.ts';
import { pageOf, serveLongPoll, serveRead } from '../shared/reads.ts';
import { Selection, checkSearch, matcherOf } from './selection.ts';

/**
 * Lists messages without leasing them. A page is empty only if there are no more matches, or if the scan runs out of
 * time before finding a match.
 */
export function peekMessages(call: Call, input: Input<'peekMessages'>): MaybeReply {
  const { queue } = call.node;
  const { topic, query } = input;
  const range = { state: query.state ?? 'ready', ...pageOf(query) };
  let page: { readonly topicNumber: number; readonly selection: Selection } | undefined;
  const show = (): MaybeReply => {
    const topicNumber = queue.topic(topic)?.number;
    if (topicNumber === undefined) return unknownTopic(topic);
    if (page?.topicNumber !== topicNumber) {
      const selection = new Selection(queue, topic, range, matcherOf(query, topicNumber));
      page = { topicNumber, selection };
    }
    if (!page.selection.step()) return undefined;
    const { messages, next } = page.selection;
    const text = new JsonText(queue).add('{"messages":[');
    for (const [index, peeked] of messages.entries()) {
      if (index > 0) text.add(',');
      text.addPeeked(topicNumber, readableMessage(call.request, peeked) ?? peeked, query.preview);
    }
    const cursor = next === undefined ? 'null' : `"${next}"`;
    return jsonTextReply(200, text.add(`],"nextCursor":${cursor}}`).finish());
  };
  return checkSearch(query) ?? serveRead(call, input, show);
}

export function getMessage(call: Call, input: Input<'getMessage'>): MaybeReply {
  const { queue } = call.node;
  const { topic, query } = input;
  const { id = '' } = call.params;
  if (parseMessageId(id) === undefined) return unknownMessage(topic, id);
  return serveLongPoll(call, input, (mayWait) => {
    const settings = query.waitMs === undefined ? undefined : queue.topic(topic)?.settings;
    if (settings !== undefined && settings.retention === undefined) return noRetention(topic);
    const found = findMessage(call, topic);
    if (found instanceof ErrorReply) return found;
    const { topicNumber, peeked } = found;
    if (mayWait && peeked.state !== 'completed' && peeked.state !== 'dead')
      return { topicNumber, sequence: peeked.message.sequence };
    return jsonTextReply(200, new JsonText(queue).addPeeked(topicNumber, peeked).finish());
  });
}

const noRetention = (topic: string): ErrorReply =>
  new ErrorReply(
    'no-retention',
    `Topic ${quote(topic)} does not keep completed messages, so a request cannot wait for one. Set "retention" with PATCH ${topicPath(topic)}.`,
  );

/** Looks up the message in the request's path. */
export function findMessage(
  { node: { queue }, request, params: { id = '' } }: Call,
  topic: string,
): { readonly topicNumber: number; readonly peeked: PeekedMessage } | ErrorReply {
  const topicNumber = queue.topic(topic)?.number;
  if (topicNumber === undefined) return unknownTopic(topic);
  const named = parseMessageId(id);
  if (named?.topicNumber !== topicNumber) return unknownMessage(topic, id);
  const peeked = readableMessage(request, queue.message(topic, named.sequence));
  return peeked ? { topicNumber, peeked } : unknownMessage(topic, id);
}

/** Parses an ID of the form `<topic number>-<sequence>`. Returns `undefined` if the ID is malformed. */
export function parseMessageId(text: string) {
  const parts = /^(\d{1,15})-(\d{1,15})$/.exec(text);
  return parts === null ? undefined : { topicNumber: Number(parts[1]), sequence: Number(parts[2]) };
}

/**
 * Maximum number of pages that `countMessages` scans. With the largest message bodies, scanning this many takes about a
 * second.
 */
const PAGES_MAX = 100;
const PAGE_MESSAGES = 1000;

/**
 * Counts matching messages, scanning one page per event loop iteration. `match` can return `stop` to skip the remaining
 * messages in the current state. `isComplete` is false if the scan reached `PAGES_MAX` before it finished.
 */
export async function countMessages(
  queue: QueueView,
  topic: string,
  states: readonly MessageState[],
  match: (peeked: PeekedMessage) => 'yes' | 'no' | 'stop',
): Promise<{ readonly count: number; readonly isComplete: boolean }> {
  let count = 0;
  let pages = 0;
  for (const state of states) {
    for (let after: number | undefined = 0; after !== undefined; pages += 1) {
      if (pages === PAGES_MAX) return { count, isComplete: false };
      const page = queue.peek(topic, { state, after, limit: PAGE_MESSAGES });
      const verdicts = page?.messages.map(match) ?? [];
      count += verdicts.filter((verdict) => verdict === 'yes').length;
      after = verdicts.includes('stop') ? undefined : page?.next;
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
  return { count, isComplete: true };
}
