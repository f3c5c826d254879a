import { MemoryStoreHost, QueueMachine, type QueueResult } from '@rrmq/queue';
import { findViolations, withoutLocalFields } from '@rrmq/queue/testing';
import {
  type ClockStep,
  type CommandPart,
  type LogIndex,
  type LogTime,
  NotInLog,
} from '@rrmq/raft';
import { TestGroup } from '../../support/test-group.ts';
import { describe, describeContents } from './contents.ts';
import type { Report } from './rules.ts';
import type { ReopenerOptions, Restart } from './scenario.ts';

/** A log entry and its effect on the responding machine. */
interface Entry {
  readonly index: LogIndex;
  readonly command?: Buffer;
  readonly apply: (machine: QueueMachine, isAwaited: boolean) => QueueResult | void;
  readonly hash: number;
  readonly result: QueueResult | void;
}

/** The machine behind the HTTP server. It records its log for the other machines. */
class RespondingMachine extends QueueMachine {
  /** The entries that the other machines have not applied yet. */
  readonly unreplicated: Entry[] = [];
  /** The first exception from this machine or from a handler. */
  failure: unknown;

  override apply(command: Buffer, at: LogTime, index: LogIndex): QueueResult {
    try {
      const result = super.apply(command, at, index, true);
      const apply: Entry['apply'] = (other, isAwaited) =>
        other.apply(Buffer.from(command), at, index, isAwaited);
      this.unreplicated.push({ index, command, apply, hash: this.stateHash, result });
      return result;
    } catch (error) {
      // The group applies commands in a timer, where an exception would end the test without a report.
      this.failure ??= error;
      return { ok: false, code: 'unknown-topic' };
    }
  }

  override termStart(at: LogTime, gapMs: number, index: LogIndex): void {
    super.termStart(at, gapMs, index);
    this.#record(index, (other) => other.termStart(at, gapMs, index));
  }

  override clocksSet(at: LogTime, step: ClockStep, index: LogIndex): void {
    super.clocksSet(at, step, index);
    this.#record(index, (other) => other.clocksSet(at, step, index));
  }

  #record(index: LogIndex, apply: Entry['apply']): void {
    this.unreplicated.push({ index, apply, hash: this.stateHash, result: undefined });
  }
}

/** A scripted group whose machine records the log. */
export class RecordingGroup extends TestGroup {
  override readonly machine = new RespondingMachine({ host: new MemoryStoreHost() });

  override propose(...[command, done, effect]: Parameters<TestGroup['propose']>): void {
    super.propose(command, this.#guarded(done), effect);
  }

  override read(done: Parameters<TestGroup['read']>[0]): void {
    super.read(this.#guarded(done));
  }

  /** Records the exceptions of a handler's callback, which would stop a real node. */
  #guarded<Outcome>(done: (outcome: Outcome) => void): (outcome: Outcome) => void {
    return (outcome) => {
      try {
        done(outcome);
      } catch (error) {
        this.machine.failure ??= error;
      }
    };
  }

  static async open(version: number): Promise<RecordingGroup> {
    const group = new RecordingGroup();
    group.gaugeOverrides = { versions: { current: version, members: [] } };
    await group.machine.open(1, group.log);
    await group.run({ kind: 'raise-version', version });
    return group;
  }
}

/** A machine that applies the log of the responding machine, with its own store and its own copy of the log. */
export class Replica {
  readonly #name: string;
  readonly #options: ReopenerOptions;
  readonly #report: Report;
  readonly #host = new MemoryStoreHost();
  /** The entries that have not been compacted, each with the description of its result. */
  readonly #log = new Map<number, { readonly entry: Entry; readonly result: string }>();
  #generation = 1;
  #machine: QueueMachine;

  constructor(name: string, options: ReopenerOptions, report: Report) {
    this.#name = name;
    this.#options = options;
    this.#report = report;
    this.#machine = this.#newMachine();
  }

  async open(): Promise<void> {
    const log = { read: this.#read.bind(this) };
    await this.#machine.open(this.#generation, this.#options.readsBodiesFromLog ? log : undefined);
  }

  append(entry: Entry): void {
    const result = this.#describeResult(entry.result);
    this.#log.set(entry.index, { entry, result });
    this.#apply(entry, result);
  }

  async perform(event: Restart, responder: QueueMachine): Promise<void> {
    if (event === 'install-snapshot') return this.#install(responder);
    if (event !== 'crash') await this.#machine.flush();
    if (event === 'compact') this.#compact();
    if (event !== 'crash' && event !== 'restart') return;
    this.#host.crash();
    this.#machine = this.#newMachine();
    await this.open();
    for (const { entry, result } of this.#log.values())
      if (entry.index > this.#machine.appliedIndex) this.#apply(entry, result);
  }

  /** Compares the contents with the responder's. This fills the caches, so scenarios do it rarely. */
  compare(expected: readonly string[]): void {
    const actual = describeContents(this.#machine);
    const at = [...expected, undefined].findIndex((line, index) => line !== actual[index]);
    if (at !== -1) this.#disagree('contents', actual[at], expected[at]);
    for (const violation of findViolations(this.#machine))
      this.#report('invariants', `In the ${this.#name}, ${violation}.`);
  }

  #apply({ index, apply, hash }: Entry, expected: string): void {
    const result = this.#describeResult(apply(this.#machine, this.#options.isAwaited));
    if (result !== expected) this.#disagree(`result of entry ${index}`, result, expected);
    const { stateHash } = this.#machine;
    if (stateHash !== hash) this.#disagree(`hash after entry ${index}`, stateHash, hash);
  }

  /** A machine whose results are not awaited does not have to read the messages that it delivers. */
  #describeResult(result: QueueResult | void): string {
    if (result?.ok !== true) return describe(result);
    if (this.#options.isAwaited) return describe(withoutLocalFields(result));
    if (result.kind === 'popped') return describe(result.head?.sequence);
    if (result.kind !== 'received' || result.leased === undefined) return describe(result);
    return describe([result.settled, result.leased.count]);
  }

  #disagree(what: string, actual: unknown, expected: unknown): void {
    const values = `${this.#name}: ${String(actual)}\nresponder: ${String(expected)}`;
    this.#report('agreement', `The machines disagree on the ${what}.\n${values}`);
  }

  /** Drops the entries that the machine no longer needs, after asking it to copy their bodies into the store. */
  #compact(): void {
    const { flushedIndex } = this.#machine;
    this.#machine.release(flushedIndex);
    const first = Math.min(this.#machine.neededFrom ?? Infinity, flushedIndex + 1);
    for (const index of this.#log.keys()) if (index < first) this.#log.delete(index);
  }

  async #install(responder: QueueMachine): Promise<void> {
    await responder.flush();
    this.#generation += 1;
    const [view, sink] = [responder.openSnapshot(), await this.#machine.receive(this.#generation)];
    for await (const chunk of view.chunks()) await sink.write(chunk);
    view.close();
    await sink.finish();
    await this.#machine.adopt(this.#generation);
    this.#log.clear();
  }

  #read(index: LogIndex, part?: CommandPart): Buffer {
    const command = this.#log.get(index)?.entry.command;
    if (command === undefined) throw new NotInLog(index);
    return command.subarray(part?.from, part?.to);
  }

  #newMachine(): QueueMachine {
    return new QueueMachine({
      host: this.#host.mount(),
      onFailure: (error) => this.#report('exceptions', `The ${this.#name} failed: ${error.stack}`),
      ...(this.#options.hasTinyCache && { keyCacheBytes: 1 }),
    });
  }
}
