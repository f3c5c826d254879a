import { type Delivery, Reject, type Topic } from '@rrmq/client';
import {
  type ChildBody,
  type Job,
  type World,
  describeError,
  runProgram,
  waitName,
} from './interpreter.ts';
import type { Activity, Fact, Script } from './oracle.ts';
import { type Interruption, openAfter } from './plan.ts';
import { isOuterStep } from './program.ts';
import { Random } from './random.ts';
import type { Worker } from './worker.ts';

export interface Failure {
  readonly kind: 'diverged' | 'repeated' | 'stalled' | 'has wrong output';
  readonly text: string;
}

export interface TrialChild extends ChildBody {
  readonly trial: number;
}

export interface TrialHost {
  readonly children: Topic<TrialChild>;
  /** Returns the time on the queue's clock between two ticks of the trial, for a call that `worker` makes. */
  millisecondsBetween(trial: Trial, activity: Activity, worker: Worker): number;
  /** Called when a handler does something for the first time. */
  onNews(): void;
}

/** One call of the handler. */
interface Run {
  readonly number: number;
  readonly worker: Worker;
  hasEnded: boolean;
}

/** Holds back a function, I/O or a timer until the script ends it. */
interface Gate {
  readonly run: Run;
  readonly activity: Activity;
  readonly open: () => void;
}

/** The timeout of a signal that arrives in time, and the duration of a wait that outlasts the handler. */
const DAY_MS = 86_400_000;

/** Slow I/O ends after this time even if the batch is still busy, because the SDK holds a result for only 3 seconds. */
const SLOW_MS_MAX = 300;

/** The payload that a loop over a signal queue must skip. */
export const INVALID_PAYLOAD = 'invalid';

const PAYLOAD_SCHEMA = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value: unknown) =>
      value === INVALID_PAYLOAD ? { issues: [{ message: 'The payload is invalid.' }] } : { value },
  },
} as const;

const never = (): Promise<never> => new Promise(() => undefined);

/** Runs one script as one job on the real SDK, and compares everything that its handlers do with the script. */
export class Trial {
  readonly index: number;
  readonly script: Script;
  /** The tick of the script in which the job is interrupted. */
  readonly point: number;
  /** What happened, for the report of a failure. */
  readonly log: string[] = [];
  /** The texts that each run has emitted, by the number of the run. */
  readonly emitted: string[][] = [];
  /** The children that have been published. */
  readonly children = new Map<string, Delivery<TrialChild>>();
  tick = -1;
  failure: Failure | undefined;
  runs = 0;
  repeats = 0;
  /** Counts everything that the handlers do. */
  actions = 0;
  readonly #host: TrialHost;
  readonly #random: Random;
  readonly #observed = new Set<string>();
  /** The run that last started each attempt of a function. */
  readonly #performed = new Map<string, Run>();
  readonly #repeatable = new Set<string>();
  #gates: Gate[] = [];
  /** Repeated I/O that takes longer than the SDK needs to deliver the recorded results. */
  readonly #slow = new Set<() => void>();
  /** The latest tick whose event has been released. It lags behind `tick` while the clock moves. */
  #releasedTick = -1;
  #hasEnded = false;

  constructor(host: TrialHost, index: number, script: Script, point: number) {
    this.#host = host;
    this.index = index;
    this.script = script;
    this.point = point;
    this.#random = new Random('trial', script.program.seed, point);
  }

  async handle(delivery: Delivery<number>, worker: Worker): Promise<string> {
    const run = { number: ++this.runs, worker, hasEnded: false };
    if (!this.#isLive(run)) return never();
    this.#note(run, 'starts');
    const finalErrors = new Set<unknown>();
    const job = this.#jobOf(delivery, run, finalErrors);
    try {
      const value = await runProgram(this.script.program, job, this.#worldOf(run));
      await this.#end(run, `returned ${value}`);
      return value;
    } catch (error) {
      await this.#end(run, `threw ${describeError(error)}`);
      // Any other error would start a new attempt, which the oracle does not have.
      throw finalErrors.has(error) ? error : new Reject('The program threw.', { cause: error });
    }
  }

  onChild(child: Delivery<TrialChild>): void {
    const { name, input } = child.body;
    this.actions++;
    this.log.push(`tick ${this.tick}: ${name} is published`);
    if (this.children.has(name)) this.fail('repeated', `${name} was published twice.`);
    this.children.set(name, child);
    this.#compare(this.script.effects, `The input of ${name}`, name, input);
    this.#host.onNews();
  }

  fail(kind: Failure['kind'], text: string): void {
    this.failure ??= { kind, text: `In tick ${this.tick}: ${text}` };
  }

  /** Ends the function, I/O or timer that the script ends in this tick. */
  openGates(): void {
    this.#releasedTick = this.tick;
    this.#open(({ activity }) => activity.endTick <= this.tick);
  }

  /** Lets the functions of a handler that has ended finish, because the SDK may wait for them. */
  finishFunctions(): void {
    this.#open(({ run }) => run.hasEnded);
  }

  /** Ends one piece of slow I/O, if there is any. */
  endSlowWork(): void {
    if (this.#slow.size > 0) this.#random.pick([...this.#slow])();
  }

  /** Allows the functions that an interruption in this tick cuts short to run once more. */
  interrupt(interruption: Interruption): void {
    this.log.push(`tick ${this.tick}: ${interruption}`);
    for (const { kind, name, endTick } of this.script.activities) {
      if (kind !== 'function' || !this.#performed.has(name) || endTick < this.tick) continue;
      const step = name.slice(0, name.lastIndexOf('#'));
      const hasFinished = interruption === 'crash-after' && endTick === this.tick;
      const hasSucceeded =
        this.#observed.has(step) && !this.script.observations.get(step)?.value.startsWith('threw');
      // A stopping worker waits for a function, unless the function itself has to wait.
      const isAwaited = interruption === 'stop' && !isOuterStep(step);
      if (!hasFinished && !hasSucceeded && !isAwaited) this.#repeatable.add(name);
    }
  }

  /** Returns what the handlers have yet to do in this tick. In the last tick, only the handler's end is certain. */
  missing(): string[] {
    const { script, tick } = this;
    if (tick === script.lastTick) return this.#hasEnded ? [] : ['the end of the handler'];
    const missing: string[] = [];
    for (const [name, fact] of script.observations)
      if (fact.tick === tick && !this.#observed.has(name)) missing.push(`the end of ${name}`);
    for (const [name, fact] of script.effects)
      if (fact.tick === tick && !this.#performed.has(name) && !this.children.has(name))
        missing.push(`the start of ${name}`);
    for (const { kind, name } of openAfter(script, tick))
      if (kind === 'function' && this.#performed.get(name)?.worker.hasExited === true)
        missing.push(`the restart of ${name}`);
    return missing;
  }

  /** Returns whether a child should have been published by now, but has not been received. */
  awaitsChild(): boolean {
    return openAfter(this.script, this.tick).some(
      ({ kind, name }) => kind === 'child' && !this.children.has(name),
    );
  }

  #isLive(run: Run): boolean {
    return !run.worker.hasExited && this.failure === undefined;
  }

  #note(run: Run, text: string): void {
    this.actions++;
    this.log.push(`tick ${this.tick}: run ${run.number} ${text}`);
  }

  #compare(facts: ReadonlyMap<string, Fact>, what: string, name: string, value: string): void {
    const fact = facts.get(name);
    if (fact === undefined) this.fail('diverged', `The oracle never reaches ${name}.`);
    else if (fact.value !== value)
      this.fail('diverged', `${what} is "${value}", but the oracle has "${fact.value}".`);
    else if (fact.tick > this.tick)
      this.fail('diverged', `The oracle reaches ${name} only in tick ${fact.tick}.`);
  }

  async #end(run: Run, outcome: string): Promise<void> {
    if (!this.#isLive(run)) return never();
    this.#note(run, outcome);
    const { script } = this;
    const expected = new Map([['the end', { value: script.outcome, tick: script.lastTick }]]);
    this.#compare(expected, 'The outcome', 'the end', outcome);
    run.hasEnded = true;
    this.#hasEnded = true;
    return this.#host.onNews();
  }

  #open(isDue: (gate: Gate) => boolean): void {
    const gates = this.#gates.filter(({ run }) => this.#isLive(run));
    this.#gates = gates.filter((gate) => !isDue(gate));
    for (const gate of gates) if (isDue(gate)) gate.open();
  }

  #find(kind: Activity['kind'], name: string): Activity | undefined {
    return this.script.activities.find((each) => each.kind === kind && each.name === name);
  }

  #durationOf(run: Run, kind: Activity['kind'], name: string): number {
    const activity = this.#find(kind, name);
    if (activity === undefined || activity.endTick === Infinity) return DAY_MS;
    return this.#host.millisecondsBetween(this, activity, run.worker);
  }

  #wait(run: Run, kind: Activity['kind'], name: string): Promise<void> {
    const activity = this.#find(kind, name);
    if (activity === undefined || activity.twist === 'cleared' || !this.#isLive(run))
      return never();
    if (activity.endTick > this.#releasedTick)
      return new Promise((open) => void this.#gates.push({ run, activity, open }));
    const pace =
      kind === 'work' ? 'instant' : this.#random.pick(['instant', 'quick', 'slow', 'slow']);
    if (pace === 'instant') return Promise.resolve();
    return new Promise((open) => {
      if (pace === 'quick') return void setImmediate(open);
      const end = (): void => {
        clearTimeout(timer);
        this.#slow.delete(end);
        this.actions++;
        open();
      };
      const timer = setTimeout(end, SLOW_MS_MAX);
      this.#slow.add(end);
    });
  }

  #worldOf(run: Run): World {
    return {
      observe: (name, value) => {
        // The calls that are still pending when a handler ends may reject.
        if (!this.#isLive(run) || run.hasEnded) return;
        this.#note(run, `sees ${name}: ${value}`);
        this.#compare(this.script.observations, `The value of ${name}`, name, value);
        if (this.#observed.has(name)) return;
        this.#observed.add(name);
        this.#host.onNews();
      },
      perform: (name, input) => {
        if (!this.#isLive(run)) return;
        this.#note(run, `performs ${name}`);
        this.#compare(this.script.effects, `The input of ${name}`, name, input);
        if (this.#repeatable.delete(name)) this.repeats++;
        else if (this.#performed.has(name)) this.fail('repeated', `${name} ran twice.`);
        this.#performed.set(name, run);
        this.#host.onNews();
      },
      work: (name) => this.#wait(run, 'work', name),
      io: (name) => this.#wait(run, 'io', name),
      timer: (name) => ({ fired: this.#wait(run, 'timer', name), clear: () => undefined }),
      mayHang: (name) => this.script.hung.has(name),
      durationOf: (name) => this.#durationOf(run, 'backoff', name),
    };
  }

  #jobOf(delivery: Delivery<number>, run: Run, finalErrors: Set<unknown>): Job {
    const { children } = this.#host;
    const call = <Value>(
      name: string,
      start: () => Promise<Value>,
      isFinal = false,
    ): Promise<Value> => {
      if (!this.#isLive(run)) return never();
      this.#note(run, `calls ${name}`);
      const promise = start();
      if (isFinal) promise.catch((error: unknown) => finalErrors.add(error));
      return promise;
    };
    return {
      step: (name, work, policy) =>
        policy === undefined
          ? call(name, () => delivery.step(name, work))
          : call(name, () => delivery.step(name, work, policy), true),
      call: (body) =>
        call(
          body.name,
          () => delivery.call(body.name, children, { ...body, trial: this.index }),
          true,
        ),
      sleep: (name) => call(name, () => delivery.sleep(name, this.#durationOf(run, 'sleep', name))),
      waitForSignal: (name, arrival) => {
        const timeouts = { timely: DAY_MS, 'too-late': this.#durationOf(run, 'signal', name) };
        const timeoutMs = arrival === 'early' || arrival === 'late' ? undefined : timeouts[arrival];
        return call(name, () => delivery.waitForSignal(name, { timeoutMs }));
      },
      progress: (name) => call(name, () => delivery.progress(name)),
      signals: (queue, arrivals, done) => {
        const timeoutMs =
          arrivals[done] === 'too-late'
            ? this.#durationOf(run, 'signal', waitName(queue, done))
            : DAY_MS;
        const signals = delivery.signals(queue, { timeoutMs, schema: PAYLOAD_SCHEMA });
        return {
          [Symbol.asyncIterator]: () => ({ next: () => call(queue, () => signals.next()) }),
        };
      },
      emit: ({ text }) => {
        if (!this.#isLive(run) || run.hasEnded) return;
        this.#note(run, `emits "${text}"`);
        (this.emitted[run.number] ??= []).push(text);
        delivery.emit(this.script.program.isStamped ? { text, run: run.number } : { text });
      },
    };
  }
}
