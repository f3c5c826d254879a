/** Detects calls with the argument order of another queue, which would otherwise lose a job's data. */
import { type RrmqError, invalidCall } from './error.ts';
import { type OptionRules, adviseOn, isObject, isUnknown, warnOnce } from './option-check.ts';
import { type TopicTarget, isTopicObject } from './topic-definition.ts';

export const wrongCall = (method: string, expected: string, example: string): RrmqError =>
  invalidCall('invalid-parameter', `${method}() expects ${expected}, as in ${method}(${example}).`);

/** Matches a text that could be the name of a job or a queue, unlike serialized data. */
const NAME = /^[^\n"{[<]{1,128}$/;

/** Returns whether the arguments are those that `map` and `forEach` pass to a callback. */
function isIteration(item: unknown, key: unknown, collection: unknown): boolean {
  if (typeof collection !== 'object' || collection === null) return false;
  // Maps, sets and similar collections, such as `URLSearchParams`, do not keep items in properties.
  const has: unknown = Reflect.get(collection, 'has');
  if (typeof has === 'function') return has.call(collection, key) === true;
  return typeof key !== 'object' && Reflect.get(collection, key as string) === item;
}

/** Returns why the argument after a name must be the job's data, or nothing if it could be options. */
function explainData(second: unknown, rules: OptionRules): string | undefined {
  if (Array.isArray(second)) return 'expects options after the body, but received a list.';
  if (typeof second === 'string' && second !== '')
    return 'expects options after the body, but received a string.';
  if (!isObject(second)) return undefined;
  const field = Object.keys(second).find((name) => isUnknown(second, name, rules));
  return field && `has no option ${JSON.stringify(field)}.${adviseOn(field, rules)}`;
}

const showBodyFirst = (method: string, leading: string): string =>
  `Pass the job's data as the body, and its name as an option, as in ${method}(${leading}data, { name: 'welcome' }).`;

/**
 * Returns the options that follow a body, and warns of any other argument. `leading` shows the arguments before the body.
 * @throws {RrmqError} `invalid-parameter` for `publish(name, data)` and `publish(name, data, options)`.
 */
export function selectOptions<Options extends object>(
  method: string,
  leading: string,
  rules: OptionRules,
  [body, options, extra]: readonly [body: unknown, options: Options | undefined, extra?: unknown],
): Partial<Options> {
  if ((options === undefined && extra === undefined) || isIteration(body, options, extra))
    return {};
  const given: Partial<Options> = isObject(options) ? options : {};
  const isName = typeof body === 'string' && NAME.test(body);
  const hasLateOptions = isObject(extra) && Object.keys(extra).length > 0;
  const problem =
    (isName ? explainData(options, rules) : undefined) ??
    (hasLateOptions ? 'expects its options directly after the body.' : undefined);
  if (problem !== undefined)
    throw invalidCall(
      'invalid-parameter',
      `${method}() ${problem} ${showBodyFirst(method, leading)}`,
    );
  if (given !== options || extra !== undefined)
    warnOnce(
      `${method}() expects only an object with options after the body, and ignores other arguments. ${showBodyFirst(method, leading)}`,
    );
  return given;
}

/** Refuses a job's data in the place of a topic. */
export function checkTarget(
  method: string,
  leading: string,
  topic: TopicTarget,
  body: unknown,
): void {
  const hasName = typeof (topic as { name?: unknown } | null)?.name === 'string';
  if (typeof topic !== 'string' && !isTopicObject(topic) && (!hasName || body === undefined))
    throw wrongCall(method, 'a topic before the body', `${leading}topic, body`);
}
