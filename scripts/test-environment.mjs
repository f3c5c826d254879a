import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { readFileSync } from 'node:fs';
import { Server, Socket } from 'node:net';
import { devNull } from 'node:os';
import { fileURLToPath } from 'node:url';
import vm from 'node:vm';
import { TestEnvironment as NodeEnvironment } from 'jest-environment-node';

// An AWS SDK, in a test or in its child processes, must never find the developer's account or reach Amazon.
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: devNull,
  AWS_SHARED_CREDENTIALS_FILE: devNull,
  AWS_REGION: 'us-east-1',
  AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
});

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

/** The steady clock replaces this method, which all test files of a worker share. */
const setSocketTimeout = Reflect.get(Socket.prototype, 'setTimeout');

/** @param {string} name */
const locateSupportFile = (name) =>
  fileURLToPath(import.meta.resolve(`../packages/test-support/src/${name}.ts`));

/** The in-process tests of the SDK and the HTTP server, including its SQS API. */
const IN_PROCESS = /[\\/]packages[\\/](?:client|http-server|sqs)[\\/]test[\\/](?!e2e[\\/])/;

/**
 * Returns the files to load before a test file. Jest's configuration can name them only for a whole suite.
 * @param {ConstructorParameters<typeof NodeEnvironment>[1]} context
 * @returns {string[]}
 */
function chooseSetupFiles({ testPath, docblockPragmas }) {
  const realClockReason = docblockPragmas['real-clock'];
  if (realClockReason === '')
    throw new Error('After "@real-clock", say why this file needs the real clock.');
  const hasSteadyClock = IN_PROCESS.test(testPath) && realClockReason === undefined;
  const usesFastCheck = readFileSync(testPath, 'utf8').includes("from 'fast-check'");
  return [
    ...(hasSteadyClock ? [locateSupportFile('steady-clock')] : []),
    ...(usesFastCheck ? [locateSupportFile('default-seed')] : []),
  ];
}

/**
 * Jest's Node.js environment with an ordinary global object. Jest's own global object is a proxy, so every lookup of
 * `Math` or `Infinity` costs about 400 ns, and V8 cannot optimize around it.
 */
export default class TestEnvironment extends NodeEnvironment {
  /** All test files of a suite share one list of setup files. */
  #removeSetupFiles;

  /** @param {ConstructorParameters<typeof NodeEnvironment>} args */
  constructor(...args) {
    // The base class has no option for this.
    const { createContext } = vm;
    vm.createContext = () => createContext(vm.constants.DONT_CONTEXTIFY);
    super(...args);
    vm.createContext = createContext;
    const [{ projectConfig }, context] = args;
    // Jest loads these files after it has captured the real timers for its own timeouts.
    const setupFiles = projectConfig.setupFilesAfterEnv;
    const { length } = setupFiles;
    setupFiles.push(...chooseSetupFiles(context));
    this.#removeSetupFiles = () => void setupFiles.splice(length);
  }

  /** @override */
  async teardown() {
    this.#removeSetupFiles();
    Socket.prototype.setTimeout = setSocketTimeout;
    for (const server of servers) if (server.listening) server.close();
    servers.clear();
    await super.teardown();
    for (const storage of storages) storage.disable();
    storages.clear();
  }
}
