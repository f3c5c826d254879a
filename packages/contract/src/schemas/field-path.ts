/** Returns the value at a path such as `backoff.jitter`, or `undefined` if any part of the path is missing. */
export const fieldAt = (fields: unknown, path: string): unknown =>
  path
    .split('.')
    .reduce((parent, name): unknown => Reflect.get(Object(parent) as object, name), fields);

/** Builds an object from paths such as `backoff.jitter` and their values. It omits `undefined` values. */
export function buildFields(
  values: readonly (readonly [path: string, value: unknown])[],
): Record<string, unknown> {
  const built: Record<string, unknown> = {};
  for (const [path, value] of values) {
    const [name = '', field] = path.split('.');
    if (value === undefined) continue;
    built[name] = field === undefined ? value : { ...(built[name] as object), [field]: value };
  }
  return built;
}
