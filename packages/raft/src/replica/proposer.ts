// Submits a node's commands to the leader, one batch at a time, and resolves them when this node applies the batch.
import type { Timers } from '../ports.ts';
import { RETRY_MS, type Reply } from './calls.ts';
import { toJson } from './json.ts';
import { type BatchId, type BatchListener, encodeBatch } from './machine-adapter.ts';
import { RaftError, type Reason, abandoned, messageOf } from './raft-error.ts';

/** Maximum size of a command as JSON. Parsing a larger command would delay heartbeats. */
export const JSON_COMMAND_BYTES_MAX = 4_194_304;

/** Limits of a batch with several commands. A batch is applied without yielding to the event loop. */
const BATCH_BYTES_MAX = 1_048_576;
const BATCH_COMMANDS_MAX = 1_000;

/** Maximum memory for pending proposals. Each proposal counts `PROPOSAL_BYTES` for its promise and timer. */
export const PENDING_BYTES_MAX = 67_108_864;
const PROPOSAL_BYTES = 512;

interface ProposerOptions {
  readonly sender: string;
  readonly boot: number;
  readonly timers: Timers;
  readonly timeoutMs: number;
  readonly submit: (batch: string) => Promise<Reply>;
  readonly hasLeader: () => boolean;
  readonly hasPassed: (id: BatchId) => boolean;
  /** Explains a timeout, given the text of the last reply. */
  readonly timedOut: (lastText: string | undefined) => Reason;
}

interface Proposal {
  readonly json: string;
  readonly bytes: number;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: RaftError) => void;
  readonly cancelTimeout: () => void;
  batch?: Batch;
}

interface Batch {
  readonly id: BatchId;
  readonly proposals: readonly Proposal[];
  readonly text: string;
  attempts: number;
  /** Number of attempts that may have appended the batch to a log. */
  attemptsInDoubt: number;
}

/**
 * Retrying a batch is always safe, because `MachineAdapter` skips a batch unless it is newer than the sender's last one.
 * Keeping only one batch in flight makes that rule sufficient, and preserves the order of commands.
 */
export class Proposer implements BatchListener {
  readonly #options: ProposerOptions;
  /** Unsettled proposals in call order, including those of the current batch. */
  readonly #pending = new Set<Proposal>();
  #pendingBytes = 0;
  #batch: Batch | undefined;
  #sequence = 0;
  #isScheduled = false;
  #cancelRetry: (() => void) | undefined;
  #lastText: string | undefined;
  #onIdle: (() => void) | undefined;

  constructor(options: ProposerOptions) {
    this.#options = options;
  }

  propose(command: unknown): Promise<unknown> {
    const { timers, timeoutMs, timedOut } = this.#options;
    return new Promise((resolve, reject) => {
      const { json, bytes } = encode(command);
      if (this.#pendingBytes + bytes > PENDING_BYTES_MAX) {
        const text = 'This node has too many pending proposals. Wait for some of them to finish.';
        throw abandoned({ code: 'overloaded', text }, false);
      }
      const cancelTimeout = timers.after(timeoutMs, () => {
        this.#abandon(proposal, timedOut(this.#lastText));
        if (this.#batch?.proposals.every((each) => !this.#pending.has(each))) this.#next();
      });
      const proposal: Proposal = { json, bytes, resolve, reject, cancelTimeout };
      this.#pending.add(proposal);
      this.#pendingBytes += bytes + PROPOSAL_BYTES;
      if (this.#pending.size === 1) this.#next();
    });
  }

  isAwaited(id: BatchId, position: number): boolean {
    const proposal = this.#batchWith(id)?.proposals[position];
    return proposal !== undefined && this.#pending.has(proposal);
  }

  applied(id: BatchId, results: readonly PromiseSettledResult<unknown>[]): void {
    const batch = this.#batchWith(id);
    if (batch === undefined) return;
    for (const [index, result] of results.entries()) {
      const proposal = batch.proposals[index];
      if (proposal === undefined || !this.#remove(proposal)) continue;
      if (result.status === 'fulfilled') proposal.resolve(result.value);
      else proposal.reject(applyFailed(result.reason));
    }
    this.#lastText = undefined;
    this.#next();
  }

  restored(): void {
    if (this.#batch === undefined || !this.#options.hasPassed(this.#batch.id)) return;
    const message =
      'The command was applied, but its result is lost because this node caught up from a snapshot.';
    for (const proposal of this.#batch.proposals) {
      if (this.#remove(proposal))
        proposal.reject(new RaftError('result-lost', message, { outcome: 'unknown' }));
    }
    this.#next();
  }

  /** Submits the current batch again, without waiting for a reply from the previous leader. */
  leaderChanged(): void {
    this.#schedule();
  }

  /** Resolves when no proposals are pending, or after `withinMs`. */
  async drain(withinMs: number): Promise<void> {
    if (this.#pending.size === 0) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#options.timers.after(withinMs, resolve);
      this.#onIdle = () => {
        cancel();
        resolve();
      };
    });
  }

  abandonAll(reason: Reason): void {
    for (const proposal of this.#pending) this.#abandon(proposal, reason);
    this.#cancelRetry?.();
    this.#batch = undefined;
  }

  #batchWith(id: BatchId): Batch | undefined {
    return this.#batch?.id.every((part, index) => part === id[index]) ? this.#batch : undefined;
  }

  /** Drops the current batch, and starts another one if proposals are pending. */
  #next(): void {
    this.#batch = undefined;
    this.#schedule();
  }

  /** Submits after pending I/O, so that the proposals of one event loop iteration share a batch. */
  #schedule(): void {
    this.#cancelRetry?.();
    if (this.#isScheduled || this.#pending.size === 0) return;
    this.#isScheduled = true;
    this.#options.timers.afterIo(() => {
      this.#isScheduled = false;
      if (this.#pending.size > 0 && this.#options.hasLeader()) void this.#submit();
    });
  }

  async #submit(): Promise<void> {
    const batch = (this.#batch ??= this.#newBatch());
    const attempt = (batch.attempts += 1);
    batch.attemptsInDoubt += 1;
    const reply = await this.#options.submit(batch.text);
    if (batch !== this.#batch || reply.kind === 'done') return;
    if (reply.kind !== 'unknown') batch.attemptsInDoubt -= 1;
    // A newer attempt is in flight, and its reply decides what happens next.
    if (attempt !== batch.attempts && batch.attemptsInDoubt > 0) return;
    this.#lastText = reply.text;
    if (batch.attemptsInDoubt === 0) {
      // No log has the batch, so the next attempt can leave out the proposals that time out in the meantime.
      this.#batch = undefined;
      if (reply.kind === 'rejected')
        for (const proposal of batch.proposals) this.#abandon(proposal, reply);
    }
    this.#cancelRetry?.();
    this.#cancelRetry = this.#options.timers.after(RETRY_MS, () => this.#schedule());
  }

  #newBatch(): Batch {
    const proposals: Proposal[] = [];
    let bytes = 0;
    for (const proposal of this.#pending) {
      bytes += proposal.bytes;
      if (proposals.length === BATCH_COMMANDS_MAX) break;
      if (proposals.length > 0 && bytes > BATCH_BYTES_MAX) break;
      proposals.push(proposal);
    }
    this.#sequence += 1;
    const id: BatchId = [this.#options.sender, this.#options.boot, this.#sequence];
    const commands = proposals.map(({ json }) => json);
    const text = encodeBatch(id, commands);
    const batch: Batch = { id, proposals, text, attempts: 0, attemptsInDoubt: 0 };
    for (const proposal of proposals) proposal.batch = batch;
    return batch;
  }

  #abandon(proposal: Proposal, reason: Reason): void {
    const isInDoubt = (proposal.batch?.attemptsInDoubt ?? 0) > 0;
    if (this.#remove(proposal)) proposal.reject(abandoned(reason, isInDoubt));
  }

  /** Removes a proposal. Returns false if it was settled before. */
  #remove(proposal: Proposal): boolean {
    if (!this.#pending.delete(proposal)) return false;
    proposal.cancelTimeout();
    this.#pendingBytes -= proposal.bytes + PROPOSAL_BYTES;
    if (this.#pending.size === 0) this.#onIdle?.();
    return true;
  }
}

function encode(command: unknown): { json: string; bytes: number } {
  let json: string;
  try {
    json = toJson(command, 'command');
  } catch (error) {
    const text = `The command is not a JSON value: ${messageOf(error)}.`;
    throw abandoned({ code: 'invalid-command', text }, false);
  }
  const bytes = Buffer.byteLength(json);
  if (bytes <= JSON_COMMAND_BYTES_MAX) return { json, bytes };
  const text = `The command takes ${bytes} bytes as JSON, and the limit is ${JSON_COMMAND_BYTES_MAX}. Split it into smaller commands.`;
  throw abandoned({ code: 'invalid-command', text }, false);
}

function applyFailed(cause: unknown): RaftError {
  const message = `machine.apply() threw: ${messageOf(cause)}. The command is committed, and any changes made before the error are kept.`;
  return new RaftError('apply-failed', message, { outcome: 'unknown', cause });
}
