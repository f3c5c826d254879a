/** Checks responses without Zod, which takes longer to load than the rest of the SDK. */

/** The type of a JSON value, as data. `record` is an object with user-defined keys. */
export type Shape =
  | 'unknown'
  | 'boolean'
  | 'string'
  | 'time'
  | 'number'
  | 'integer'
  | 'record'
  | { readonly values: readonly unknown[] }
  | { readonly items: Shape }
  | { readonly anyOf: readonly Shape[] }
  | ObjectShape;

interface ObjectShape {
  readonly fields: readonly (readonly [name: string, shape: Shape, isOptional?: true])[];
  /** Whether the object keeps the fields that are not listed. */
  readonly isOpen?: true;
}

type Fields = Readonly<Record<string, unknown>>;

const isRecord = (json: unknown): json is Fields =>
  typeof json === 'object' && json !== null && !Array.isArray(json);

const SCALARS: Readonly<Record<Extract<Shape, string>, (json: unknown) => boolean>> = {
  unknown: () => true,
  boolean: (json) => typeof json === 'boolean',
  string: (json) => typeof json === 'string',
  time: (json) => typeof json === 'string' && /^\d{4}-\d\d-\d\dT\d\d:/.test(json),
  number: Number.isFinite,
  integer: Number.isSafeInteger,
  record: isRecord,
};

/**
 * Returns a copy of `json` with its fields in the order of `shape`, or `undefined` if `json` has another shape. Unknown
 * fields are removed unless `keepsUnknown` is set.
 */
export function parseShape(shape: Shape, json: unknown, keepsUnknown = false): unknown {
  if (typeof shape === 'string') return SCALARS[shape](json) ? json : undefined;
  if ('fields' in shape) return isRecord(json) ? parseFields(shape, json, keepsUnknown) : undefined;
  if ('values' in shape) return shape.values.includes(json) ? json : undefined;
  if ('items' in shape) {
    if (!Array.isArray(json)) return undefined;
    const items = json.map((item) => parseShape(shape.items, item, keepsUnknown));
    return items.includes(undefined) ? undefined : items;
  }
  for (const option of shape.anyOf) {
    const parsed = parseShape(option, json, keepsUnknown);
    if (parsed !== undefined) return parsed;
  }
  return undefined;
}

function parseFields(shape: ObjectShape, json: Fields, keepsUnknown: boolean): unknown {
  const parsed: Record<string, unknown> = {};
  for (const [name, field, isOptional] of shape.fields) {
    if (isOptional && json[name] === undefined) continue;
    const value = parseShape(field, json[name], keepsUnknown);
    if (value === undefined) return undefined;
    parsed[name] = value;
  }
  // The first spread puts the known fields first.
  return keepsUnknown || shape.isOpen ? { ...parsed, ...json, ...parsed } : parsed;
}
