/**
 * A content coding (RFC 9110, 8.4.1) of JSON about messages, for bodies that are bytes or large: they stand behind the JSON
 * as they are, and there `bodyBytes`, their number, is in the place of `bodyBase64` or `body`. A body is JSON when the
 * `contentType` of its message says so. A run has a list of these numbers in the place of `bodies`.
 *
 *     bytes of the JSON, decimal | \n | the JSON | the bodies, in the order of their messages
 *
 * Support is announced by `Accept-Encoding`: by a client in a request, by a node in an answer to a publish.
 */
export const BYTES_CODING = 'rrmq-bytes';

const END_OF_LINE = 0x0a;
/** Most digits of the number in the first line: enough for the size of any body. */
const DIGITS_MAX = 9;

/** What the coding parts. */
export interface BytesApart {
  readonly json: Buffer;
  /** The bodies, one behind the other. */
  readonly bodies: Buffer;
}

/** The first line, which says how many bytes the JSON has. */
export const beginApart = (jsonBytes: number): Buffer => Buffer.from(`${jsonBytes}\n`);

/** Parts the JSON from the bodies, as views and not copies; `undefined`: these bytes are not in this coding. */
export function readApart(bytes: Buffer): BytesApart | undefined {
  const line = bytes.subarray(0, DIGITS_MAX + 1);
  const start = line.indexOf(END_OF_LINE) + 1;
  const digits = line.toString('latin1', 0, Math.max(start - 1, 0));
  if (!/^\d+$/.test(digits) || start + Number(digits) > bytes.length) return undefined;
  const end = start + Number(digits);
  return { json: bytes.subarray(start, end), bodies: bytes.subarray(end) };
}

/** Whether a header lists the coding, and does not exclude it by `q=0`. */
export const listsBytesCoding = (header: string | readonly string[] | undefined): boolean =>
  header !== undefined && LISTED.test(String(header));

const LISTED = /(?:^|,)\s*rrmq-bytes\s*(?:;\s*q=(?!0(?:\.0*)?\s*(?:,|$))[\d.]+\s*)?(?:,|$)/i;
