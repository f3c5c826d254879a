import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type AutomaticBackup, isS3Url } from '@rrmq/backups';
import { durationText } from '@rrmq/contract/internal';
import type { BackupReport, HttpServer } from '@rrmq/http-server';
import type { QueueResult, QueueView } from '@rrmq/queue';
import type { RaftNode } from '@rrmq/raft';
import type { Logger } from 'pino';
import * as z from 'zod';
import { warnOperator } from '../process/logger.ts';
import { ifReadable, readJsonFile, writeJsonAtomically } from '../storage/data-directory.ts';
import { BackupPlacement } from './backup-placement.ts';
import { BackupSchedule, type KnownBackups } from './backup-schedule.ts';
import type { EmptyStart } from './empty-start.ts';
import { type LocationPlan, withLocation } from './locations.ts';

/** Interval between checks of whether this node is the leader, and whether a backup is due. */
const POLL_MS = 1000;

/** A backup keeps the node from reusing disk space, so it may take one interval, within this range. */
const DURATION_MS = { min: 3_600_000, max: 86_400_000 };

/** Interval between checks of a directory whose disk is missing, so that a remount shows soon. */
const REMOUNT_MS = 30_000;

/** How long a shutdown waits for an interrupted upload to be discarded. */
const STOP_MS_MAX = 300;

/** Lets a restarted server report the age of its last backup while the location is unavailable. */
const KNOWN_FILE = 'last-backup.json';

const knownSchema = z.object({
  history: z.string(),
  savedAtMs: z.int().optional(),
  expectedSinceMs: z.int(),
});

interface AutomaticBackupsOptions extends LocationPlan {
  readonly target: string;
  readonly node: RaftNode<QueueResult>;
  readonly queue: QueueView;
  readonly http: Pick<HttpServer, 'createBackup'>;
  readonly emptyStart: EmptyStart | undefined;
  readonly logger: Logger;
}

/** Runs the backup schedule while this node is the leader. */
export class AutomaticBackups {
  readonly #options: AutomaticBackupsOptions;
  /** The URL or the absolute path of the location. */
  readonly #location: string;
  readonly #placement: BackupPlacement | undefined;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  #attempt = new AbortController();
  #schedule: BackupSchedule | undefined;
  /** The term to which the schedule belongs. Other leaders can save backups between two terms. */
  #term = 0;
  #hasWarnedOfSharing = false;

  constructor(options: AutomaticBackupsOptions) {
    const { target, directory } = options;
    this.#options = options;
    this.#location = isS3Url(target) ? target : resolve(target);
    this.#placement = isS3Url(target) ? undefined : new BackupPlacement(target, directory);
    // The next leader discards an unfinished backup, and starts its own.
    options.node.admin.watch((event) => {
      if (event.kind === 'role-changed' && event.role !== 'leader')
        this.#attempt.abort(new Error('The node lost its leadership.'));
    });
    this.#running = this.#run();
  }

  report(): BackupReport | undefined {
    if (!this.#isActive() || this.#schedule === undefined) return undefined;
    return {
      ...this.#schedule.report(),
      emptyStart: this.#options.emptyStart?.report(this.#location),
      directory: this.#placement?.report(),
    };
  }

  /** Releases the snapshot at once. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#attempt.abort(new Error('The node is shutting down.'));
    await Promise.race([this.#running, sleep(STOP_MS_MAX, undefined, { ref: false })]);
  }

  async #run(): Promise<void> {
    const { node } = this.#options;
    // A follower must know its usual disk by the time that it becomes the leader.
    if (node.status().role !== 'leader') await this.#placement?.check();
    while (!this.#stopping.signal.aborted) {
      this.#warnOfSharing();
      this.#term = node.status().term;
      if (this.#isActive() && node.status().ready) await this.#lead();
      else await this.#sleep(POLL_MS);
    }
  }

  #isActive(): boolean {
    const { role, term } = this.#options.node.status();
    return role === 'leader' && term === this.#term && !this.#stopping.signal.aborted;
  }

  async #lead(): Promise<void> {
    const { node, queue, settings, logger } = this.#options;
    const { clusterId, clusterEpoch } = node.identity;
    // An empty replacement has the same `clusterId`, but the oldest clusters have no founding.
    const history = `${node.status().configuration.founding?.id ?? clusterId}-${clusterEpoch}`;
    const schedule = new BackupSchedule({
      history,
      intervalMs: settings.backupIntervalMs,
      keep: settings.backupKeep,
      keepDays: settings.backupKeepDays,
      known: this.#readKnown(history),
      onListed: (backups) => this.#examine(backups),
      now: () => Date.now(),
      logger,
    });
    this.#schedule = schedule;
    while (this.#isActive()) {
      if (queue.restoring() !== undefined) {
        await this.#sleep(POLL_MS);
        continue;
      }
      await this.#placement?.check();
      const waitMs = await this.#tryBackup(schedule);
      if (this.#isActive()) await this.#writeKnown(history, schedule.report());
      const isUnmounted = this.#placement?.report()?.joined !== undefined;
      await this.#wait(isUnmounted ? Math.min(waitMs, REMOUNT_MS) : waitMs);
    }
    this.#schedule = undefined;
  }

  async #examine(backups: readonly AutomaticBackup[]): Promise<void> {
    const { node, emptyStart } = this.#options;
    // A salvage can lose the founding, and then cannot tell its own earlier backups from others.
    const foundingId = node.status().configuration.founding?.id;
    if (foundingId === undefined) return;
    await emptyStart?.examine(this.#location, backups, { foundingId, nowMs: Date.now() });
  }

  /** Resolves to the time until the next attempt. */
  async #tryBackup(schedule: BackupSchedule): Promise<number> {
    const { target, settings, http } = this.#options;
    this.#attempt = new AbortController();
    const { signal } = this.#attempt;
    const limitMs = Math.min(Math.max(settings.backupIntervalMs, DURATION_MS.min), DURATION_MS.max);
    const tooSlow = `The backup did not finish within ${durationText(limitMs)}. Use a faster location, or raise --backup-interval-ms.`;
    const timer = setTimeout(() => this.#attempt.abort(new Error(tooSlow)), limitMs).unref();
    try {
      return await withLocation(target, this.#options, signal, (location) =>
        schedule.saveIfDue(location, http.createBackup(signal)),
      );
    } catch (error) {
      return this.#isActive() ? schedule.noteFailure(error) : 0;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Follows the wall clock, which dates the backups. The wait ends if that clock is set back. */
  async #wait(ms: number): Promise<void> {
    const fromMs = Date.now();
    for (let passedMs = 0; passedMs >= 0 && passedMs < ms; passedMs = Date.now() - fromMs) {
      if (!this.#isActive()) return;
      this.#warnOfSharing();
      await this.#sleep(Math.min(ms - passedMs, POLL_MS));
    }
  }

  async #sleep(ms: number): Promise<void> {
    const { signal } = this.#stopping;
    await sleep(ms, undefined, { signal, ref: false }).catch(() => undefined);
  }

  #warnOfSharing(): void {
    const { target, node, logger } = this.#options;
    if (this.#hasWarnedOfSharing || isS3Url(target) || node.status().members.length < 2) return;
    this.#hasWarnedOfSharing = true;
    const text = `The backup directory ${target} must be shared by all nodes, because any of them can become the leader. Use a network mount or s3://.`;
    warnOperator(logger, { event: 'backup-directory-in-cluster' }, text);
  }

  #readKnown(history: string): KnownBackups | undefined {
    const { directory, node } = this.#options;
    // In a cluster, other leaders may have saved backups since this node wrote the file.
    if (node.status().configuration.voters.length > 1) return undefined;
    const known = ifReadable(() => readJsonFile(join(directory, KNOWN_FILE), knownSchema));
    return known?.history === history ? known : undefined;
  }

  async #writeKnown(history: string, { savedAtMs, expectedSinceMs }: KnownBackups): Promise<void> {
    const file = join(this.#options.directory, KNOWN_FILE);
    // Backups must continue while the data directory's disk is full.
    await writeJsonAtomically(file, { history, savedAtMs, expectedSinceMs }).catch(() => undefined);
  }
}
