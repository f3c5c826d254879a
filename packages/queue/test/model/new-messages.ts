// The content and the first status of a new message.
import { bufferOf } from '../../src/bytes/byte-writer.ts';
import { DELAY_MS_MAX } from '../../src/limits.ts';
import { type Message, type NewMessage, PLAIN } from '../../src/message/message.ts';
import type { Delay, MessageStatus } from './model-message.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Returns the delay of a new message, which defaults to the topic's. */
export const delayIn = ({ settings: { delayMs } }: ReferenceTopic, message: Delay): Delay =>
  delayMs !== undefined && (message.delayMs ?? message.deliverAt) === undefined
    ? { delayMs }
    : message;

export function statusOf(
  { at, aheadMs }: ReferenceState,
  { delayMs, deliverAt }: Delay,
): MessageStatus {
  const wallMs = at - aheadMs;
  return deliverAt === undefined || delayMs !== undefined
    ? delayedUntil(at + Math.min(delayMs ?? 0, DELAY_MS_MAX), at)
    : delayedByClock(Math.min(deliverAt, wallMs + DELAY_MS_MAX), { wallMs, at });
}

export const delayedUntil = (until: number, at: number, blocks = false): MessageStatus =>
  until > at
    ? { state: 'delayed', until, byClock: false, waits: false, blocks }
    : { state: 'ready' };

const delayedByClock = (until: number, now: { wallMs: number; at: number }): MessageStatus =>
  until > now.wallMs
    ? { state: 'delayed', until, byClock: true, waits: until <= now.at, blocks: false }
    : { state: 'ready' };

/** Returns the message as a consumer will see it, except for its sequence. */
export function contentOf(
  { delayMs: _delay, deliverAt: _time, ttlMs: _ttl, recovery: _recovery, ...fields }: NewMessage,
  { publishedAt, ttlMs }: { publishedAt: number; ttlMs: number | undefined },
): Omit<Message, 'sequence'> {
  const expiresAt = ttlMs === undefined ? undefined : publishedAt + ttlMs;
  return { ...PLAIN, ...fields, body: bufferOf(fields.body), publishedAt, expiresAt };
}
