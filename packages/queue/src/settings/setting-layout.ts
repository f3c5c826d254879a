// Describes where an optional setting is within the settings of a topic, and how it is encoded.
import type { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteSink } from '../bytes/byte-writer.ts';
import type { Layout } from '../bytes/layout.ts';

/** Encodes one optional part of an object. A bit outside the layout says whether it is stored. */
export interface SettingLayout<Whole> {
  isStored(whole: Whole): boolean;
  write(to: ByteSink, whole: Whole): void;
  /** Returns a copy of the object that has the decoded part. */
  read(from: ByteReader, whole: Whole): Whole;
}

/** A field that is stored unless it is `undefined`, or has a value that turns it off. */
export const field = <Whole, Name extends keyof Whole>(
  name: Name,
  layout: Layout<Exclude<Whole[Name], undefined>>,
  isOff?: (value: Exclude<Whole[Name], undefined>) => boolean,
): SettingLayout<Whole> => {
  const get = (whole: Whole) => whole[name] as Exclude<Whole[Name], undefined>;
  return {
    isStored: (whole) => whole[name] !== undefined && isOff?.(get(whole)) !== true,
    write: (to, whole) => layout.write(to, get(whole)),
    read: (from, whole) => ({ ...whole, [name]: layout.read(from) }),
  };
};

/** One value of a field, such as `true`. The bit alone encodes it. */
export const flag = <Whole, Name extends keyof Whole>(
  name: Name,
  value: Whole[Name],
): SettingLayout<Whole> => ({
  isStored: (whole) => whole[name] === value,
  write: () => undefined,
  read: (_, whole) => ({ ...whole, [name]: value }),
});

/** A part of a nested object. If that object is optional, it must be decoded first. */
export const inside = <Whole, Name extends keyof Whole>(
  name: Name,
  part: NoInfer<SettingLayout<NonNullable<Whole[Name]>>>,
): SettingLayout<Whole> => {
  const get = (whole: Whole) => whole[name] as NonNullable<Whole[Name]>;
  return {
    isStored: (whole) => whole[name] !== undefined && part.isStored(get(whole)),
    write: (to, whole) => part.write(to, get(whole)),
    read(from, whole) {
      if (whole[name] !== undefined) return { ...whole, [name]: part.read(from, get(whole)) };
      from.fail();
      return whole;
    },
  };
};
