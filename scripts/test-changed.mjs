/**
 * Runs the static checks and the tests that the changes since a commit can affect, including changes
 * that are not committed. The argument is that commit, and defaults to HEAD.
 */
import { attempt, exitOnError, installDependencies, run } from './packing/commands.mjs';

/**
 * @param {string} command
 * @param {string[]} args
 */
const list = (command, args) =>
  run(command, args)
    .split(/[\0\n]/)
    .filter(Boolean);

exitOnError(() => {
  const [commit = 'HEAD', ...jestArguments] = process.argv.slice(2);
  const changed = [
    ...list('git', ['diff', '--name-only', '--no-renames', '-z', '--end-of-options', commit, '--']),
    ...list('git', ['ls-files', '--others', '--exclude-standard', '-z']),
  ];
  installDependencies();
  const tests = list(process.execPath, ['scripts/affected-tests.mjs', ...changed]);
  console.log(`The changes since ${commit} can affect these tests:\n${tests.join('\n')}`);
  // Jest anchors a pattern that starts with "./" at the root of the repository.
  const patterns = tests.map((path) => `./${path}`);
  const args = ['scripts/test-all.mjs', '--slow', ...patterns, ...jestArguments];
  process.exitCode = attempt(process.execPath, args, { stdio: 'inherit' }).status ?? 1;
});
