// Carries a repair across restarts. The run that finds damage records it and exits. The next run
// asks the leader again, and then rejoins like a member that the cluster has rejected.
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { VERSION_MAX } from '@rrmq/queue';
import { checkStoreFile, isUnfinishedStore } from '@rrmq/queue/internal';
import { type NodeAddress, NodeDisk } from '@rrmq/raft';
import { PRIVATE_FILE_MODE, requireSameDirectory } from '@rrmq/raft/internal';
import * as z from 'zod';
import { type DiscoveryOptions, probeTargets, serveProbes } from '../peers/discovery.ts';
import type { PeerTarget } from '../peers/peer-query.ts';
import { markRejected, measureMemberFiles } from '../peers/rejected-member.ts';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import type { Secrets } from '../settings/secrets.ts';
import { ifReadable, namesIn, readJsonFile } from '../storage/data-directory.ts';
import { explainFailure } from '../storage/explain-failure.ts';
import type { Replacement } from './damage-handler.ts';
import { findDamagedPart, isIoError } from './damage.ts';
import { STARTUP_PATIENCE_MS, waitForPermit } from './permit-wait.ts';
import { type Permit, type Refusal, refused, refusedForNow } from './repair-permits.ts';
import { askLeader } from './repair-requests.ts';

const RECORD_FILE = 'repairs.json';

const recordSchema = z.object({
  /** Whether the previous run ended because of damage. */
  isDamaged: z.boolean(),
  /** Whether a failed read has ended a run since the last complete check. */
  hasFailedRead: z.boolean().default(false),
  /** Number of runs since the last graceful stop or the last complete check. */
  uncheckedRuns: z.int(),
  /** When the node gave up its data, in Unix milliseconds. */
  replacedAtMs: z.array(z.number()),
});

type RepairRecord = z.infer<typeof recordSchema>;

const NEW_RECORD: RepairRecord = {
  isDamaged: false,
  hasFailedRead: false,
  uncheckedRuns: 0,
  replacedAtMs: [],
};

/** Damage that keeps returning means failing hardware, which another copy does not fix. */
const REPEATS = { max: 3, withinDays: 30 } as const;

/**
 * Time for checking the store after one crash. A node cannot tell a crash in LMDB from `kill -9`,
 * so the time doubles with each crash until the check reaches the damage.
 */
const CRASH_CHECK_MS = 100;

/** A node that may still be able to serve waits only this much longer than an election. */
const RESTART_PATIENCE_MS = 3_000;

const RESTART_HINT =
  'Restart the node with the same options. If the other voters are intact, the node will move its old data aside and copy theirs.';

interface SelfReplacementOptions extends DiscoveryOptions {
  /** Reports a fatal error and ends the process. */
  readonly onFailure: (error: unknown) => void;
}

export class SelfReplacement implements Replacement {
  readonly #options: SelfReplacementOptions;
  readonly #file: string;
  #record: RepairRecord;
  /** Why this run has had to keep damaged data. */
  #refusal: Refusal | undefined;

  constructor(options: SelfReplacementOptions) {
    this.#options = options;
    this.#file = join(options.directory, RECORD_FILE);
    this.#record = ifReadable(() => readJsonFile(this.#file, recordSchema)) ?? NEW_RECORD;
  }

  get suspectsDamage(): boolean {
    return this.#refusal !== undefined || this.#record.hasFailedRead;
  }

  /** Marks the data for replacement if it is damaged and the leader agrees. Call it before opening. */
  async prepare(): Promise<void> {
    const { directory, settings } = this.#options;
    if (!this.#record.isDamaged && this.#record.uncheckedRuns === 0) return;
    // Opening the log reports a directory that is in use, and copes with a full disk.
    const lock = await new NodeDisk().lock(directory).catch(() => undefined);
    if (lock === undefined) return;
    try {
      if (!this.#record.isDamaged && !(await this.#findsDamageAfterCrash())) return;
      if (await this.#awaitPermit(RESTART_PATIENCE_MS + 2 * settings.electionTimeoutMs)) {
        this.#save({ ...NEW_RECORD, replacedAtMs: [...this.#recentReplacements(), Date.now()] });
        await markRejected(directory, { code: 'damaged', text: 'the data is damaged' });
      } else this.#save({ isDamaged: false });
    } finally {
      await lock.release();
    }
  }

  recordStart(): void {
    this.#save({ uncheckedRuns: this.#record.uncheckedRuns + 1 });
  }

  recordPass(): void {
    this.#refusal = undefined;
    const { uncheckedRuns, hasFailedRead } = this.#record;
    if (uncheckedRuns > 1 || hasFailedRead) this.#save({ uncheckedRuns: 1, hasFailedRead: false });
  }

  recordStop(): void {
    this.#save({ uncheckedRuns: 0 });
  }

  /** Asks the leader about damage that has kept the node from starting. Call `explain` next. */
  async handleFailedStart(error: unknown): Promise<void> {
    if (!this.#provesDamage(error)) return;
    this.#logDamage(error);
    // After a disk error, the supervisor restarts the node, and the next run may be able to read.
    const isCorrupt = explainFailure(error, this.#options).exitCode === ExitCode.corruptLog;
    try {
      await this.#awaitPermit(isCorrupt ? Infinity : STARTUP_PATIENCE_MS);
    } catch {
      // A join that has failed can still hold the node's port. The next run then asks instead.
    }
  }

  /** Records fatal damage, and returns the error to exit with. */
  explain(error: unknown): unknown {
    if (findDamagedPart(error) === undefined) return error;
    if (!this.#provesDamage(error)) {
      this.#save({ hasFailedRead: true });
      return error;
    }
    const { message, exitCode } = explainFailure(error, this.#options);
    const isSaved = this.#save({ isDamaged: true });
    // Supervisors do not restart a node after `corruptLog`, which is right if it needs an operator.
    if (!isSaved || this.#refusal?.needsOperator || exitCode !== ExitCode.corruptLog) return error;
    return new NodeFailure(message, ExitCode.notJoined, RESTART_HINT, error);
  }

  async ask(leader: NodeAddress, own: NodeAddress, secrets: Secrets): Promise<Permit> {
    return this.#ask([leader], own, secrets);
  }

  restart(): void {
    const { directory, onFailure } = this.#options;
    if (!this.#save({ isDamaged: true })) return;
    const message = `The data in ${directory} is damaged, and the leader has allowed this node to replace it.`;
    onFailure(new NodeFailure(message, ExitCode.notJoined, RESTART_HINT));
  }

  async #ask(peers: PeerTarget[], address: NodeAddress, secrets: Secrets): Promise<Permit> {
    const request = { address, version: VERSION_MAX };
    const { expect } = this.#options.settings;
    return (await this.#findObstacle()) ?? askLeader(peers, request, secrets, expect);
  }

  async #findObstacle(): Promise<Refusal | undefined> {
    const { directory, settings } = this.#options;
    if (this.#recentReplacements().length >= REPEATS.max)
      return refused(
        `it has already done so ${REPEATS.max} times in ${REPEATS.withinDays} days, which points to failing hardware`,
      );
    try {
      const freeBytes = await new NodeDisk().freeBytes(directory);
      if (freeBytes >= measureMemberFiles(directory) + settings.reserveBytes) return undefined;
      return refused('its disk has no room for a new copy beside the old files');
    } catch (error) {
      return refusedForNow(`it cannot measure its disk space (${String(error)})`);
    }
  }

  #recentReplacements(): number[] {
    const sinceMs = Date.now() - REPEATS.withinDays * 86_400_000;
    return this.#record.replacedAtMs.filter((atMs) => atMs > sinceMs);
  }

  /** Resolves to whether the leader allows the replacement. */
  async #awaitPermit(patienceMs: number): Promise<boolean> {
    this.#refusal = (await this.#findObstacle()) ?? (await this.#pollLeader(patienceMs));
    if (this.#refusal === undefined) return true;
    const text = `The node cannot replace its damaged data by itself, because ${this.#refusal.why}.`;
    this.#options.logger.warn({ event: 'repair-status' }, text);
    return false;
  }

  /** Asks until the leader agrees, or resolves to the refusal that has ended the wait. */
  async #pollLeader(patienceMs: number): Promise<Refusal | undefined> {
    const { secrets, logger, onWaiting } = this.#options;
    const { server, address } = await serveProbes(this.#options);
    server.isDamaged = true;
    try {
      return await waitForPermit({
        patienceMs,
        ask: async () => this.#ask(await probeTargets(this.#options), address, secrets),
        onWaiting(why) {
          const status = `Waiting to replace the damaged data: ${why}`;
          logger.info({ event: 'waiting' }, status);
          onWaiting(status);
          server.why = why;
        },
        nowMs: () => performance.now(),
        sleep: setTimeout,
      });
    } finally {
      await server.close();
    }
  }

  async #findsDamageAfterCrash(): Promise<boolean> {
    const { directory } = this.#options;
    const stopAtMs = performance.now() + CRASH_CHECK_MS * 2 ** (this.#record.uncheckedRuns - 1);
    const pause = async (): Promise<void> => {
      if (performance.now() > stopAtMs) throw new Error('The check is out of time.');
      await setImmediate();
    };
    try {
      for (const name of namesIn(directory).filter((each) => /^state-\d+\.mdb$/.test(each))) {
        const file = join(directory, name);
        // Only the log tells whether an unfinished store is damage, so opening the node decides that.
        if (!isUnfinishedStore(file)) await checkStoreFile({ file: () => file, pause });
      }
      this.#save({ uncheckedRuns: 0 });
      return false;
    } catch (error) {
      if (!this.#provesDamage(error)) return false;
      this.#logDamage(error);
      return true;
    }
  }

  /** Returns whether an error is damage. An I/O error counts only if it outlasts a restart. */
  #provesDamage(error: unknown): boolean {
    if (findDamagedPart(error) === undefined) return false;
    return !isIoError(error) || this.#record.hasFailedRead;
  }

  #logDamage(error: unknown): void {
    const { directory, logger } = this.#options;
    const fields = { event: 'data-damaged', part: findDamagedPart(error), directory };
    logger.error(fields, explainFailure(error, { directory }).message);
  }

  /** Updates the record, and returns whether it was written. A full disk must not stop the node. */
  #save(change: Partial<RepairRecord>): boolean {
    this.#record = { ...this.#record, ...change };
    try {
      requireSameDirectory(this.#file);
      writeFileSync(`${this.#file}.tmp`, `${JSON.stringify(this.#record)}\n`, {
        flush: true,
        mode: PRIVATE_FILE_MODE,
      });
      requireSameDirectory(this.#file);
      renameSync(`${this.#file}.tmp`, this.#file);
      return true;
    } catch {
      return false;
    }
  }
}
