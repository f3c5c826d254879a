import { Inject, SetMetadata } from '@nestjs/common';
import type { HandleOptions, Handler, Topic, TopicDefinition } from '@rrmq/client';

/** The injection token of the `RrmqClient`. */
export const RRMQ_CLIENT = 'rrmq:client';

export const PROCESSOR = 'rrmq:processor';

export type TopicReference = string | TopicDefinition;

export interface ProcessorMetadata {
  readonly topic: TopicReference;
  readonly options: HandleOptions;
}

/** The type of the handle that `@InjectTopic` injects for a definition. */
export type TopicOf<Definition> =
  Definition extends TopicDefinition<infer Body, infer Result, infer Input>
    ? Topic<Body, Result, Input>
    : never;

/** The type of the job that a handler receives for a definition. */
export type JobOf<Definition> =
  Definition extends TopicDefinition<infer Body, infer Result, unknown>
    ? Parameters<Handler<Body, Result>>[0]
    : never;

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

/** Every class that uses `@Processor`, whether or not an application provides it. */
export const processorClasses = new Set<{ readonly name: string; readonly prototype: object }>();

/** Makes a method handle a topic's jobs. On a class, it selects the `process` method. The options are those of `consume`. */
export function Processor(
  topic: TopicReference,
  options: HandleOptions = {},
): ClassDecorator & MethodDecorator {
  const decorate = SetMetadata<string, ProcessorMetadata>(PROCESSOR, { topic, options });
  return (target: object, key?: string | symbol, descriptor?: PropertyDescriptor): void => {
    processorClasses.add(typeof target === 'function' ? target : target.constructor);
    Reflect.apply(decorate, undefined, [target, key, descriptor]);
  };
}
