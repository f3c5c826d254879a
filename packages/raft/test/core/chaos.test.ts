import { describe, expect, it } from '@jest/globals';
import { CoreChaos } from './support/core-chaos.ts';

/** RRMQ_SEED sets the first seed, and RRMQ_SEEDS the number of seeds. With only RRMQ_SEED, one seed runs. */
const { RRMQ_SEED, RRMQ_SEEDS } = process.env;
const first = Number(RRMQ_SEED ?? 1);
const count = Number(RRMQ_SEEDS ?? (RRMQ_SEED === undefined ? 40 : 1));

describe('cores under chaos', () => {
  it(`M S L: are safe at every step and converge at the end, for ${count} seeds`, () => {
    let applied = 0;
    let changes = 0;
    let installs = 0;
    for (let seed = first; seed < first + count; seed += 1) {
      const chaos = new CoreChaos(seed);
      try {
        chaos.run(150);
        chaos.settle();
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
      applied += chaos.applied;
      changes += chaos.changes;
      installs += chaos.network.nodes.reduce((sum, n) => sum + n.snapshots.installed, 0);
    }
    expect(applied).toBeGreaterThan(10 * count);
    expect(changes).toBeGreaterThan(count);
    expect(installs).toBeGreaterThan(count);
  });
});
