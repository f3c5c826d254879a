// Serializes the children of a `calls` step with their results.
import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { forbidden } from '../../access/guard.ts';
import { splitListedReason } from '../../failure-text/failure-details.ts';
import { type JsonParts, joinItems, resultParts } from '../../json/result-parts.ts';
import type { ErrorReply, ReplyBody } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import { describeChild, isHidden } from './step-text.ts';

interface Selection {
  readonly from: number;
  /** The page ends with the child that reaches this size. */
  readonly bytesMax: number;
  readonly onlyFailed: boolean;
}

interface ChildPage {
  readonly texts: readonly JsonParts[];
  /** The size of everything that was read. */
  readonly bytes: number;
  /** The index of the first child of the next page, if there is one. */
  readonly next: number | undefined;
}

/** Reads a page of published children. Returns an error if the client may not read one of their results. */
export function readChildPage(
  call: Call,
  { flow, position }: Readonly<Record<'flow' | 'position', number>>,
  { from, bytesMax, onlyFailed }: Selection,
): ChildPage | ErrorReply {
  const { flows } = call.node.queue;
  const topics = flows.topicsOf(flow);
  const { published = 0 } = flows.step(flow, position)?.children ?? {};
  const texts: JsonParts[] = [];
  let index = from;
  const end = Math.min(index + MESSAGES_PER_CALL_MAX, published);
  let bytes = 0;
  for (; index < end && bytes < bytesMax; index += 1) {
    const child = flows.child(flow, position, index);
    if (child === undefined) continue;
    const { state, result, resultDropped } = child;
    const hasFailed = state === 'dead' || state === 'removed' || resultDropped !== undefined;
    if (onlyFailed && !hasFailed) {
      // A result that was read counts towards the page's cost, although it is not sent.
      bytes += result?.length ?? 0;
      continue;
    }
    const mayRead = !isHidden(call, child.topic, topics);
    if (!mayRead && result !== undefined) return forbidden('read', child.topic);
    const reason = mayRead ? child.reason : undefined;
    const fields = JSON.stringify({
      index,
      ...describeChild(child),
      currentState: child.currentState,
      resultDropped,
      reason,
      failure: reason === undefined ? undefined : splitListedReason(reason),
    });
    texts.push([fields.slice(0, -1), ...resultParts(result), '}']);
    bytes += fields.length + (result?.length ?? 0);
  }
  return { texts, bytes, next: index < published ? index : undefined };
}

export function encodeChildPage({ texts, next }: ChildPage, digests?: Buffer): ReplyBody {
  const cursor = next === undefined ? 'null' : `"${next}"`;
  const members = digests === undefined ? '' : `,"digests":"${digests.toString('base64')}"`;
  return joinItems('{"children":[', texts, `]${members},"nextCursor":${cursor}}`);
}
