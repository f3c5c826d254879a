// Encoders differ in what they escape. Go writes `&` as `\u0026`, Python writes `ü` as `\u00fc`, and PHP writes `/` as `\/`.

const BACKSLASH = 0x5c;
const LETTER_U = 0x75;
const CONTROLS = new Map(
  Object.entries({ b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' }).map(([letter, control]) => [
    letter.charCodeAt(0),
    control.charCodeAt(0),
  ]),
);

/** Reads four hexadecimal digits in either case. */
function readHex(text: string, start: number): number {
  let value = 0;
  for (let at = start; at < start + 4; at += 1) {
    const digit = text.charCodeAt(at);
    value = value * 16 + (digit & 15) + (digit > 0x39 ? 9 : 0);
  }
  return value;
}

/** Replaces each escape in JSON text with its character. Unlike parsing, this keeps numbers and accepts JSON Lines. */
export function unescapeJson(text: string): string {
  const units = Buffer.allocUnsafe(text.length * 2);
  let length = 0;
  for (let at = 0; at < text.length; at += 1, length += 2) {
    let unit = text.charCodeAt(at);
    if (unit === BACKSLASH) {
      const letter = text.charCodeAt(at + 1);
      unit = letter === LETTER_U ? readHex(text, at + 2) : (CONTROLS.get(letter) ?? letter);
      at += letter === LETTER_U ? 5 : 1;
    }
    units[length] = unit;
    units[length + 1] = unit >>> 8;
  }
  return units.toString('utf16le', 0, length);
}
