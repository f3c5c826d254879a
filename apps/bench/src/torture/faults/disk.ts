import { statfsSync } from 'node:fs';
import { connect } from '@rrmq/client';
import { outputOf } from '../../cluster/server-process.ts';
import { MIB } from '../../figures.ts';
import type { Run } from '../../run.ts';
import { poll } from '../../waiting.ts';
import { isDiskFull, popNext, publishNext } from '../loads/sdk-clients.ts';
import type { Trial } from '../trial.ts';

/** Mount option for the normal size of the tmpfs. A tmpfs uses memory only for the data that is written to it. */
const NORMAL_SIZE = 'size=4g';
/** Free space to leave during the fault. This is half the threshold below which a node rejects publishes. */
const FREE_BYTES = 32 * MIB;
const POPS_WHILE_FULL = 20;

/**
 * Mounts a tmpfs for the nodes' data, so that the fault never fills a real disk. If mounting fails, prints a notice and
 * returns `undefined`.
 */
export async function mountDisk(run: Run): Promise<string | undefined> {
  const mountPoint = run.folder('disk');
  try {
    await outputOf('mount', ['-t', 'tmpfs', '-o', NORMAL_SIZE, 'tmpfs', mountPoint]);
  } catch (error) {
    run.print(
      `Skipping the "disk" fault, which needs permission to mount a tmpfs. ${String(error).trim()}`,
    );
    return undefined;
  }
  run.defer(() => outputOf('umount', [mountPoint]));
  run.print(
    'The "disk" fault stores all data on a tmpfs, so the timings do not reflect a real disk.',
  );
  return mountPoint;
}

/**
 * Shrinks the file system until publishes are rejected. Pops must keep working, and publishes must succeed again once
 * space is available.
 */
export async function fillDisk({ cluster, ledger, samples, mountPoint }: Trial): Promise<void> {
  if (mountPoint === undefined) throw new Error('The "disk" fault requires a mounted tmpfs.');
  const resize = (size: string) => outputOf('mount', ['-o', `remount,${size}`, mountPoint]);
  const account = ledger.open('disk', { isOrdered: true });
  await cluster.createTopics([account.topic]);
  await using client = connect(cluster.urls);
  for (let sent = 0; sent < POPS_WHILE_FULL; sent++) await publishNext(client, account);

  const isAccepted = () =>
    publishNext(client, account).then(
      () => true,
      (error: unknown) => {
        if (!isDiskFull(error)) throw error;
        return false;
      },
    );
  // Shrink the file system repeatedly, because a node releases its reserved space when the disk fills up.
  const shrinkUntilRejected = async () => {
    const { blocks, bfree, bsize } = statfsSync(mountPoint);
    if (bfree * bsize > FREE_BYTES) {
      // The resize fails if the nodes have since grown past the new size. The next attempt recalculates the size.
      await resize(`size=${(blocks - bfree) * bsize + FREE_BYTES}`).catch(() => undefined);
    }
    return !(await isAccepted());
  };
  await samples.time('disk: ms until a publish was rejected', () =>
    poll('a disk-full error', shrinkUntilRejected),
  );
  for (let popped = 0; popped < POPS_WHILE_FULL; popped++) {
    if (!(await popNext(client, account)))
      ledger.note('failed call', 'a pop returned no message while the disk was full');
  }
  await resize(NORMAL_SIZE);
  await samples.time('disk: ms from freeing space to an ack', () =>
    poll('a successful publish after freeing disk space', isAccepted),
  );
  while (await popNext(client, account));
}
