import { isAscii, isUtf8, transcode } from 'node:buffer';

/** What `Buffer` does, too, in half the time when there is much of it. For less than this `Buffer` is as quick. */
const LARGE = 4096;

/** Longer texts are rare. */
const ROOM_CHARS = 2 * 1024 * 1024;
let room: Buffer | undefined;

/** `Buffer.from` counts the bytes first, which takes longer than to write them. */
export function encodeUtf8(text: string): Buffer {
  if (text.length < LARGE || text.length > ROOM_CHARS) return Buffer.from(text);
  // A character has three bytes at most; memory that was never written to takes no room.
  room ??= Buffer.allocUnsafeSlow(3 * ROOM_CHARS);
  return Buffer.from(room.subarray(0, room.write(text)));
}

/** `toString` is slow with what is not only ASCII: the way over UTF-16 is shorter. */
export function decodeUtf8(bytes: Buffer): string {
  if (bytes.length < LARGE || !isUtf8(bytes)) return bytes.toString();
  if (isAscii(bytes)) return bytes.toString('latin1');
  return transcode(bytes, 'utf8', 'utf16le').toString('utf16le');
}
