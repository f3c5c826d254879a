/** Lets methods be destructured or passed as callbacks. */

export type Methods = Record<string | symbol, (...args: unknown[]) => unknown>;

const methodNames = new WeakMap<object, readonly string[]>();

function listMethods(prototype: object): readonly string[] {
  let names = methodNames.get(prototype);
  if (names === undefined) {
    names = Object.entries(Object.getOwnPropertyDescriptors(prototype))
      .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
      .map(([name]) => name);
    methodNames.set(prototype, names);
  }
  return names;
}

/**
 * Binds the methods of an object. Each call looks its method up, because a spy can patch the prototype later. Enumerable
 * methods are several times faster to add, which matters for a handle that is created for each publish.
 */
export function bindMethods<Instance extends object>(
  instance: Instance,
  { enumerable = false } = {},
): Instance {
  const prototype = Object.getPrototypeOf(instance) as Methods;
  for (const name of listMethods(prototype)) {
    const value = (...args: unknown[]): unknown => prototype[name]?.apply(instance, args);
    if (enumerable) (instance as Methods)[name] = value;
    else Object.defineProperty(instance, name, { value, writable: true, configurable: true });
  }
  return instance;
}

/**
 * Makes a class bind each method when it is first read, so that creating an instance costs nothing extra. The methods
 * move to a proxy behind the prototype, because Sinon and `node:test` cannot mock a method that is a getter.
 * `cacheOf` returns where an instance keeps its bound methods, or `undefined` for any other value.
 */
export function bindMethodsLazily(
  prototype: object,
  cacheOf: (value: object) => Methods | undefined,
): void {
  const methods: Methods = {};
  for (const name of listMethods(prototype)) {
    Object.defineProperty(methods, name, { ...Object.getOwnPropertyDescriptor(prototype, name) });
    Reflect.deleteProperty(prototype, name);
  }
  const get = (_: Methods, name: string | symbol, receiver: object): unknown => {
    const method = Object.hasOwn(methods, name) ? methods[name] : undefined;
    if (method === undefined) return Reflect.get(methods, name, receiver);
    const cache = cacheOf(receiver);
    return cache === undefined ? method : (cache[name] ??= method.bind(receiver));
  };
  Object.setPrototypeOf(prototype, new Proxy(methods, { get }));
}
