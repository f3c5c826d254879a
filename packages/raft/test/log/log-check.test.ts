import { describe, expect, it } from '@jest/globals';
import { LogCorrupt, NodeDisk } from '@rrmq/raft';
import { damageDirectory } from '@rrmq/test-support/damage';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import {
  append,
  appendSingly,
  mark,
  markOf,
  openLog,
  seeded,
  simDisk,
  writeOf,
} from './support/log-kit.ts';

const pause = async (): Promise<void> => undefined;

describe('the check of an open log', () => {
  it('passes during appends, compaction, truncation, snapshots and restarts', async () => {
    const disk = simDisk();
    const random = seeded(1);
    let log = await openLog(disk, { keepBytes: 0 });
    let generation = 1;
    for (let step = 0; step < 200; step += 1) {
      const checks = Promise.all([log.check(pause), log.requireFiles()]).catch(String);
      await appendSingly(log, 2 + random.below(8), random.below(2000));
      const action = random.below(4);
      if (action === 0) await mark(log, markOf(log.durable, { generation }));
      if (action === 1) await append(log, writeOf({ truncateAfter: log.durable - 1 }));
      if (action === 2) {
        generation += 1;
        const install = { mark: markOf(log.durable + 5, { generation }), keepsSuffix: false };
        await append(log, writeOf({ install }));
      }
      expect(await checks).toEqual([undefined, undefined]);
      if (random.below(4) > 0) continue;
      await log.close({ clean: step % 2 === 0 });
      log = await openLog(disk, { keepBytes: 0 });
      // Opening drops the clean-shutdown frame, and nothing has taken its place yet.
      await log.check(pause);
    }
    expect(log.compacted).toBeGreaterThan(0);
  });

  it.each(['flip', 'zero', 'truncate', 'delete'] as const)('finds a %s', async (kind) => {
    for (let seed = 0; seed < 4; seed += 1) {
      using folder = new TempFolder();
      const log = await openLog(new NodeDisk(), { directory: folder.path });
      await appendSingly(log, 8, 1500);
      damageDirectory(folder.path, seed, { kind, target: 'log' });
      await expect(log.check(pause)).rejects.toThrow(LogCorrupt);
      expect(
        await log.requireFiles().then(
          () => false,
          () => true,
        ),
      ).toBe(kind === 'delete');
      await log.close({ clean: false });
    }
  });
});
