import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const cwd = fileURLToPath(new URL('../../../../packages/python', import.meta.url));

/** A last resort for a hung test. One command runs all the tests, which takes six minutes on a slow machine. */
const COMMAND_MS_MAX = 30 * 60_000;
export const TEST_MS_MAX = COMMAND_MS_MAX + 60_000;

/** `.ci/run` sets this variable to an interpreter that has packages/python/requirements-agents.txt. */
export const AGENTS_PYTHON = process.env['RRMQ_PYTHON_AGENTS'];

/** Runs a module in the Python SDK's folder, and returns its output if it fails. */
export function runPython(python: string, line: string): string {
  const { status, error, stdout, stderr } = spawnSync(python, ['-m', ...line.split(' ')], {
    cwd,
    encoding: 'utf8',
    timeout: COMMAND_MS_MAX,
    // On SIGINT, pytest stops the cluster before it exits.
    killSignal: 'SIGINT',
  });
  return status === 0 ? '' : `${error?.message ?? status}\n${stdout}${stderr}`;
}
