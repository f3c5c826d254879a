import { asSentence, hasCode, RrmqError } from '../common/error.ts';
import { stringifyWith } from '../common/exact-json.ts';
import { randomUUID } from '../platform/runtime.ts';

/**
 * Serializes values to JSON without silent data loss. `JSON.stringify` drops some values or writes them as `null` or
 * `{}`, so such values are rejected here. As usual, `undefined` properties and symbol keys are omitted, and
 * `undefined` in an array becomes `null`. A `bigint` is written as an integer.
 */

/** Values nested deeper than this are checked on the slow path, which detects circular references. */
const PLAIN_DEPTH_MAX = 64;

interface JsonRules {
  /** The fields in which `Infinity` means unlimited. */
  readonly unlimitedFields?: ReadonlySet<string>;
  /** Whether to reject a `Buffer`, whose `toJSON` method would turn it into an object. */
  readonly refusesBuffers?: boolean;
  /** Whether to reject `undefined` in an array. */
  readonly refusesUndefined?: boolean;
  /**
   * Returns the JSON form of a value. `serialized` is the value after `toJSON`. Unless the whole
   * value is plain JSON without dates, apart from any `bigint`, this is called for each of its parts, in the order of the text.
   */
  readonly convert?: (holder: unknown, given: unknown, serialized: unknown) => unknown;
}

/**
 * Returns true if `value` is certain to serialize without loss. This is a cheap check, and `false` means only that the
 * full check is needed.
 */
export function isPlain(value: unknown, allowsDates = true, depth = 0): boolean {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return true;
    case 'number':
      return Number.isFinite(value);
    case 'object':
      return (
        value === null || (depth < PLAIN_DEPTH_MAX && hasPlainParts(value, allowsDates, depth + 1))
      );
    default:
      return false;
  }
}

/** Checks the members of an object or array. Skipping the recursive call for strings saves about 20% of the time. */
function hasPlainParts(value: object, allowsDates: boolean, depth: number): boolean {
  if (Array.isArray(value)) {
    // `every` would skip the holes in a sparse array.
    for (let index = 0; index < value.length; index++) {
      const part: unknown = value[index];
      if (typeof part !== 'string' && !isPlain(part, allowsDates, depth)) return false;
    }
    return true;
  }
  const prototype = parentOf(value);
  const isInstance = prototype !== Object.prototype && prototype !== null;
  if (isInstance && !isDataClass(prototype)) return allowsDates && isValidDate(value);
  let isEmpty = true;
  for (const name in value) {
    isEmpty = false;
    const part = (value as Record<string, unknown>)[name];
    if (typeof part !== 'string' && part !== undefined && !isPlain(part, allowsDates, depth))
      return false;
  }
  return !isEmpty || !isInstance;
}

/**
 * This prefix is random and never leaves the process, so no string of the application can contain
 * it. It is created on first use, because Cloudflare Workers forbid random values at module scope.
 */
let marker: string | undefined;
let markedInteger: RegExp | undefined;

/**
 * Serializes a value that fails `isPlain` only because it has a `bigint`, and returns `undefined` for any other value.
 * It uses no replacer, which would make `JSON.stringify` several times slower.
 */
export function encodeWithIntegers(value: unknown, allowsDates = true): string | undefined {
  try {
    const marked = 'toJSON' in BigInt.prototype ? undefined : markIntegers(value, allowsDates, 0);
    if (marked === undefined) return undefined;
    markedInteger ??= new RegExp(`"${marker}(-?\\d+)"`, 'g');
    return JSON.stringify(marked).replaceAll(markedInteger, '$1');
  } catch {
    // A getter has thrown, or a `toJSON` method has returned a `bigint`. The slow path handles both.
    return undefined;
  }
}

/** Copies only the path to each `bigint`, which becomes a marked string. */
function markIntegers(value: unknown, allowsDates: boolean, depth: number): unknown {
  if (typeof value === 'bigint') return `${(marker ??= randomUUID())}${value}`;
  if (typeof value !== 'object' || value === null || depth >= PLAIN_DEPTH_MAX) return undefined;
  const isArray = Array.isArray(value);
  if ('toJSON' in value || !(isArray || isDataClass(parentOf(value) ?? Object.prototype)))
    return undefined;
  let copy: Record<PropertyKey, unknown> | undefined;
  for (const name of isArray ? value.keys() : Object.keys(value)) {
    const part = (value as Record<PropertyKey, unknown>)[name];
    if ((part === undefined && !isArray) || isPlain(part, allowsDates, depth + 1)) continue;
    const marked = markIntegers(part, allowsDates, depth + 1);
    if (marked === undefined) return undefined;
    copy ??= (isArray ? [...(value as unknown[])] : { ...value }) as Record<PropertyKey, unknown>;
    copy[name] = marked;
  }
  return copy;
}

/** Caches the result of `isDataClass` for each prototype. */
const dataClasses = new WeakMap<object, boolean>();

/**
 * Returns whether instances of a class serialize like plain objects, meaning that the class has no `toJSON` and does
 * not extend a built-in type.
 */
function isDataClass(prototype: object): boolean {
  let isData = dataClasses.get(prototype);
  if (isData === undefined) {
    isData = !('toJSON' in prototype);
    for (let next: object | null = prototype; next !== null; next = parentOf(next)) {
      if (parentOf(next) !== null && isNative(next.constructor)) isData = false;
    }
    dataClasses.set(prototype, isData);
  }
  return isData;
}

const isNative = (type: unknown): boolean =>
  typeof type !== 'function' ||
  /\{\s*\[native code\]\s*\}$/.test(Function.prototype.toString.call(type));

const isValidDate = (value: object): boolean =>
  value instanceof Date && parentOf(value) === Date.prototype && Number.isFinite(value.getTime());

/** Returns a value's built-in type, such as `Map`. Unlike `instanceof`, this works for values from other realms. */
export const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

export function isArrayBuffer(value: object): value is ArrayBufferLike {
  return 'byteLength' in value && /^(?:Shared)?ArrayBuffer$/.test(tagOf(value));
}

export const isBinary = (value: unknown): value is ArrayBufferView | ArrayBufferLike =>
  typeof value === 'object' &&
  value !== null &&
  (ArrayBuffer.isView(value) || isArrayBuffer(value));

const BOXED_TAGS: ReadonlySet<string> = new Set([
  'Number',
  'String',
  'Boolean',
  'BigInt',
  'Symbol',
]);

/** Settings that accept `Infinity` for unlimited. */
const UNLIMITED_FIELDS: ReadonlySet<string> = new Set([
  'ttlMs',
  'concurrency',
  'maxMessages',
  'maxBytes',
  'maxMessageBytes',
  'completedMs',
  'maxFailures',
]);

/**
 * Serializes the options of a request. Values that would accidentally become `null` are rejected, because `null` resets
 * a setting.
 * @throws {RrmqError} `invalid-body`
 */
export function encodeOptions(options: unknown): string {
  return encodeJson('options', options, {
    unlimitedFields: UNLIMITED_FIELDS,
    refusesUndefined: true,
  });
}

/**
 * Serializes a value to JSON. Error messages refer to the value as `name`.
 * @throws {RrmqError} `invalid-body` if data would be lost. The message gives the path and type of the offending value.
 */
export function encodeJson(name: string, value: unknown, rules?: JsonRules): string {
  if (isPlain(value, rules?.convert === undefined)) return JSON.stringify(value);
  const withIntegers = encodeWithIntegers(value, rules?.convert === undefined);
  if (withIntegers !== undefined) return withIntegers;
  // Only an error needs a path, and building one for each value would take most of the time.
  const places = new Map<unknown, [holder: object, key: string]>();
  const pathOf = (holder: object, key: string): string => {
    const place = places.get(holder);
    return place ? pathOf(...place) + stepTo(holder, key) : name;
  };
  // `JSON.stringify` calls the replacer for a parent before its children, with `this` set to the containing object.
  function checked(
    this: Readonly<Record<string, unknown>>,
    key: string,
    replaced: unknown,
  ): unknown {
    const given = this[key];
    const serialized = rules?.convert ? rules.convert(this, given, replaced) : replaced;
    // In a patch, `maxFailures: null` would restore a default that is not unlimited.
    if (serialized === Infinity && rules?.unlimitedFields?.has(key) === true)
      return key === 'maxFailures' ? 'unlimited' : null;
    if (rules?.refusesBuffers === true && isBinary(given) && serialized === replaced)
      throw notJson(`${pathOf(this, key)} is binary data. Encode it as base64`);
    if (
      serialized === undefined &&
      places.has(this) &&
      !(rules?.refusesUndefined && Array.isArray(this))
    )
      return undefined;
    const loss = describeLoss(given, serialized);
    if (loss !== undefined) throw notJson(`${pathOf(this, key)} is ${loss}`);
    if (typeof serialized === 'object' && serialized !== null) places.set(serialized, [this, key]);
    return serialized;
  }
  try {
    return stringifyWith(value, checked);
  } catch (error) {
    if (error instanceof RrmqError) throw error;
    throw notJson(error instanceof Error ? error.message : String(error), error);
  }
}

function stepTo(holder: object, key: string): string {
  if (Array.isArray(holder)) return `[${key}]`;
  return /^[\w$]+$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}

/**
 * Describes a value that JSON cannot represent, or returns `undefined` if the value is safe to serialize. `serialized`
 * is the value after `toJSON` has been applied.
 */
function describeLoss(value: unknown, serialized: unknown): string | undefined {
  switch (typeof serialized) {
    case 'number':
      return Number.isFinite(serialized) ? undefined : String(serialized);
    case 'function':
    case 'symbol':
      return `a ${typeof serialized}`;
    case 'undefined':
      return 'undefined';
    case 'object':
      if (serialized !== null) return describeObjectLoss(serialized);
      return tagOf(value) === 'Date' ? 'an invalid Date' : undefined;
    default:
      return undefined;
  }
}

function describeObjectLoss(value: object): string | undefined {
  const tag = tagOf(value);
  if (tag === 'Promise') return 'a Promise. Await it first';
  if (tag === 'Map') return 'a Map. Convert it with Object.fromEntries() or Array.from()';
  if (tag === 'Set') return 'a Set. Convert it with Array.from()';
  if (tag === 'Error' || value instanceof Error) return 'an Error. Send its message instead';
  if (isBinary(value)) {
    return `binary data (${nameOf(value)}). Send it as the entire body, or encode it as base64`;
  }
  if (value instanceof Blob)
    return `a ${nameOf(value)}. Read it with arrayBuffer() and send the result as the entire body`;
  if (BOXED_TAGS.has(tag)) return describeLoss(value, value.valueOf());
  if (Array.isArray(value) || Object.keys(value).length > 0) return undefined;
  if (!hasMembers(value)) return undefined;
  return `an instance of ${nameOf(value)} with no enumerable properties. Convert it to a plain object`;
}

/**
 * Returns whether a value that `encodeJson` has refused with `error` is something other than data, such as a logger or an
 * HTTP response. Such a value is circular, or contains a function or an object with methods.
 */
export function isLiveObject(value: unknown, error: unknown): boolean {
  if (!hasCode(error, 'invalid-body')) return false;
  if ((error as RrmqError).cause !== undefined) return true;
  const parts = new Set([value]);
  try {
    for (const part of parts) {
      if (typeof part === 'function') return true;
      if (typeof part !== 'object' || part === null || 'toJSON' in part) continue;
      if (isBinary(part) || /^(?:Map|Set)$/.test(tagOf(part))) continue;
      if (!Array.isArray(part) && hasMembers(part)) return true;
      for (const each of Object.values(part)) if (Object(each) === each) parts.add(each);
    }
    return false;
  } catch {
    return true;
  }
}

/** Returns whether the value's class has methods or accessors, which suggests internal state that JSON cannot see. */
function hasMembers(value: object): boolean {
  for (let next = parentOf(value); next !== null; next = parentOf(next)) {
    // Skip `Object.prototype`, which always has members.
    if (parentOf(next) !== null && Reflect.ownKeys(next).length > 1) return true;
  }
  return false;
}

const parentOf = (value: object): object | null => Object.getPrototypeOf(value) as object | null;

function nameOf(value: object): string {
  const { constructor } = value;
  return typeof constructor === 'function' && constructor.name !== '' ? constructor.name : 'object';
}

function notJson(reason: string, cause?: unknown): RrmqError {
  const text = `Cannot serialize to JSON: ${asSentence(reason)}`;
  const details = { code: 'invalid-body', outcome: 'none', retryable: false } as const;
  return new RrmqError(text, cause instanceof Error ? { ...details, cause } : details);
}
