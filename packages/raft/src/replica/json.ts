/**
 * Serializes a value that JSON can represent without loss. `JSON.stringify` alone would silently turn a `Map` into `{}`.
 *
 * @throws {TypeError} If the value contains anything else. The message calls the value `name`.
 */
export function toJson(value: unknown, name: string): string {
  // This call rejects cycles, so it must run first.
  const json = JSON.stringify(value);
  const loss = findLoss(value);
  if (loss !== undefined) throw new TypeError(`${name}${loss}, which JSON cannot represent`);
  return json;
}

/** Returns the path and description of the first part that would not survive a round trip. */
function findLoss(value: unknown): string | undefined {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return undefined;
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : ` is ${value}`;
  if (value === undefined) return ' is undefined';
  if (typeof value !== 'object') return ` is a ${typeof value}`;
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index += 1) {
      const loss = findLoss(value[index]);
      if (loss !== undefined) return `[${index}]${loss}`;
    }
    return undefined;
  }
  // Compare the depth of the prototype chain, because each realm has its own `Object.prototype`.
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null)
    return ` is an instance of ${value.constructor.name}`;
  for (const [key, field] of Object.entries(value)) {
    const loss = field === undefined ? undefined : findLoss(field);
    if (loss !== undefined) return `.${key}${loss}`;
  }
  return undefined;
}

/** Parses JSON. Returns `undefined` if the text is invalid. */
export function fromJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
