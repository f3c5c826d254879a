import type { MessageState, PeekedMessage, QueueView } from '@rrmq/queue';
import type { Answer, Call } from '../call.ts';
import { JsonText } from '../json/message-text.ts';
import { queueRefusals } from '../refusals.ts';
import { Refusal, jsonTextReply } from '../reply.ts';
import type { Input } from '../v1-dialect.ts';
import { PAGE_TURNS_MAX, answerRead, pageOf } from './reads.ts';

const UNKNOWN_MESSAGE = new Refusal(
  'unknown-message',
  'the topic does not hold a message of this id',
);

/** An empty page comes only at the end, or after very many messages of other states. */
export function peekMessages(call: Call, input: Input<'peekMessages'>): Answer {
  const { queue } = call.node;
  const { topic, query } = input;
  const range = { state: query.state ?? 'ready', ...pageOf(query) };
  let turns = 0;
  return answerRead(call, input, () => {
    const found = queue.topic(topic);
    const page = queue.peek(topic, range);
    if (found === undefined || page === undefined) return queueRefusals['unknown-topic'];
    const { messages, next } = page;
    turns += 1;
    if (messages.length === 0 && next !== undefined && turns < PAGE_TURNS_MAX) {
      range.after = next;
      return undefined;
    }
    const text = new JsonText(queue).add('{"messages":[');
    for (const [index, peeked] of messages.entries()) {
      if (index > 0) text.add(',');
      text.addPeeked(found.number, peeked);
    }
    const cursor = next === undefined ? 'null' : `"${next}"`;
    return jsonTextReply(200, text.add(`],"nextCursor":${cursor}}`).finish());
  });
}

export function getMessage(call: Call, input: Input<'getMessage'>): Answer {
  const { queue } = call.node;
  const id = parseMessageId(call.params.id ?? '');
  if (id === undefined) return UNKNOWN_MESSAGE;
  return answerRead(call, input, () => {
    const found = queue.topic(input.topic);
    if (found === undefined) return queueRefusals['unknown-topic'];
    if (found.number !== id.topicNumber) return UNKNOWN_MESSAGE;
    const peeked = queue.message(input.topic, id.sequence);
    if (peeked === undefined) return UNKNOWN_MESSAGE;
    return jsonTextReply(200, new JsonText(queue).addPeeked(found.number, peeked).finish());
  });
}

/** `<topic number>-<sequence>`; `undefined` when the text is no such id. */
export function parseMessageId(text: string) {
  const parts = /^(\d{1,15})-(\d{1,15})$/.exec(text);
  return parts === null ? undefined : { topicNumber: Number(parts[1]), sequence: Number(parts[2]) };
}

/** Pages that are looked at to count messages: with the largest bodies they take about a second. */
const PAGES_MAX = 100;
const PAGE_MESSAGES = 1000;

/**
 * Counts messages of a topic, a page in each turn of the event loop; unless `isWhole` there may be more. `judge` says
 * whether a message counts; `over`: neither this one nor any behind it in its state.
 */
export async function countMessages(
  queue: QueueView,
  topic: string,
  states: readonly MessageState[],
  judge: (peeked: PeekedMessage) => 'yes' | 'no' | 'over',
): Promise<{ readonly count: number; readonly isWhole: boolean }> {
  let count = 0;
  let pages = 0;
  for (const state of states) {
    for (let after: number | undefined = 0; after !== undefined; pages += 1) {
      if (pages === PAGES_MAX) return { count, isWhole: false };
      const page = queue.peek(topic, { state, after, limit: PAGE_MESSAGES });
      const verdicts = page?.messages.map(judge) ?? [];
      count += verdicts.filter((verdict) => verdict === 'yes').length;
      after = verdicts.includes('over') ? undefined : page?.next;
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
  return { count, isWhole: true };
}
