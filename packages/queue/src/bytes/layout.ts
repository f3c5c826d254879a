import { ByteReader } from './byte-reader.ts';
import { type ByteSink, encode } from './byte-writer.ts';

/**
 * The bytes of a value, described once for writing and reading. Numbers are little-endian. What is encoded for every
 * message is written out by hand instead, which is faster.
 */
export interface Layout<Value> {
  write(to: ByteSink, value: Value): void;
  /** Fails the reader for malformed bytes. `flags` says which `optional` fields are present. */
  read(from: ByteReader, flags?: number): Value;
  /** The bit that announces this field, if it is optional. */
  readonly flag?: number;
}

export const toBytes = <Value>(layout: Layout<Value>, value: Value): Buffer =>
  encode((to) => layout.write(to, value));

/** Reads bytes that are known to be well formed. */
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

/** `| u32 length | UTF-8 |`, of `min … max` bytes. */
export const textWithin = (min: number, max = Infinity): Layout<string> => ({
  write: (to, value) => to.field(value),
  read: (from) => from.textWithin(min, max),
});

/** A digest of 32 bytes. Reading copies it. */
export const SHA_256: Layout<Buffer> = {
  write: (to, value) => to.bytes(value),
  read: (from) => Buffer.from(from.view(32)),
};

/** All bytes that are left. Reading gives a view. */
export const REST: Layout<Buffer> = {
  write: (to, value) => to.bytes(value),
  read: (from) => from.rest(),
};

/** The index of a choice as a u8. Indexes stand on disk: add new choices at the end. */
export const oneOf = <const Choice>(choices: readonly [Choice, ...Choice[]]): Layout<Choice> => ({
  write: (to, value) => to.u8(choices.indexOf(value)),
  read: (from) => from.oneOf(choices),
});
export const U8: Layout<number> = { write: (to, value) => to.u8(value), read: (from) => from.u8() };
export const U32 = u32Within(0, Infinity);
export const U64 = u64From(0);
export const TEXT = textWithin(0);
export const BOOLEAN = oneOf([false, true]);

/** `| u32 length | bytes |`. Reading gives a view. */
export const FIELD: Layout<Buffer> = {
  write: (to, value) => to.field(value),
  read: (from) => from.field(),
};

/** A u64 in which 0 stands for `undefined`. */
export const U64_OR_NONE: Layout<number | undefined> = {
  write: (to, value) => to.u64(value ?? 0),
  read: (from) => from.u64() || undefined,
};

/** `| u8 0 |` for `undefined`, else `| u8 1 | value |`. */
export const maybe = <Value>(layout: Layout<Value>): Layout<Value | undefined> => ({
  write: (to, value) => (value === undefined ? to.u8(0) : layout.write(to.u8(1), value)),
  read: (from) => (BOOLEAN.read(from) ? layout.read(from) : undefined),
});

/** `| count | items |` */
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

/** Values that break a rule are malformed. */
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

/** A field of a `struct` that is present when its flag is set. Flags stand on disk: never reuse one. */
export const optional = <Value>(flag: number, layout: Layout<Value>): Layout<Value> => ({
  ...layout,
  flag,
});

export type Fields<Value> = { readonly [Name in keyof Value]-?: Layout<Value[Name]> };

type Struct<Value> = Layout<Value> & {
  /** The flags of the optional fields that the value has. */
  flagsOf(value: Value): number;
};

/** Fields one after another, in the order in which they are named. */
export function struct<Value>(fields: Fields<Value>): Struct<Value> {
  type Name = keyof Value;
  const entries = Object.entries(fields) as [Name, Layout<Value[Name]>][];
  const all = entries.map(([name, layout]) => ({ name, layout, flag: layout.flag ?? 0 }));
  return {
    flagsOf: (value) =>
      all.reduce((flags, { name, flag }) => (value[name] === undefined ? flags : flags | flag), 0),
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
