import {
  type Layout,
  listOf,
  maybe,
  struct,
  textWithin,
  u32Within,
  where,
} from '../bytes/layout.ts';
import { IN_FLIGHT_MAX, KEY_BYTES_MAX, KEY_EXCEPTIONS_MAX } from '../limits.ts';
import { RATE, type Rate } from './rate.ts';

/** What one key may do; `null`: no limit. */
export interface KeyLimits {
  /** Messages of the key that are leased at once; 1 … `IN_FLIGHT_MAX`. Only with 1 do they keep their order. */
  readonly concurrency: number | null;
  readonly rate: Rate | null;
}

/** The limits of one key, as far as they differ from those of the others. */
export interface KeyException {
  readonly key: string;
  readonly concurrency: KeyLimits['concurrency'] | undefined;
  readonly rate: KeyLimits['rate'] | undefined;
}

/** The limits of each key of a topic. */
export interface KeySettings extends KeyLimits {
  /** At most `KEY_EXCEPTIONS_MAX`, ascending by the code units of their keys. */
  readonly exceptions: readonly KeyException[];
}

export const defaultKeySettings: KeySettings = { concurrency: 1, rate: null, exceptions: [] };

/** `| u8 0 |` for `null`, else `| u8 1 | value |`. */
function nullable<Value>(layout: Layout<Value>): Layout<Value | null> {
  const inner = maybe(layout);
  return {
    write: (to, value) => inner.write(to, value ?? undefined),
    read: (from) => inner.read(from) ?? null,
  };
}

const CONCURRENCY = nullable(u32Within(1, IN_FLIGHT_MAX));

const EXCEPTION = struct<KeyException>({
  key: textWithin(1, KEY_BYTES_MAX),
  concurrency: maybe(CONCURRENCY),
  rate: maybe(nullable(RATE)),
});

export const KEY_SETTINGS = struct<KeySettings>({
  concurrency: CONCURRENCY,
  rate: nullable(RATE),
  exceptions: where(listOf(u32Within(0, KEY_EXCEPTIONS_MAX), EXCEPTION), (all) =>
    all.every(({ key }, i) => key > (all[i - 1]?.key ?? '')),
  ),
});

/** Settings never change, so each is indexed once. */
const indexes = new WeakMap<KeySettings, Map<string, KeyLimits>>();

export function limitsOfKey(settings: KeySettings | undefined, key: string): KeyLimits {
  if (settings === undefined || settings.exceptions.length === 0) {
    return settings ?? defaultKeySettings;
  }
  let index = indexes.get(settings);
  if (index === undefined) {
    index = new Map();
    for (const each of settings.exceptions) {
      const { concurrency = settings.concurrency, rate = settings.rate } = each;
      index.set(each.key, { concurrency, rate });
    }
    indexes.set(settings, index);
  }
  return index.get(key) ?? settings;
}
