import { describe, expect, it } from '@jest/globals';
import { TEST_MS_MAX, runPytest } from '../support/python.ts';

// `.ci/run` sets this variable to an interpreter that has packages/python/requirements-dev.txt.
const OLDEST = process.env['RRMQ_PYTHON_OLDEST'];
if (OLDEST === undefined)
  process.stderr.write('The oldest supported Python is not tested without RRMQ_PYTHON_OLDEST.\n');

/** The test files that depend most on the versions of Python and Django. The whole suite would take too long. */
const VERSION_SENSITIVE = [
  'async_steps',
  'connections',
  'context',
  'django',
  'guest',
  'library_internals',
  'memory',
  'publishing',
  'rows',
  'schemas',
  'task_arguments',
  'task_hosting',
  'task_loops',
  'tasks',
  'testing',
  'threaded_steps',
  'worker',
];

(OLDEST === undefined ? describe.skip : describe)('The SDK on the oldest Python and Django', () => {
  const files = VERSION_SENSITIVE.map((name) => `tests/test_${name}.py`);
  it(
    'passes a selection of its tests',
    () => expect(runPytest(OLDEST ?? '', 2, files)).toBe(''),
    TEST_MS_MAX,
  );
});
