/**
 * What `npm test` does once dependencies are installed: build, check, a short benchmark, a short run on the recommended
 * Node.js, test. A failed step does not hide what the later ones find, but fails the whole. Arguments go to jest; with such
 * both short runs are left out.
 */
import { spawnSync } from 'node:child_process';

const shell = process.platform === 'win32'; // pnpm is a .cmd file there
/** @type {string[]} */
const failedSteps = [];
/** Steps that count as a test each, and passed. */
let passedTests = 0;
const jestArguments = process.argv.slice(2);

/**
 * @param {string} step
 * @param {string[]} args
 */
function run(step, args) {
  const env = {
    ...process.env,
    RRMQ_FAILED_STEPS: failedSteps.join(' '),
    RRMQ_PASSED_TESTS: String(passedTests),
  };
  const { status } = spawnSync('pnpm', ['run', ...args], { stdio: 'inherit', shell, env });
  if (status !== 0) failedSteps.push(step);
  return status === 0;
}

/** A machine on which that Node.js does not run says so, and fails nothing. */
function tryRecommendedNode() {
  const args = ['scripts/node-versions.mjs', '--short'];
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' });
  if (status === 0) passedTests += 1;
  else if (status !== 2) failedSteps.push('node-version');
}

const isBuilt = run('build', ['build:js']);
run('check', ['check']);
if (isBuilt && jestArguments.length === 0) {
  if (run('smoke', ['bench', 'smoke'])) passedTests += 1;
  tryRecommendedNode();
}
run('tests', ['jest', ...jestArguments]);
process.exitCode = failedSteps.length === 0 ? 0 : 1;
