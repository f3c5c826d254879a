/** The decoded text of a file, or the reason why it cannot be decoded. */
type FileText =
  | { readonly ok: true; readonly text: string }
  | ({ readonly ok: false } & TextProblem);

/** Explains why bytes cannot be decoded as text. */
export interface TextProblem {
  /** Phrase that follows the file name or line number in an error message, such as `is compressed with gzip`. */
  readonly problem: string;
  /** Advice on how to fix the problem. */
  readonly next: string;
}

const AS_UTF8 = 'save it as UTF-8';

/** Magic bytes of formats that users often pass by mistake instead of UTF-8 text. */
const signatures: readonly (TextProblem & { readonly bytes: readonly number[] })[] = [
  {
    bytes: [0x1f, 0x8b],
    problem: 'is compressed with gzip',
    next: 'decompress it first with gzip -dc',
  },
  {
    bytes: [0x28, 0xb5, 0x2f, 0xfd],
    problem: 'is compressed with zstd',
    next: 'decompress it first with zstd -dc',
  },
  {
    bytes: [0x50, 0x4b, 0x03, 0x04],
    problem: 'is a ZIP archive or an Excel workbook',
    next: 'extract it or save it as UTF-8 text',
  },
  { bytes: [0xff, 0xfe], problem: 'is encoded as UTF-16', next: AS_UTF8 },
  { bytes: [0xfe, 0xff], problem: 'is encoded as UTF-16', next: AS_UTF8 },
];

/** Detects compressed or UTF-16 data from its first bytes. Returns `undefined` if the data could be UTF-8. */
export function findForeignFormat(bytes: Uint8Array): TextProblem | undefined {
  const found = signatures.find((each) => each.bytes.every((byte, at) => bytes[at] === byte));
  if (found !== undefined) return { problem: found.problem, next: found.next };
  const [first, second, third, fourth] = bytes;
  const isAlternating =
    fourth !== undefined &&
    (first === 0) !== (second === 0) &&
    (first === 0) === (third === 0) &&
    (second === 0) === (fourth === 0);
  return isAlternating
    ? { problem: 'is encoded as UTF-16 without a byte order mark', next: AS_UTF8 }
    : undefined;
}

/** Returns a decoder if the data starts with a UTF-16 byte order mark, which PowerShell and Notepad write. */
export function utf16Decoder([first, second]: Uint8Array):
  | InstanceType<typeof TextDecoder>
  | undefined {
  if (first === 0xff && second === 0xfe) return new TextDecoder('utf-16le');
  return first === 0xfe && second === 0xff ? new TextDecoder('utf-16be') : undefined;
}

/**
 * Decodes a file or a line and strips any byte order mark. The data must be UTF-8 unless it has a UTF-16 byte order
 * mark.
 */
export function readFileText(bytes: Uint8Array): FileText {
  const utf16 = utf16Decoder(bytes);
  if (utf16 !== undefined) return { ok: true, text: utf16.decode(bytes) };
  const foreign = findForeignFormat(bytes);
  if (foreign !== undefined) return { ok: false, ...foreign };
  try {
    return { ok: true, text: new TextDecoder('utf-8', { fatal: true }).decode(bytes) };
  } catch {
    return { ok: false, ...explainInvalidUtf8(bytes) };
  }
}

/**
 * Describes the first byte that is not valid UTF-8. The byte is shown as a Windows-1252 character, because that is the
 * most likely encoding of the file.
 */
function explainInvalidUtf8(bytes: Uint8Array): TextProblem {
  const at = findInvalidByte(bytes);
  const before = new TextDecoder().decode(bytes.subarray(0, at));
  const character = new TextDecoder('windows-1252').decode(bytes.subarray(at, at + 1));
  const problem = `is not valid UTF-8 at ${formatPosition(before, bytes)} (that byte is ${JSON.stringify(character)} in Windows-1252)`;
  return { problem, next: `${AS_UTF8} or convert it with iconv -f WINDOWS-1252 -t UTF-8` };
}

function formatPosition(before: string, bytes: Uint8Array): string {
  const { line, column } = positionAtEnd(before);
  return bytes.includes(0x0a) ? `line ${line}, column ${column}` : `column ${column}`;
}

/** Finds the first invalid byte by decoding with replacement characters, re-encoding, and comparing the result. */
function findInvalidByte(bytes: Uint8Array): number {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
  const repaired = new TextEncoder().encode(text);
  let at = 0;
  while (at < bytes.length && bytes[at] === repaired[at]) at += 1;
  // The UTF-8 encoding of the replacement character starts with 0xef. If the invalid byte is also 0xef, the first
  // difference appears up to two bytes after the invalid byte.
  const start = Math.max(0, at - 2);
  const lead = bytes.subarray(start, at).indexOf(0xef);
  return lead === -1 ? at : start + lead;
}

/** A one-based line and column. */
export interface TextPosition {
  readonly line: number;
  readonly column: number;
}

/** Returns the position just after the end of `text`. */
export function positionAtEnd(text: string): TextPosition {
  const lines = text.split(/\r\n|[\r\n]/);
  return { line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1 };
}

/**
 * Returns the PEM blocks whose label ends with `label`, normalized to a form that OpenSSL can read. OpenSSL silently
 * skips a block that is indented, uses `\r` line endings, follows a byte order mark or does not start on a new line. A
 * block without an END line is also returned, so that the parser can report the error.
 */
export function readPemBlocks(file: Uint8Array, label: string): string[] {
  // PEM blocks are ASCII, but the text around them can be in any encoding.
  const text = (utf16Decoder(file) ?? new TextDecoder('latin1')).decode(file);
  const block = /-----BEGIN ([\w ]+)-----[^]*?(?:-----END \1-----|(?=-----BEGIN )|$)/g;
  return [...text.matchAll(block)]
    .filter(([, found = '']) => found.endsWith(label))
    .map(([lines]) =>
      lines
        .trim()
        .split(/\r\n|[\r\n]/)
        .map((line) => line.trim())
        .join('\n'),
    );
}
