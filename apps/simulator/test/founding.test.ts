import { describe, expect, it } from '@jest/globals';
import { runFounding } from '../src/founding/story.ts';

const PATHS = [
  'first-leader-lost',
  'founded-by-older-release',
  'no-second-cluster',
  'removed-member-returned',
  'second-cluster',
  'second-cluster-node-stopped',
];

/** Maximum number of seeds needed to reach those paths. The first few seeds are usually enough. */
const SEEDS = 20;

describe('founding stories', () => {
  it('reach the code paths that they target', async () => {
    const missing = new Set(PATHS);
    for (let seed = 1; seed <= SEEDS && missing.size > 0; seed += 1) {
      for (const path of Object.keys((await runFounding(seed)).seen)) missing.delete(path);
    }
    expect([...missing]).toEqual([]);
  });

  it('start no second cluster when two of three founders lose their disks after the cluster has grown', async () => {
    const { seen } = await runFounding(9_531_493);
    expect(seen).toMatchObject({ 'no-second-cluster': 1 });
  });
});
