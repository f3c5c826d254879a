import { describe, expect, it } from '@jest/globals';
import { IS_PYTHON_TESTED, TEST_MS_MAX, runPython } from '../support/python.ts';

/** The Python example follows the same lint and type rules as the SDK. */
const EXAMPLES = '../../examples/documents-nestjs';
/** CI does not install the libraries that the benchmarks compare, so their programs are only linted. */
const BENCHMARKS = '../../apps/bench/python';

if (!IS_PYTHON_TESTED)
  process.stderr.write('The Python SDK is not checked without RRMQ_TEST_PYTHON=1.\n');

(IS_PYTHON_TESTED ? describe : describe.skip)('The Python SDK', () => {
  it.each([
    `ruff check --config pyproject.toml . ${EXAMPLES} ${BENCHMARKS}`,
    `ruff format --check --config pyproject.toml . ${EXAMPLES} ${BENCHMARKS}`,
    `mypy src tests ${EXAMPLES}`,
  ])('passes %s', (line) => expect(runPython('python3', line)).toBe(''), TEST_MS_MAX);
});
