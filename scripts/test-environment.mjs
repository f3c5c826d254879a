import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { Server } from 'node:net';
import { runInContext } from 'node:vm';
import NodeEnvironment from 'jest-environment-node';

/**
 * Collects the objects on which a method is called.
 * @template {object} T
 * @param {T} prototype
 * @param {keyof T} name
 * @returns {Set<T>}
 */
function trackCalls(prototype, name) {
  /** @type {Set<T>} */
  const objects = new Set();
  /** @type {unknown} */
  const method = Reflect.get(prototype, name);
  assert(typeof method === 'function');
  /** @type {(this: T, ...args: unknown[]) => unknown} */
  const tracked = function (...args) {
    objects.add(this);
    return Reflect.apply(method, this, args);
  };
  Reflect.set(prototype, name, tracked);
  return objects;
}

/**
 * Jest opens a storage for each test file and never closes it: each makes every promise of its worker slower, and a worker
 * runs a hundred files.
 */
const storages = trackCalls(AsyncLocalStorage.prototype, 'run');

/**
 * Nodes take a process that listens for a proxy, and refuse it the calls of an operator: a server that one test file leaves
 * open would fail the later files of its worker.
 */
const servers = trackCalls(Server.prototype, 'listen');

/**
 * Jest's environment for Node, but for the price of a global name. Each test file has a global object of its own, which
 * Node asks through a proxy at every look at `Math` or `Map`: some 400 ns each time. Constants are found before that
 * object is asked. Clocks and timers are not among them: tests replace those.
 */
export default class TestEnvironment extends NodeEnvironment {
  /** @param {ConstructorParameters<typeof NodeEnvironment>} args */
  constructor(...args) {
    super(...args);
    runInContext(
      `const {
        Array, ArrayBuffer, BigInt, Boolean, Buffer, DataView, Error, JSON, Map, Math, Number, Object, Promise, Proxy,
        RangeError, Reflect, RegExp, Set, String, Symbol, TypeError, Uint8Array, Uint32Array, WeakMap, process,
      } = globalThis`,
      this.context,
    );
  }

  async teardown() {
    for (const server of servers) if (server.listening) server.close();
    servers.clear();
    await super.teardown();
    for (const storage of storages) storage.disable();
    storages.clear();
  }
}
