import { U64 } from '../bytes/layout.ts';
import { defineCommand } from './definition.ts';

/**
 * Announces the state hash that a majority of nodes had after applying the entry at `index`. A node that had a
 * different hash throws `StateDiverged` and must exit. The command does not change the state.
 */
export interface CompareStates {
  readonly kind: 'compare-states';
  readonly index: number;
  /** See `QueueMachine.stateHash`. */
  readonly hash: number;
}

export const COMPARE_STATES = defineCommand<CompareStates>({
  kind: 'compare-states',
  number: 16,
  feature: () => 'base',
  effect: 'shrinks',
  worksDuringRestore: true,
  fields: { index: U64, hash: U64 },
  apply({ recentHashes }, { index, hash }) {
    const own = recentHashes.at(index);
    if (own === undefined || own === hash) return { ok: true, kind: 'states-compared' };
    throw new StateDiverged(
      `the state hash after entry ${index} is ${own} on this node but ${hash} on a majority of nodes`,
    );
  },
});

/** Thrown when this node's state differs from the state on a majority of nodes. */
export class StateDiverged extends Error {
  override readonly name = 'StateDiverged';
}
