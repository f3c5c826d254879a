import { describe, expect, it } from '@jest/globals';
import { AGENTS_PYTHON, TEST_MS_MAX, runPython } from '../support/python.ts';

if (AGENTS_PYTHON === undefined)
  process.stderr.write('The adapter for Pydantic AI is not tested without RRMQ_PYTHON_AGENTS.\n');

(AGENTS_PYTHON === undefined ? describe.skip : describe)('The adapter for Pydantic AI', () => {
  it.each([
    'mypy --config-file tests/agents/mypy.ini',
    // python-agents.test.ts runs the two quick files.
    'pytest --quiet tests/agents --ignore=tests/agents/test_runs.py --ignore=tests/agents/test_approvals.py',
  ])('passes %s', (line) => expect(runPython(AGENTS_PYTHON ?? '', line)).toBe(''), TEST_MS_MAX);
});
