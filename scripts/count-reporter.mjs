import { relative } from 'node:path';

/** The reporter lists this many of the slowest files, if they took at least `SLOW_MS`. */
const SLOWEST_COUNT = 20;
const SLOW_MS = 60_000;

/**
 * Prints the result of a test run as its last line, such as `12 passed, 0 failed, 1 skipped`. A test file that fails to
 * load counts as one failure. So does each step that failed in `scripts/test-all.mjs` before Jest.
 */
export default class CountReporter {
  /** @type {{ path: string, ms: number }[]} */
  #slowFiles = [];

  /**
   * @param {{ path: string }} test
   * @param {{ perfStats: { runtime: number } }} result
   */
  onTestResult({ path }, { perfStats }) {
    if (perfStats.runtime >= SLOW_MS) this.#slowFiles.push({ path, ms: perfStats.runtime });
  }

  #printSlowest() {
    const slowest = this.#slowFiles.toSorted((a, b) => b.ms - a.ms).slice(0, SLOWEST_COUNT);
    if (slowest.length > 0) console.log('The slowest test files, in seconds:');
    for (const { path, ms } of slowest)
      console.log(`${(ms / 1000).toFixed(0).padStart(6)}  ${relative('.', path)}`);
  }

  /**
   * @param {unknown} _contexts
   * @param {Record<'numPassedTests' | 'numFailedTests' | 'numPendingTests' | 'numTodoTests' | 'numRuntimeErrorTestSuites', number>} results
   */
  onRunComplete(_contexts, results) {
    const steps = (process.env.RRMQ_FAILED_STEPS ?? '').split(' ').filter((step) => step !== '');
    const failed = results.numFailedTests + results.numRuntimeErrorTestSuites + steps.length;
    const skipped = results.numPendingTests + results.numTodoTests;
    const outcome = `${results.numPassedTests} passed, ${failed} failed`;
    // Jest prints its summary and its open-handle warning after the last reporter has finished.
    process.once('exit', () => {
      this.#printSlowest();
      if (process.env.RRMQ_CLOSING_HINT) console.log(process.env.RRMQ_CLOSING_HINT);
      if (steps.length > 0) console.log(`Failed before the tests: ${steps.join(', ')}`);
      console.log(skipped > 0 ? `${outcome}, ${skipped} skipped` : outcome);
    });
  }
}
