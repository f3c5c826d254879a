import { describe, expect, it } from '@jest/globals';
import { IS_PYTHON_TESTED, TEST_MS_MAX, runPytest } from '../support/python.ts';

if (!IS_PYTHON_TESTED)
  process.stderr.write('The Python SDK is not tested without RRMQ_TEST_PYTHON=1.\n');

// `.ci/run` sets this variable to an interpreter that has packages/python/requirements-dev.txt.
const NEWEST = process.env['RRMQ_PYTHON_NEWEST'] ?? 'python3';

/** Most tests wait, so two processes would leave two cores idle. More than this starve each other. */
const PROCESSES = 5;

(IS_PYTHON_TESTED ? describe : describe.skip)('The Python SDK', () => {
  it(
    'passes all of its tests',
    () => expect(runPytest(NEWEST, PROCESSES, ['tests'])).toBe(''),
    TEST_MS_MAX,
  );
});
