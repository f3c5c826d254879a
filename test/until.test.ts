import { describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';

describe('until', () => {
  it.each([true, 0, '', null])(
    'waits past undefined and false, and resolves to %p',
    async (value) => {
      const results = [undefined, false, value];
      expect(await until('a result', () => results.shift())).toBe(value);
    },
  );

  it('rejects if the condition stays false', async () => {
    await expect(until('the end', () => false, 1)).rejects.toThrow('not within 1 ms: the end');
  });
});
