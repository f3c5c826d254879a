/**
 * Prints the result of a test run as its last line, such as `12 passed, 0 failed, 1 skipped`. A test file that fails to
 * load counts as one failure. The totals include the steps that `scripts/test-all.mjs` ran before Jest.
 */
export default class CountReporter {
  /**
   * @param {unknown} _contexts
   * @param {Record<'numPassedTests' | 'numFailedTests' | 'numPendingTests' | 'numTodoTests' | 'numRuntimeErrorTestSuites', number>} results
   */
  onRunComplete(_contexts, results) {
    const steps = (process.env.RRMQ_FAILED_STEPS ?? '').split(' ').filter((step) => step !== '');
    const failed = results.numFailedTests + results.numRuntimeErrorTestSuites + steps.length;
    const skipped = results.numPendingTests + results.numTodoTests;
    const passed = results.numPassedTests + Number(process.env.RRMQ_PASSED_TESTS ?? 0);
    const outcome = `${passed} passed, ${failed} failed`;
    // Jest prints its summary and its open-handle warning after the last reporter has finished.
    process.once('exit', () => {
      if (process.env.RRMQ_CLOSING_HINT) console.log(process.env.RRMQ_CLOSING_HINT);
      if (steps.length > 0) console.log(`Failed before the tests: ${steps.join(', ')}`);
      console.log(skipped > 0 ? `${outcome}, ${skipped} skipped` : outcome);
    });
  }
}
