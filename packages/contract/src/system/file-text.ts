import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

/** The wording of an error about undecodable bytes. `problem` follows the name of the file. */
export const NOT_TEXT = {
  problem: 'is not valid text in UTF-8, or in UTF-16 with a byte order mark',
  hint: 'Save it as UTF-8, or unpack it if it is compressed.',
} as const;

/** Decodes the next bytes of a file, or ends the file if it gets none. Returns `undefined` if they are not valid text. */
type DecodeNext = (bytes?: Uint8Array) => string | undefined;

/** Returns a strict decoder for a file that begins with `start`. It drops the byte order mark. */
export function createTextDecoder(start: Uint8Array): DecodeNext {
  const decoder = new TextDecoder(getBOMEncoding(start) ?? 'utf-8', { fatal: true });
  return (bytes) => {
    try {
      const text = decoder.decode(bytes, { stream: bytes !== undefined });
      // UTF-16 without a byte order mark can be valid UTF-8, with NUL between its letters.
      return text.includes('\0') ? undefined : text;
    } catch {
      return undefined;
    }
  };
}

/** Decodes a whole file. Returns `undefined` if its bytes are not valid text. */
export function decodeText(bytes: Uint8Array): string | undefined {
  const decode = createTextDecoder(bytes);
  const text = decode(bytes);
  return decode() === undefined ? undefined : text;
}

/** Decodes a PEM file. Its blocks are ASCII, but `openssl pkcs12` writes the names around them in Latin-1. */
export const decodePem = (bytes: Buffer): string => decodeText(bytes) ?? bytes.toString('latin1');
