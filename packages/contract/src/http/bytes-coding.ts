/**
 * A content coding (RFC 9110, section 8.4.1) that sends binary or large message bodies unencoded after the JSON:
 *
 *     JSON length in bytes, decimal | \n | JSON | message bodies, in message order
 *
 * In the JSON, each such message has its length in `bodyBytes` instead of `bodyBase64` or `body`. The message's
 * `contentType` determines whether the body is JSON. A batch has an array of lengths instead of `bodies`.
 *
 * Support is advertised with `Accept-Encoding`. A client sends that header in a request, and a node sends the same
 * header in a publish response.
 */
export const BYTES_CODING = 'rrmq-bytes';

const END_OF_LINE = 0x0a;
/** Maximum number of digits in the length line, enough for any request or response. */
const DIGITS_MAX = 9;

/** The two sections of a payload in `BYTES_CODING`. */
interface BytesPayload {
  readonly json: Buffer;
  /** The concatenated message bodies. */
  readonly bodies: Buffer;
}

/** Encodes the first line of the payload, which holds the length of the JSON in bytes. */
export const encodeLengthLine = (jsonBytes: number): Buffer => Buffer.from(`${jsonBytes}\n`);

/** Splits a payload into its JSON and its bodies without copying. Returns `undefined` if the payload is malformed. */
export function splitPayload(bytes: Buffer): BytesPayload | undefined {
  const line = bytes.subarray(0, DIGITS_MAX + 1);
  const start = line.indexOf(END_OF_LINE) + 1;
  const digits = line.toString('latin1', 0, Math.max(start - 1, 0));
  if (!/^\d+$/.test(digits) || start + Number(digits) > bytes.length) return undefined;
  const end = start + Number(digits);
  return { json: bytes.subarray(start, end), bodies: bytes.subarray(end) };
}

/** Returns whether an `Accept-Encoding` header lists `BYTES_CODING` with a nonzero quality value. */
export const listsBytesCoding = (header: string | readonly string[] | undefined): boolean =>
  header !== undefined && LISTED.test(String(header));

const LISTED = /(?:^|,)\s*rrmq-bytes\s*(?:;\s*q=(?!0(?:\.0*)?\s*(?:,|$))[\d.]+\s*)?(?:,|$)/i;
