import { describe, expect, it } from '@jest/globals';
import { TEST_MS_MAX, runPython } from '../support/python.ts';

/** The Python example follows the same lint and type rules as the SDK. */
const EXAMPLES = '../../examples/documents-nestjs';
/** CI does not install the libraries that the benchmarks compare, so their programs are only linted. */
const BENCHMARKS = '../../apps/bench/python';

// `.ci/run` sets the variable and installs packages/python/requirements-dev.txt.
const isEnabled = process.env['RRMQ_TEST_PYTHON'] === '1';
if (!isEnabled) process.stderr.write('The Python SDK is not tested without RRMQ_TEST_PYTHON=1.\n');

// `.ci/run` also sets this variable to an interpreter that has the same requirements.
const NEWEST = process.env['RRMQ_PYTHON_NEWEST'] ?? 'python3';

(isEnabled ? describe : describe.skip)('The Python SDK', () => {
  it.each([
    `ruff check --config pyproject.toml . ${EXAMPLES} ${BENCHMARKS}`,
    `ruff format --check --config pyproject.toml . ${EXAMPLES} ${BENCHMARKS}`,
    `mypy src tests ${EXAMPLES}`,
  ])('passes %s', (line) => expect(runPython('python3', line)).toBe(''), TEST_MS_MAX);

  it(
    'passes all of its tests',
    () => expect(runPython(NEWEST, 'pytest --quiet')).toBe(''),
    TEST_MS_MAX,
  );
});
