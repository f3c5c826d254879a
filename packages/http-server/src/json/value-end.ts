/**
 * Finds where parts of JSON (RFC 8259) end, without making anything of them. The bytes are UTF-8. A part that begins at `at`
 * ends at the result; `~place`: the bytes stop to be JSON at that place. Bytes are compared with literals: names for them
 * would be loaded each time, which takes as long as all the rest.
 */
type PartEnd = (bytes: Buffer, at: number) => number;

/** How deep values may be nested: far deeper than data that people mean, far less than what breaks programs. */
export const JSON_DEPTH_MAX = 512;

/** Tab, newline, return, space. */
export const SPACES = [0x09, 0x0a, 0x0d, 0x20];

const [TRUE, FALSE, NULL] = ['true', 'false', 'null'].map((word) => Buffer.from(word));
/** By byte: 1 for what may stand behind a backslash, but for `u`. */
const IS_ESCAPED = new Uint8Array(256);
for (const byte of Buffer.from('"\\/bfnrt')) IS_ESCAPED[byte] = 1;

/** Where white space ends, which may have no byte at all. */
export function spaceEnd(bytes: Buffer, at: number): number {
  let end = at;
  for (;;) {
    const byte = bytes[end];
    if (byte === undefined || byte > 0x20 || !SPACES.includes(byte)) return end;
    end += 1;
  }
}

/** How far the look at a value is. */
export interface ValueScan {
  /** Where it goes on; in the end, where the value ends, as of any other part. */
  at: number;
  isOver: boolean;
  isTooDeep: boolean;
  /** Values so far, with all that are within others. */
  values: number;
  depth: number;
  /** For each container that is open: the byte that ends it, where it begins, and how many values were before it. */
  readonly open: Uint8Array;
  readonly starts: Int32Array;
  readonly valuesBefore: Int32Array;
  readonly ends: Map<number, KnownEnd> | undefined;
}

/** The end of a container that is neither small nor far down; found by where the container begins. */
export interface KnownEnd {
  readonly at: number;
  /** How many values the container has, with itself. */
  readonly values: number;
}

/** Smaller containers are looked at again rather than remembered. */
const KNOWN_BYTES_MIN = 256;
/** The body of a message among others is within three containers: what is further down is not asked for. */
const KNOWN_DEPTH_MAX = 3;

/** `ends` gets what is learnt on the way. */
export function beginScan(at: number, ends?: Map<number, KnownEnd>): ValueScan {
  return {
    at,
    isOver: false,
    isTooDeep: false,
    values: 0,
    depth: 0,
    open: new Uint8Array(JSON_DEPTH_MAX),
    starts: new Int32Array(JSON_DEPTH_MAX),
    valuesBefore: new Int32Array(JSON_DEPTH_MAX),
    ends,
  };
}

/** Only one value is looked at at a time. */
const only = beginScan(0);

/** Where any value ends; what it gives is overwritten by the next look. */
export function valueEnd(bytes: Buffer, at: number): Readonly<ValueScan> {
  only.at = at;
  only.isOver = false;
  only.isTooDeep = false;
  only.values = 0;
  only.depth = 0;
  scan(bytes, only, Infinity);
  return only;
}

/**
 * Goes on to the end of the value, or to the first one within it behind `until`. One function for values within values,
 * however deep: what it knows stands in variables, which nothing else is as fast as.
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
      // The closing one stands two behind the opening one in ASCII.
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
    } else at = first === 0x22 /* " */ ? stringEnd(bytes, at) : plainEnd(bytes, at);
    // Over the ends of containers, up to where the next value begins.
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
        if (ends !== undefined && depth <= KNOWN_DEPTH_MAX && at - start >= KNOWN_BYTES_MIN) {
          ends.set(start, { at, values: values - (valuesBefore[depth] ?? 0) });
        }
      }
    }
    if (at < 0 || depth === 0) break;
  }
  state.isOver = at < 0 || depth === 0;
  state.at = at;
  state.depth = depth;
  state.values = values;
}

/** Where a member's name and its colon end. */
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
    // Digits of an escape are passed over as any other characters.
    end += 1;
  }
};

/** Whether an escape goes on there, behind its backslash. */
function isEscape(bytes: Buffer, at: number): boolean {
  const byte = bytes[at] ?? 0;
  if (byte !== 0x75 /* u */) return IS_ESCAPED[byte] === 1;
  return /^[\dA-Fa-f]{4}$/.test(bytes.toString('latin1', at + 1, at + 5));
}

/** Where a number or a word ends. */
const plainEnd: PartEnd = (bytes, at) => {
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

/** Where digits end: there must be one at least. */
const digitsEnd: PartEnd = (bytes, at) => {
  let end = at;
  for (;;) {
    const byte = bytes[end] ?? 0;
    if (byte < 0x30 /* 0 */ || byte > 0x39 /* 9 */) return end === at ? ~at : end;
    end += 1;
  }
};
