/** Finds the handlers among the arguments of `consume`, and selects one by the name of a job. */
import { wrongCall } from '../common/call-shapes.ts';
import { invalidCall } from '../common/error.ts';
import { describeUnknownName } from '../common/named-jobs.ts';
import { describeType, isObject } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import { hasSecondParameter, secondParameterError } from '../handlers/handler-parameters.ts';
import { emitWarning } from '../platform/runtime.ts';
import type { Handler } from './running/handler-consumer.ts';

/** One handler for each job name. */
export type Handlers<Body = unknown, Result = unknown> = Readonly<
  Record<string, Handler<Body, Result>>
>;

/** An instance whose public members are handlers. The symbol excludes functions, which would match any list of no names. */
export type HandlerMethods<Name extends string, Body, Result> = Readonly<
  Record<Name, Handler<Body, Result>> & { [Symbol.hasInstance]?: never }
>;

const isFunction = (value: unknown): boolean => typeof value === 'function';
const isLoopOption = (name: string): boolean => Object.hasOwn(OPTIONS.loop.known, name);

/** Returns whether a value is a function other than a class, whose `prototype` is read-only from the start. */
export const isCallable = <Body>(value: unknown): value is Handler<Body> =>
  isFunction(value) &&
  (Object.getOwnPropertyDescriptor(value, 'prototype')?.writable !== false ||
    Object.isFrozen(value));

/** Returns the members that `Object.entries` omits, such as the methods of a class. It calls no getter. */
function listHidden(owner: object): [string, unknown][] {
  if (!isObject(owner) && !isFunction(owner)) return [];
  const base: object = isFunction(owner) ? Function.prototype : Object.prototype;
  const members = new Map<string, unknown>();
  for (let level: object | null = owner; level !== null; level = Reflect.getPrototypeOf(level))
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(level)))
      if (!(name in base) && !members.has(name))
        members.set(name, isFunction(value) ? Reflect.get(owner, name) : undefined);
  for (const name of Object.keys(owner)) members.delete(name);
  return [...members];
}

/**
 * Returns the handlers in the first argument of `consume`, or `undefined` if the call starts a `for await` loop. A job can
 * have the name of a loop's option only if options follow.
 * @throws {RrmqError} `invalid-parameter` if a handler would never run.
 */
export function findHandlers<Body>(
  args: readonly unknown[],
): [string, Handler<Body>][] | undefined {
  const [first, second] = args;
  const isOwner = Object(first) === first;
  const owner = isOwner && !Array.isArray(first) ? (first as object) : {};
  const own = owner instanceof Map ? [...(owner as Map<string, unknown>)] : Object.entries(owner);
  const hidden = listHidden(owner);
  const handlers = [...own, ...hidden].filter(([, value]) => isFunction(value));
  const deciding = own.some(([, value]) => isFunction(value)) ? own : [...own, ...hidden];
  const hasOption = deciding.some(([name]) => isLoopOption(name));
  if (handlers.length > 0 && (!hasOption || (second !== undefined && !isFunction(second)))) {
    // An instance or a module has other members too, but in an object literal they are a mistake.
    const isLiteral = describeType(owner) === 'object' && owner.constructor?.name === 'Object';
    const [other] = own.find(([, value]) => isLiteral && !isFunction(value)) ?? [];
    if (other === undefined) return handlers as [string, Handler<Body>][];
    throw invalidCall(
      'invalid-parameter',
      `consume() expects a function for each job name, but ${JSON.stringify(other)} is not one. Pass options as the second argument.`,
    );
  }
  if (isFunction(first))
    throw wrongCall('consume', 'an instance instead of a class', 'new Emails()');
  if ((isOwner && !isObject(first)) || args.some(isFunction))
    throw wrongCall(
      'consume',
      'the handler first',
      'handler, { concurrency: 5 }) or consume({ welcome: handler }',
    );
  if (
    (args.length > 0 && !isOwner) ||
    second !== undefined ||
    hidden.some(([name]) => !isLoopOption(name)) ||
    (!hasOption && own.some(([, value]) => value === undefined))
  )
    emitWarning(
      'consume() found no handler, so jobs run only if you iterate over its result. A getter is not a handler. If your handlers have a member with the name of an option, such as signal or onError, pass {} as the second argument.',
      'RRMQ_NO_HANDLER',
    );
  return undefined;
}

/**
 * Returns a handler that selects a function by the job's name. An unknown name only fails the attempt, because a newer worker
 * may know it. A function with a second parameter may be a helper, so it is refused only when a job selects it.
 * @throws {RrmqError} `invalid-parameter` if every function has a second parameter.
 */
export function dispatchByName<Body>(
  topic: string,
  functions: readonly (readonly [string, Handler<Body>])[],
  wrap: (handler: Handler<Body>) => Handler<Body>,
): Handler<Body> {
  const refused = functions.filter(([, each]) => hasSecondParameter(each)).map(([name]) => name);
  const refuse = (name: string | undefined): Error =>
    secondParameterError(`The handler ${JSON.stringify(name)}`);
  const handlers = new Map<string, Handler<Body>>();
  for (const [name, each] of functions) if (!refused.includes(name)) handlers.set(name, wrap(each));
  if (handlers.size === 0) throw refuse(refused[0]);
  return (job) => {
    const handler = job.name === undefined ? undefined : handlers.get(job.name);
    if (handler !== undefined) return handler(job);
    if (refused.some((name) => name === job.name)) throw refuse(job.name);
    throw new Error(describeUnknownName(topic, job.name, [...handlers.keys()]));
  };
}
