/**
 * Runs many trials in lockstep on one embedded queue. In each tick, the batch releases the one event of every script,
 * and waits until every job has done what the oracle did in that tick. The trials start in different ticks, so that a
 * single interruption of the workers hits each trial at its own point.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { type RrmqClient, RrmqError, type Topic } from '@rrmq/client';
import { backoffName } from './interpreter.ts';
import type { Activity, Script } from './oracle.ts';
import { findDifference, readShown } from './output.ts';
import { type Fleet, type Plan, isIdle, openAfter } from './plan.ts';
import { Random } from './random.ts';
import { INVALID_PAYLOAD, Trial, type TrialChild, type TrialHost } from './trial.ts';
import { Worker } from './worker.ts';

export interface Environment {
  readonly queue: {
    readonly url: string;
    close(): Promise<void>;
    advance(ms: number, options: { waitForConsumers: boolean; timeoutMs: number }): Promise<void>;
  };
  readonly client: RrmqClient;
  /** Whether the SDK has retry policies and the options `idleMs` and `drainMs`. */
  readonly hasPolicies: boolean;
  /** How long all jobs may do nothing before those with unfinished work count as stalled. */
  readonly patienceMs: number;
}

export interface Case {
  readonly script: Script;
  readonly point: number;
}

const TICK_MS = 10_000;

/** How far the clock moves after the events of a tick, because a finished child wakes its parent after a short delay. */
const SLACK_MS = 1000;

/** The lease outlasts every script, so it expires only in the gap that follows a crash. */
const LEASE_MS = 3_600_000;
const GAP_MS = LEASE_MS + SLACK_MS;

/** How often a tick checks that the idle jobs are suspended. A job that stays leased only makes the trial less strict. */
const SUSPENSION_CHECKS_MAX = 10;

let batches = 0;

/** Runs the cases with one plan, and returns their trials. */
export const runBatch = (
  environment: Environment,
  plan: Plan,
  cases: readonly Case[],
): Promise<Trial[]> => new Batch(environment, plan, cases).run();

class Batch implements TrialHost {
  readonly children: Topic<TrialChild>;
  readonly #environment: Environment;
  readonly #plan: Plan;
  readonly #parents: Topic<number>;
  readonly #trials: Trial[];
  readonly #ids: string[] = [];
  /** The tick of the batch in which the interruption happens. */
  readonly #point: number;
  readonly #firstWorkers: Worker[] = [];
  readonly #laterWorkers: Worker[] = [];
  /** The time on the queue's clock since the start of the batch. */
  #nowMs = 0;
  #patienceMs: number;
  #newsUntilCrash = Infinity;
  #crashed: Promise<unknown> | undefined;

  constructor(environment: Environment, plan: Plan, cases: readonly Case[]) {
    this.#environment = environment;
    this.#plan = plan;
    this.#patienceMs = environment.patienceMs;
    this.#parents = environment.client.topic(`parents-${++batches}`);
    this.children = environment.client.topic(`children-${batches}`);
    this.#trials = cases.map(({ script, point }, index) => new Trial(this, index, script, point));
    this.#point = 1 + Math.max(...cases.map(({ point }) => point));
  }

  async run(): Promise<Trial[]> {
    const { topics } = this.#environment.client;
    const backoff = { initialMs: LEASE_MS, maxMs: LEASE_MS };
    await topics.create(this.#parents.name, {
      backoff,
      retention: { maxMessages: this.#trials.length },
    });
    await topics.create(this.children.name, { leaseMs: 12 * LEASE_MS });
    try {
      const receipts = this.#trials.map(({ index, point }) =>
        this.#parents.publish(index, { delayMs: this.#timeOf(this.#point - point) }),
      );
      for (const { id } of await Promise.all(receipts)) this.#ids.push(id);
      await this.#start(this.#plan.before, this.#firstWorkers);
      const rest = Math.max(...this.#trials.map(({ script, point }) => script.lastTick - point));
      for (let tick = 1; tick <= this.#point + rest; tick++) await this.#runTick(tick);
      await this.#receiveChildren();
      for (const trial of this.#trials) await this.#checkOutput(trial);
    } finally {
      await Promise.all([...this.#firstWorkers, ...this.#laterWorkers].map((each) => each.close()));
      await topics.delete(this.#parents.name);
      await topics.delete(this.children.name);
    }
    return this.#trials;
  }

  millisecondsBetween({ point }: Trial, { startTick, endTick }: Activity, worker: Worker): number {
    const first = this.#point - point;
    const startsAfterGap = startTick === point && this.#laterWorkers.includes(worker);
    const startMs = this.#timeOf(first + startTick) + (startsAfterGap ? this.#gapMs : 0);
    return this.#timeOf(first + endTick) - startMs;
  }

  onNews(): void {
    if (--this.#newsUntilCrash === 0) this.#crash();
  }

  get #gapMs(): number {
    return this.#plan.interruption.startsWith('crash') ? GAP_MS : 0;
  }

  #timeOf(tick: number): number {
    return tick * TICK_MS + (tick > this.#point ? this.#gapMs : 0);
  }

  async #advanceTo(ms: number): Promise<void> {
    const { queue, patienceMs } = this.#environment;
    await queue.advance(ms - this.#nowMs, { waitForConsumers: false, timeoutMs: 10 * patienceMs });
    this.#nowMs = ms;
  }

  async #start(fleet: Fleet, workers: Worker[]): Promise<void> {
    const { queue, hasPolicies } = this.#environment;
    const options = {
      concurrency: 4 * this.#trials.length,
      leaseMs: LEASE_MS,
      onError: () => undefined,
      onReceiveError: () => undefined,
      ...(hasPolicies && { idleMs: fleet === 'keeps' ? 600_000 : 1, drainMs: 20 }),
    };
    for (let count = fleet === 'alternates' ? 2 : 1; count > 0; count--) {
      const worker = new Worker(queue.url);
      workers.push(worker);
      await worker.start(
        this.#parents.name,
        (job) => this.#trials[job.body]?.handle(job, worker),
        options,
      );
    }
  }

  async #runTick(tick: number): Promise<void> {
    for (const trial of this.#trials) trial.tick = tick - this.#point + trial.point;
    const active = this.#trials.filter(
      (each) => each.failure === undefined && each.tick >= 0 && each.tick <= each.script.lastTick,
    );
    const interruption = tick === this.#point ? this.#plan.interruption : 'none';
    if (interruption === 'crash-before') this.#crash();
    if (interruption === 'crash-during') this.#scheduleCrash(active);
    if (interruption === 'stop' || interruption === 'abort') {
      for (const trial of active) trial.interrupt(interruption);
      const stopped = Promise.all(this.#firstWorkers.map((worker) => worker[interruption]()));
      if (interruption === 'abort') await stopped;
      await Promise.all(this.#firstWorkers.map((worker) => worker.awaitReceives()));
    }
    await Promise.all(active.map((trial) => this.#sendEarlySignals(trial)));
    await this.#advanceTo(this.#timeOf(tick));
    await Promise.all(active.map((trial) => this.#releaseEvent(trial)));
    await this.#advanceTo(this.#nowMs + SLACK_MS);
    if (interruption === 'crash-during' || interruption === 'crash-after') {
      await this.#settle(active, this.#plan.before);
      if (this.#crashed === undefined) this.#crash();
    }
    if (interruption !== 'none') {
      await this.#crashed;
      this.#crashed = undefined;
      await this.#advanceTo(this.#nowMs + this.#gapMs);
      await this.#start(this.#plan.after, this.#laterWorkers);
    }
    await this.#settle(active, tick < this.#point ? this.#plan.before : this.#plan.after);
  }

  /** Makes the workers crash after a random part of what the handlers do in this tick. */
  #scheduleCrash(trials: readonly Trial[]): void {
    const news = trials.reduce((sum, trial) => sum + trial.missing().length, 0);
    const seeds = trials.map(({ script, point }) => script.program.seed + point);
    this.#newsUntilCrash = new Random('crash', ...seeds).integer(1, news);
  }

  #crash(): void {
    this.#newsUntilCrash = Infinity;
    for (const trial of this.#trials) trial.interrupt(this.#plan.interruption);
    this.#crashed = Promise.all(this.#firstWorkers.map((worker) => worker.crash()));
  }

  async #signal(trial: Trial, activity: Activity): Promise<void> {
    const { name, twist, queue } = activity;
    const send = async (payload: string, expected: string, dedupId?: string): Promise<void> => {
      const options = queue === undefined ? {} : { append: true, dedupId };
      const actual = await this.#parents
        .signal(this.#idOf(trial), queue ?? name, payload, options)
        .then(
          ({ duplicate }) => (duplicate ? 'duplicate' : 'accepted'),
          (error: unknown) => (error instanceof RrmqError ? error.code : String(error)),
        );
      trial.log.push(`tick ${trial.tick}: "${payload}" is sent to ${queue ?? name}`);
      if (actual !== expected)
        trial.fail('diverged', `Sending "${payload}" had the result "${actual}".`);
    };
    const { activities, program } = trial.script;
    const waits = activities.filter((each) => queue !== undefined && each.queue === queue);
    if (twist === 'too-late') {
      // A later wait opens the queue again.
      if ((waits.at(-1) ?? activity) === activity) await send('late', 'signal-too-late');
      return;
    }
    const first = waits.find((each) => each.twist !== 'too-late');
    const random = new Random('noise', program.seed, name);
    if (first && first !== activity && random.chance(0.5))
      await send('repeat', 'duplicate', first.name);
    if (first && random.chance(0.25)) await send(INVALID_PAYLOAD, 'accepted');
    await send(`${name}-payload`, 'accepted', name);
  }

  async #sendEarlySignals(trial: Trial): Promise<void> {
    for (const activity of trial.script.activities)
      if (activity.sendTick === trial.tick) await this.#signal(trial, activity);
  }

  async #releaseEvent(trial: Trial): Promise<void> {
    trial.openGates();
    for (const activity of trial.script.activities) {
      const { kind, name, twist, endTick } = activity;
      const child = trial.children.get(name);
      if (twist === 'too-late' && endTick === trial.tick - 1) await this.#signal(trial, activity);
      if (endTick !== trial.tick || twist !== undefined) continue;
      if (kind === 'signal') await this.#signal(trial, activity);
      if (kind === 'child' && child !== undefined)
        await (child.body.fails
          ? child.reject('Failed.')
          : child.ack({ result: `${name}-result` }));
    }
  }

  /** Waits until the trials have done everything in this tick, or until the workers crash. */
  async #settle(trials: readonly Trial[], fleet: Fleet): Promise<void> {
    const countActions = (): number => trials.reduce((sum, { actions }) => sum + actions, 0);
    let unsettled = trials;
    // This adds up the pauses instead of reading a clock, so that a starved process does not look like a stalled job.
    let quietMs = 0;
    while (unsettled.length > 0 && this.#crashed === undefined) {
      const actions = countActions();
      const pauseMs = 1 + Math.floor(quietMs / 10);
      await delay(pauseMs);
      quietMs += pauseMs;
      if (countActions() > actions) {
        quietMs = 0;
        continue;
      }
      const [settled] = await Promise.all([
        Promise.all(unsettled.map((trial) => this.#check(trial))),
        unsettled.some((trial) => trial.awaitsChild()) && this.#receiveChildren(),
      ]);
      unsettled = unsettled.filter((_, index) => settled[index] === false);
      if (this.#crashed !== undefined) return;
      for (const trial of trials) {
        trial.endSlowWork();
        // Without `drainMs`, the SDK waits for the functions of a handler that has thrown.
        if (!this.#environment.hasPolicies && this.#newsUntilCrash === Infinity)
          trial.finishFunctions();
      }
      if (countActions() > actions) quietMs = 0;
      else if (quietMs > this.#patienceMs)
        await Promise.all(unsettled.map((trial) => this.#reportStall(trial)));
    }
    if (fleet !== 'keeps' && this.#crashed === undefined) await this.#awaitSuspensions(trials);
  }

  /** Returns whether a trial has done everything in this tick, and the queue has recorded it. */
  async #check(trial: Trial): Promise<boolean> {
    if (trial.failure !== undefined) return true;
    if (trial.missing().length > 0) return false;
    const { script, tick } = trial;
    if (tick < script.lastTick) return (await this.#findUnrecorded(trial)).length === 0;
    const { state, result } = await this.#parents.message(this.#idOf(trial));
    if (state !== 'completed' && state !== 'dead') return false;
    const isRight =
      state === 'dead'
        ? script.outcome.startsWith('threw')
        : script.outcome === `returned ${String(result)}`;
    if (!isRight) trial.fail('diverged', `The job is ${state}, with the result ${String(result)}.`);
    return true;
  }

  async #checkOutput(trial: Trial): Promise<void> {
    if (trial.failure !== undefined || trial.script.program.emitChance === 0) return;
    const shown = await readShown(this.#parents, this.#idOf(trial), trial.log);
    const difference = findDifference(
      trial.script,
      shown,
      trial.repeats > 0,
      trial.emitted.at(-1) ?? [],
    );
    if (difference !== undefined) trial.fail('has wrong output', difference);
  }

  /** Returns the waits and the final failures of this tick that the queue does not know yet. The next tick needs them. */
  async #findUnrecorded(trial: Trial): Promise<string[]> {
    const { script, tick } = trial;
    const expected = openAfter(script, tick)
      .filter(
        ({ kind, startTick }) =>
          startTick === tick && ['sleep', 'signal', 'backoff'].includes(kind),
      )
      .map(({ name }) => name);
    for (const [name, failedTick] of script.plainFailures)
      if (failedTick === tick && this.#environment.hasPolicies) expected.push(name);
    if (expected.length === 0) return [];
    const steps = await this.#parents.steps(this.#idOf(trial));
    const recorded = steps.map(({ kind, name, caught, failures = 0 }) =>
      kind === 'run' && caught !== true ? backoffName(name, failures) : name,
    );
    return expected.filter((name) => !recorded.includes(name));
  }

  async #reportStall(trial: Trial): Promise<void> {
    const { state } = await this.#parents.message(this.#idOf(trial));
    const unrecorded = (await this.#findUnrecorded(trial)).map((name) => `the record of ${name}`);
    const missing = [...trial.missing(), ...unrecorded].join(', ') || 'the end of the job';
    trial.fail('stalled', `The job is ${state}, and this did not happen: ${missing}.`);
    // The batch has failed, and each of its remaining ticks may stall too.
    this.#patienceMs = this.#environment.patienceMs / 10;
  }

  async #receiveChildren(): Promise<void> {
    for (const child of await this.children.receive({ max: 1000, waitMs: 0 }))
      this.#trials[child.body.trial]?.onChild(child);
  }

  async #awaitSuspensions(trials: readonly Trial[]): Promise<void> {
    const busy = trials.filter(
      ({ script, tick }) => tick < script.lastTick && !isIdle(openAfter(script, tick)),
    );
    for (let checks = 0; checks < SUSPENSION_CHECKS_MAX; checks++) {
      const { stats } = await this.#environment.client.topics.get(this.#parents.name);
      if (stats.leased <= busy.length) return;
      await delay(1);
    }
  }

  #idOf({ index }: Trial): string {
    return this.#ids[index] ?? '';
  }
}
