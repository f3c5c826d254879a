import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { readFileSync } from 'node:fs';
import { Server } from 'node:net';
import { getPriority, setPriority } from 'node:os';
import { fileURLToPath } from 'node:url';
import vm from 'node:vm';
import { TestEnvironment as NodeEnvironment } from 'jest-environment-node';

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
 * Jest creates an AsyncLocalStorage for each test file and never disables it. Each one slows down every promise in the
 * worker, and a worker runs about a hundred files.
 */
const storages = trackCalls(AsyncLocalStorage.prototype, 'run');

/**
 * A node treats any process with a listening socket as a proxy and denies it admin requests. A server that one test
 * file leaves open would therefore fail later files in the same worker.
 */
const servers = trackCalls(Server.prototype, 'listen');

/** Gives fast-check a fixed seed. It is not in Jest's configuration, because every test file would then load fast-check. */
const DEFAULT_SEED = fileURLToPath(
  import.meta.resolve('../packages/test-support/src/default-seed.ts'),
);

/**
 * Jest's Node.js environment with an ordinary global object. Jest's own global object is a proxy, so every lookup of
 * `Math` or `Infinity` costs about 400 ns, and V8 cannot optimize around it.
 */
export default class TestEnvironment extends NodeEnvironment {
  /** @type {string[]} */
  #setupFiles;

  /** @param {ConstructorParameters<typeof NodeEnvironment>} args */
  constructor(...args) {
    // The base class has no option for this.
    const { createContext } = vm;
    vm.createContext = () => createContext(vm.constants.DONT_CONTEXTIFY);
    super(...args);
    vm.createContext = createContext;
    const [{ globalConfig, projectConfig }, { testPath }] = args;
    // See `test-runner.mjs`. The processes that a test starts inherit the priority.
    if ('hasLowPriority' in globalConfig) setPriority(Math.min(getPriority(process.ppid) + 10, 19));
    this.#setupFiles = projectConfig.setupFiles;
    if (readFileSync(testPath, 'utf8').includes("from 'fast-check'"))
      this.#setupFiles.push(DEFAULT_SEED);
  }

  /** @override */
  async teardown() {
    if (this.#setupFiles.at(-1) === DEFAULT_SEED) this.#setupFiles.pop();
    for (const server of servers) if (server.listening) server.close();
    servers.clear();
    await super.teardown();
    for (const storage of storages) storage.disable();
    storages.clear();
  }
}
