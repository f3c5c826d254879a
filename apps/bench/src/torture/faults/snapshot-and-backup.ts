import { createReadStream, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, RrmqError } from '@rrmq/client';
import { Cluster, parseEvents } from '../../cluster/cluster.ts';
import { formatCell, MIB } from '../../figures.ts';
import { Worker } from '../../load/worker.ts';
import { measureData } from '../../machine/disk.ts';
import { poll } from '../../waiting.ts';
import type { Ledger } from '../ledger.ts';
import { popAll, startFlood } from '../loads/flood.ts';
import { ADMIN, LONG_WAIT, restart, terminate, type Trial } from '../trial.ts';

// Faults that copy the cluster's state under heavy load: sending a snapshot to a follower, and saving a backup.

/** Maximum fraction of publish throughput that the cluster may lose while a follower catches up. */
const RATE_LOSS_MAX = 0.3;

const WARM_UP_MS = 3000;

/**
 * Stops a follower, waits until the leader has compacted entries that the follower needs, and then restarts the
 * follower.
 */
export async function catchUpBySnapshot(trial: Trial): Promise<void> {
  const { run, cluster, ledger, samples, options } = trial;
  const flood = await startFlood(trial);
  await delay(WARM_UP_MS);
  const steady = await flood.rateDuring(delay(options.steadySeconds * 1000));
  const [, follower] = await cluster.members();
  if (follower === undefined)
    throw new Error('The "snapshot" fault needs a follower to stop. Increase --nodes.');

  await terminate(ledger, follower);
  const confirmedBefore = flood.total('confirmed');
  const missed = () => flood.total('confirmed') - confirmedBefore;
  const isLeftBehind = async () => {
    run.progress(
      `The stopped follower has missed ${missed()} of ${options.missedMessages} messages`,
    );
    const { members, indexes } = await cluster.leaderView();
    const held = members.find(({ url }) => url === follower.url)?.match ?? 0;
    return missed() >= options.missedMessages && indexes.compacted > held;
  };
  const withoutFollower = await flood.rateDuring(
    poll('log compaction', isLeftBehind, { ...LONG_WAIT, everyMs: 1000 }),
  );
  samples.add('snapshot: messages missed', missed());

  const [sinceMs, rateSinceStart] = [Date.now(), flood.watchRate()];
  const starting = await flood.rateDuring(restart(trial, follower));
  const seconds = [starting];
  let rateThisSecond = flood.watchRate();
  const timer = setInterval(() => {
    seconds.push(rateThisSecond());
    rateThisSecond = flood.watchRate();
  }, 1000);
  await cluster.untilCaughtUp(100).finally(() => clearInterval(timer));
  const catchingUp = rateSinceStart();
  const installMs = snapshotMs(follower.readLog(), sinceMs);
  const figures = {
    'ms until caught up': Date.now() - sinceMs,
    'ms from first chunk to installed': installMs,
    'MiB of store': measureData(cluster.dataDirectory(follower)).storeAllocatedBytes / MIB,
    'acks/s before': steady,
    'acks/s without the follower': withoutFollower,
    'acks/s while it started': starting,
    'acks/s until it had caught up': catchingUp,
    'acks/s in the worst second': Math.min(catchingUp, ...seconds),
  };
  for (const [name, value] of Object.entries(figures)) samples.add(`snapshot: ${name}`, value);
  checkCatchUp(ledger, installMs, catchingUp / steady);
  await flood.finish();
}

/**
 * Returns how long a node took to receive and install its first snapshot after `sinceMs`, or `NaN` if the node logged
 * no such snapshot.
 */
export function snapshotMs(log: string, sinceMs: number): number {
  const events = parseEvents(log, sinceMs);
  const endMs = events.find(({ event }) => event === 'snapshot-installed')?.atMs ?? NaN;
  const start = events.findLast(
    ({ event, atMs }) => event === 'snapshot-receiving' && atMs <= endMs,
  );
  return endMs - (start?.atMs ?? sinceMs);
}

export function checkCatchUp(ledger: Ledger, installMs: number, shareOfSteady: number): void {
  if (Number.isNaN(installMs))
    ledger.note('no snapshot', 'the follower did not log a snapshot installation');
  if (shareOfSteady >= 1 - RATE_LOSS_MAX) return;
  ledger.note(
    'slow catch-up',
    `publish throughput fell to ${formatCell(100 * shareOfSteady)}% of the baseline`,
  );
}

/**
 * Saves a backup during publishing, restores it into a new cluster, then drains both clusters and compares their
 * messages.
 */
export async function backUpAndRestore(trial: Trial): Promise<void> {
  const { run, cluster, ledger, samples, options } = trial;
  await run.withChildRun(async (child) => {
    // Save the backup in a worker, so that this process can keep publishing at full speed.
    const worker = new Worker(child);
    const file = join(child.directory, 'cluster.backup');
    const flood = await startFlood(trial, { poppers: 0, limits: { min: 0, max: Infinity } });
    samples.add(
      'backup: acks/s before',
      await flood.rateDuring(delay(options.steadySeconds * 1000)),
    );
    const expected = flood.accounts.map(({ topic, totals }) => ({
      topic,
      least: totals.confirmed,
    }));
    const save = () => worker.call('saveBackup', { urls: cluster.urls, file, ...ADMIN });
    const rate = await flood.rateDuring(samples.time('backup: ms to save', save));
    samples.add('backup: acks/s while saving', rate);
    samples.add('backup: MiB', statSync(file).size / MIB);
    const source = await flood.finish();

    const target = await Cluster.start(child, { nodes: options.nodes, ...ADMIN });
    const { messages } = await samples.time('backup: ms to restore', () => restore(target, file));
    samples.add('backup: messages', messages);
    const copies = await Promise.all(expected.map(({ topic }) => popAll(target, topic)));
    expected.forEach((each, index) => checkCopy(ledger, each, source[index], copies[index]));
  });
}

/** Restores a backup. Retries on `no-leader`, because the leader may change during the restore on a busy machine. */
async function restore(cluster: Cluster, file: string) {
  await using client = connect(cluster.urls, ADMIN);
  const attempt = () =>
    client.backup.restore(createReadStream(file), { paused: false }).catch((error: unknown) => {
      if (error instanceof RrmqError && error.code === 'no-leader') return undefined;
      throw error;
    });
  return await poll('the backup to be restored', attempt);
}

/**
 * Checks a restored topic. No messages were removed from the original topic, so the copy must be a prefix of the
 * original. The copy must also contain at least `least` messages, the number that were confirmed before the backup
 * started.
 */
export function checkCopy(
  ledger: Ledger,
  { topic, least }: { topic: string; least: number },
  source: readonly number[] = [],
  copy: readonly number[] = [],
): void {
  const differs = copy.findIndex((number, index) => number !== source[index]);
  if (differs >= 0) ledger.note('backup differs', `${topic} first differs at position ${differs}`);
  if (copy.length < least)
    ledger.note('missing in backup', `${least - copy.length} confirmed messages of ${topic}`);
}
