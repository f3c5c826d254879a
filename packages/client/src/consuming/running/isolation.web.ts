import type { IsolationMember } from './isolation.ts';

/** The web build isolates no jobs. It cannot tell which handler waits for another job, so isolation could deadlock. */
export const isolation = {
  members: new Set<IsolationMember>(),
  applies: (): boolean => false,
};
