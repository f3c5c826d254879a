/**
 * Runs the quick tests of the package in the current directory. For the root package, those are the quick tests of all
 * packages. Arguments are passed to Jest, and a path or a test name can select the package's tests in any suite.
 */
import { realpathSync } from 'node:fs';
import { relative } from 'node:path';
import { QUICK_SUITES, SMOKE } from '../jest.config.mjs';
import { exitOnError, pnpm, turbo } from './packing/commands.mjs';
import { root } from './packing/workspace.mjs';

const directory = realpathSync('.');
const folder = relative(root, directory).replaceAll('\\', '/');
const jestArguments = process.argv.slice(2).filter((each) => each !== '--');
const isQuick = jestArguments.every((each) => each.startsWith('-'));
const needsBuild = !isQuick || SMOKE.some((pattern) => pattern.startsWith(folder));
// Turborepo sets this variable for its tasks, and has already run the builds that `test` depends on.
const isBuilt = process.env['TURBO_HASH'] !== undefined;

exitOnError(() => {
  if (needsBuild && !isBuilt) turbo(isQuick ? ['build'] : ['build', 'types']);
  if (isQuick)
    process.env['RRMQ_CLOSING_HINT'] =
      `These were the quick tests. To include the slow ones, run "pnpm jest ${folder || '<path>'}" in the root of the repository.`;
  const suites = isQuick ? ['--selectProjects', ...QUICK_SUITES] : [];
  const command = ['--silent', 'run', 'jest', ...jestArguments, '--roots', directory, ...suites];
  try {
    pnpm(command);
  } catch {
    // Jest has already reported the failure, and its totals must stay the last line.
    process.exitCode = 1;
  }
});
