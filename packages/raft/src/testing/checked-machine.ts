// Wraps a user's machine, and compares every copy of it after each command and each restore.
import { inspect, types } from 'node:util';
import { crc32 } from 'node:zlib';
import type { ApplyContext, Machine } from '../replica/api.ts';
import { toJson } from '../replica/json.ts';
import { callMachine } from '../replica/machine-adapter.ts';
import { messageOf } from '../replica/raft-error.ts';

/** A user's command, with a number that identifies it throughout the simulation. */
export interface NumberedCommand {
  readonly number: number;
  readonly command: unknown;
}

interface CheckedSnapshot {
  readonly count: number;
  readonly state: unknown;
}

/** A value's checksum, and the start of its text for error messages. */
interface Digest {
  readonly crc: number;
  readonly preview: string;
}

/** The exceptions from `apply` that have the same message. */
export interface ApplyErrors {
  readonly message: string;
  /** Number of commands that threw. Each command counts once, however many nodes applied it. */
  readonly count: number;
  /** The first command that threw. */
  readonly command: unknown;
  /** The stack trace of the first exception, if it was an `Error`. */
  readonly stack: string | undefined;
}

const PREVIEW_LENGTH = 300;

const UNABRIDGED = {
  depth: null,
  maxArrayLength: null,
  maxStringLength: null,
  breakLength: Infinity,
  compact: true,
};

function digest(text: string): Digest {
  const isLong = text.length > PREVIEW_LENGTH;
  // Copy the slice, which would otherwise keep the whole text in memory.
  const preview = isLong ? `${Buffer.from(text.slice(0, PREVIEW_LENGTH)).toString()}…` : text;
  return { crc: crc32(Buffer.from(text)), preview };
}

/** What the first replica to apply each command has produced. */
export class History {
  /** The position of each applied command by its number. The first position is 1. */
  readonly positions = new Map<number, number>();
  readonly applyErrors = new Map<string, ApplyErrors>();
  readonly fail: (error: unknown) => void;
  readonly #digests = new Map<string, Digest>();

  constructor(fail: (error: unknown) => void) {
    this.fail = fail;
  }

  /** Records the position of a command. Returns whether this is the first time that a replica applies the command. */
  place(number: number, position: number): boolean {
    const earlier = this.positions.get(number);
    if ((earlier ?? position) !== position)
      this.fail(new Error(`Command ${number} was applied at two positions.`));
    this.positions.set(number, position);
    return earlier === undefined;
  }

  recordError(command: unknown, error: unknown): void {
    const message = messageOf(error);
    const stack = types.isNativeError(error) ? error.stack : undefined;
    const first = this.applyErrors.get(message) ?? { message, count: 0, command, stack };
    this.applyErrors.set(message, { ...first, count: first.count + 1 });
  }

  /** Records `text` under `key`, or fails the simulation if another replica has recorded a different text. */
  compare(key: string, text: string, explain: () => string): void {
    const [expected, found] = [this.#digests.get(key), digest(text)];
    if (expected === undefined) this.#digests.set(key, found);
    else if (expected.crc !== found.crc) {
      const message = `${explain()}\n  Expected: ${expected.preview}\n  Received: ${found.preview}`;
      this.fail(new Error(message));
    }
  }
}

interface CheckedMachineOptions {
  readonly id: number;
  readonly machine: Machine;
  readonly observe: (() => unknown) | undefined;
  readonly history: History;
}

export class CheckedMachine implements Machine<NumberedCommand, unknown, CheckedSnapshot> {
  readonly #options: CheckedMachineOptions;
  /** Number of commands that the state includes. */
  count = 0;

  constructor(options: CheckedMachineOptions) {
    this.#options = options;
  }

  apply({ number, command }: NumberedCommand, context: ApplyContext): unknown {
    const { id, machine, history } = this.#options;
    // The machine may modify the command.
    const json = JSON.stringify(command);
    const explain = (part: string): string =>
      `The ${part} of node ${id} diverged at command ${this.count}, ${digest(json).preview}. Check that apply() is deterministic, that snapshot() includes all state, and that machines share no state.`;
    let outcome = '';
    this.count += 1;
    const isFirst = history.place(number, this.count);
    try {
      const result = machine.apply(command, context);
      outcome = inspect(result, UNABRIDGED);
      return result;
    } catch (error) {
      outcome = `thrown: ${messageOf(error)}`;
      if (isFirst) history.recordError(JSON.parse(json), error);
      throw error;
    } finally {
      history.compare(`result ${this.count}`, outcome, () => explain('result'));
      this.#compareState(() => explain('state'));
    }
  }

  snapshot(): CheckedSnapshot {
    return { count: this.count, state: JSON.parse(this.#serialize()) };
  }

  restore({ count, state }: CheckedSnapshot): void {
    const { id, machine, history } = this.#options;
    const explain = (): string =>
      `The state of node ${id} diverged when it restored the snapshot of command ${count}. Check that snapshot() includes all state, and that restore() replaces all state.`;
    // Record the initial state before it passes through its first snapshot.
    if (this.count === 0) this.#compareState(() => `The initial state of node ${id} diverged.`);
    try {
      callMachine('restore', () => machine.restore(state));
    } catch (error) {
      history.fail(error);
    }
    this.count = count;
    this.#compareState(explain);
  }

  /** Serializes the state. An error names an invalid part by its path in the user's snapshot instead of in the wrapper. */
  #serialize(): string {
    try {
      const state = callMachine('snapshot', () => this.#options.machine.snapshot());
      return callMachine('snapshot', () => toJson(state, 'snapshot'));
    } catch (error) {
      this.#options.history.fail(error);
      return 'null';
    }
  }

  #compareState(explain: () => string): void {
    const { observe, history } = this.#options;
    let observed = '';
    try {
      if (observe !== undefined) observed = `${inspect(observe(), UNABRIDGED)} with snapshot `;
    } catch (cause) {
      // Thrown from here, the exception would pass for a command that `apply` has rejected.
      history.fail(new Error(`observe() failed: ${messageOf(cause)}.`, { cause }));
    }
    history.compare(`state ${this.count}`, observed + this.#serialize(), explain);
  }
}
