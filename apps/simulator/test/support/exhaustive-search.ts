import type { Operation, Specification } from '../../src/linearizability/search.ts';

/**
 * Checks a small history for linearizability by trying every order. Each operation takes effect once within its
 * interval, except that an unanswered operation may never take effect.
 */
export function hasOrder<State, Op extends Operation>(
  specification: Specification<State, Op>,
  operations: readonly Op[],
): boolean {
  const { initial, steps } = specification;
  const search = (open: readonly Op[], state: State): boolean => {
    const firstEnd = Math.min(...open.map(({ endedAt }) => endedAt));
    // Only unanswered operations remain, and they need not take effect.
    if (firstEnd === Infinity) return true;
    return open.some((next) => {
      if (next.beganAt > firstEnd) return false;
      const others = open.filter((each) => each !== next);
      return steps(state, next).some((after) => search(others, after));
    });
  };
  return search(operations, initial);
}
