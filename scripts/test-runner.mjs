/**
 * Keeps both cores busy without disturbing the tests that use real clocks. Those tests often wait, so a second pool of
 * workers runs the tests that only compute. That pool has a low priority, unless the run has only quick tests. Those
 * hardly depend on real time, and a busy machine would starve them.
 */
import runner from 'jest-runner';
import { QUICK_SUITES } from '../jest.config.mjs';

/** @import { Test } from 'jest-runner' */

// The package's types describe its CommonJS entry, but its ES module exports the class directly.
const JestRunner = runner.default ?? runner;

/** The paths of tests that may run in the background. They must not depend on real time or use `freePorts`. */
const BACKGROUND = [
  'apps/dashboard/test/',
  'apps/simulator/test/',
  'packages/contract/test/',
  'packages/http-server/test/generated',
  'packages/queue/test/',
  'packages/raft/test/core/',
  'packages/raft/test/driver/',
  'packages/raft/test/founding/',
  'packages/raft/test/scenarios/',
  'test/site.test.ts',
];

/** Without the timings of an earlier run, Jest starts small files last. These small files take the longest. */
const LONGEST = [
  'apps/cli/test/reference.test.ts',
  'apps/node/test/chaos/mixed.test.ts',
  'apps/node/test/e2e/python-',
  'apps/node/test/e2e/upgrade.test.ts',
  'apps/simulator/test/mutants.test.ts',
  'apps/simulator/test/seed-sample.test.ts',
  'apps/simulator/test/short-run.test.ts',
  'apps/simulator/test/simulator.test.ts',
  'packages/client/test/e2e/generated-handlers.test.ts',
  'packages/http-server/test/v1-errors.test.ts',
  'packages/queue/test/recorded-logs.test.ts',
  'test/site.test.ts',
];

/**
 * @param {readonly string[]} prefixes
 * @param {Test} test
 */
function isListed(prefixes, { path, context }) {
  const relative = path.slice(context.config.rootDir.length + 1).replaceAll('\\', '/');
  return prefixes.some((prefix) => relative.startsWith(prefix));
}

/** @param {Test} test */
const isQuick = ({ context }) => QUICK_SUITES.includes(context.config.displayName?.name ?? '');

export default class TestRunner extends JestRunner {
  #background;
  #lowPriority;

  /** @param {ConstructorParameters<typeof JestRunner>} args */
  constructor(...args) {
    super(...args);
    const [config, context] = args;
    const lowPriority = {
      ...config,
      // `test-environment.mjs` lowers the priority of these workers.
      hasLowPriority: true,
      // On a busy machine, they get less than a tenth of a core.
      testTimeout: 60 * 60_000,
      workerGracefulExitTimeout: 10_000,
    };
    this.#background = new JestRunner(config, context);
    this.#lowPriority = new JestRunner(lowPriority, context);
  }

  /**
   * @override
   * @type {runner.default['on']}
   */
  on(name, listener) {
    const removers = [
      super.on(name, listener),
      this.#background.on(name, listener),
      this.#lowPriority.on(name, listener),
    ];
    return () => {
      for (const remove of removers) remove();
    };
  }

  /**
   * @override
   * @type {runner.default['runTests']}
   */
  async runTests(tests, watcher, options) {
    const sorted = tests.toSorted(
      (a, b) => Number(isListed(LONGEST, b)) - Number(isListed(LONGEST, a)),
    );
    const background = sorted.filter((test) => isListed(BACKGROUND, test));
    const foreground = sorted.filter((test) => !isListed(BACKGROUND, test));
    if (options.serial || background.length === 0 || foreground.length === 0)
      return super.runTests(sorted, watcher, options);
    const pool = tests.every((test) => isQuick(test)) ? this.#background : this.#lowPriority;
    await Promise.all([
      super.runTests(foreground, watcher, options),
      pool.runTests(background, watcher, options),
    ]);
  }
}
