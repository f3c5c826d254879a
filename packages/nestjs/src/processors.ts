import {
  ContextIdFactory,
  type DiscoveryService,
  MetadataScanner,
  ModuleRef,
  Reflector,
} from '@nestjs/core';
import type { Handler } from '@rrmq/client';
import { fromEvent, isObservable, lastValueFrom, takeUntil } from 'rxjs';
import { PROCESSOR, type ProcessorMetadata } from './decorators.ts';

type Wrapper = ReturnType<DiscoveryService['getProviders']>[number];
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
  const unique = new Map(wrappers.map((wrapper) => [wrapper.instance as unknown, wrapper]));
  return [...unique].flatMap(([instance, wrapper]) => {
    const prototype = Object.getPrototypeOf(instance ?? {}) as Methods | null;
    return prototype === null ? [] : listProcessors(wrapper, prototype);
  });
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
    if (typeof (wrapper.instance as Methods)[method] !== 'function')
      throw new TypeError(
        `${name} has @Processor() but no process() method. Add the method, or move the decorator to a method.`,
      );
    const handler = subscribing(createHandler(wrapper, method));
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
    return lastValueFrom(values, { defaultValue: undefined });
  };
}

function createHandler(wrapper: Wrapper, method: string): Handler<unknown> {
  const { host } = wrapper;
  if (host === undefined || (wrapper.isDependencyTreeStatic() && !wrapper.isTransient))
    return (job) => (wrapper.instance as Methods)[method]?.(job);
  const { instance: moduleRef } = host.getProviderByKey<ModuleRef>(ModuleRef);
  return async (job) => {
    const context = ContextIdFactory.create();
    moduleRef.registerRequestByContextId(job, context);
    const instance = await moduleRef.resolve<unknown, Methods>(wrapper.token, context, {
      strict: true,
    });
    return instance[method]?.(job);
  };
}
