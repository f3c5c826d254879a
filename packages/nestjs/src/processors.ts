import { Logger } from '@nestjs/common';
import {
  ContextIdFactory,
  type DiscoveryService,
  MetadataScanner,
  ModuleRef,
  Reflector,
} from '@nestjs/core';
import { REQUEST_CONTEXT_ID } from '@nestjs/core/router/request/request-constants.js';
import type { Handler } from '@rrmq/client';
import { fromEvent, isObservable, lastValueFrom, takeUntil } from 'rxjs';
import { PROCESSOR, type ProcessorMetadata, processorClasses } from './decorators.ts';

type Wrapper = ReturnType<DiscoveryService['getProviders']>[number];
type Job = Parameters<Handler<unknown>>[0];
type Methods = Readonly<Record<string, Handler<unknown> | undefined>>;

export interface FoundProcessor extends ProcessorMetadata {
  /** The class and method, for log messages. */
  readonly name: string;
  readonly handler: Handler<unknown>;
}

const readMetadata = (target: unknown): ProcessorMetadata | undefined =>
  typeof target === 'function'
    ? new Reflector().get<ProcessorMetadata | undefined>(PROCESSOR, target)
    : undefined;

/** Finds the `@Processor` classes and methods among all providers and controllers. */
export function findProcessors(discovery: DiscoveryService): FoundProcessor[] {
  const wrappers = [...discovery.getProviders(), ...discovery.getControllers()].filter(
    ({ isAlias }) => !isAlias,
  );
  // An instance that is provided under several tokens must get only one consumer.
  const unique = new Map(wrappers.map((each) => [(each.instance as unknown) ?? each, each]));
  const prototypes = [...unique.values()].map((each) => [each, findPrototype(each)] as const);
  warnOfHiddenProcessors(prototypes);
  return prototypes.flatMap(([wrapper, prototype]) =>
    prototype === undefined ? [] : listProcessors(wrapper, prototype),
  );
}

const isSingleton = (wrapper: Wrapper): boolean =>
  wrapper.isDependencyTreeStatic() && !wrapper.isTransient;

/** Returns the prototype of a provider's instances. A scoped factory has not run yet, so only its token can tell. */
function findPrototype(wrapper: Wrapper): Methods | undefined {
  if (isSingleton(wrapper) || !wrapper.isFactory)
    return (Object.getPrototypeOf(wrapper.instance ?? {}) as Methods | null) ?? undefined;
  return typeof wrapper.token === 'function' ? (wrapper.token.prototype as Methods) : undefined;
}

/** Logs the processors that have no visible provider, if a scoped factory could be creating them. */
function warnOfHiddenProcessors(
  providers: readonly (readonly [Wrapper, Methods | undefined])[],
): void {
  const isOpaque = ([wrapper, prototype]: (typeof providers)[number]): boolean =>
    prototype === undefined && !isSingleton(wrapper) && wrapper.host?.name !== 'InternalCoreModule';
  if (!providers.some(isOpaque)) return;
  for (const { name, prototype: wanted } of processorClasses) {
    const isMatch = (each: object = {}): boolean =>
      each === wanted || Object.prototype.isPrototypeOf.call(wanted, each);
    if (!providers.some(([, prototype]) => isMatch(prototype)))
      new Logger(name).warn(
        `${name} has @Processor() but receives no jobs, because no provider is known to create it. If a request-scoped or transient factory creates it, use the class as the token: { provide: ${name}, useFactory }.`,
      );
  }
}

function listProcessors(wrapper: Wrapper, prototype: Methods): FoundProcessor[] {
  const methods = new MetadataScanner().getAllMethodNames(prototype);
  const candidates = [
    ['process', readMetadata(prototype.constructor)] as const,
    ...methods.map((method) => [method, readMetadata(prototype[method])] as const),
  ];
  return candidates.flatMap(([method, metadata]) => {
    if (metadata === undefined) return [];
    const { name } = prototype.constructor;
    const owner = isSingleton(wrapper) ? (wrapper.instance as Methods) : prototype;
    if (typeof owner[method] !== 'function') throw createMissingMethodError(name);
    const handler = subscribing(createHandler(wrapper, name, method));
    return [{ ...metadata, name: `${name}.${method}`, handler }];
  });
}

/** Subscribes to a returned Observable until it completes or the job is aborted. Its last value is the job's result. */
function subscribing(handler: Handler<unknown>): Handler<unknown> {
  return async (job) => {
    const returned: unknown = await handler(job);
    if (!isObservable(returned)) return returned;
    job.signal.throwIfAborted();
    const values = returned.pipe(takeUntil(fromEvent(job.signal, 'abort')));
    const last = await lastValueFrom(values, { defaultValue: undefined });
    // An abort also completes `values`, but the work is not done.
    job.signal.throwIfAborted();
    return last;
  };
}

const createMissingMethodError = (name: string): TypeError =>
  new TypeError(
    `${name} has @Processor() but no process() method. Add the method, or move the decorator to a method.`,
  );

function createHandler(wrapper: Wrapper, name: string, method: string): Handler<unknown> {
  const call = (instance: Methods, job: Job): unknown => {
    if (typeof instance[method] !== 'function') throw createMissingMethodError(name);
    return instance[method](job);
  };
  const { host } = wrapper;
  if (host === undefined || isSingleton(wrapper))
    return (job) => call(wrapper.instance as Methods, job);
  const { instance: moduleRef } = host.getProviderByKey<ModuleRef>(ModuleRef);
  const isDurable = wrapper.isDependencyTreeDurable();
  // This follows Nest's router, with the job in the place of the request.
  return async (job) => {
    const context = ContextIdFactory.getByRequest(job);
    Object.defineProperty(job, REQUEST_CONTEXT_ID, { value: context });
    const request = isDurable ? context.payload : Object.assign(job, context.payload);
    moduleRef.registerRequestByContextId(request, context);
    return call(
      await moduleRef.resolve<unknown, Methods>(wrapper.token, context, { strict: true }),
      job,
    );
  };
}
