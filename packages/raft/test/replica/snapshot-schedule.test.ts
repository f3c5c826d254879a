import { describe, expect, it } from '@jest/globals';
import { nextSnapshotAt } from '../../src/replica/snapshot-schedule.ts';
import { SimRandom } from '../../src/testing/index.ts';

const SEED = 1;

describe(`the snapshot schedule (seed ${SEED})`, () => {
  it.each([1, 2, 3, 4, 5, 7])(
    'keeps %i nodes apart and near their interval, wherever their last snapshots were',
    (members) => {
      const random = new SimRandom(SEED);
      for (let round = 0; round < 200; round += 1) {
        const snapshotAfterBytes = random.between(16_384, 100_000);
        const size = 2 ** random.between(4, 24);
        const savedAt = random.between(-size, 100_000_000);
        const plans = Array.from({ length: members }, (_, rank) => {
          const snapshotBytes = random.between(size, 2 * size);
          const input = { savedAt, snapshotBytes, snapshotAfterBytes };
          const at = nextSnapshotAt(input, { rank, members });
          return { at, intervals: (at - savedAt) / (snapshotAfterBytes + snapshotBytes) };
        });
        expect(plans.filter(({ intervals }) => intervals < 0.5 || intervals > 1.5)).toEqual([]);
        const positions = plans.map(({ at }) => at).toSorted((a, b) => a - b);
        const gaps = positions.slice(1).map((at, index) => at - (positions[index] ?? 0));
        const least = Math.floor((snapshotAfterBytes + size) / (members * (members + 1)));
        expect(gaps.filter((gap) => gap < least)).toEqual([]);
      }
    },
  );
});
