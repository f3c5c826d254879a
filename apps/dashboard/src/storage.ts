/** Runs `use` and ignores errors, because browsers that block cookies throw on any access to their storage. */
export function withStorage<Value>(
  name: 'localStorage' | 'sessionStorage',
  use: (storage: Storage) => Value,
): Value | undefined {
  try {
    return use(window[name]);
  } catch {
    return undefined;
  }
}
