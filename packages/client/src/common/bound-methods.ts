/** Lets methods be destructured or passed as callbacks, while they stay ordinary methods of their class. */

type Method = (...args: unknown[]) => unknown;
type Prototype = Record<string, Method | undefined>;

/** An instance, with the bound form of each method that has been read from it. */
export type Binding = readonly [owner: object, methods: Map<Method, Method>];
type FindBinding = (value: object) => Binding | undefined;

/** Names a hidden function that returns the binding. A private field would not be visible through an application's proxy. */
const BINDING = '#binding';

/** For each prototype, the proxy that stands between it and its instances. */
const binders = new WeakMap<object, object>();

/** Binds the methods of an instance, and keeps the binding in a hidden property. */
export function bindMethods<Instance extends object>(instance: Instance): Instance {
  let binding: Binding | undefined;
  const getBinding = (): Binding => (binding ??= [instance, new Map()]);
  // Sinon replaces every function of a stubbed object, and throws if it cannot.
  Object.defineProperty(instance, BINDING, {
    value: getBinding,
    writable: true,
    configurable: true,
  });
  const prototype = Object.getPrototypeOf(instance) as Prototype;
  const binder = binders.get(prototype) ?? createBinder(prototype, readHiddenBinding);
  binders.set(prototype, binder);
  return Object.setPrototypeOf(instance, binder) as Instance;
}

const readHiddenBinding = (value: { [BINDING]?: () => Binding }): Binding | undefined =>
  value[BINDING]?.();

/**
 * Returns a function that creates instances with bound methods. It is several times faster than
 * `bindMethods`, because it never changes an instance's prototype.
 */
export function createBoundFactory<Args extends unknown[], Instance extends object>(
  Class: new (...args: Args) => Instance,
  findBinding: FindBinding,
): (...args: Args) => Instance {
  // Only the `prototype` of this function is used.
  function Bound(): void {}
  Bound.prototype = createBinder(Class.prototype as Prototype, findBinding);
  return (...args) => Reflect.construct(Class, args, Bound) as Instance;
}

/**
 * Returns a prototype that binds each method when it is read. Own properties would hide later
 * changes to the class, and Sinon and `node:test` cannot mock a getter.
 */
function createBinder(prototype: Prototype, findBinding: FindBinding): object {
  const get = (_: Prototype, name: string | symbol, receiver: object): unknown => {
    const method = Reflect.get(prototype, name, receiver) as Method;
    if (typeof method !== 'function' || typeof name !== 'string' || name in Object.prototype)
      return method;
    const [owner, methods] = findBinding(receiver) ?? [];
    if (methods?.has(method) === false) {
      // A wrapper calls the method that it saved, on any instance. A callback also reaches a spy that is added later.
      const apply = (target: Method, self: object, args: unknown[]): unknown =>
        self === owner || Object.prototype.isPrototypeOf.call(prototype, self)
          ? target.apply(findBinding(self)?.[0] ?? owner, args)
          : prototype[name]?.apply(owner, args);
      // Unlike `bind`, a proxy keeps the properties of a spy.
      methods.set(method, new Proxy(method, { apply }));
    }
    return methods?.get(method) ?? method;
  };
  return new Proxy(prototype, { get, getPrototypeOf: () => prototype });
}
