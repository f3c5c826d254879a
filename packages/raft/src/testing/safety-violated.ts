import type { NodeId } from '../core/numbers.ts';

/** Thrown when a simulation violates a Raft safety property. */
class SafetyViolated extends Error {
  override readonly name = 'SafetyViolated';
}

export function violated(what: string): never {
  throw new SafetyViolated(what);
}

/**
 * Checks whether a majority of `voters` satisfies `has`. This function deliberately avoids the core's quorum code,
 * because that code is under test.
 */
export function hasMajority(voters: readonly NodeId[], has: (id: NodeId) => boolean): boolean {
  return voters.length === 0 || voters.filter((id) => has(id)).length * 2 > voters.length;
}
