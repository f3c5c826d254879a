import type { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteSink } from '../bytes/byte-writer.ts';
import type { Layout } from '../bytes/layout.ts';
import { HISTORY_MAX, REASON_BYTES_MAX } from '../limits.ts';

export interface FailureEvent {
  readonly at: number;
  readonly kind: 'nack' | 'lease-expired' | 'rejected';
  /** The reason that the consumer gave. May be empty. */
  readonly reason: string;
}

/** The deliveries and failures of a message so far. Immutable. */
export interface DeliveryHistory {
  readonly deliveries: number;
  readonly failures: number;
  /** The most recent failures, oldest first. At most `HISTORY_MAX` are kept. */
  readonly events: readonly FailureEvent[];
}

/** The history of a message that has never been delivered. */
export const NEVER_DELIVERED: DeliveryHistory = { deliveries: 0, failures: 0, events: [] };

/** The history of a message on its first delivery. Most leased messages share this object. */
export const DELIVERED_ONCE: DeliveryHistory = { ...NEVER_DELIVERED, deliveries: 1 };

/** Returns whether the history consists of a single delivery and nothing else. */
export const isDeliveredOnce = ({ deliveries, failures, events }: DeliveryHistory): boolean =>
  deliveries === 1 && failures === 0 && events.length === 0;

/** Returns the history with one more delivery. */
export function delivered(history: DeliveryHistory): DeliveryHistory {
  if (history === NEVER_DELIVERED) return DELIVERED_ONCE;
  const { deliveries, failures, events } = history;
  return { deliveries: deliveries + 1, failures, events };
}

/** Returns the history with one more failure. */
export const failed = (history: DeliveryHistory, event: FailureEvent): DeliveryHistory =>
  withEvent(history, event, 1);

/** Returns the history with `event` appended and the failure count increased by `failures`. */
export function withEvent(
  history: DeliveryHistory,
  event: FailureEvent,
  failures: number,
): DeliveryHistory {
  const events = [...history.events, event].slice(-HISTORY_MAX);
  return { deliveries: history.deliveries, failures: history.failures + failures, events };
}

export const isLongReason = (reason: string): boolean =>
  Buffer.byteLength(reason) > REASON_BYTES_MAX;

/** Returns the history with every reason truncated to `REASON_BYTES_MAX`, at a character boundary. */
export function withShortReasons(history: DeliveryHistory): DeliveryHistory {
  const events = history.events.map((event) => {
    if (!isLongReason(event.reason)) return event;
    const bytes = Buffer.allocUnsafe(REASON_BYTES_MAX);
    return { ...event, reason: bytes.toString('utf8', 0, bytes.write(event.reason)) };
  });
  return { ...history, events };
}

/** The index of each kind is stored on disk, so never reorder this list. */
const EVENT_KINDS = ['nack', 'lease-expired', 'rejected'] as const satisfies FailureEvent['kind'][];

export const HISTORY: Layout<DeliveryHistory> = { write: writeHistory, read: readHistory };

/** Encodes `| u32 deliveries | u32 failures | u8 count | count × (u64 at | u8 kind | field reason) |`. */
export function writeHistory(writer: ByteSink, history: DeliveryHistory): void {
  const { deliveries, failures, events } = history;
  writer.u32(deliveries).u32(failures).u8(events.length);
  for (const { at, kind, reason } of events)
    writer.u64(at).u8(EVENT_KINDS.indexOf(kind)).field(reason);
}

/** Decodes a delivery history. Marks the reader as failed on malformed input. */
export function readHistory(reader: ByteReader): DeliveryHistory {
  const [deliveries, failures, count] = [reader.u32(), reader.u32(), reader.u8()];
  if (count > HISTORY_MAX) reader.fail();
  const events: FailureEvent[] = [];
  while (events.length < count && !reader.failed) {
    events.push({ at: reader.u64(), kind: reader.oneOf(EVENT_KINDS), reason: reader.text() });
  }
  return count === 0 && deliveries === 0 ? NEVER_DELIVERED : { deliveries, failures, events };
}
