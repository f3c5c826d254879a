/** Detects calls with the argument order of another queue, which would otherwise lose a job's data. */
import { type RrmqError, invalidCall } from './error.ts';
import { type OptionRules, checkOptions, explainUnknown } from './option-check.ts';
import { type TopicTarget, isTopicObject } from './topic-definition.ts';

export const wrongCall = (method: string, expected: string, example: string): RrmqError =>
  invalidCall('invalid-parameter', `${method}() expects ${expected}, as in ${method}(${example}).`);

/** Returns whether a value is an object with fields, unlike an array, a date or binary data. */
export function isObject(value: unknown): boolean {
  const tag = Object.prototype.toString.call(value);
  return tag === '[object Object]' || tag === '[object Module]';
}

/** Options of other queues that are safe to ignore, and that are unlikely fields of a job's data. */
const FOREIGN_OPTION = /^(?:removeOn|keepLogs|singleton|stackTraceLimit|persistent$|timeout$)/;

/** Matches a text that could be the name of a job or a queue, unlike serialized data. */
const NAME = /^[^\n"{[<]{1,128}$/;

/** Returns whether the arguments are those that `map` and `forEach` pass to a callback. */
export const isIteration = (item: unknown, key: unknown, collection: unknown): boolean =>
  typeof collection === 'object' &&
  collection !== null &&
  (collection instanceof Map || collection instanceof Set
    ? collection.has(key)
    : typeof key !== 'object' && (Reflect.get(collection, key as string) ?? null) === item);

/**
 * Refuses `publish(name, data, options)`. A text is a valid body, so `publish(name, data)` is recognized by its second
 * argument, which then has more unknown fields than options. `leading` shows the method's arguments before the body.
 * @throws {RrmqError} `invalid-parameter`
 */
export function checkBodyFirst(
  method: string,
  leading: string,
  rules: OptionRules,
  [body, options, extra]: readonly [body: unknown, options: unknown, extra?: unknown],
): void {
  const isName = typeof body === 'string' && NAME.test(body);
  let problem = '';
  if (extra === undefined && isObject(options)) {
    if (!isName) return;
    const fields = options as Readonly<Record<string, unknown>>;
    let surplus = 0;
    let unknown: string | undefined;
    for (const name in fields) {
      // Data often has a field `name` too.
      if (fields[name] === undefined || name === 'name') continue;
      if (rules.known[name] === true) surplus--;
      else if (!FOREIGN_OPTION.test(name)) [surplus, unknown] = [surplus + 1, unknown ?? name];
    }
    if (unknown === undefined || surplus <= 0 || ('sequence' in fields && 'publishedAt' in fields))
      return;
    problem = `${method}() has no option ${JSON.stringify(unknown)}.${explainUnknown(unknown, rules).advice} `;
  } else if (extra === undefined && (options === false || (typeof options === 'number' && !isName)))
    return;
  const example = `${method}(${leading}data, { name: 'welcome' })`;
  throw invalidCall(
    'invalid-parameter',
    `${problem}Pass the job's data as the body, and its name as an option, as in ${example}.`,
  );
}

/** Refuses a job's data in the place of a topic. */
export function checkTarget(
  method: string,
  leading: string,
  topic: TopicTarget,
  body: unknown,
): void {
  const isNamed = body !== null && typeof (topic as { name?: unknown } | null)?.name === 'string';
  if (typeof topic !== 'string' && !isTopicObject(topic) && !isNamed)
    throw wrongCall(method, 'a topic before the body', `${leading}topic, body`);
}

/** Checks the fields of a message that has no body, and gives it the body `null`. */
export function withBody<Message extends { readonly body?: unknown }>(
  subject: string,
  message: Message,
  rules: OptionRules,
): Message & { readonly body: unknown } {
  if (message?.body !== undefined) return message as Message & { readonly body: unknown };
  if (!isObject(message))
    throw invalidCall('invalid-body', `${subject} must be an object, such as { body }.`);
  checkOptions(subject, message, rules);
  return { ...message, body: null };
}
