/**
 * Runs the test files in phases, so that a test on real clocks never competes with tests that saturate the cores. The
 * tests that only compute run first, then the tests on real clocks, and then each test that needs the whole machine.
 */
import { readFileSync } from 'node:fs';
import runner from 'jest-runner';

/** @import { Test } from 'jest-runner' */

// The package's types describe its CommonJS entry, but its ES module exports the class directly.
const JestRunner = runner.default ?? runner;

/** Like the unit tests, these have a simulated clock, a steady clock or none, unless a file says `@real-clock`. */
const COMPUTING = [
  /^apps\/(?:dashboard|simulator)\//,
  /^apps\/node\/test\/e2e\/python-checks\./,
  /^packages\/(?:contract|queue)\//,
  /^packages\/(?:client|http-server|sqs)\/test\/(?!e2e\/)/,
  /^packages\/client\/test\/e2e\/(?:generated-handlers|generated-races|problems)\./,
  /^packages\/raft\/test\/(?:core|driver|founding|scenarios)\//,
  /^test\/(?!python-wheels|release)/,
];

/** These tests use real clocks, and saturate the cores by themselves with many processes, a load or a build. */
const SOLITARY = [
  /^apps\/bench\/test\/(?:programs\.|e2e\/)/,
  /^apps\/node\/test\/(?:chaos|power)\//,
  /^apps\/node\/test\/e2e\/(?:python-|upgrade|raft-package|tarballs)/,
  /^packages\/client\/test\/e2e\/(?:generated-python|handler-rules)\./,
  /^test\/(?:python-wheels|release)\./,
];

/** Without the timings of an earlier run, Jest starts small files last. These small files take the longest. */
const LONGEST = [
  /^apps\/cli\/test\/reference\./,
  /^apps\/node\/test\/e2e\/(?:python-checks|retries)\./,
  /^apps\/simulator\/test\/(?:mutants|seed-sample|short-run|simulator)\./,
  /^packages\/client\/test\/e2e\/generated-handlers\./,
  /^packages\/http-server\/test\/v1-errors\./,
  /^packages\/queue\/test\/recorded-logs\./,
  /^test\/site\./,
];

/**
 * @param {readonly RegExp[]} patterns
 * @param {Test} test
 */
function isListed(patterns, { path, context }) {
  const relative = path.slice(context.config.rootDir.length + 1).replaceAll('\\', '/');
  return patterns.some((pattern) => pattern.test(relative));
}

/** @param {Test} test */
function onlyComputes(test) {
  if (readFileSync(test.path, 'utf8').startsWith('/** @real-clock')) return false;
  return test.context.config.displayName?.name === 'unit' || isListed(COMPUTING, test);
}

/**
 * Returns the groups of test files that may run at the same time.
 * @param {readonly Test[]} tests
 * @returns {Test[][]}
 */
function planPhases(tests) {
  const sorted = tests.toSorted(
    (a, b) => Number(isListed(LONGEST, b)) - Number(isListed(LONGEST, a)),
  );
  const timed = sorted.filter((test) => !onlyComputes(test));
  const phases = [
    sorted.filter((test) => !timed.includes(test)),
    timed.filter((test) => !isListed(SOLITARY, test)),
    ...timed.filter((test) => isListed(SOLITARY, test)).map((test) => [test]),
  ];
  return phases.filter((phase) => phase.length > 0);
}

export default class TestRunner extends JestRunner {
  /**
   * @override
   * @type {runner.default['runTests']}
   */
  async runTests(tests, watcher, options) {
    for (const phase of planPhases(tests)) await super.runTests(phase, watcher, options);
  }
}
