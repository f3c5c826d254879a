/**
 * Runs the steps of `npm test`: the build, static checks, a short benchmark, a short run on the recommended Node.js
 * version, and all Jest suites except the slow one. A failed step fails the run but does not stop later steps. Arguments
 * are passed to Jest, can select tests of any suite, and skip the two short runs.
 */
import { spawnSync } from 'node:child_process';

const shell = process.platform === 'win32'; // On Windows, pnpm is a .cmd file.
/** @type {string[]} */
const failedSteps = [];
/** Number of passed steps that count as one test each. */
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

/** Runs a few tests on the recommended Node.js version. The step is skipped if that version is not available. */
function tryRecommendedNode() {
  const args = ['scripts/node-versions.mjs', '--short'];
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' });
  if (status === 0) passedTests += 1;
  else if (status !== 2) failedSteps.push('node-version');
}

const isBuilt = run('build', ['build']);
run('check', ['check']);
if (isBuilt && jestArguments.length === 0) {
  if (run('smoke', ['bench', 'smoke'])) passedTests += 1;
  tryRecommendedNode();
}
run('tests', ['jest', ...(jestArguments.length > 0 ? jestArguments : ['--ignoreProjects=slow'])]);
process.exitCode = failedSteps.length === 0 ? 0 : 1;
