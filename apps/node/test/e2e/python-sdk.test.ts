import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';

const cwd = fileURLToPath(new URL('../../../../packages/python', import.meta.url));

/** The Python example follows the same lint and type rules as the SDK. */
const EXAMPLES = '../../examples/documents-nestjs';

/** A last resort for a hung test. One command runs all the tests, which takes six minutes on a slow machine. */
const COMMAND_MS_MAX = 15 * 60_000;
const TEST_MS_MAX = COMMAND_MS_MAX + 60_000;

// `.ci/run` sets the variable and installs packages/python/requirements-dev.txt.
const isEnabled = process.env['RRMQ_TEST_PYTHON'] === '1';
if (!isEnabled) process.stderr.write('The Python SDK is not tested without RRMQ_TEST_PYTHON=1.\n');

// `.ci/run` also sets these variables to interpreters that have the same requirements.
const NEWEST = process.env['RRMQ_PYTHON_NEWEST'] ?? 'python3';
const OLDEST = process.env['RRMQ_PYTHON_OLDEST'];
if (isEnabled && OLDEST === undefined)
  process.stderr.write('The oldest supported Python is not tested without RRMQ_PYTHON_OLDEST.\n');

/** The test files that depend most on the versions of Python and Django. The whole suite would take too long. */
const VERSION_SENSITIVE = [
  'async_steps',
  'connections',
  'context',
  'django',
  'guest',
  'publishing',
  'schemas',
  'task_arguments',
  'task_loops',
  'tasks',
  'testing',
  'threaded_steps',
  'worker',
];

/** Runs a module, and returns its output if it fails. */
function run(python: string, line: string): string {
  const { status, error, stdout, stderr } = spawnSync(python, ['-m', ...line.split(' ')], {
    cwd,
    encoding: 'utf8',
    timeout: COMMAND_MS_MAX,
    // On SIGINT, pytest stops the cluster before it exits.
    killSignal: 'SIGINT',
  });
  return status === 0 ? '' : `${error?.message ?? status}\n${stdout}${stderr}`;
}

(isEnabled ? describe : describe.skip)('The Python SDK', () => {
  it.each([
    `ruff check --config pyproject.toml . ${EXAMPLES}`,
    `ruff format --check --config pyproject.toml . ${EXAMPLES}`,
    `mypy src tests ${EXAMPLES}`,
  ])('passes %s', (line) => expect(run('python3', line)).toBe(''), TEST_MS_MAX);

  it('passes all of its tests', () => expect(run(NEWEST, 'pytest --quiet')).toBe(''), TEST_MS_MAX);

  (OLDEST === undefined ? describe.skip : describe)(
    'on the oldest supported Python and Django',
    () => {
      const files = VERSION_SENSITIVE.map((name) => `tests/test_${name}.py`).join(' ');
      it(
        'passes a selection of its tests',
        () => expect(run(OLDEST ?? '', `pytest --quiet ${files}`)).toBe(''),
        TEST_MS_MAX,
      );
    },
  );
});
