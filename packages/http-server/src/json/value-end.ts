/**
 * Finds the end of the JSON element (RFC 8259) that starts at `at`, without decoding the UTF-8 bytes. Returns the end
 * offset, or `~offset` if there is a syntax error at `offset`. This file uses numeric literals for bytes, because named
 * constants would double the scan time.
 */
type PartEnd = (bytes: Buffer, at: number) => number;

/** Maximum nesting depth. It is far deeper than real data needs, but much too shallow to crash a typical parser. */
export const JSON_DEPTH_MAX = 512;

/** Tab, line feed, carriage return and space. */
export const SPACES = [0x09, 0x0a, 0x0d, 0x20];

const [TRUE, FALSE, NULL] = ['true', 'false', 'null'].map((word) => Buffer.from(word));
/** Lookup table with 1 for each byte that may follow a backslash, except `u`. */
const IS_ESCAPED = new Uint8Array(256);
for (const byte of Buffer.from('"\\/bfnrt')) IS_ESCAPED[byte] = 1;

/** Returns the offset of the first non-whitespace byte at or after `at`. */
export function spaceEnd(bytes: Buffer, at: number): number {
  let end = at;
  for (;;) {
    const byte = bytes[end];
    if (byte === undefined || byte > 0x20 || !SPACES.includes(byte)) return end;
    end += 1;
  }
}

/** The state of a resumable scan over one value. */
export interface ValueScan {
  /**
   * The offset at which to resume. Once the scan has finished, this field holds the end offset, or `~offset` after an
   * error.
   */
  at: number;
  isFinished: boolean;
  isTooDeep: boolean;
  /** Number of values scanned so far, including nested ones. */
  values: number;
  depth: number;
  /**
   * These three arrays hold, for each open object or array, its closing byte, its start offset and the number of values
   * before it.
   */
  readonly open: Uint8Array;
  readonly starts: Int32Array;
  readonly valuesBefore: Int32Array;
  readonly ends: Map<number, KnownEnd> | undefined;
}

/** The recorded end of a large object, array or string near the top level. */
export interface KnownEnd {
  readonly at: number;
  /** Number of values, including this value and all nested ones. */
  readonly values: number;
}

/** Minimum size of a value whose end offset is recorded. Smaller values are simply scanned again. */
const KNOWN_BYTES_MIN = 256;
/**
 * Maximum depth at which end offsets are recorded. A message body in a list is three levels deep, so deeper values
 * are never looked up.
 */
const KNOWN_DEPTH_MAX = 3;

const isRecorded = (depth: number, length: number): boolean =>
  depth <= KNOWN_DEPTH_MAX && length >= KNOWN_BYTES_MIN;

/** Creates the state for a scan that starts at `at`. The ends of large values are recorded in `ends`. */
export function beginScan(at: number, ends?: Map<number, KnownEnd>): ValueScan {
  return {
    at,
    isFinished: false,
    isTooDeep: false,
    values: 0,
    depth: 0,
    open: new Uint8Array(JSON_DEPTH_MAX),
    starts: new Int32Array(JSON_DEPTH_MAX),
    valuesBefore: new Int32Array(JSON_DEPTH_MAX),
    ends,
  };
}

/** The state shared by all `valueEnd` calls, which never overlap. */
const sharedScan = beginScan(0);

/** Scans one value of any type. The next call overwrites the returned state. */
export function valueEnd(bytes: Buffer, at: number): Readonly<ValueScan> {
  sharedScan.at = at;
  sharedScan.isFinished = false;
  sharedScan.isTooDeep = false;
  sharedScan.values = 0;
  sharedScan.depth = 0;
  scan(bytes, sharedScan, Infinity);
  return sharedScan;
}

/**
 * Scans to the end of the value, or pauses at the first nested value that starts after the offset `until`. For speed,
 * this function uses a single loop instead of recursion and keeps its state in local variables.
 */
export function scan(bytes: Buffer, state: ValueScan, until: number): void {
  const { open, starts, valuesBefore, ends } = state;
  let { at, depth, values } = state;
  while (at <= until) {
    values += 1;
    at = spaceEnd(bytes, at);
    const first = bytes[at] ?? 0;
    if (first === 0x7b /* { */ || first === 0x5b /* [ */) {
      if (depth === JSON_DEPTH_MAX) {
        state.isTooDeep = true;
        at = ~at;
        break;
      }
      starts[depth] = at;
      valuesBefore[depth] = values - 1;
      // In ASCII, each closing bracket is two code points after its opening bracket.
      const end = first + 2;
      at = spaceEnd(bytes, at + 1);
      if (bytes[at] !== end) {
        open[depth] = end;
        depth += 1;
        if (first === 0x7b) at = nameEnd(bytes, at);
        if (at < 0) break;
        continue;
      }
      at += 1;
    } else if (first === 0x22 /* " */) {
      const start = at;
      at = stringEnd(bytes, at);
      if (ends !== undefined && isRecorded(depth, at - start)) ends.set(start, { at, values: 1 });
    } else at = literalEnd(bytes, at);
    // Skip closing brackets until the next value starts.
    while (at >= 0 && depth > 0) {
      at = spaceEnd(bytes, at);
      const end = open[depth - 1];
      const next = bytes[at];
      if (next === 0x2c /* , */) {
        at = end === 0x7d /* } */ ? nameEnd(bytes, spaceEnd(bytes, at + 1)) : at + 1;
        break;
      }
      if (next !== end) at = ~at;
      else {
        depth -= 1;
        at += 1;
        const start = starts[depth] ?? 0;
        if (ends !== undefined && isRecorded(depth, at - start)) {
          ends.set(start, { at, values: values - (valuesBefore[depth] ?? 0) });
        }
      }
    }
    if (at < 0 || depth === 0) break;
  }
  state.isFinished = at < 0 || depth === 0;
  state.at = at;
  state.depth = depth;
  state.values = values;
}

/** Returns the offset after a property name and its colon. */
export const nameEnd: PartEnd = (bytes, at) => {
  if (bytes[at] !== 0x22 /* " */) return ~at;
  const end = stringEnd(bytes, at);
  if (end < 0) return end;
  const colon = spaceEnd(bytes, end);
  return bytes[colon] === 0x3a /* : */ ? colon + 1 : ~colon;
};

const stringEnd: PartEnd = (bytes, at) => {
  let end = at + 1;
  for (;;) {
    let byte = bytes[end] ?? 0;
    while (byte !== 0x22 /* " */ && byte !== 0x5c /* \ */ && byte >= 0x20) {
      end += 1;
      byte = bytes[end] ?? 0;
    }
    if (byte === 0x22) return end + 1;
    if (byte !== 0x5c) return ~end;
    end += 1;
    if (!isEscape(bytes, end)) return ~end;
    // The hex digits of a Unicode escape are skipped like ordinary characters.
    end += 1;
  }
};

/** Returns whether the bytes at `at`, which follow a backslash, form a valid escape. */
function isEscape(bytes: Buffer, at: number): boolean {
  const byte = bytes[at] ?? 0;
  if (byte !== 0x75 /* u */) return IS_ESCAPED[byte] === 1;
  return /^[\dA-Fa-f]{4}$/.test(bytes.toString('latin1', at + 1, at + 5));
}

/** Returns the end offset of a number, `true`, `false` or `null`. */
const literalEnd: PartEnd = (bytes, at) => {
  const first = bytes[at];
  if (first === 0x74 /* t */) return wordEnd(bytes, at, TRUE);
  if (first === 0x66 /* f */) return wordEnd(bytes, at, FALSE);
  return first === 0x6e /* n */ ? wordEnd(bytes, at, NULL) : numberEnd(bytes, at);
};

function wordEnd(bytes: Buffer, at: number, word: Buffer | undefined): number {
  const length = word?.length ?? 0;
  for (let index = 0; index < length; index += 1) {
    if (bytes[at + index] !== word?.[index]) return ~at;
  }
  return at + length;
}

const numberEnd: PartEnd = (bytes, at) => {
  let end = bytes[at] === 0x2d /* - */ ? at + 1 : at;
  end = bytes[end] === 0x30 /* 0 */ ? end + 1 : digitsEnd(bytes, end);
  if (end > 0 && bytes[end] === 0x2e /* . */) end = digitsEnd(bytes, end + 1);
  if (end < 0 || (bytes[end] !== 0x65 /* e */ && bytes[end] !== 0x45) /* E */) return end;
  end += 1;
  const isSigned = bytes[end] === 0x2b /* + */ || bytes[end] === 0x2d; /* - */
  return digitsEnd(bytes, isSigned ? end + 1 : end);
};

/** Returns the end offset of a sequence of one or more digits. */
const digitsEnd: PartEnd = (bytes, at) => {
  let end = at;
  for (;;) {
    const byte = bytes[end] ?? 0;
    if (byte < 0x30 /* 0 */ || byte > 0x39 /* 9 */) return end === at ? ~at : end;
    end += 1;
  }
};
