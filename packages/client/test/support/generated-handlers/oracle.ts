/**
 * Runs a program once, in memory and without interruption. The oracle has no journal, and knows nothing about order,
 * suspension or resuming. Time passes in ticks, and exactly one event happens in each tick after tick 0.
 */
import { setImmediate } from 'node:timers/promises';
import {
  type Attempt,
  type ChildBody,
  type Emission,
  type Job,
  type Policy,
  type World,
  attemptName,
  backoffName,
  describeError,
  runProgram,
  waitName,
} from './interpreter.ts';
import type { Arrival, Program } from './program.ts';
import { Random } from './random.ts';

/** Something that the handler waits for. */
export interface Activity {
  readonly kind: 'function' | 'work' | 'io' | 'timer' | 'child' | 'sleep' | 'signal' | 'backoff';
  readonly name: string;
  readonly startTick: number;
  /** `Infinity` if the handler ends first. */
  endTick: number;
  /** Set for a signal that does not arrive while the handler waits, and for a timer that does not fire. */
  twist?: 'early' | 'too-late' | 'cleared';
  /** The tick in which an early signal is sent. */
  sendTick?: number;
  /** The signal queue that the wait reads. */
  queue?: string;
}

export interface Fact {
  readonly value: string;
  readonly tick: number;
}

/** When everything happens, and what the handler does as a result. */
export interface Script {
  readonly program: Program;
  readonly activities: readonly Activity[];
  /** The steps that get a timeout. */
  readonly hung: ReadonlySet<string>;
  /** The tick in which each step without a policy fails. */
  readonly plainFailures: ReadonlyMap<string, number>;
  /** The values that the handler receives, and the decisions that it makes. */
  readonly observations: ReadonlyMap<string, Fact>;
  /** The input of each attempt of a step function, and of each child. */
  readonly effects: ReadonlyMap<string, Fact>;
  /** All emitted values, including those of failed attempts. */
  readonly emissions: readonly (Emission & { readonly tick: number })[];
  readonly outcome: string;
  readonly lastTick: number;
}

interface Pending {
  readonly activity: Activity | undefined;
  readonly resolve: () => void;
  /** Events happen in the order of these times. */
  readonly time: number;
}

export const scriptOf = (program: Program): Promise<Script> => new Oracle(program).run();

class Oracle implements Job, World {
  readonly #program: Program;
  readonly #activities: Activity[] = [];
  readonly #hung = new Set<string>();
  readonly #plainFailures = new Map<string, number>();
  readonly #observations = new Map<string, Fact>();
  readonly #effects = new Map<string, Fact>();
  readonly #emissions: Script['emissions'][number][] = [];
  /** The calls by name, because a step function that is retried repeats its nested calls. */
  readonly #calls = new Map<string, Promise<unknown>>();
  /** The events of later ticks. */
  #later: Pending[] = [];
  /** The events that take no time, such as the end of a quick function. */
  readonly #immediate: Pending[] = [];
  /** Whether two immediate events have been pending together in this tick. */
  #isCrowded = false;
  #tick = 0;
  #time = 0;

  constructor(program: Program) {
    this.#program = program;
  }

  async run(): Promise<Script> {
    const program = this.#program;
    let outcome: string | undefined;
    runProgram(program, this, this).then(
      (value) => (outcome = `returned ${value}`),
      (error: unknown) => (outcome = `threw ${describeError(error)}`),
    );
    for (;;) {
      await setImmediate();
      const next =
        this.#immediate.shift() ?? (outcome === undefined ? this.#nextTick() : undefined);
      if (next === undefined) break;
      if (next.activity !== undefined) next.activity.endTick = this.#tick;
      next.resolve();
    }
    if (outcome === undefined) throw new Error(`Program ${program.seed} cannot finish.`);
    return {
      program,
      activities: this.#activities,
      hung: this.#hung,
      plainFailures: this.#plainFailures,
      observations: this.#observations,
      effects: this.#effects,
      emissions: this.#emissions,
      outcome,
      lastTick: this.#tick,
    };
  }

  step(
    name: string,
    work: (attempt?: Attempt) => Promise<string>,
    policy?: Policy,
  ): Promise<unknown> {
    return this.#once(name, async () => {
      for (let attempt = 1; ; attempt++) {
        const activity = this.#begin('function', attemptName(name, attempt));
        try {
          const running = work(policy && { attempt, signal: new AbortController().signal });
          return await (policy?.timeoutMs === undefined
            ? running
            : Promise.race([running, this.#timeOut()]));
        } catch (error) {
          if (policy === undefined) this.#plainFailures.set(name, this.#tick);
          if (attempt >= (policy?.maxFailures ?? 1)) throw error;
        } finally {
          activity.endTick = this.#tick;
        }
        await this.#schedule(this.#begin('backoff', backoffName(name, attempt)));
      }
    });
  }

  async call({ name, input, fails }: ChildBody): Promise<unknown> {
    this.perform(name, input);
    await this.#schedule(this.#begin('child', name));
    if (fails) throw Object.assign(new Error('The child failed.'), { name: 'JobFailed' });
    return `${name}-result`;
  }

  sleep(name: string): Promise<unknown> {
    return this.#once(name, () => this.#schedule(this.#begin('sleep', name)));
  }

  waitForSignal(name: string, arrival: Arrival): Promise<unknown> {
    const activity = this.#begin('signal', name);
    // Early signals are sent in the order of their waits, so they do not tie with each other.
    const followsSignals = this.#immediate.every(
      (each) => each.activity?.kind === 'signal' && each.activity.queue === undefined,
    );
    return this.#receive(activity, arrival, followsSignals && !this.#isCrowded ? 0 : Infinity);
  }

  async *signals(
    queue: string,
    arrivals: readonly Arrival[],
    done: number,
  ): AsyncIterable<unknown> {
    for (const [index, arrival] of arrivals.slice(done).entries()) {
      const previous = this.#activities.findLast((each) => each.queue === queue);
      const activity = Object.assign(this.#begin('signal', waitName(queue, done + index)), {
        queue,
      });
      // A signal must follow the previous one, and a queue refuses signals between a timeout and the next wait.
      const sendTickMin = previous === undefined ? 0 : (previous.sendTick ?? previous.endTick + 1);
      const mayBeEarly = this.#hasNoTie() && previous?.twist !== 'too-late';
      const payload = await this.#receive(activity, arrival, mayBeEarly ? sendTickMin : Infinity);
      if (payload === undefined) return;
      yield payload;
    }
  }

  emit(emission: Emission): void {
    this.#emissions.push({ ...emission, tick: this.#tick });
  }

  progress(): Promise<unknown> {
    return this.#soon(undefined);
  }

  observe(name: string, value: string): void {
    if (!this.#observations.has(name)) this.#observations.set(name, { value, tick: this.#tick });
  }

  perform(name: string, input: string): void {
    this.#effects.set(name, { value: input, tick: this.#tick });
  }

  work(name: string, isQuick: boolean): Promise<void> {
    const activity = this.#begin('work', name);
    return isQuick && this.#hasNoTie() ? this.#soon(activity) : this.#schedule(activity);
  }

  io(name: string): Promise<void> {
    return this.#schedule(this.#begin('io', name));
  }

  timer(name: string): { fired: Promise<void>; clear(): void } {
    const activity = this.#begin('timer', name);
    const clear = (): void => {
      if (activity.endTick === Infinity)
        Object.assign(activity, { endTick: this.#tick, twist: 'cleared' });
      this.#later = this.#later.filter((each) => each.activity !== activity);
    };
    return { fired: this.#schedule(activity), clear };
  }

  mayHang(name: string): boolean {
    if (this.#hasNoTie()) this.#hung.add(name);
    return this.#hung.has(name);
  }

  durationOf(): number {
    return 1;
  }

  /** Waits for a signal, which cannot be sent before `sendTickMin`. */
  async #receive(activity: Activity, arrival: Arrival, sendTickMin: number): Promise<unknown> {
    const isEarly = arrival === 'early' && sendTickMin <= this.#tick;
    if (isEarly || arrival === 'too-late') activity.twist = isEarly ? 'early' : 'too-late';
    if (isEarly)
      activity.sendTick = new Random('early', this.#program.seed, this.#tick).integer(
        sendTickMin,
        this.#tick,
      );
    await (isEarly ? this.#soon(activity) : this.#schedule(activity));
    return arrival === 'too-late' ? undefined : `${activity.name}-payload`;
  }

  #once(name: string, call: () => Promise<unknown>): Promise<unknown> {
    const promise = this.#calls.get(name) ?? call();
    this.#calls.set(name, promise);
    return promise;
  }

  async #timeOut(): Promise<never> {
    await this.#soon(undefined);
    throw Object.assign(new Error('The step timed out.'), { name: 'TimeoutError' });
  }

  #begin(kind: Activity['kind'], name: string): Activity {
    const activity = { kind, name, startTick: this.#tick, endTick: Infinity };
    this.#activities.push(activity);
    return activity;
  }

  /** Two events that both take no time could happen in either order, so the second one is given its own tick. */
  #hasNoTie(): boolean {
    return this.#immediate.length === 0 && !this.#isCrowded;
  }

  #soon(activity: Activity | undefined): Promise<void> {
    this.#isCrowded ||= this.#immediate.length > 0;
    return new Promise((resolve) => {
      this.#immediate.push({ activity, resolve, time: this.#time });
    });
  }

  #schedule(activity: Activity): Promise<void> {
    const duration = 20 ** new Random('duration', this.#program.seed, activity.name).fraction();
    return new Promise((resolve) => {
      this.#later.push({ activity, resolve, time: this.#time + duration });
    });
  }

  #nextTick(): Pending | undefined {
    this.#later.sort((a, b) => a.time - b.time);
    this.#tick++;
    this.#isCrowded = false;
    this.#time = this.#later[0]?.time ?? this.#time;
    return this.#later.shift();
  }
}
