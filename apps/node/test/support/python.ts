import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const cwd = fileURLToPath(new URL('../../../../packages/python', import.meta.url));

/** A last resort for a hung test. One command runs all the tests, which takes several minutes. */
const COMMAND_MS_MAX = 30 * 60_000;
export const TEST_MS_MAX = COMMAND_MS_MAX + 60_000;

/** `.ci/run` sets this variable and installs packages/python/requirements-dev.txt. */
export const IS_PYTHON_TESTED = process.env['RRMQ_TEST_PYTHON'] === '1';

/** `.ci/run` sets this variable to an interpreter that has packages/python/requirements-agents.txt. */
export const AGENTS_PYTHON = process.env['RRMQ_PYTHON_AGENTS'];

/** Runs a module in the Python SDK's folder, and returns its output if it fails. */
export function runPython(python: string, line: string): string {
  return describeFailure(runModule(python, line));
}

/** Runs test files in parallel, prints pytest's summary, and returns the whole output if a test fails. */
export function runPytest(python: string, processes: number, selection: string[]): string {
  const result = runModule(python, `pytest --quiet -n ${processes} ${selection.join(' ')}`);
  // Jest counts the run as one test, so only this line shows the number of Python tests.
  if (result.status === 0)
    process.stderr.write(`pytest: ${result.stdout.trim().split('\n').at(-1)}\n`);
  return describeFailure(result);
}

function runModule(python: string, line: string): SpawnSyncReturns<string> {
  return spawnSync(python, ['-m', ...line.split(' ')], {
    cwd,
    encoding: 'utf8',
    timeout: COMMAND_MS_MAX,
    // On SIGINT, pytest stops the cluster before it exits.
    killSignal: 'SIGINT',
  });
}

function describeFailure({ status, error, stdout, stderr }: SpawnSyncReturns<string>): string {
  return status === 0 ? '' : `${error?.message ?? status}\n${stdout}${stderr}`;
}
