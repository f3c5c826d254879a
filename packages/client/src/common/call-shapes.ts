/** Detects calls with the argument order of another queue, which would otherwise lose a job's data. */
import { type RrmqError, invalidCall } from './error.ts';
import { type OptionRules, explainUnknown, isObject, warnOnce } from './option-check.ts';
import { type TopicTarget, isTopicObject } from './topic-definition.ts';

export const wrongCall = (method: string, expected: string, example: string): RrmqError =>
  invalidCall('invalid-parameter', `${method}() expects ${expected}, as in ${method}(${example}).`);

/** Options of other queues that are safe to ignore, and that are unlikely fields of a job's data. */
const FOREIGN_OPTION = /^(?:removeOn|keepLogs|singleton|stackTraceLimit|persistent$|timeout$)/;

/** Matches a text that could be the name of a job or a queue, unlike serialized data. */
const NAME = /^[^\n"{[<]{1,128}$/;

/** Returns whether the arguments are those that `map` and `forEach` pass to a callback. */
const isIteration = (item: unknown, key: unknown, collection: unknown): boolean =>
  typeof collection === 'object' &&
  collection !== null &&
  (collection instanceof Map || collection instanceof Set
    ? collection.has(key)
    : typeof key !== 'object' && Reflect.get(collection, key as string) === item);

const showBodyFirst = (method: string, leading: string): string =>
  `Pass the job's data as the body, and its name as an option, as in ${method}(${leading}data, { name: 'welcome' }).`;

/**
 * Returns the options that follow a body, and warns of any other argument. `leading` shows the arguments before the body.
 * @throws {RrmqError} `invalid-parameter` for `publish(name, data)`, which is a text and an object with no known option.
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
  if (isName && !Object.keys(rules.known).some((name) => name in given)) {
    const [field] = Object.entries(given).find(([, value]) => value !== undefined) ?? [];
    if (field !== undefined && !Object.keys(given).some((name) => FOREIGN_OPTION.test(name))) {
      const problem = `${method}() has no option ${JSON.stringify(field)}.${explainUnknown(field, rules).advice}`;
      throw invalidCall('invalid-parameter', `${problem} ${showBodyFirst(method, leading)}`);
    }
  }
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
