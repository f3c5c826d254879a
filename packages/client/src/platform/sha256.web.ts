/**
 * SHA-256 as in FIPS 180-4. `crypto.subtle` is asynchronous and missing on HTTP pages, and a
 * library would be several times larger than this file.
 */
import { encodeBase64, encodeUtf8 } from './bytes.web.ts';

/** Returns the first 32 fractional bits of a root of each of the first `count` primes. */
function listRoots(count: number, root: (prime: number) => number): number[] {
  const primes: number[] = [];
  for (let number = 2; primes.length < count; number++)
    if (primes.every((prime) => number % prime !== 0)) primes.push(number);
  return primes.map((prime) => (root(prime) * 2 ** 32) | 0);
}

const INITIAL = /* @__PURE__ */ listRoots(8, Math.sqrt);
const CONSTANTS = /* @__PURE__ */ listRoots(64, Math.cbrt);

const rotate = (word: number, bits: number): number => (word >>> bits) | (word << (32 - bits));

/** Returns the SHA-256 hash of a text's UTF-8 form, in base64. */
export function sha256(text: string): string {
  const bytes = encodeUtf8(text);
  const padded = new Uint8Array(((bytes.length + 8) | 63) + 1);
  const view = new DataView(padded.buffer);
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  view.setBigUint64(padded.length - 8, BigInt(bytes.length * 8));
  let state = INITIAL;
  const words: number[] = [];
  const word = (at: number): number => words[at] ?? 0;
  for (let offset = 0; offset < padded.length; offset += 64) {
    let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = state;
    for (const [at, constant] of CONSTANTS.entries()) {
      if (at < 16) words[at] = view.getInt32(offset + 4 * at);
      else {
        const [x, y] = [word(at - 15), word(at - 2)];
        const low = rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3);
        const high = rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10);
        words[at] = (word(at - 16) + low + word(at - 7) + high) | 0;
      }
      const choice = (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g));
      const majority = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (c & (a ^ b)));
      const sum = h + choice + constant + word(at);
      [a, b, c, d, e, f, g, h] = [(sum + majority) | 0, a, b, c, (d + sum) | 0, e, f, g];
    }
    const before = state;
    state = [a, b, c, d, e, f, g, h].map((each, at) => (each + (before[at] ?? 0)) | 0);
  }
  for (const [at, each] of state.entries()) view.setInt32(4 * at, each);
  return encodeBase64(padded.subarray(0, 32));
}
