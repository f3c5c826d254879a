/** Turns an application's processors and hooks into the arguments of `consume`, and refuses those that conflict. */
import { isDeepStrictEqual } from 'node:util';
import { Logger } from '@nestjs/common';
import type { HandleOptions, Handler, Handlers, Middleware } from '@rrmq/client';
import { type Observable, timeout } from 'rxjs';
import { type Role, type TopicReference, getTopicName } from './decorators.ts';
import { combineHooks, subscribing } from './observables.ts';
import type { FoundMethod } from './processors.ts';

export interface ConsumerPlan {
  readonly topic: TopicReference;
  readonly handler: Handler<unknown> | Handlers;
  readonly options: HandleOptions;
}

const select = (
  methods: readonly FoundMethod[],
  decorator: Role['decorator'],
  topic: TopicReference,
): FoundMethod[] =>
  methods.filter(
    (each) => each.decorator === decorator && getTopicName(each.topic) === getTopicName(topic),
  );

const quote = (topic: TopicReference): string => JSON.stringify(getTopicName(topic));

/** Refuses a hook that could never run. */
export function checkHooks(methods: readonly FoundMethod[]): void {
  for (const { label, decorator, topic } of methods)
    if (select(methods, 'Processor', topic).length === 0)
      throw new TypeError(
        `${label} has @${decorator}() for topic ${quote(topic)}, but this application has no @Processor() for that topic, so the hook would never run. Provide the processor, or set consume: false.`,
      );
}

export function checkMiddleware(owner: string, list: unknown): void {
  if (!Array.isArray(list) || list.some((each) => typeof each !== 'function'))
    throw new TypeError(`The middleware of ${owner} must be an array of functions.`);
}

/** Plans one consumer for each unnamed processor, and one for the named processors of each topic. */
export function planConsumers(
  methods: readonly FoundMethod[],
  topics: ReadonlyMap<string, TopicReference>,
  middleware: readonly Middleware[],
  shutdown: Observable<never>,
): ConsumerPlan[] {
  return [...topics.values()].flatMap((topic) => {
    const processors = select(methods, 'Processor', topic);
    const named = processors.find(({ options }) => options.name !== undefined);
    const plans =
      named === undefined
        ? processors.map((each) => planUnnamed(topic, each))
        : [planNamed(topic, processors, named)];
    const [completed, dead] = [
      select(methods, 'OnCompleted', topic).map(({ call }) => call),
      select(methods, 'OnDead', topic).map(({ call }) => call),
    ];
    return plans.map(({ options, ...plan }): ConsumerPlan => {
      const { jobTimeoutMs, onCompleted, onFailed, onDead } = options;
      const deadLimit =
        jobTimeoutMs === undefined ? shutdown : shutdown.pipe(timeout(jobTimeoutMs));
      return {
        ...plan,
        options: {
          ...options,
          middleware: [...middleware, ...(options.middleware ?? [])],
          onCompleted: combineHooks([onCompleted, ...completed], shutdown),
          onFailed: combineHooks([onFailed], shutdown),
          onDead: combineHooks([onDead, ...dead], deadLimit),
        },
      };
    });
  });
}

function planUnnamed(known: TopicReference, processor: FoundMethod): ConsumerPlan {
  const { label, topic, call, options } = processor;
  return {
    topic: typeof topic === 'string' ? known : topic,
    handler: subscribing(call),
    options: { ...logErrors(label), ...options, middleware: listMiddleware(processor) },
  };
}

function planNamed(
  known: TopicReference,
  processors: readonly FoundMethod[],
  named: FoundMethod,
): ConsumerPlan {
  const topic = findDefinition(processors) ?? known;
  const byName = new Map<string, FoundMethod>();
  for (const processor of processors) {
    const { label, options } = processor;
    if (options.name === undefined)
      throw new TypeError(
        `${named.label} processes one name of topic ${quote(topic)}, but ${label} processes all of its jobs. Give every processor of the topic a name, or none.`,
      );
    checkName(topic, label, options.name);
    const other = byName.get(options.name);
    if (other !== undefined)
      throw new TypeError(
        `${other.label} and ${label} both process the name ${JSON.stringify(options.name)} of topic ${quote(topic)}. Keep one processor for each name, and provide its class in only one module.`,
      );
    byName.set(options.name, processor);
  }
  return {
    topic,
    handler: Object.fromEntries([...byName].map(([name, { call }]) => [name, subscribing(call)])),
    options: {
      ...logErrors(getTopicName(topic), byName),
      ...mergeOptions(processors),
      middleware: processors.flatMap(listMiddleware),
    },
  };
}

/** Returns the definition that the processors share, unless they all use the topic's name. */
function findDefinition(processors: readonly FoundMethod[]): TopicReference | undefined {
  const [first, ...others] = processors.filter(({ topic }) => typeof topic !== 'string');
  if (first === undefined) return undefined;
  const other = others.find(({ topic }) => topic !== first.topic);
  if (other === undefined) return first.topic;
  throw new TypeError(
    `${first.label} and ${other.label} use different definitions of topic ${quote(first.topic)}. Share one definition that lists both names in jobs.`,
  );
}

function checkName(topic: TopicReference, label: string, name: string): void {
  if (typeof name !== 'string' || name === '')
    throw new TypeError(`The name of ${label} must be a string that is not empty.`);
  if (typeof topic === 'object' && 'jobs' in topic && !Object.hasOwn(topic.jobs as object, name))
    throw new TypeError(
      `${label} processes the name ${JSON.stringify(name)}, which the definition of topic ${quote(topic)} lacks. Correct the name, or add it to the definition's jobs.`,
    );
}

function mergeOptions(processors: readonly FoundMethod[]): HandleOptions {
  const merged = new Map<string, { readonly label: string; readonly value: unknown }>();
  for (const { label, topic, options } of processors) {
    for (const [option, value] of Object.entries<unknown>({ ...options })) {
      if (value === undefined || option === 'name' || option === 'middleware') continue;
      const other = merged.get(option);
      if (other !== undefined && !isDeepStrictEqual(other.value, value))
        throw new TypeError(
          `${other.label} and ${label} set different values for ${option}, but the named processors of topic ${quote(topic)} share one consumer. Set the option on only one of them, or use separate topics.`,
        );
      merged.set(option, { label, value });
    }
  }
  return Object.fromEntries([...merged].map(([option, { value }]) => [option, value]));
}

/** Returns a processor's middleware, which skips the jobs of other processors. */
function listMiddleware({ label, options }: FoundMethod): readonly Middleware[] {
  const { name, middleware = [] } = options;
  checkMiddleware(label, middleware);
  if (name === undefined) return middleware;
  return middleware.map((each) => {
    const limited: Middleware = (job, next) => (job.name === name ? each(job, next) : next());
    // The SDK's errors mention the function's name.
    return Object.defineProperty(limited, 'name', { value: each.name });
  });
}

/** Returns the callbacks that log a consumer's errors, with the job's processor or else `label` as the context. */
function logErrors(label: string, byName?: ReadonlyMap<string, FoundMethod>): HandleOptions {
  return {
    onError: (error, { id, name = '' }) =>
      new Logger(byName?.get(name)?.label ?? label).error(
        `Job ${id}: ${String(error)}`,
        error instanceof Error ? error.stack : undefined,
      ),
    onReceiveError: ({ message }) => new Logger(label).warn(message),
  };
}
