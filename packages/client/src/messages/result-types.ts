/**
 * Records the types that JSON loses, and restores them. The values of a result's JSON are numbered
 * in the order of the text. For each type, `resultTypes.js` lists the gaps between the numbers of
 * its values, so `{ "js": { "Date": [1, 2] } }` marks the values 1 and 3. The Python SDK ignores
 * that key. The data names no property and no class, so it cannot make a reader run other code.
 */
import type { Validated } from '../common/schema.ts';
import { decodeBase64, encodeBase64 } from '../platform/bytes.ts';
import { encodeJson, isBinary, tagOf } from '../transport/body-json.ts';

type Gaps = Record<string, number[]>;

/** A result as a node sends it. */
export interface ResultFields {
  readonly result?: unknown;
  readonly resultTypes?: unknown;
  readonly droppedResult?: unknown;
}

export interface TypedJson {
  readonly json: string;
  readonly resultTypes?: { readonly js: Gaps };
}

/** Returns a copy with memory of its own, because a small `Buffer` is a view of a shared pool. */
const toArrayBuffer = (base64: string): ArrayBuffer => new Uint8Array(decodeBase64(base64)).buffer;

const VIEWS = [
  DataView,
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
] as (new (buffer: ArrayBuffer) => ArrayBufferView)[];

const RESTORERS = new Map<string, (json: never) => unknown>([
  ['Date', (text: string) => new Date(text)],
  ['Map', (entries: [unknown, unknown][]) => new Map(entries)],
  ['Set', (items: unknown[]) => new Set(items)],
  ['bigint', BigInt],
  ['undefined', () => undefined],
  ['Buffer', decodeBase64],
  ['ArrayBuffer', toArrayBuffer],
  ...VIEWS.map((View) => [View.name, (text: string) => new View(toArrayBuffer(text))] as const),
]);

/**
 * Serializes a result with its types. `onBase64` learns how much longer the JSON of a binary value is than its bytes.
 * @throws {RrmqError} `invalid-body` if data would be lost.
 */
export function encodeTyped(value: unknown, onBase64?: (addedBytes: number) => void): TypedJson {
  let gaps: Gaps | undefined;
  let position = -1;
  const latest: Record<string, number> = {};
  // The entries of a map and the members of a set, in which a changed key would not be found.
  let collections: Set<unknown> | undefined;
  const mark = (type: string, json: unknown): unknown => {
    ((gaps ??= {})[type] ??= []).push(position - (latest[type] ?? 0));
    latest[type] = position;
    return json;
  };
  const convert = (holder: unknown, given: unknown, serialized: unknown): unknown => {
    if (serialized === undefined && !Array.isArray(holder)) return undefined;
    position++;
    if (typeof given !== 'object' || given === null) {
      const isLost = given === undefined || typeof serialized === 'bigint';
      return isLost && collections?.has(holder) ? mark(typeof given, serialized) : serialized;
    }
    const tag = tagOf(given);
    if (isBinary(given) && RESTORERS.has(tag)) {
      const bytes = ArrayBuffer.isView(given)
        ? new Uint8Array(given.buffer, given.byteOffset, given.byteLength)
        : new Uint8Array(given);
      const base64 = encodeBase64(bytes);
      onBase64?.(base64.length + '""'.length - bytes.length);
      return mark('readUInt8' in given ? 'Buffer' : tag, base64);
    }
    if (tag === 'Date' && Date.parse(serialized as string) === Number(given))
      return mark(tag, serialized);
    // A collection with `toJSON` has chosen its own form.
    if ((tag !== 'Map' && tag !== 'Set') || serialized !== given) return serialized;
    const items = [...(given as Iterable<unknown>)];
    collections ??= new Set();
    for (const each of tag === 'Map' ? items : [items]) collections.add(each);
    return mark(tag, items);
  };
  const json = encodeJson('result', value, { refusesBuffers: true, convert });
  return gaps === undefined ? { json } : { json, resultTypes: { js: gaps } };
}

/** Returns the value that a parsed result stands for. The parsed result stays unchanged. */
export function restoreTypes({ result, resultTypes }: ResultFields): unknown {
  const gaps = (resultTypes as TypedJson['resultTypes'] | null)?.js;
  if (!gaps) return result;
  const restorers = new Map<number, (json: never) => unknown>();
  for (const [type, restorer] of RESTORERS) {
    let marked = 0;
    for (const gap of [gaps[type] ?? []].flat()) restorers.set((marked += gap), restorer);
  }
  let position = 0;
  const restore = (json: unknown): unknown => {
    const restorer = restorers.get(position++);
    let value = json;
    if (Array.isArray(json)) value = json.map(restore);
    else if (typeof json === 'object' && json !== null) {
      // The copy owns each key, so even `__proto__` is assigned as data.
      const copy: Record<string, unknown> = (value = { ...json });
      for (const key of Object.keys(copy)) copy[key] = restore(copy[key]);
    }
    return restorer === undefined ? value : restorer(value as never);
  };
  return restore(result);
}

/** Restores the result in a part of a response. With the option `rawJson`, the result stays text. */
export function withRestoredResult<Fields extends ResultFields>(
  fields: Fields,
  { isRawJson }: { readonly isRawJson: boolean },
): Fields {
  if (fields.resultTypes === undefined) return fields;
  // A node of release 0.2.0 can send a meaningless `droppedResult` beside the types.
  const { resultTypes: _types, droppedResult: _dropped, ...rest } = fields;
  return { ...rest, result: isRawJson ? fields.result : restoreTypes(fields) } as Fields;
}

/** Validates a restored value. A schema that refuses it may describe the JSON instead, as `z.iso.datetime()` does. */
export async function validateRestored<Result>(
  validate: (value: unknown) => Validated<Result> | Promise<Validated<Result>>,
  restored: unknown,
  json: unknown,
): Promise<Validated<Result>> {
  if (Object.is(restored, json)) return validate(json);
  let first: Validated<Result> | undefined;
  try {
    first = await validate(restored);
    if (first.ok) return first;
  } catch {
    // A schema for the JSON can call a method of a string, for example.
  }
  const second = await validate(json);
  return second.ok ? second : (first ?? second);
}
