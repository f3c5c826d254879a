/** Returns the value at a path such as `backoff.jitter`, or `undefined` if any part of the path is missing. */
export const fieldAt = (fields: unknown, path: string): unknown =>
  path
    .split('.')
    .reduce((parent, name): unknown => Reflect.get(Object(parent) as object, name), fields);
