import { setImmediate, setTimeout } from 'node:timers/promises';
import type { NodeStoreHost, QueueResult } from '@rrmq/queue';
import type { SnapshotChecks } from '@rrmq/queue/internal';
import type { RaftNode } from '@rrmq/raft';
import { DirectoryReplaced } from '@rrmq/raft/internal';
import type { Logger } from 'pino';
import { findDamagedPart } from './damage.ts';

/** The share of one core that a check uses in the background, and while a caller waits for it. */
const SHARES = { background: 0.03, awaited: 0.5 } as const;

/** Bounds the rest after a slice that mostly waited, for the disk or for a suspended machine. */
const REST_MS_MAX = 1_000;

/** Leaves a node time to catch up. A node that restarts every day is still checked. */
const FIRST_CHECK_AFTER_MS = 60_000;

/** Damage can disappear, when the log is compacted or a job is deleted. */
const RECHECK_MS = 3_600_000;

/** Listing the directory is cheap, and a cleanup script can reach every node within minutes. */
const LISTING_MS = 10_000;

/** Gives a disk error time to pass before a check is repeated. */
const REPEAT_AFTER_MS = 1_000;

/** A tenth of the timeout of a snapshot transfer. */
const CHUNK_DUE_MS = 1_000;

type CheckedNode = Pick<RaftNode<QueueResult>, 'admin' | 'checkLog' | 'requireLogFiles'>;

interface DataCheckerOptions {
  /** Is `undefined` if the data is in memory. */
  readonly files: NodeStoreHost | undefined;
  readonly directory: string;
  readonly intervalMs: number;
  readonly logger: Logger;
  /** Stops the node. */
  readonly onFailure: (error: Error) => void;
}

/** Returns a function that rests long enough to limit the work between its calls to `share`. */
function createPause(share: number, signal: AbortSignal): () => Promise<void> {
  let resumedAtMs = performance.now();
  return async () => {
    const restMs = (performance.now() - resumedAtMs) * (1 / share - 1);
    await (restMs < 1 ? setImmediate() : setTimeout(Math.min(restMs, REST_MS_MAX)));
    signal.throwIfAborted();
    resumedAtMs = performance.now();
  };
}

/** Rereads a node's files, and keeps track of the damage that any reader has found in them. */
export class DataChecker implements SnapshotChecks {
  /** When the last complete check without a finding ended, in Unix milliseconds. */
  checkedAtMs: number | undefined;
  damaged: 'log' | 'store' | undefined;
  readonly #options: DataCheckerOptions;
  readonly #stopping = new AbortController();
  /** Aborts when the node stops. */
  readonly signal: AbortSignal = this.#stopping.signal;
  #findings = 0;
  #dueAtMs: number;

  constructor(options: DataCheckerOptions) {
    this.#options = options;
    this.#dueAtMs = performance.now() + Math.min(options.intervalMs, FIRST_CHECK_AFTER_MS);
  }

  start(node: CheckedNode): void {
    if (this.#options.files !== undefined) void this.#run(node);
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Waits without keeping the process alive, at most until the node stops. Resolves to whether the node is still running. */
  async sleep(ms: number): Promise<boolean> {
    const { signal } = this;
    await setTimeout(ms, undefined, { ref: false, signal }).catch(() => undefined);
    return !signal.aborted;
  }

  async checkFile(pause: () => Promise<void>): Promise<void> {
    await this.#options.files?.checkFile(pause, 'state');
  }

  createPause(): () => Promise<void> {
    return createPause(SHARES.awaited, this.signal);
  }

  async whenChunkIsDue(): Promise<void> {
    await this.sleep(CHUNK_DUE_MS);
  }

  onDamage(error: Error): void {
    const { logger, directory } = this.#options;
    const part = findDamagedPart(error) ?? 'store';
    this.#findings += 1;
    if (this.damaged !== undefined) return;
    this.damaged = part;
    this.#dueAtMs = Math.min(this.#dueAtMs, performance.now() + RECHECK_MS);
    const text = `The ${part} in ${directory} is damaged: ${error.message}`;
    logger.error({ event: 'data-damaged', part, directory }, text);
  }

  /**
   * Checks the files, and then reads a whole backup. That also proves that the node has caught up,
   * and that it can send a snapshot. Resolves to whether the data has passed, and never rejects.
   */
  async checkFully(node: CheckedNode): Promise<boolean> {
    const findings = this.#findings;
    const hasPassed = await this.#attempt(async () => {
      const pause = this.createPause();
      await this.#checkFiles(node, pause);
      const view = await node.admin.openBackup();
      try {
        for await (const _ of view.chunks()) await pause();
      } finally {
        view.close();
      }
    });
    if (!hasPassed || findings !== this.#findings) return false;
    this.damaged = undefined;
    this.#recordPass();
    return true;
  }

  /** Repeats the check, and resolves to whether it has found damage. A pass ends the report. */
  async confirmDamage(node: CheckedNode): Promise<boolean> {
    if (!(await this.sleep(REPEAT_AFTER_MS))) return false;
    const findings = this.#findings;
    await this.checkFully(node);
    return findings !== this.#findings;
  }

  async #run(node: CheckedNode): Promise<void> {
    const { intervalMs } = this.#options;
    while (await this.sleep(Math.min(intervalMs, LISTING_MS))) {
      if (performance.now() < this.#dueAtMs) {
        await this.#attempt(
          async () => this.#requireFiles(node),
          async () => this.#handleSuspicion(node),
        );
        continue;
      }
      const hasPassed = await (this.damaged ? this.checkFully(node) : this.#checkSlowly(node));
      const waitMs = hasPassed ? intervalMs : Math.min(intervalMs, RECHECK_MS);
      this.#dueAtMs = performance.now() + waitMs;
    }
  }

  async #checkSlowly(node: CheckedNode): Promise<boolean> {
    const pause = createPause(SHARES.background, this.signal);
    const hasPassed = await this.#attempt(
      async () => this.#checkFiles(node, pause),
      async () => this.#handleSuspicion(node),
    );
    if (!hasPassed || this.damaged !== undefined) return false;
    this.#recordPass();
    return true;
  }

  /** Reports a finding of the background checks only if it repeats. */
  async #handleSuspicion(node: CheckedNode): Promise<void> {
    if (this.damaged === undefined) await this.confirmDamage(node);
  }

  async #requireFiles(node: CheckedNode): Promise<void> {
    await node.requireLogFiles();
    await this.#options.files?.requireFile();
  }

  async #checkFiles(node: CheckedNode, pause: () => Promise<void>): Promise<void> {
    await node.checkLog(pause);
    await this.#options.files?.checkFile(pause, 'all');
    await this.#requireFiles(node);
  }

  #recordPass(): void {
    this.checkedAtMs = Date.now();
    this.#options.logger.info({ event: 'data-checked' }, 'The log and the store are intact');
  }

  /**
   * Resolves to whether `check` succeeds. Only a replaced directory stops the node. `onFinding`
   * replaces the report.
   */
  async #attempt(check: () => Promise<void>, onFinding?: () => Promise<void>): Promise<boolean> {
    try {
      await check();
      return true;
    } catch (error) {
      if (this.signal.aborted) return false;
      if (error instanceof DirectoryReplaced) {
        this.#options.onFailure(error);
        return false;
      }
      const text = `Could not check the data, and will try again: ${String(error)}`;
      const isFinding = findDamagedPart(error) !== undefined;
      if (isFinding && onFinding === undefined) this.onDamage(error as Error);
      if (!this.damaged) this.#options.logger.warn({ event: 'data-check-failed' }, text);
      if (isFinding) await onFinding?.();
      return false;
    }
  }
}
