// Adapts a three-method `Machine` to the `StateMachine` interface of the driver.
import { constants } from 'node:buffer';
import { type LogIndex, type LogTime, logIndex, logTime } from '../core/numbers.ts';
import type { AppliedState } from '../core/rpc.ts';
import type { MachineSnapshot, SnapshotSink, StateMachine } from '../ports.ts';
import type { ApplyFailedEvent, Machine } from './api.ts';
import { fromJson, toJson } from './json.ts';
import { type OutcomeHash, startHash } from './outcome-hash.ts';
import { OutcomeHistory } from './outcome-history.ts';
import { RaftError, messageOf } from './raft-error.ts';
import { type SnapshotFiles, seal, unseal } from './snapshot-files.ts';
import { type Turn, nextSnapshotAt } from './snapshot-schedule.ts';

const CHUNK_BYTES = 262_144;

/** Approximate size of an entry in the log, in addition to its command. */
const ENTRY_BYTES = 64;

/** `restore` needs the snapshot as one string. Node.js decodes at most this many bytes, which is about 512 MiB. */
const SNAPSHOT_BYTES_MAX = constants.MAX_STRING_LENGTH;

export const REPLACE_NODE =
  'Remove this node from the cluster, and join a new node with an empty directory.';

/** Identifies a batch of commands. `sender` is the instance ID of the proposing node's data directory. */
export type BatchId = readonly [sender: string, boot: number, sequence: number];

/** Encodes a log entry. Each command must already be JSON. */
export const encodeBatch = (id: BatchId, commands: readonly string[]): string =>
  `[${JSON.stringify(id)},[${commands.join()}]]`;

/** The entry at which all nodes restart their outcome hashes and `logBytes`. */
export const RESTART_ENTRY = '"restart-outcome-hash"';

function decodeBatch(text: string): { id: BatchId; commands: readonly unknown[] } | undefined {
  const parsed = fromJson(text);
  const [id, commands] = Array.isArray(parsed) ? (parsed as unknown[]) : [];
  if (!Array.isArray(id) || !Array.isArray(commands)) return undefined;
  const [sender, boot, sequence] = id as unknown[];
  const isId = typeof sender === 'string' && typeof boot === 'number';
  return isId && typeof sequence === 'number'
    ? { id: [sender, boot, sequence], commands }
    : undefined;
}

/** Receives the progress of the machine. */
export interface BatchListener {
  /** Checks whether a caller is waiting for the command at `position` in the batch. */
  isAwaited(id: BatchId, position: number): boolean;
  applied(id: BatchId, results: readonly PromiseSettledResult<unknown>[]): void;
  /** Called when a snapshot has replaced the state, which may skip batches. */
  restored(): void;
}

interface AdapterOptions {
  readonly machine: Machine;
  readonly files: SnapshotFiles;
  readonly snapshotAfterBytes: number;
  readonly onEvent: (event: ApplyFailedEvent) => void;
  /** Called if the machine breaks its contract or diverges. The adapter then applies and saves nothing more. */
  readonly onFailure: (error: RaftError) => void;
}

interface Position {
  readonly index: LogIndex;
  readonly at: LogTime;
}

/** The first line of a snapshot's body. The second line is the machine's state. */
interface Metadata extends Position {
  readonly batches: readonly BatchId[];
  // Snapshots from older releases lack these fields.
  readonly outcomes?: OutcomeHash | undefined;
  readonly logBytes?: number;
}

const START: Position = { index: logIndex(0), at: logTime(0) };

export class MachineAdapter implements StateMachine<void> {
  readonly outcomes = new OutcomeHistory();
  readonly reusableBytes = 0;
  listener: BatchListener | undefined;
  turn: Turn = { rank: 0, members: 1 };
  readonly #machine: Machine;
  readonly #files: SnapshotFiles;
  readonly #options: AdapterOptions;
  /** The last applied batch of each sender. A sender may submit a batch repeatedly, and only the first copy counts. */
  #batches = new Map<string, BatchId>();
  #applied = START;
  #generation = 1;
  /** The current snapshot file. It stays in memory so that a transfer does not depend on a file that gets replaced. */
  #stored: Position & { readonly bytes: Buffer } = { ...START, bytes: Buffer.alloc(0) };
  #bytesSinceSnapshot = 0;
  /** The size of all applied entries. It is the same on all nodes, which use it to take snapshots in turn. */
  #logBytes = 0;
  #flushing: Promise<unknown> = Promise.resolve();
  #hasFailed = false;

  constructor(options: AdapterOptions) {
    this.#machine = options.machine;
    this.#files = options.files;
    this.#options = options;
  }

  get reached(): AppliedState {
    return this.outcomes.reached;
  }

  get flushedIndex(): LogIndex {
    return this.#stored.index;
  }

  /** The size of the unsaved entries if a snapshot is due, and otherwise 0. */
  get dirtyBytes(): number {
    const last = {
      savedAt: this.#logBytes - this.#bytesSinceSnapshot,
      snapshotBytes: this.#stored.bytes.length,
      snapshotAfterBytes: this.#options.snapshotAfterBytes,
    };
    return this.#logBytes >= nextSnapshotAt(last, this.turn) ? this.#bytesSinceSnapshot : 0;
  }

  /** Checks whether the batch, or a later batch of the same sender, has been applied. */
  hasPassed([sender, boot, sequence]: BatchId): boolean {
    const [, lastBoot = 0, lastSequence = 0] = this.#batches.get(sender) ?? [];
    return boot === lastBoot ? sequence <= lastSequence : boot < lastBoot;
  }

  async open(generation: number): Promise<void> {
    const found = await this.#files.select(generation);
    if (found !== undefined || generation > 1) return this.#load(generation, found);
    // Saving and restoring the initial state reveals most mistakes in the machine on its first start.
    const bytes = this.#serialize();
    this.#load(generation, bytes);
    await this.#files.write(generation, bytes);
  }

  apply(entry: Buffer, at: LogTime, index: LogIndex): void {
    this.#advance({ index, at }, entry.length);
    if (this.#hasFailed) return;
    const text = entry.toString();
    if (text === RESTART_ENTRY) {
      this.#logBytes = 0;
      return this.outcomes.restart(index, startHash(index));
    }
    const batch = decodeBatch(text);
    if (batch === undefined || this.hasPassed(batch.id)) return this.outcomes.record(index);
    this.#batches.set(batch.id[0], batch.id);
    const results: PromiseSettledResult<unknown>[] = [];
    for (const command of batch.commands) {
      const result = this.#applyOne(command, at);
      if (result.status === 'rejected') {
        const isAwaited = this.listener?.isAwaited(batch.id, results.length) ?? false;
        this.#options.onEvent({ kind: 'apply-failed', index, error: result.reason, isAwaited });
      } else if (isPromise(result.value)) {
        result.value.then(undefined, (error: unknown) => {
          this.#options.onEvent({ kind: 'apply-failed', index, error, isAwaited: false });
        });
        return this.fail(asyncMethod('apply', result.value));
      }
      this.outcomes.add(result);
      results.push(result);
    }
    this.outcomes.record(index);
    this.listener?.applied(batch.id, results);
  }

  termStart(at: LogTime, _gapMs: number, index: LogIndex): void {
    this.#advance({ index, at }, 0);
    if (!this.#hasFailed) this.outcomes.record(index);
  }

  async flush(logged: Promise<void>): Promise<LogIndex> {
    const flushing = this.#flush(logged);
    this.#flushing = flushing.catch(() => undefined);
    await flushing;
    return this.flushedIndex;
  }

  openSnapshot(): MachineSnapshot {
    const { index, at, bytes } = this.#stored;
    async function* chunks(): AsyncIterable<Buffer> {
      for (let from = 0; from < bytes.length; from += CHUNK_BYTES) {
        yield bytes.subarray(from, from + CHUNK_BYTES);
      }
    }
    return { index, at, chunks, close: () => undefined };
  }

  async receive(generation: number): Promise<SnapshotSink> {
    const chunks: Buffer[] = [];
    return {
      write: async (chunk) => void chunks.push(Buffer.from(chunk)),
      finish: async () => {
        const bytes = Buffer.concat(chunks.splice(0));
        const body = unseal(bytes);
        if (body === undefined) throw new Error('The received snapshot has a wrong checksum.');
        await this.#files.write(generation, bytes);
        return split(body).metadata;
      },
      abort: async () => this.#files.discard(generation),
    };
  }

  async adopt(generation: number): Promise<void> {
    await this.#flushing;
    this.#load(generation, await this.#files.select(generation));
    this.listener?.restored();
  }

  async close(): Promise<void> {
    await this.#flushing;
  }

  /** Stops applying and saving. The next start replays the log from the last snapshot. */
  fail(error: RaftError): void {
    this.#hasFailed = true;
    this.#options.onFailure(error);
  }

  #advance(position: Position, commandBytes: number): void {
    this.#applied = position;
    this.#bytesSinceSnapshot += ENTRY_BYTES + commandBytes;
    this.#logBytes += ENTRY_BYTES + commandBytes;
  }

  #applyOne(command: unknown, timeMs: number): PromiseSettledResult<unknown> {
    try {
      return { status: 'fulfilled', value: this.#machine.apply(command, { timeMs }) };
    } catch (reason) {
      // The command is committed. If it stopped the node, it would stop every node again after each restart.
      return { status: 'rejected', reason };
    }
  }

  async #flush(logged: Promise<void>): Promise<void> {
    if (this.#hasFailed) return;
    const [position, savedBytes] = [this.#applied, this.#bytesSinceSnapshot];
    let bytes: Buffer;
    try {
      bytes = this.#serialize();
    } catch (error) {
      return this.fail(error as RaftError);
    }
    await logged;
    await this.#files.write(this.#generation, bytes);
    this.#stored = { ...position, bytes };
    this.#bytesSinceSnapshot -= savedBytes;
  }

  #serialize(): Buffer {
    const metadata: Metadata = {
      ...this.#applied,
      batches: [...this.#batches.values()],
      outcomes: this.outcomes.current,
      logBytes: this.#logBytes,
    };
    const state = callMachine('snapshot', () => this.#machine.snapshot());
    const json = callMachine('snapshot', () => toJsonIfItFits(state));
    if (json !== undefined) return seal(`${JSON.stringify(metadata)}\n`, json);
    const message = `The snapshot exceeds the limit of ${Math.round(SNAPSHOT_BYTES_MAX / 2 ** 20)} MiB of JSON. No commands are lost. Restart the node with a higher "snapshotAfterBytes" to postpone the next snapshot, and then propose commands that shrink the state.`;
    throw new RaftError('machine-failed', message);
  }

  #load(generation: number, bytes: Buffer | undefined): void {
    const body = bytes && unseal(bytes);
    if (bytes === undefined || body === undefined) {
      const problem = bytes === undefined ? 'is missing' : 'is corrupt';
      const path = this.#files.pathOf(generation);
      throw new RaftError('corrupt-data', `Snapshot file ${path} ${problem}. ${REPLACE_NODE}`);
    }
    const { metadata, state } = split(body);
    callMachine('restore', () => this.#machine.restore(JSON.parse(state.toString())));
    // The initial state needs no stored hash, whichever release has saved it.
    const { index, at, batches, outcomes = index === 0 ? startHash(0) : undefined } = metadata;
    this.outcomes.restart(index, outcomes);
    this.#batches = new Map(batches.map((id) => [id[0], id]));
    this.#applied = { index, at };
    this.#stored = { index, at, bytes };
    this.#generation = generation;
    this.#bytesSinceSnapshot = 0;
    this.#logBytes = metadata.logBytes ?? 0;
  }
}

/** Serializes a state. Returns `undefined` if the result could not be read back because of its size. */
function toJsonIfItFits(state: unknown): string | undefined {
  try {
    const json = toJson(state, 'snapshot');
    return Buffer.byteLength(json) <= SNAPSHOT_BYTES_MAX ? json : undefined;
  } catch (error) {
    if (messageOf(error) === 'Invalid string length') return undefined;
    throw error;
  }
}

/** Splits a snapshot's body. The body is trusted because its checksum has been verified. */
function split(body: Buffer): { metadata: Metadata; state: Buffer } {
  const end = body.indexOf('\n');
  const metadata = JSON.parse(body.toString('utf8', 0, end)) as Metadata;
  return { metadata, state: body.subarray(end + 1) };
}

/** Runs a method of the machine, and throws `machine-failed` if the method throws or returns a promise. */
export function callMachine<Value>(method: keyof Machine, call: () => Value): Value {
  let value: Value;
  try {
    value = call();
  } catch (cause) {
    const message = `machine.${method}() failed: ${messageOf(cause)}. Fix the machine and restart the node.`;
    throw new RaftError('machine-failed', message, { cause });
  }
  if (isPromise(value)) throw asyncMethod(method, value);
  return value;
}

const isPromise = (value: unknown): value is PromiseLike<unknown> =>
  typeof value === 'object' &&
  value !== null &&
  'then' in value &&
  typeof value.then === 'function';

function asyncMethod(method: keyof Machine, returned: PromiseLike<unknown>): RaftError {
  const message = `machine.${method}() returned a promise. Make it synchronous and restart the node.`;
  const error = new RaftError('machine-failed', message);
  // An unhandled rejection would hide the error that explains the mistake, so the rejection becomes its cause.
  returned.then(undefined, (cause: unknown) => (error.cause = cause));
  return error;
}
