import { ByteReader } from '../bytes/byte-reader.ts';
import { type ByteSink, encode } from '../bytes/byte-writer.ts';
import { readStored, writeHead } from '../message/message-encoding.ts';
import type { Lifetime, Message, Said } from '../message/message.ts';
import { MESSAGE_KEY_BYTES, messageKey } from './keys.ts';
import {
  CHECKSUM_BYTES,
  VERSION_BYTES,
  begin,
  ensureComplete,
  openValue,
  seal,
} from './sealing.ts';
import type { StoreEntry } from './store-map.ts';

/**
 * The value of a message, as it stands in stores on disk; `message/message-encoding.ts` has head and body:
 *
 *     | u8 version = 2 | head | body | u32 crc32 |
 *     | u8 version = 3 | head | body |                on a page, which has a checksum: `message-page.ts`
 */
const VERSION = 2;
export const PAGED_VERSION = 3;

/** The body is a view into the value. */
export function decodeMessage(sequence: number, entry: StoreEntry): Message {
  const reader =
    entry.value[0] === PAGED_VERSION
      ? new ByteReader(entry.value, VERSION_BYTES)
      : openValue(entry, [VERSION]).reader;
  const message = readStored(reader, sequence);
  ensureComplete(reader, entry.key);
  return message;
}

/** Writes what the value of a message on a page has before the body. */
export const writePrefix = (to: ByteSink, said: Said, lifetime: Lifetime): void =>
  writeHead(to.u8(PAGED_VERSION), said, lifetime);

/** The value of a message on a page. */
export const pagedValueOf = (message: Omit<Message, 'sequence'>): Buffer =>
  encode((to) => {
    writePrefix(to, message, message);
    to.bytes(message.body);
  });

/** The value that a message which lies alone would have on a page; throws `StoreCorrupt`. */
export function pagedValueIn(entry: StoreEntry): Buffer {
  const { value } = entry;
  if (value[0] === PAGED_VERSION) return value;
  openValue(entry, [VERSION]);
  // The store gives copies: this one is ours.
  value[0] = PAGED_VERSION;
  return value.subarray(0, -CHECKSUM_BYTES);
}

/** The entry of a message that is on no page, by its value on one. */
export function sealAlone(place: number, sequence: number, paged: Buffer): StoreEntry {
  const writer = begin(messageKey(place, sequence), paged.length - VERSION_BYTES, VERSION);
  return seal(writer.copy(paged, VERSION_BYTES, paged.length), MESSAGE_KEY_BYTES);
}
