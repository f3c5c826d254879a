import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';

const cwd = fileURLToPath(new URL('../../../../packages/python', import.meta.url));

/** The Python example follows the same lint and type rules as the SDK. */
const EXAMPLES = '../../examples/documents-nestjs';

/** A last resort for a hung test. One command runs all the tests, which takes six minutes on a slow machine. */
const COMMAND_MS_MAX = 15 * 60_000;

// `.ci/run` sets the variable and installs packages/python/requirements-dev.txt.
const isEnabled = process.env['RRMQ_TEST_PYTHON'] === '1';
if (!isEnabled) process.stderr.write('The Python SDK is not tested without RRMQ_TEST_PYTHON=1.\n');

(isEnabled ? describe : describe.skip)('The Python SDK', () => {
  it.each([
    `ruff check --config pyproject.toml . ${EXAMPLES}`,
    `ruff format --check --config pyproject.toml . ${EXAMPLES}`,
    `mypy src tests ${EXAMPLES}`,
    'pytest --quiet',
  ])(
    'passes %s',
    (line) => {
      const { status, error, stdout, stderr } = spawnSync('python3', ['-m', ...line.split(' ')], {
        cwd,
        encoding: 'utf8',
        timeout: COMMAND_MS_MAX,
        // On SIGINT, pytest stops the cluster before it exits.
        killSignal: 'SIGINT',
      });
      expect(status === 0 ? '' : `${error?.message ?? status}\n${stdout}${stderr}`).toBe('');
    },
    COMMAND_MS_MAX + 60_000,
  );
});
