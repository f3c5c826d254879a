// Lets a request exceed the size limit by the encoding of its messages, so that a body of the full size fits in any form.
import type { ErrorReply } from '../replies/reply.ts';
import { tooLarge } from '../wire/request-body.ts';
import type { Content } from './content.ts';
import { JsonBytes } from './parse-json.ts';

/** The room for everything but the message bodies. It is 128 KiB by default, which holds the options of one message. */
export const envelopeBytesOf = (bytesMax: number): number => Math.floor(bytesMax / 64);

/** Returns the size of the largest request whose message bodies have at most `bytesMax` bytes. */
export const encodedBytesMax = (bytesMax: number): number =>
  Math.ceil(bytesMax / 3) * 4 + envelopeBytesOf(bytesMax);

/** The deepest message body is that of a child in `jobs[].steps[].message`, or of a follow-up in `settle.ack[].publish[]`. */
const DEPTH_MAX = 7;

/** Results have their own limit, so they count only toward the size of the encoded request. */
const RESULT_FIELDS = new Set(['result', 'resultTypes']);

interface BodySizes {
  /** Size of the message bodies as they are stored. */
  stored: number;
  /** Size of the message bodies and the results in the request. */
  sent: number;
}

function addBodies(value: unknown, sizes: BodySizes, depth: number): void {
  if (typeof value !== 'object' || value === null || value instanceof JsonBytes || depth === 0)
    return;
  for (const [name, field] of Object.entries(value)) {
    if (name === 'bodyBase64' && typeof field === 'string') {
      sizes.stored += Buffer.byteLength(field, 'base64');
      sizes.sent += field.length;
    } else if (name === 'body' && field instanceof JsonBytes) {
      sizes.stored += field.length;
      sizes.sent += field.length;
    } else if (RESULT_FIELDS.has(name) && field instanceof JsonBytes) sizes.sent += field.length;
    else addBodies(field, sizes, depth - 1);
  }
}

/** Checks the content of a request of `requestBytes`, which is more than `bytesMax`. */
export function checkOversized(
  content: Content,
  requestBytes: number,
  bytesMax: number,
): ErrorReply | undefined {
  if (content.kind === 'raw') return tooLarge(bytesMax);
  const trailing = content.bodies?.bytes.length ?? 0;
  const sizes = { stored: trailing, sent: trailing };
  addBodies(content.value, sizes, DEPTH_MAX);
  const envelope = requestBytes - sizes.sent;
  const counted = sizes.stored + (envelope <= envelopeBytesOf(bytesMax) ? 0 : envelope);
  return counted > bytesMax ? tooLarge(bytesMax) : undefined;
}
