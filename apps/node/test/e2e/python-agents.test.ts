import { describe, expect, it } from '@jest/globals';
import { AGENTS_PYTHON, TEST_MS_MAX, runPytest, runPython } from '../support/python.ts';

if (AGENTS_PYTHON === undefined)
  process.stderr.write('The adapter for Pydantic AI is not tested without RRMQ_PYTHON_AGENTS.\n');

(AGENTS_PYTHON === undefined ? describe.skip : describe)('The adapter for Pydantic AI', () => {
  const python = AGENTS_PYTHON ?? '';
  it(
    'passes mypy',
    () => expect(runPython(python, 'mypy --config-file tests/agents/mypy.ini')).toBe(''),
    TEST_MS_MAX,
  );

  it(
    'passes its tests',
    () => expect(runPytest(python, 2, ['tests/agents'])).toBe(''),
    TEST_MS_MAX,
  );
});
