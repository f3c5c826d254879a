import { expect, it } from '@jest/globals';
import { describeChildren } from '../src/commands/browse/child-counts.ts';

it('counts the children that a closed call has left out', () => {
  const children = { total: 1500, completed: 20, failed: 1, leftOut: 1479 };
  expect(describeChildren({ children })).toBe('20 of 1,500 completed, 1 failed, 1,479 left out');
});
