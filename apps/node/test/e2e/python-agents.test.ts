import { describe, expect, it } from '@jest/globals';
import { AGENTS_PYTHON, TEST_MS_MAX, runPytest } from '../support/python.ts';

if (AGENTS_PYTHON === undefined)
  process.stderr.write('The adapter for Pydantic AI is not tested without RRMQ_PYTHON_AGENTS.\n');

(AGENTS_PYTHON === undefined ? describe.skip : describe)('The adapter for Pydantic AI', () => {
  const files = ['tests/agents/test_runs.py', 'tests/agents/test_approvals.py'];
  it(
    'records calls, retries them and waits for approvals',
    () => expect(runPytest(AGENTS_PYTHON ?? '', files.length, files)).toBe(''),
    TEST_MS_MAX,
  );
});
