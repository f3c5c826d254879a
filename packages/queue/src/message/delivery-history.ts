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
  /** Number of expired leases that have counted toward `maxCrashes`. It is absent while it is 0. */
  readonly crashes?: number;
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

/** Returns whether the history counts a failure or a crash. */
export const hasFailed = ({
  failures,
  crashes,
}: Pick<DeliveryHistory, 'failures' | 'crashes'>): boolean => failures > 0 || crashes !== undefined;

/** Returns the history with one more delivery. */
export function delivered(history: DeliveryHistory): DeliveryHistory {
  if (history === NEVER_DELIVERED) return DELIVERED_ONCE;
  const { deliveries, failures, events, crashes } = history;
  return withCrashes({ deliveries: deliveries + 1, failures, events }, crashes);
}

/** Returns the history with another crash count. */
export function withCrashes(history: DeliveryHistory, crashes = 0): DeliveryHistory {
  if (crashes === (history.crashes ?? 0)) return history;
  const { deliveries, failures, events } = history;
  return { deliveries, failures, events, ...(crashes > 0 && { crashes }) };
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
  return { ...history, failures: history.failures + failures, events };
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

/** Added to the stored number of events if a crash count follows. */
const HAS_CRASHES = 128;

/** Encodes `| u32 deliveries | u32 failures | u8 count | [u32 crashes] | count × (u64 at | u8 kind | field reason) |`. */
export function writeHistory(writer: ByteSink, history: DeliveryHistory): void {
  const { deliveries, failures, events, crashes } = history;
  writer.u32(deliveries).u32(failures);
  if (crashes === undefined) writer.u8(events.length);
  else writer.u8(events.length + HAS_CRASHES).u32(crashes);
  for (const { at, kind, reason } of events)
    writer.u64(at).u8(EVENT_KINDS.indexOf(kind)).field(reason);
}

/** Decodes a delivery history. Marks the reader as failed on malformed input. */
export function readHistory(reader: ByteReader): DeliveryHistory {
  const [deliveries, failures, stored] = [reader.u32(), reader.u32(), reader.u8()];
  const count = stored % HAS_CRASHES;
  const crashes = stored >= HAS_CRASHES ? reader.u32Within(1, deliveries) : 0;
  if (count > HISTORY_MAX) reader.fail();
  const events: FailureEvent[] = [];
  while (events.length < count && !reader.failed) {
    events.push({ at: reader.u64(), kind: reader.oneOf(EVENT_KINDS), reason: reader.text() });
  }
  return count === 0 && deliveries === 0
    ? NEVER_DELIVERED
    : withCrashes({ deliveries, failures, events }, crashes);
}
