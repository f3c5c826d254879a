/** The ways to say that a setting is off or unlimited. A response omits many such settings. */
const OFF = new Set<unknown>([undefined, null, false, 'unlimited', Infinity]);

/** The settings that a response omits if they are 0. */
const OFF_AT_ZERO = new Set(['delayMs', 'backoff.jitter']);

/** Describes each setting that `defined` states and `actual` does not have. Other settings are the operator's choice. */
export function listDifferences(defined: object, actual: unknown, prefix = ''): string[] {
  return Object.entries(defined).flatMap(([name, wanted]: [string, unknown]) => {
    const path = prefix + name;
    // The names of tags can contain dots, so the path is only for display.
    const found: unknown = Reflect.get(Object(actual), name);
    if (typeof wanted === 'object' && wanted !== null)
      return listDifferences(wanted, found, `${path}.`);
    const isOff = OFF.has(found) && (OFF.has(wanted) || (wanted === 0 && OFF_AT_ZERO.has(path)));
    if (wanted === undefined || wanted === found || isOff) return [];
    return `${path} is ${JSON.stringify(found) ?? 'not set'} instead of ${JSON.stringify(wanted)}`;
  });
}
