import type { NodeId } from '../core/numbers.ts';

/** A promise of Raft was broken. */
export class SafetyViolated extends Error {
  override readonly name = 'SafetyViolated';
}

export function violated(what: string): never {
  throw new SafetyViolated(what);
}

/** Whether most of the voters have it. This is not the product's own count, which may be what is wrong. */
export function hasMajority(voters: readonly NodeId[], has: (id: NodeId) => boolean): boolean {
  return voters.length === 0 || voters.filter((id) => has(id)).length * 2 > voters.length;
}
