import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

/** The wording of an error about undecodable bytes. `problem` follows the name of the file. */
export const NOT_TEXT = {
  problem: 'is not valid text in UTF-8, or in UTF-16 with a byte order mark',
  hint: 'Save it as UTF-8, or unpack it if it is compressed.',
} as const;

/** Returns a strict decoder for a file that begins with `start`. It drops the byte order mark. */
export const createTextDecoder = (start: Uint8Array): InstanceType<typeof TextDecoder> =>
  new TextDecoder(getBOMEncoding(start) ?? 'utf-8', { fatal: true });

/** Decodes a whole file. Returns `undefined` if its bytes are not valid text. */
export function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return createTextDecoder(bytes).decode(bytes);
  } catch {
    return undefined;
  }
}

/** Decodes a PEM file. Its blocks are ASCII, but `openssl pkcs12` writes the names around them in Latin-1. */
export const decodePem = (bytes: Buffer): string => decodeText(bytes) ?? bytes.toString('latin1');
