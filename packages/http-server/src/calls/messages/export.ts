import { pipeline } from 'node:stream/promises';
import { setImmediate } from 'node:timers/promises';
import { exportedBodyFields, singleLineJson } from '@rrmq/contract';
import { MESSAGES_PER_COMMAND_MAX, type QueueView } from '@rrmq/queue';
import type { Call } from '../../call.ts';
import { JSON_TYPE, LINES_TYPE } from '../../json/content.ts';
import { JsonText } from '../../json/message-text.ts';
import { unknownTopic } from '../../queue-errors.ts';
import { ErrorReply } from '../../reply.ts';
import { endWhenIdle } from '../../slow-clients/send-queues.ts';
import type { Handlers, Input } from '../../v1-api.ts';
import { confirm } from '../shared/proposals.ts';
import { Selection, checkSearch, matcherOf } from './selection.ts';

/**
 * Maximum number of concurrent exports per node. Each export keeps a few copies of a page of messages in memory, and a
 * page is about 4 MiB.
 */
const EXPORTS_MAX = 8;

const TOO_MANY = new ErrorReply(
  'overloaded',
  `This node is already streaming ${EXPORTS_MAX} exports. Wait for one to finish, or use another node.`,
);

/** Creates the export handler for one node. */
export function messageExporter(): Handlers['exportMessages'] {
  let active = 0;
  return (call, input) =>
    checkSearch(input.query) ??
    confirm(call, () => {
      if (!call.node.queue.has(input.topic)) return unknownTopic(input.topic);
      if (active >= EXPORTS_MAX) return TOO_MANY;
      active += 1;
      void stream(call, input).finally(() => (active -= 1));
      return undefined;
    });
}

async function stream(call: Call, input: Input<'exportMessages'>): Promise<void> {
  const { node, request, response } = call;
  call.clearDeadline();
  const unwatch = node.openCalls.add(request, () => response.destroy());
  try {
    endWhenIdle(response, node.limits.streamIdleMs);
    response.writeHead(200, { 'Content-Type': LINES_TYPE, 'Cache-Control': 'no-store' });
    response.flushHeaders();
    await pipeline(linesOf(call, input), response);
  } catch (error) {
    // The client detects the failure from the broken connection.
    node.log.debug({ err: error }, 'message export was interrupted');
  } finally {
    unwatch();
  }
}

async function* linesOf({ node, response }: Call, { topic, query }: Input<'exportMessages'>) {
  const { queue, limits } = node;
  const number = queue.topic(topic)?.number ?? 0;
  const matches = matcherOf(query, number);
  const through = queue.lastSequence(topic);
  const range = { state: query.state ?? 'ready', through, limit: MESSAGES_PER_COMMAND_MAX };
  for (let after: number | undefined = 0; after !== undefined && !response.destroyed;) {
    const page: Selection = new Selection(queue, topic, { ...range, after }, matches);
    do {
      await setImmediate();
      if (queue.topic(topic)?.number !== number)
        throw new Error('The topic was deleted during the export.');
    } while (!page.step());
    after = page.next;
    if (page.messages.length > 0) yield textOf(queue, number, page);
    // Reset the idle timeout, so that a long search without matches is not mistaken for a stalled client.
    else response.setTimeout(limits.streamIdleMs / 2);
  }
}

function textOf(queue: QueueView, topicNumber: number, { messages }: Selection): string {
  const lines = messages.map((peeked) => {
    const json = String(new JsonText(queue).addPeeked(topicNumber, peeked).finish());
    // A result or a progress value can contain line breaks.
    if (peeked.message.contentType !== JSON_TYPE) return singleLineJson(json);
    // The body is the last field.
    const body = peeked.message.body.toString();
    return `${singleLineJson(json.slice(0, -`"body":${body}}`.length))}${exportedBodyFields(body)}}`;
  });
  return `${lines.join('\n')}\n`;
}
