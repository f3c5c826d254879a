import { assert } from '@rrmq/raft/internal';
import { ByteReader } from './byte-reader.ts';
import { type ByteSink, encode } from './byte-writer.ts';

/**
 * Describes the binary format of a value once, for both encoding and decoding. Numbers are little-endian. Per-message
 * formats use hand-written encoders instead, which are faster.
 */
export interface Layout<Value> {
  write(to: ByteSink, value: Value): void;
  /** Decodes a value, and marks the reader as failed on malformed input. `flags` selects which `optional` fields to read. */
  read(from: ByteReader, flags?: number): Value;
  /** For an optional field, the flag bit that marks it as present. */
  readonly flag?: number;
}

export const toBytes = <Value>(layout: Layout<Value>, value: Value): Buffer =>
  encode((to) => layout.write(to, value));

/** Decodes bytes that are known to be well formed. */
export const fromBytes = <Value>(layout: Layout<Value>, bytes: Buffer): Value =>
  layout.read(new ByteReader(bytes));

export const u32Within = (min: number, max: number): Layout<number> => ({
  write: (to, value) => to.u32(value),
  read: (from) => from.u32Within(min, max),
});

export const u64From = (min: number): Layout<number> => ({
  write: (to, value) => to.u64(value),
  read: (from) => from.u64From(min),
});

export const u64Within = (min: number, max: number): Layout<number> => ({
  write: (to, value) => to.u64(value),
  read: (from) => from.u64Within(min, max),
});

/** A string of `min` to `max` bytes, encoded as `| u32 length | UTF-8 |`. */
export const textWithin = (min: number, max = Infinity): Layout<string> => ({
  write: (to, value) => to.field(value),
  read: (from) => from.textWithin(min, max),
});

/** A 32-byte digest. Decoding returns a copy. */
export const SHA_256: Layout<Buffer> = {
  write: (to, value) => to.bytes(value),
  read: (from) => Buffer.from(from.view(32)),
};

/** All remaining bytes. Decoding returns a view. */
export const REST: Layout<Buffer> = {
  write: (to, value) => to.bytes(value),
  read: (from) => from.rest(),
};

/** Encodes a choice as its `u8` index. The indexes are stored on disk, so add new choices only at the end. */
export const oneOf = <const Choice>(choices: readonly [Choice, ...Choice[]]): Layout<Choice> => ({
  write: (to, value) => to.u8(choices.indexOf(value)),
  read: (from) => from.oneOf(choices),
});
export const U8: Layout<number> = { write: (to, value) => to.u8(value), read: (from) => from.u8() };
export const U32 = u32Within(0, Infinity);
export const U64 = u64From(0);
export const TEXT = textWithin(0);
export const BOOLEAN = oneOf([false, true]);

/** A byte string, encoded as `| u32 length | bytes |`. Decoding returns a view. */
export const FIELD: Layout<Buffer> = {
  write: (to, value) => to.field(value),
  read: (from) => from.field(),
};

/** A `u64` in which 0 represents `undefined`. */
export const U64_OR_NONE: Layout<number | undefined> = {
  write: (to, value) => to.u64(value ?? 0),
  read: (from) => from.u64() || undefined,
};

/** Encodes `undefined` as `| u8 0 |` and any other value as `| u8 1 | value |`. */
export const maybe = <Value>(layout: Layout<Value>): Layout<Value | undefined> => ({
  write: (to, value) => (value === undefined ? to.u8(0) : layout.write(to.u8(1), value)),
  read: (from) => (BOOLEAN.read(from) ? layout.read(from) : undefined),
});

/** Encodes a list as `| count | items |`. */
export const listOf = <Item>(
  count: Layout<number>,
  item: Layout<Item>,
): Layout<readonly Item[]> => ({
  write(to, items) {
    count.write(to, items.length);
    for (const each of items) item.write(to, each);
  },
  read(from) {
    const length = count.read(from);
    const items: Item[] = [];
    while (items.length < length && !from.failed) items.push(item.read(from));
    return items;
  },
});

/** Adds validation to a layout. A decoded value that fails `isValid` is treated as malformed. */
export const where = <Value>(
  layout: Layout<Value>,
  isValid: (value: Value) => boolean,
): Layout<Value> => ({
  ...layout,
  read(from, flags) {
    const value = layout.read(from, flags);
    if (!isValid(value)) from.fail();
    return value;
  },
});

/** Marks a `struct` field as present only when `flag` is set. Flags are stored on disk, so never reuse one. */
export const optional = <Value>(flag: number, layout: Layout<Value>): Layout<Value> => ({
  ...layout,
  flag,
});

export type Fields<Value> = { readonly [Name in keyof Value]-?: Layout<Value[Name]> };

type Struct<Value> = Layout<Value> & {
  /** Returns the flags of the optional fields that are set in `value`. */
  flagsOf(value: Value): number;
};

/** Encodes the fields of an object in the order in which `fields` lists them. */
export function struct<Value>(fields: Fields<Value>): Struct<Value> {
  type Name = keyof Value;
  const entries = Object.entries(fields) as [Name, Layout<Value[Name]>][];
  const all = entries.map(([name, layout]) => ({ name, layout, flag: layout.flag ?? 0 }));
  const optionals = all.filter(({ flag }) => flag !== 0);
  return {
    flagsOf(value) {
      let flags = 0;
      for (const { name, flag } of optionals) if (value[name] !== undefined) flags |= flag;
      return flags;
    },
    write(to, value) {
      for (const { name, layout, flag } of all) {
        if (flag === 0 || value[name] !== undefined) layout.write(to, value[name]);
      }
    },
    read(from, flags = 0) {
      const value = {} as Value;
      for (const { name, layout, flag } of all) {
        if ((flags & flag) === flag) value[name] = layout.read(from);
      }
      return value;
    },
  };
}

/** Optional fields of a record that are stored together. */
export interface Part<Value> {
  /** The bit that marks the part as present. Bits are stored on disk, so never reuse one. */
  readonly bit: number;
  readonly fields: Partial<Fields<Value>>;
  /** Returns whether the part must be stored. By default, it is stored if one of its fields is defined. */
  readonly isPresent?: (value: Value) => boolean;
}

export function hasPart<Value>(value: Value, { fields, isPresent }: Part<Value>): boolean {
  if (isPresent !== undefined) return isPresent(value);
  for (const name in fields) if (value[name] !== undefined) return true;
  return false;
}

/**
 * Encodes the optional parts at the end of a record, in groups of eight: `| u8 bits | the present parts |`. The first
 * group is always stored, and empty groups at the end are omitted, so a new part leaves other records unchanged.
 */
export function trailingParts<Value extends object>(
  absent: Value,
  parts: readonly Part<Value>[],
): Layout<Value> {
  assert(
    parts.every(({ bit }) => bit < 32),
    'a record has at most 32 parts',
  );
  const all = parts.map((part) => ({
    ...part,
    layout: struct(part.fields as Fields<Value>),
    group: part.bit >> 3,
    flag: 1 << (part.bit & 7),
  }));
  const joinFlags = (some: typeof all): number => some.reduce((flags, { flag }) => flags | flag, 0);
  return {
    write(to, value) {
      let present = 0;
      for (const part of all) if (hasPart(value, part)) present |= 1 << part.bit;
      for (let group = 0; group === 0 || present !== 0; group += 1, present >>>= 8) {
        to.u8(present & 255);
        for (const part of all)
          if (part.group === group && (present & part.flag) !== 0) part.layout.write(to, value);
      }
    },
    read(from) {
      // Adding properties to a spread copy would be about ten times slower.
      const value = Object.assign({}, absent);
      for (let group = 0; group === 0 || (from.left > 0 && !from.failed); group += 1) {
        const flags = from.u8();
        const stored = all.filter((part) => part.group === group && (flags & part.flag) !== 0);
        const isNeedless = group > 0 && flags === 0 && from.left === 0;
        if (isNeedless || joinFlags(stored) !== flags) from.fail();
        for (const { layout } of stored) Object.assign(value, layout.read(from));
      }
      return value;
    },
  };
}

/** Encodes optional parts after a record that earlier versions stored without any. Absent parts take no bytes. */
export function extended<Base extends object, Extra extends object>(
  base: Layout<Base>,
  parts: readonly Part<Extra>[],
): Layout<Base & Extra> {
  const extra = trailingParts({} as Extra, parts);
  const isExtended = (value: Extra): boolean => parts.some((part) => hasPart(value, part));
  return {
    write(to, value) {
      base.write(to, value);
      if (isExtended(value)) extra.write(to, value);
    },
    read(from) {
      const value = base.read(from) as Base & Extra;
      if (from.left > 0 && !isExtended(Object.assign(value, extra.read(from)))) from.fail();
      return value;
    },
  };
}

/** Encodes a struct with `optional` fields as `| u8 flags | fields |`. */
export function flagged<Value>(fields: Fields<Value>): Layout<Value> {
  const layout = struct(fields);
  return {
    write: (to, value) => layout.write(to.u8(layout.flagsOf(value)), value),
    read(from) {
      const flags = from.u8();
      const value = layout.read(from, flags);
      if (layout.flagsOf(value) !== flags) from.fail();
      return value;
    },
  };
}

/** Optional fields that were added to a record after its flag bytes had filled up. */
export interface Additions<Value> extends Layout<Value> {
  /** Returns whether any of the fields is set. If none is, the record omits all of their bytes. */
  isUsedBy(value: Value): boolean;
}

/** Encodes up to 16 `optional` fields, of which at least one is set, as `| u16 flags | fields |`. */
export function additions<Value>(fields: Fields<Value>): Additions<Value> {
  const layout = struct(fields);
  return {
    isUsedBy: (value) => layout.flagsOf(value) !== 0,
    write: (to, value) => layout.write(to.u16(layout.flagsOf(value)), value),
    read(from) {
      const flags = from.u16();
      const value = layout.read(from, flags);
      if (flags === 0 || layout.flagsOf(value) !== flags) from.fail();
      return value;
    },
  };
}
