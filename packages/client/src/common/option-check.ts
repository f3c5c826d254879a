/** Refuses options that the SDK does not know, and suggests what to use instead. */
import { emitWarning } from '../platform/runtime.ts';
import { storedFields } from './api-summary.computed.ts';
import { type RrmqError, invalidCall } from './error.ts';
import { ADVICE, ALIASES, type Unsupported } from './foreign-options.ts';

export interface OptionRules {
  readonly known: Readonly<Record<string, true>>;
  readonly unsupported?: readonly Unsupported[];
  /** An option that only shares its name with a message option, so that option's aliases do not apply. */
  readonly neverSuggested?: string;
  /**
   * `strict` also rejects every wrong type, because ignoring one could select too many jobs.
   * `selection` also rejects each filter that is present but `undefined`.
   */
  readonly policy?: 'strict' | 'selection';
  /** Replaces the error code `invalid-parameter` for a method whose options are the body of its request. */
  readonly code?: 'invalid-body';
}

const warned = new Set<string>();

/**
 * Checks the options passed to `method`. Properties that are `undefined` are ignored, except for filters.
 * @throws {RrmqError} `invalid-parameter` if an option is unknown.
 */
export function checkOptions(method: string, options: object, rules: OptionRules): void {
  const { known, policy } = rules;
  // The first test is the cheaper one. The second excludes what a listener gets, such as an `Event` or an `Error`.
  const hasFields = options?.constructor === Object || isObject(options);
  if (policy === undefined ? !hasFields : describeType(options) !== 'object') {
    if (known['body'] && policy === undefined)
      throw invalidCall('invalid-body', `${method} must be an object, such as { body }.`);
    const problem = `${method} expects an object with options, but received a value of type ${describeType(options)}.`;
    const advice = `Pass { ${Object.keys(known).join(', ')} }.`;
    if (policy !== undefined || options === null)
      throw invalidCall('invalid-parameter', `${problem} ${advice}`);
    return warnOnce(`${problem} The argument is ignored. ${advice}`);
  }
  for (const name in options) {
    if (isUnknown(options, name, rules)) throw unknownOption(method, options, name, rules);
    if (policy !== undefined && name !== 'dryRun') checkType(options, name, rules.code);
  }
  if (known['priority'] && known['backoff']) checkBackoff(Reflect.get(options, 'backoff'));
  if (known['dryRun']) checkType(options, 'dryRun');
  if (policy === 'selection') checkFilters(method, options);
}

/** Returns a copy that also has the inherited options. A rest pattern would drop a filter, and the call would select every job. */
export function withInherited<Options extends object>(
  options: Options,
  known: Readonly<Record<keyof Options, true>>,
): Options {
  const names = Object.keys(known).filter((name) => name in Object(options));
  const given = names.map((name): [string, unknown] => [name, Reflect.get(options, name)]);
  return { ...Object.fromEntries(given), ...options };
}

/** Refuses Bull's `backoff: 5000` and `backoff: { type, delay }` on a message. */
function checkBackoff(backoff: unknown): void {
  if (typeof backoff === 'number' || (backoff as { delay?: unknown } | null)?.delay !== undefined)
    throw invalidCall(
      'invalid-body',
      'Set retry delays with backoff: { initialMs, maxMs }. For a fixed delay, make the two equal.',
    );
}

/** The type of each option that could widen a destructive call, or turn a dry run into a real one. */
const TYPES: Readonly<Record<string, readonly string[]>> = {
  dryRun: ['boolean'],
  freeDedupId: ['boolean'],
  matchByPosition: ['boolean'],
  topic: ['string', 'object'],
  search: ['string'],
  ids: ['array'],
  ifMatch: ['string', 'object'],
  onProgress: ['function'],
};

/** The options that narrow a call that changes or deletes jobs. */
const FILTER_NAMES = [
  'topic',
  'ids',
  'state',
  'olderThanMs',
  'search',
  'in',
  'since',
  'until',
  'reason',
  'cause',
  'key',
  'attribute',
  'waitsFor',
  'differences',
  'max',
  'cursor',
] as const;

/**
 * The options of a call that changes or deletes jobs. A filter that is present cannot be `undefined`, even without
 * `exactOptionalPropertyTypes`. `Given` is inferred from the argument, so this type also rejects unknown options.
 */
export type Selection<Given, Options> = Given & {
  readonly [Name in keyof Given]: Name extends keyof Options
    ? Name extends (typeof FILTER_NAMES)[number]
      ? Exclude<Options[Name], undefined>
      : unknown
    : never;
};

/** Works like `typeof`, but tells plain objects from `null`, arrays, promises and other built-in objects. */
export const describeType = (value: unknown): string =>
  typeof value === 'object'
    ? Object.prototype.toString.call(value).slice(8, -1).toLowerCase()
    : typeof value;

/** Unlike `instanceof` alone, this also recognizes an error from another realm. */
export const isError = (value: unknown): boolean =>
  value instanceof Error || describeType(value) === 'error';

/** Returns whether a value is an object with fields, unlike an instance of a built-in class such as `Array` or `Promise`. */
export function isObject(value: unknown): value is object {
  const tag = Object.prototype.toString.call(value).slice(8, -1);
  return typeof value === 'object' && value !== null && (tag === 'Object' || !(tag in globalThis));
}

function checkType(options: object, name: string, code?: OptionRules['code']): void {
  const value: unknown = Reflect.get(options, name);
  const [types, actual] = [TYPES[name], describeType(value)];
  if (value === undefined || types === undefined || types.includes(actual)) return;
  throw invalidCall(
    code ?? 'invalid-parameter',
    `The option "${name}" must be of type ${types.join(' or ')}, not ${actual}. Nothing was changed.`,
  );
}

function checkFilters(method: string, options: object): void {
  for (const name of FILTER_NAMES)
    if (name in options && Reflect.get(options, name) === undefined)
      throw undefinedFilter(method, name);
}

/** Creates the error for a filter that would select everything, probably because a variable has no value. */
export function undefinedFilter(method: string, field: string): RrmqError {
  const text = `The filter "${field}" of ${method} is undefined, so nothing was changed. Pass a value, or omit the property to select without this filter.`;
  return invalidCall('invalid-parameter', text, field);
}

/** Returns whether a method must refuse a property of its options. */
export function isUnknown(options: object, name: string, { known, policy }: OptionRules): boolean {
  if (known[name] === true) return false;
  // A misspelled filter is a mistake even while it has no value.
  if (policy === 'selection' || (policy === 'strict' && known['search'])) return true;
  if (Reflect.get(options, name) === undefined) return false;
  // A delivery or a peeked message can be published again as it is, although it has more fields.
  const isStored = policy === undefined && 'sequence' in options && 'publishedAt' in options;
  return !(isStored && storedFields.includes(name));
}

function unknownOption(
  method: string,
  options: object,
  name: string,
  rules: OptionRules,
): RrmqError {
  const { known, policy, code = 'invalid-parameter' } = rules;
  const problem = `${method} has no option ${JSON.stringify(name)}.`;
  const advice = adviseOn(name, rules);
  // The unknown field of a message without a body is probably its data.
  if (known['body'] && policy === undefined && Reflect.get(options, 'body') === undefined)
    return invalidCall(code, `${problem}${advice} Pass the job's data as { body: data }.`);
  const list = ` Its options are ${Object.keys(known).join(', ')}.`;
  return invalidCall(code, problem + (policy !== undefined || advice === '' ? list : '') + advice);
}

/** Returns what to use instead of an unknown option, with a leading space, or an empty string. */
export function adviseOn(name: string, rules: OptionRules): string {
  const resembles = (names: string): boolean =>
    names.split(/\s+/).some((other) => isSimilar(stemOf(name), stemOf(other)));
  const known = Object.keys(rules.known).filter((each) => each !== rules.neverSuggested);
  const meant = known.find(resembles) ?? known.find((each) => resembles(ALIASES[each] ?? each));
  const unsupported = rules.unsupported?.find(([names]) => resembles(names))?.[1];
  const unit = meant?.endsWith('Ms') === true ? ' (in milliseconds)' : '';
  const advice =
    ADVICE.find(([names, option]) => rules.known[option] && resembles(names))?.[2] ??
    (meant === undefined ? unsupported : `Did you mean "${meant}"${unit}?`);
  return advice ? ` ${advice}` : '';
}

/** Warns of an argument that a method ignores, once for each text. */
export function warnOnce(text: string): void {
  if (warned.has(text)) return;
  warned.add(text);
  emitWarning(text, 'RRMQ_UNKNOWN_OPTION');
}

/** Removes case, separators and a time unit, so that `delay`, `delayMs` and `DELAY_SECONDS` are equal. */
const stemOf = (name: string): string =>
  name
    .toLowerCase()
    .replaceAll(/[_-]/g, '')
    .replace(/(?:in)?(?:ms|millis|(?:milli)?seconds|secs?|minutes|hours)$/, '');

/** Returns whether two names differ by at most one added, missing, wrong or swapped letter. */
function isSimilar(a: string, b: string): boolean {
  // Unrelated two-letter names, such as `at` and `as`, differ by only one letter.
  if (a === b || a.length < 3 || b.length < 3) return a === b;
  let at = 0;
  while (a[at] === b[at]) at++;
  const isRestEqual = (skipA: number, skipB: number): boolean =>
    a.slice(at + skipA) === b.slice(at + skipB);
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at] && isRestEqual(2, 2);
  return isSwap || isRestEqual(1, 1) || isRestEqual(1, 0) || isRestEqual(0, 1);
}
