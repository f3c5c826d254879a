import { Logger } from '@nestjs/common';
import { ContextIdFactory, type DiscoveryService, MetadataScanner, ModuleRef } from '@nestjs/core';
import { REQUEST_CONTEXT_ID } from '@nestjs/core/router/request/request-constants.js';
import { type Role, decoratedClasses, readRoles, wrongCall } from './decorators.ts';

type Wrapper = ReturnType<DiscoveryService['getProviders']>[number];
type Method = (job: object, ...rest: unknown[]) => unknown;
type Methods = Readonly<Record<string, Method | undefined>>;

export interface FoundMethod extends Role {
  /** The class and method, for log messages. */
  readonly label: string;
  /** Calls the method on the instance for the job's scope. */
  readonly call: Method;
}

/** Finds the processors and hooks among all providers and controllers. */
export function findMethods(discovery: DiscoveryService): FoundMethod[] {
  const wrappers = [...discovery.getProviders(), ...discovery.getControllers()].filter(
    ({ isAlias }) => !isAlias,
  );
  // An instance that is provided under several tokens must get only one consumer.
  const unique = new Map(wrappers.map((each) => [(each.instance as unknown) ?? each, each]));
  const prototypes = [...unique.values()].map((each) => [each, findPrototype(each)] as const);
  warnOfHiddenProcessors(prototypes);
  return prototypes.flatMap(([wrapper, prototype]) =>
    prototype === undefined ? [] : listMethods(wrapper, prototype),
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
  for (const [{ name, prototype: wanted }, decorator] of decoratedClasses) {
    const isMatch = (each: object = {}): boolean =>
      each === wanted || Object.prototype.isPrototypeOf.call(wanted, each);
    if (!providers.some(([, prototype]) => isMatch(prototype)))
      new Logger(name).warn(
        `${name} has @${decorator}() but receives no jobs, because no provider is known to create it. If a request-scoped or transient factory creates it, use the class as the token: { provide: ${name}, useFactory }.`,
      );
  }
}

function listMethods(wrapper: Wrapper, prototype: Methods): FoundMethod[] {
  const methods = new MetadataScanner().getAllMethodNames(prototype);
  const candidates = [
    ['process', readRoles(prototype.constructor)] as const,
    ...methods.map((method) => [method, readRoles(prototype[method])] as const),
  ];
  return candidates.flatMap(([method, roles]) => {
    if (roles.length === 0) return [];
    const { name } = prototype.constructor;
    const owner = isSingleton(wrapper) ? (wrapper.instance as Methods) : prototype;
    for (const role of roles) requireMethod(owner, name, method, role);
    const label = `${name}.${method}`;
    return roles.map((role) => ({
      ...role,
      label,
      call: createCaller(wrapper, name, method, role),
    }));
  });
}

/** Returns a method, unless it is missing or declares a parameter that it would never get, such as Bull's `done`. */
function requireMethod(owner: Methods, name: string, method: string, role: Role): Method {
  const declared = owner[method];
  if (typeof declared !== 'function')
    throw new TypeError(
      `${name} has @Processor() but no process() method. Add the method, or move the decorator to a method.`,
    );
  const parameters = role.decorator === 'OnCompleted' ? ['the job', 'its result'] : ['the job'];
  if (declared.length <= parameters.length) return declared;
  throw wrongCall(
    `${name}.${method} declares ${declared.length} parameters, but it gets only ${parameters.join(' and ')}. If the last parameter is a callback such as done, rewrite the method as an async method that awaits its work. Otherwise, remove the parameter.`,
  );
}

function createCaller(wrapper: Wrapper, name: string, method: string, role: Role): Method {
  const call = (instance: Methods, ...args: Parameters<Method>): unknown =>
    requireMethod(instance, name, method, role).apply(instance, args);
  const { host } = wrapper;
  if (host === undefined || isSingleton(wrapper))
    return (...args) => call(wrapper.instance as Methods, ...args);
  const { instance: moduleRef } = host.getProviderByKey<ModuleRef>(ModuleRef);
  const isDurable = wrapper.isDependencyTreeDurable();
  // This follows Nest's router, with the job in the place of the request.
  return async (job, ...rest) => {
    const context = ContextIdFactory.getByRequest(job);
    Object.defineProperty(job, REQUEST_CONTEXT_ID, { value: context });
    const request = isDurable ? context.payload : Object.assign(job, context.payload);
    moduleRef.registerRequestByContextId(request, context);
    return call(
      await moduleRef.resolve<unknown, Methods>(wrapper.token, context, { strict: true }),
      job,
      ...rest,
    );
  };
}
