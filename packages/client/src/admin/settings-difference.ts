/** The ways to say that a setting is off or unlimited. A response omits many such settings. */
const OFF = new Set<unknown>([undefined, null, false, 'unlimited', Infinity]);

/** The settings that a response omits if they are 0. */
const OFF_AT_ZERO = new Set(['delayMs', 'backoff.jitter']);

/** The switch that a response omits while it is on. */
const ON_IF_OMITTED = 'keys.holdDuringCalls';

/** Describes each setting that `defined` states and `actual` does not have. Other settings are the operator's choice. */
export function listDifferences(defined: object, actual: unknown, prefix = ''): string[] {
  return Object.entries(defined).flatMap(([name, wanted]: [string, unknown]) => {
    const path = prefix + name;
    // The names of tags can contain dots, so the path is only for display.
    const shown: unknown = Reflect.get(Object(actual), name);
    const found = path === ON_IF_OMITTED ? (shown ?? true) : shown;
    if (path === 'rate' && wanted && found) {
      // One rate and an array of one are the same setting, but a further rate is a difference.
      const [rates, others] = [[wanted].flat(), [found].flat()];
      if (rates.length !== others.length) return describe(path, wanted, found);
      if (Array.isArray(wanted) || Array.isArray(found))
        return listDifferences(rates, others, 'rate.');
    }
    if (typeof wanted === 'object' && wanted !== null)
      return listDifferences(wanted, found, `${path}.`);
    const isOff = OFF.has(found) && (OFF.has(wanted) || (wanted === 0 && OFF_AT_ZERO.has(path)));
    if (wanted === undefined || wanted === found || isOff) return [];
    return describe(path, wanted, found);
  });
}

const describe = (path: string, wanted: unknown, found: unknown): string =>
  `${path} is ${JSON.stringify(found) ?? 'not set'} instead of ${JSON.stringify(wanted)}`;
