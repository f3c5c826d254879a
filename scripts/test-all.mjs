/**
 * Runs the steps of `npm test`: the installation, the build, and the unit and smoke suites. With
 * `--slow`, runs the steps of `npm run test:slow` instead: the build with type declarations, the
 * static checks, and all other suites. Each `--part=<name>` selects a part of CI, and only the part
 * `required` has the checks. A failed step fails the run, but only a static check stops it. Other
 * arguments are passed to Jest, and can select tests of any suite.
 */
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { QUICK_SUITES } from '../jest.config.mjs';
import { attempt, installDependencies } from './packing/commands.mjs';
import { root } from './packing/workspace.mjs';

// npx puts the directory of Node.js first on the PATH, where a system Python would hide the virtual environment.
const { VIRTUAL_ENV, PATH = '' } = process.env;
if (VIRTUAL_ENV) process.env['PATH'] = join(VIRTUAL_ENV, 'bin') + delimiter + PATH;

/** @type {string[]} */
const failedSteps = [];
const OWN_FLAG = /^--(?:slow$|part=)/;
const isSlow = process.argv.some((each) => OWN_FLAG.test(each));
const jestArguments = process.argv.slice(2).filter((each) => !OWN_FLAG.test(each));

/** The suites of each part, apart from those of `npm test`. */
const PARTS = /** @type {Record<string, string[]>} */ (
  JSON.parse(readFileSync(join(root, 'scripts/test-parts.json'), 'utf8'))
);
const chosenParts = process.argv.flatMap((each) => /^--part=(.*)/.exec(each)?.[1] ?? []);
const parts = chosenParts.length > 0 ? chosenParts : Object.keys(PARTS);
const unknownPart = parts.find((part) => !Object.hasOwn(PARTS, part));
if (unknownPart !== undefined) {
  console.error(
    `There is no part named "${unknownPart}". Use one of these: ${Object.keys(PARTS).join(', ')}.`,
  );
  process.exit(2);
}
const hasChecks = isSlow && parts.includes('required');

/**
 * @param {string} step
 * @param {string[]} args
 */
function run(step, args) {
  const env = { ...process.env, RRMQ_FAILED_STEPS: failedSteps.join(' ') };
  const { status } = attempt('pnpm', args, { stdio: 'inherit', env });
  if (status !== 0) failedSteps.push(step);
  return status === 0;
}

installDependencies();
const isQuick = !isSlow && jestArguments.length === 0;
// Only the lint rules and some slow tests need the type declarations and the benchmarks.
const tasks = isQuick ? ['build', '--filter=!@rrmq/bench'] : ['build', 'types'];
run('build', ['exec', 'turbo', 'run', ...tasks, '--continue=dependencies-successful']);
if (hasChecks && !run('check', ['run', 'check'])) {
  console.log(`Failed before the tests: ${failedSteps.join(', ')}`);
  console.log(`0 passed, ${failedSteps.length} failed`);
  process.exit(1);
}
if (isQuick)
  process.env['RRMQ_CLOSING_HINT'] =
    'These were the quick tests. To run all other tests, the type check and the linter, use "npm run test:slow".';
const suites = isSlow ? parts.flatMap((part) => PARTS[part] ?? []) : QUICK_SUITES;
const selectsSuites = jestArguments.length === 0 || chosenParts.length > 0;
run('tests', [
  'run',
  'jest',
  ...jestArguments,
  ...(selectsSuites ? ['--selectProjects', ...suites] : []),
]);
process.exitCode = failedSteps.length === 0 ? 0 : 1;
