import { Inject, Logger } from '@nestjs/common';
import {
  type HandleOptions,
  type Handler,
  type JobDefinition,
  type NamedTopic,
  type NamedTopicDefinition,
  RrmqError,
  type Topic,
  type TopicDefinition,
} from '@rrmq/client';

/** The injection token of the `RrmqClient`. */
export const RRMQ_CLIENT = 'rrmq:client';

const ROLES = 'rrmq:roles';

export type TopicReference = string | TopicDefinition;

export interface ProcessorOptions extends HandleOptions {
  /** Handles only the jobs with this name. The named processors of a topic share one consumer and its options. */
  readonly name?: string | undefined;
}

/** What one decorator says about a method. */
export interface Role {
  readonly decorator: 'Processor' | 'OnCompleted' | 'OnDead';
  readonly topic: TopicReference;
  readonly options: ProcessorOptions;
}

/** The type of the handle that `@InjectTopic` injects for a definition. */
export type TopicOf<Definition> =
  Definition extends NamedTopicDefinition<infer Jobs>
    ? NamedTopic<Jobs>
    : Definition extends TopicDefinition<infer Body, infer Result, infer Input>
      ? Topic<Body, Result, Input>
      : never;

type JobsOf<Definition> = Definition extends { readonly jobs: infer Jobs } ? Jobs : unknown;

/** The type of the job that a handler receives for a definition, or for one name in a definition with `jobs`. */
export type JobOf<Definition, Name extends keyof JobsOf<Definition> = never> = [Name] extends [
  never,
]
  ? Definition extends TopicDefinition<infer Body, infer Result, unknown>
    ? Parameters<Handler<Body, Result>>[0]
    : never
  : JobsOf<Definition>[Name] extends JobDefinition<infer Body, infer Result, unknown>
    ? Parameters<Handler<Body, Result>>[0]
    : never;

/** Creates the error for arguments in a form that `@nestjs/bull` or `@nestjs/bullmq` takes. */
export const wrongCall = (reason: string): RrmqError =>
  new RrmqError(reason, { code: 'invalid-parameter', outcome: 'none', retryable: false });

/** Every definition and handle has this key, whichever copy of the SDK created it. */
const SCHEMA = Symbol.for('rrmq.topic-schema');

/** Refuses an object from which the client cannot create a handle, such as the options of a Bull queue. */
export function checkTopic(topic: TopicReference): void {
  if (typeof topic === 'object' && topic !== null && !Reflect.has(topic, SCHEMA))
    throw wrongCall(
      "Pass each topic as a name or as a definition from defineTopic(), as in registerTopics('emails') and @Processor('emails', { concurrency: 5 }).",
    );
}

export function getTopicName(topic: TopicReference): string {
  const name = typeof topic === 'string' ? topic : topic?.name;
  if (typeof name === 'string') return name;
  throw new TypeError(
    'Expected a topic name or a definition from defineTopic(). If you passed one, check for a circular import.',
  );
}

/** Returns the injection token of a topic's handle. */
export const getTopicToken = (topic: TopicReference): string => `rrmq:topic:${getTopicName(topic)}`;

/** Injects the handle of a topic that was registered with `RrmqModule.registerTopics`. */
export const InjectTopic = (topic: TopicReference): PropertyDecorator & ParameterDecorator =>
  Inject(getTopicToken(topic));

/** Injects the `RrmqClient`. */
export const InjectClient = (): PropertyDecorator & ParameterDecorator => Inject(RRMQ_CLIENT);

/** Every class that has a processor or a hook, whether or not an application provides it, with one of its decorators. */
export const decoratedClasses = new Map<
  { readonly name: string; readonly prototype: object },
  Role['decorator']
>();

/** Returns the roles of a method, or those that a class gives its `process` method. */
export const readRoles = (target: unknown): readonly Role[] =>
  typeof target === 'function'
    ? ((Reflect.getMetadata(ROLES, target) as Role[] | undefined) ?? [])
    : [];

function addRole(role: Role): ClassDecorator & MethodDecorator {
  return (target: object, _key?: string | symbol, descriptor?: PropertyDescriptor): void => {
    decoratedClasses.set(
      typeof target === 'function' ? target : target.constructor,
      role.decorator,
    );
    const owner = (descriptor?.value as object | undefined) ?? target;
    // Decorators on one method add up, but those on a subclass replace the inherited ones.
    const others = (Reflect.getOwnMetadata(ROLES, owner) as Role[] | undefined) ?? [];
    Reflect.defineMetadata(ROLES, [role, ...others], owner);
  };
}

/**
 * Makes a method handle a topic's jobs. On a class, it selects the `process` method. The options are `name` and those of
 * `consume`. Repeat the decorator to handle several names with one method.
 *
 * If the method returns an Observable, the job is acked when the Observable completes, with its last value as the result.
 * The module unsubscribes if the job is canceled or times out.
 */
export function Processor(
  topic: TopicReference,
  options: ProcessorOptions = {},
): ClassDecorator & MethodDecorator {
  checkTopic(topic);
  if (typeof options === 'object' && options !== null)
    return addRole({ decorator: 'Processor', topic, options });
  new Logger('Processor').warn(
    "@Processor() ignores a second argument that is not an object. Pass options, as in @Processor('emails', { name: 'welcome', concurrency: 5 }).",
  );
  return addRole({ decorator: 'Processor', topic, options: {} });
}

/**
 * Calls a method with the job and its result after the cluster has confirmed an ack by this application's processor. The
 * method runs in the job's request scope, and a crash can skip it.
 *
 * Hooks start, pause and stop with the topic's consumer, so the application needs a processor for the topic. Several hooks of
 * one topic run concurrently. If a hook returns an Observable, the module unsubscribes after `shutdownTimeoutMs` at shutdown.
 */
export const OnCompleted = (topic: TopicReference): MethodDecorator =>
  addRole({ decorator: 'OnCompleted', topic, options: {} });

/**
 * Calls a method with a `DeadJob` at least once for each new dead letter of a topic, in any worker. If one such method throws
 * or exceeds the processor's `jobTimeoutMs`, all those of the topic run again. Each call gets a new request scope, in which
 * `REQUEST` is the `DeadJob`.
 */
export const OnDead = (topic: TopicReference): MethodDecorator =>
  addRole({ decorator: 'OnDead', topic, options: {} });
