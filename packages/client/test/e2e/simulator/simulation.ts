/** Simulated time, and the processes that run in it. */
import { AsyncResource } from 'node:async_hooks';
import { writeSync } from 'node:fs';
import { promiseHooks } from 'node:v8';
import { SimRandom } from '@rrmq/raft/testing';
import { SimWorld } from '@rrmq/raft/testing/internal';

/** The real function, which is captured before `replaceGlobals` runs. */
const { setImmediate } = globalThis;

/** Node.js runs all promise callbacks between two immediates, so one turn of its event loop can run many events. */
const EVENTS_PER_TURN = 200;

/** A process that starts more immediates than this at one instant is in a busy loop. */
const IMMEDIATES_MAX = 10_000;

/** An event that creates more promises than this is in a loop that never returns to the event loop. */
const PROMISES_MAX = 1_000_000;

let promises = 0;

/** Ends the program if it enters such a loop, which would run until the memory is full. Returns a function that stops watching. */
export function watchForFreeze(): () => void {
  const stop = promiseHooks.onInit(() => {
    if (++promises < PROMISES_MAX) return;
    writeSync(2, `A process is frozen in a loop of promises at ${Simulation.active.nowMs} ms.\n`);
    process.exit(3);
  });
  return () => void Reflect.apply(stop, undefined, []);
}

/** Runs the events of several processes one at a time. Equal seeds give equal runs. */
export class Simulation {
  /** The simulation that is running. The initial one only serves modules that read the time while they load. */
  static active: Simulation;
  readonly world = new SimWorld();
  readonly random: SimRandom;
  /** The process of the test itself, which never fails. */
  readonly main = new Process(this);
  /** The process whose event, or whose promise callbacks after that event, are running. */
  running = this.main;

  constructor(seed: number) {
    this.random = new SimRandom(seed);
  }

  get nowMs(): number {
    return this.world.now();
  }

  /** Runs events until `main` has settled or an event has thrown, and abandons the remaining ones. */
  async run<Result>(main: () => Promise<Result>): Promise<Result> {
    Simulation.active = this;
    let outcome: Promise<Result> | undefined;
    const step = (): void => {
      promises = 0;
      try {
        if (outcome === undefined && !this.world.step())
          throw new Error('The simulation has no more events, but it has not finished.');
      } catch (error) {
        outcome = Promise.reject(error);
        outcome.catch(() => undefined);
      }
    };
    this.main.after(0, () => {
      const running = main();
      const end = (): void => void (outcome ??= running);
      running.then(end, end);
    });
    for (;;) {
      for (let count = 0; count < EVENTS_PER_TURN; count++) setImmediate(step);
      await new Promise((resolve) => void setImmediate(resolve));
      if (outcome !== undefined) return outcome;
    }
  }
}

/** Owns timers and connections, which stop together when it exits or freezes. */
export class Process {
  readonly simulation: Simulation;
  hasExited = false;
  /** Called when the process exits. */
  readonly onExit = new Set<() => void>();
  /** Called once if the process is caught in a loop of immediates. Each of them then takes a millisecond. */
  onSpin: () => void = () => undefined;
  #frozenUntilMs = 0;
  #immediates = { atMs: 0, count: 0 };

  constructor(simulation: Simulation) {
    this.simulation = simulation;
  }

  /** Schedules a callback in this process, without an async context. Returns a function that cancels it. */
  after(ms: number, callback: () => void): () => void {
    const { simulation } = this;
    const run = (): void => {
      if (this.hasExited) return;
      const frozenMs = this.#frozenUntilMs - simulation.nowMs;
      if (frozenMs > 0) return void (cancel = simulation.world.after(frozenMs, run));
      simulation.running = this;
      callback();
    };
    // The log has whole milliseconds.
    let cancel = simulation.world.after(Math.ceil(ms), run);
    return () => cancel();
  }

  /** Returns the delay of an immediate, which lets time pass during a busy loop. */
  delayImmediate(): number {
    const { nowMs } = this.simulation;
    if (this.#immediates.count > IMMEDIATES_MAX) return 1;
    if (this.#immediates.atMs !== nowMs) this.#immediates = { atMs: nowMs, count: 0 };
    if (this.#immediates.count++ === IMMEDIATES_MAX) this.onSpin();
    return 0;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.after(ms, resolve));
  }

  /** Postpones all events of the process, as a long pause of its machine would. */
  freeze(ms: number): void {
    this.#frozenUntilMs = Math.max(this.#frozenUntilMs, this.simulation.nowMs + ms);
  }

  /** Ends the process. Its current promise callbacks still run, but they can no longer send or schedule anything. */
  exit(): void {
    this.hasExited = true;
    for (const listener of this.onExit) listener();
    this.onExit.clear();
  }
}

Simulation.active = new Simulation(0);

/** A timeout, an interval or an immediate. Like those of Node.js, it keeps the async context of its creator. */
export class Timer {
  readonly #context = new AsyncResource('Timer');
  #cancel: () => void;

  /** A timer with `ms` of 0 is an immediate. */
  constructor(process: Process, callback: () => void, ms: number, repeats = false) {
    const fire = (): void => {
      if (repeats) this.#cancel = process.after(ms, fire);
      this.#context.runInAsyncScope(callback);
    };
    this.#cancel = process.after(ms === 0 ? process.delayImmediate() : ms, fire);
  }

  clear(): void {
    this.#cancel();
  }

  unref(): this {
    return this;
  }
}

/** Returns the delay that Node.js uses for a timeout or an interval. */
export const roundDelay = (ms = 0): number => (ms >= 1 && ms < 2 ** 31 ? Math.floor(ms) : 1);
