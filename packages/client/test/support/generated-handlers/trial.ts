import { type Delivery, Reject, RrmqError, type Topic } from '@rrmq/client';
import type { Process } from '../../e2e/simulator/simulation.ts';
import {
  type Attempt,
  type Call,
  type Job,
  type Limiter,
  type World,
  describeError,
  runProgram,
  waitName,
} from './interpreter.ts';
import {
  type Disturbance,
  type Execution,
  Oracle,
  type Run,
  type ViolationKind,
} from './oracle.ts';
import { findDifference, readShown } from './output.ts';
import {
  type Arrival,
  type Program,
  hasNativeRace,
  hasRecordedRace,
  isConcurrent,
  isOuterStep,
} from './program.ts';
import { Random } from './random.ts';
import { type Scenario, type Situation, countAttempts } from './scenario.ts';
import { PAYLOAD_SCHEMA, Sender, listEarlySignals } from './signals.ts';

export interface Violation {
  /** The index of the job's program. */
  readonly job: number;
  readonly kind: ViolationKind;
  readonly text: string;
  /** What had happened to the job by then. */
  readonly situations: readonly Situation[];
}

export type Tally =
  | 'have the default settings'
  | 'have the default settings and slow work'
  | 'have the default settings and a limiter'
  | 'have the default settings and parallel steps'
  | 'have a conflict without changed steps'
  | 'have more than three conflicts without changed steps'
  | 'wait for other code after a deploy'
  | 'are accepted by an operator'
  | 'are accepted more than once'
  | 'have a native race'
  | 'have a native race, and meet a deploy or slow work without strict steps'
  | 'use job.race'
  | 'take another branch of a native race'
  | 'take another branch without a native race';

export interface ChildBody {
  readonly trial: number;
  readonly name: string;
  readonly fails: boolean;
  /** The run that published the child, and the number of things that it had seen. */
  readonly run: number;
  readonly seen: number;
}

export interface TrialWorker {
  readonly process: Process;
  readonly isDeployed: boolean;
  readonly limiter: Limiter;
  readonly children: Topic<ChildBody>;
}

export interface TrialHost {
  readonly scenario: Scenario;
  readonly main: Process;
  readonly disturbances: readonly Disturbance[];
  /** The situations that affect all jobs. */
  readonly situations: ReadonlySet<Situation>;
  log(text: string): void;
  /** Called at each point at which a fault can hit the worker. */
  onPoint(worker: TrialWorker): void;
  /** Called before a child is published. */
  onChild(): void;
  /** Called when a handler has returned or thrown. */
  onEnd(): void;
}

/** The allowance after this many conflicts is several times the slowest work. */
const CONFLICTS_MAX = 10;

/** The timeout of a signal that arrives in time. */
const DAY_MS = 86_400_000;

/** The ranges of durations. That of a wait lies on both sides of the usual values of `idleMs`. */
const WAIT_MS = [5, 2500] as const;
const IO_MS = [1, 300] as const;
const SLOW_MS = [4000, 130_000] as const;

/** Returns a duration that is equally likely to have each order of magnitude in a range. */
const pickMs = (random: Random, [min, max]: readonly [number, number]): number =>
  Math.round(min * (max / min) ** random.fraction());

/** The disturbances that must not let the lease of a running job expire. */
const KEEPS_LEASES: ReadonlySet<Disturbance['kind']> = new Set([
  'stop',
  'abort',
  'disk-full',
  'stall',
  'failover',
  'crowding',
]);

const never = (): Promise<never> => new Promise(() => undefined);

/** Runs one program as one job on the real SDK. It plays the outside world, and tells the oracle what happens. */
export class Trial {
  readonly index: number;
  readonly program: Program;
  readonly oracle: Oracle;
  /** The first violation. The job's handlers do nothing after it. */
  violation: Violation | undefined;
  readonly situations = new Set<Situation>();
  readonly tallies = new Set<Tally>();
  /** Where the job is. A redrive changes this. */
  job: { readonly topic: Topic<number>; readonly id: string } | undefined;
  isFinished = false;
  /** Until when the job is known to be active, which includes work that has not ended. */
  activeUntilMs = 0;
  /** The latest time at which a handler did something. */
  notedMs = 0;
  /** When the job's state was last read. */
  checkedMs = 0;
  readonly #host: TrialHost;
  readonly #sender: Sender;
  #isRepaired = false;
  /** The events that have happened, as `true`, and the callbacks that wait for the others. */
  readonly #events = new Map<string, true | (() => void)[]>();
  /** The payloads that were sent before their waits were called. */
  readonly #sent = new Map<string, string>();
  /** The waits whose signals the cluster has accepted. */
  readonly #accepted = new Set<string>();
  /** The original ID of each child. */
  readonly #children = new Map<string, string>();
  /** The deadline of each ordinary timer, or whether it has won its race. */
  readonly #timers = new Map<string, number | boolean>();
  /** The runs that hold a resource. */
  readonly #holders = new Map<Run, TrialWorker>();
  readonly #idempotencyKeys = new Map<string, string>();
  /** Until when ordinary work runs. */
  #workingUntilMs = 0;
  #throws = 0;
  #conflicts = 0;
  /** How often an operator has accepted the job's conflict, and its number of conflicts at the last time. */
  #acceptances = 0;
  #acceptedConflicts = 0;
  /** The winner that each `job.race` has returned. */
  readonly #winners = new Map<string, number>();

  constructor(host: TrialHost, index: number, program: Program) {
    [this.#host, this.index, this.program] = [host, index, program];
    this.oracle = new Oracle({
      disturbances: host.disturbances,
      drainMs: host.scenario.options.drainMs,
      mayGiveUp: () => this.#mayGiveUp,
      excusesBranch: () => this.#excuseBranch(),
      durationOf: (name) => this.#durationOf(name),
      report: (kind, text) => this.report(kind, text),
    });
    if (hasNativeRace(program.body)) this.tallies.add('have a native race');
    if (hasRecordedRace(program.body)) this.tallies.add('use job.race');
    if (host.scenario.strictSteps) {
      const text = JSON.stringify(program.body);
      this.tallies.add('have the default settings');
      if (/"limit":|"sharedLimiter":/.test(text))
        this.tallies.add('have the default settings and a limiter');
      if (isConcurrent(program.body))
        this.tallies.add('have the default settings and parallel steps');
    }
    this.#sender = new Sender({
      seed: program.seed,
      signal: async (name, payload, options) =>
        this.job?.topic.signal(this.job.id, name, payload, options),
      sleep: (ms) => host.main.sleep(ms),
      durationOf: (name) => this.#durationOf(name),
      isFinished: () => this.isFinished,
      when: (event, wait) => this.#when(`${event} ${wait}`),
      onSend: (wait, payload) => {
        this.#log(`gets the signal ${wait}`);
        this.#sent.set(wait, payload);
        if (this.oracle.activities.has(wait)) this.oracle.allow(wait, payload);
      },
      onAccepted: (wait) => {
        this.#accepted.add(wait);
        if (this.oracle.activities.has(wait)) this.oracle.complete(wait, `${wait}-payload`);
      },
    });
  }

  /** Notes that the job has been published, and starts to send its early signals. */
  begin(topic: Topic<number>, id: string): void {
    this.job = { topic, id };
    for (const name of listEarlySignals(this.program.body))
      void this.#sender.send(name, this.#durationOf(name) / 4);
  }

  report(kind: ViolationKind, text: string): void {
    if (this.violation !== undefined) return;
    this.#log(`${kind}. ${text}`);
    const situations = [...this.#host.situations, ...this.situations];
    this.violation = { job: this.index, kind, text, situations };
    this.isFinished = true;
  }

  async handle(delivery: Delivery<number>, worker: TrialWorker): Promise<string> {
    if (this.violation !== undefined) throw new Reject('The job has broken a rule.');
    if (worker.process.hasExited) return never();
    const run = this.oracle.start(worker, delivery.signal);
    run.failures = delivery.failures;
    if (this.#mayGuess && hasNativeRace(this.program.body))
      this.tallies.add('have a native race, and meet a deploy or slow work without strict steps');
    this.#checkFailures(delivery);
    const release = (): void => void this.#holders.delete(run);
    if (this.program.holdsResource) {
      this.#holders.set(run, worker);
      delivery.signal.addEventListener('abort', release);
    }
    this.#note(run, worker, 'starts');
    const listen = async (): Promise<unknown> => [await delivery.waitForSignal('stop')];
    if (this.program.listens) void listen();
    const job = this.#jobOf(delivery, run, worker);
    try {
      const value = await runProgram(this.program, job, this.#worldOf(run, worker));
      this.#end(run, worker, `returned ${value}`);
      return value;
    } catch (error) {
      this.#end(run, worker, `threw ${describeError(error)}`);
      // One retry of the job is enough to see what it repeats.
      throw this.#throws > 1 ? new Reject('The program threw again.', { cause: error }) : error;
    } finally {
      release();
    }
  }

  async handleChild({ body, originalId }: Delivery<ChildBody>): Promise<string> {
    const { name, fails, seen } = body;
    const run = this.oracle.runs[body.run - 1];
    this.#log(`runs its child ${name}`);
    if (run !== undefined) this.oracle.commit(run, seen);
    if ((this.#children.get(name) ?? originalId) !== originalId)
      this.report('repeats work', `${name} was published twice.`);
    this.#children.set(name, originalId);
    await this.#host.main.sleep(this.#durationOf(name));
    const hasFailed = fails && !this.#isRepaired;
    this.oracle.complete(name, hasFailed ? 'threw JobFailed' : `${name}-result`);
    if (hasFailed) throw new Reject('The child failed.');
    return `${name}-result`;
  }

  /** Whether the job keeps waiting for the code from before a deploy, as it should. */
  get needsOtherCode(): boolean {
    return this.#hasChangedSteps && this.#conflicts >= this.#acceptedConflicts + 2;
  }

  /** Notes that an operator is about to accept the job's conflict. */
  accept(): void {
    this.#log('is accepted');
    this.tallies.add(
      this.#acceptances++ === 0 ? 'are accepted by an operator' : 'are accepted more than once',
    );
    this.#acceptedConflicts = this.#conflicts;
    if (this.#acceptances > CONFLICTS_MAX) this.report('stalls', 'No acceptance finishes it.');
  }

  abandon(): void {
    this.tallies.add('wait for other code after a deploy');
    this.isFinished = true;
  }

  /** Ends all failures, so that a redrive can succeed. */
  repair(): void {
    this.#log('is redriven');
    [this.#isRepaired, this.activeUntilMs] = [true, performance.now()];
    this.oracle.redrive();
  }

  /**
   * Wakes the job if a worker may have died during ordinary work. That is a documented limit: if the job was suspended,
   * the work runs again only when a wait ends.
   */
  onWorkerLost(): void {
    const { scenario, situations } = this.#host;
    const mayBeQueued = scenario.sharedLimiter === 'around' || situations.has('an outage');
    if (this.program.listens && (mayBeQueued || this.#workingUntilMs >= performance.now() - 1000))
      void this.#sender.send('stop', 0);
  }

  /** Checks a dead letter. Its handler must have thrown. */
  checkDead(death: string, history: readonly { readonly kind: string }[]): void {
    const { scenario } = this.#host;
    this.oracle.confirmErrors();
    // `checkHistory` decides whether the lease was allowed to expire.
    if (scenario.hasOneAttempt && history.at(-1)?.kind === 'lease-expired') return;
    // A worker that was frozen can start its stale delivery after the run that decides the job.
    const lastStartMs = this.oracle.runs.at(-2)?.replacedMs ?? 0;
    const ended = this.oracle.runs.filter(({ endedMs }) => endedMs >= lastStartMs);
    if (ended.some(({ outcome }) => outcome?.startsWith('threw'))) return;
    this.report(
      'ends wrongly',
      `The job is a dead letter, but its last run did not throw. ${death}`,
    );
  }

  /** Notes that the engine has ended a run because its calls did not match the recorded ones. */
  onError(error: unknown, { signal }: Delivery<number>): void {
    const run = this.oracle.runs.find((each) => each.signal === signal);
    if (run === undefined || !(error instanceof RrmqError) || error.code !== 'step-conflict')
      return;
    run.wasRefused = true;
    if (!this.#host.scenario.strictSteps)
      this.report('stalls', `It has a conflict without strict steps. ${error.message}`);
    this.#conflicts++;
    this.activeUntilMs = Math.max(this.activeUntilMs, performance.now());
    this.#log(`has conflict ${this.#conflicts}. ${error.message.split('. ', 1).join('')}`);
    if (this.#hasChangedSteps) return;
    this.tallies.add('have a conflict without changed steps');
    if (this.#conflicts > 3)
      this.tallies.add('have more than three conflicts without changed steps');
    if (this.#conflicts > CONFLICTS_MAX)
      this.report('stalls', 'Its unchanged handler keeps conflicting.');
  }

  /** Checks that only a deploy or slow work causes a warning about changed steps. */
  onWarning(text: string): void {
    // A handler can return before the loser of a race has repeated its last call.
    const hasLoser =
      isConcurrent(this.program.body) && this.oracle.runs.at(-1)?.outcome !== undefined;
    if (!this.#mayGiveUp && !hasLoser) this.report('reports a change', text);
  }

  async checkCompleted(result: unknown): Promise<void> {
    const { oracle, job } = this;
    const last = oracle.finish(result);
    // A queue keeps a late signal for its next wait.
    for (const [name, value] of last?.seen ?? [])
      if (value === 'undefined' && this.#accepted.has(name) && !name.startsWith('queue'))
        this.report('gets a wrong result', `${name} timed out, but its signal was accepted.`);
    // A full disk drops output, and other code, another attempt or a slow loser of a race emits other values.
    const { situations } = this.#host;
    const mayDiffer = situations.has('a full disk') || this.#mayGiveUp;
    if (!last || !job || this.program.emitChance === 0 || mayDiffer || oracle.hasRetried) return;
    const difference = findDifference(
      oracle,
      last,
      !isConcurrent(this.program.body) || oracle.runs.length === 1,
      await readShown(job.topic, job.id),
    );
    if (difference !== undefined) this.report('has wrong output', difference);
  }

  /** Checks that a lease has expired only if its worker was gone, or if the cluster has refused to extend it. */
  checkHistory(history: readonly { readonly kind: string }[]): void {
    const mayExpire = this.#host.disturbances.some(({ kind }) => !KEEPS_LEASES.has(kind));
    if (!mayExpire && history.some(({ kind }) => kind === 'lease-expired'))
      this.report('loses its lease', 'Its worker was alive, and could reach the cluster.');
  }

  /** Checks that a worker whose consumers have stopped holds no resource. */
  checkResources(worker: TrialWorker): void {
    for (const [run, holder] of this.#holders)
      if (holder === worker) this.report('leaks a resource', `Run ${run.number} still holds it.`);
  }

  get #hasChangedSteps(): boolean {
    const isDeployed = this.#host.situations.has('a deploy');
    return isDeployed && JSON.stringify(this.program.body).includes('"kind":"change"');
  }

  /** Whether ordinary work may have outlasted the engine's patience. An outage delays `job.progress`. */
  get #wasSlow(): boolean {
    return this.situations.has('slow ordinary work') || this.#host.situations.has('an outage');
  }

  /** Whether a resumed run may give up waiting for a call of an earlier run. */
  get #mayGiveUp(): boolean {
    return this.#host.situations.has('a deploy') || this.#wasSlow;
  }

  /** Whether the engine may get calls for which no order of results is certainly right, and is allowed to continue. */
  get #mayGuess(): boolean {
    const { scenario, situations } = this.#host;
    const hasChanged = situations.has('a deploy') && scenario.change !== 'records';
    return (!scenario.strictSteps || this.#acceptances > 0) && (this.#wasSlow || hasChanged);
  }

  /** Counts a changed branch that is a documented limit. The first error of `Promise.all` also depends on the order. */
  #excuseBranch(): boolean {
    const { body } = this.program;
    if (!this.#mayGuess || !isConcurrent(body)) return false;
    this.#log('takes another branch within the documented limits');
    this.tallies.add(`take another branch ${hasNativeRace(body) ? 'of' : 'without'} a native race`);
    return true;
  }

  /** Checks that only an error, or a fault that can end a lease, has counted as a failure. */
  #checkFailures({ failures }: Delivery<number>): void {
    const { disturbances } = this.#host;
    const excused =
      this.#throws + disturbances.filter(({ kind }) => !KEEPS_LEASES.has(kind)).length;
    if (failures > excused)
      this.report('counts a failure', `It has ${failures} failures after ${this.#throws} errors.`);
  }

  #checkKey(name: string, key: string): void {
    const owner = [...this.#idempotencyKeys].find((each) => each[0] === name || each[1] === key);
    if (owner !== undefined && owner.join() !== [name, key].join())
      this.report('repeats work', `${name} has the key ${key}, but ${owner.join(' had ')}.`);
    this.#idempotencyKeys.set(name, key);
  }

  #durationOf(name: string): number {
    return pickMs(new Random('duration', this.program.seed, name), WAIT_MS);
  }

  #when(event: string): Promise<void> {
    const waiting = this.#events.get(event) ?? [];
    if (waiting === true) return Promise.resolve();
    return new Promise((resolve) => void this.#events.set(event, [...waiting, resolve]));
  }

  #announce(event: string): void {
    const waiting = this.#events.get(event) ?? [];
    this.#events.set(event, true);
    if (waiting !== true) for (const resolve of waiting) this.#host.main.after(0, resolve);
  }

  #log(text: string): void {
    this.#host.log(`job ${this.index} ${text}`);
  }

  #note(run: Run, worker: TrialWorker, text: string): void {
    this.notedMs = performance.now();
    // A run waits longer for missing calls after each failure or conflict.
    const patienceMs = 6000 * (2 ** (run.failures + this.#conflicts) - 1);
    this.activeUntilMs = Math.max(this.activeUntilMs, this.notedMs + patienceMs);
    this.#log(`run ${run.number} ${text}`);
    this.#host.onPoint(worker);
  }

  /** Returns whether a run still counts. The calls that are pending when a run ends or is aborted may reject. */
  #isLive(run: Run, worker: TrialWorker): boolean {
    return run.outcome === undefined && !run.signal.aborted && !worker.process.hasExited;
  }

  #end(run: Run, worker: TrialWorker, outcome: string): void {
    if (!this.#isLive(run, worker)) return;
    if (outcome.startsWith('threw')) {
      this.#throws++;
      const drainedMs = performance.now() + this.#host.scenario.options.drainMs;
      this.oracle.excusedUntilMs = Math.max(this.oracle.excusedUntilMs, drainedMs);
    }
    this.oracle.end(run, outcome);
    this.#note(run, worker, outcome);
    this.#host.onEnd();
  }

  /** Resolves after ordinary work, which takes another time in each run. */
  #io(run: Run, worker: TrialWorker, name: string, mayBeSlow: boolean): Promise<void> {
    const random = new Random('io', this.program.seed, name, run.number);
    const { scenario } = this.#host;
    const isSlow = mayBeSlow && scenario.isSlow && random.chance(run.number > 1 ? 0.4 : 0.1);
    if (isSlow && scenario.strictSteps) this.tallies.add('have the default settings and slow work');
    if (isSlow) this.situations.add('slow ordinary work');
    else if (random.chance(0.25)) return Promise.resolve();
    return this.#delay(worker, pickMs(random, isSlow ? SLOW_MS : IO_MS));
  }

  #delay(worker: TrialWorker, ms: number): Promise<void> {
    const untilMs = Math.max(this.#workingUntilMs, performance.now() + ms);
    this.#workingUntilMs = untilMs;
    this.activeUntilMs = Math.max(this.activeUntilMs, untilMs);
    this.oracle.excusedUntilMs = Math.max(this.oracle.excusedUntilMs, untilMs);
    return worker.process.sleep(ms);
  }

  /**
   * Starts a timer. Nothing records a timer, so the contract holds only if it behaves like a deadline: it never fires
   * after it has lost, and after it has won, it fires at once until the call that followed has been recorded.
   */
  #startTimer(run: Run, worker: TrialWorker, name: string, ifLate: string): Promise<void> {
    const state = this.#timers.get(name) ?? performance.now() + this.#durationOf(name);
    this.#timers.set(name, state);
    if (state === false) return never();
    if (state !== true) return this.#delay(worker, Math.max(1, state - performance.now()));
    const isRecorded = this.oracle.activities.get(ifLate)?.isReceived === true;
    return isRecorded ? this.#io(run, worker, name, false) : Promise.resolve();
  }

  #worldOf(run: Run, worker: TrialWorker): World {
    const { oracle } = this;
    return {
      isDeployed: worker.isDeployed,
      isRepaired: () => this.#isRepaired,
      observe: (name, value) => {
        if (!this.#isLive(run, worker)) return;
        if (this.#timers.has(name) && run === oracle.runs.at(-1))
          this.#timers.set(name, value === 'late');
        run.seen.push([name, value]);
        this.#note(run, worker, `sees ${name}: ${value}`);
      },
      work: (name, isQuick) => {
        if (isQuick) return Promise.resolve();
        const random = new Random('work', this.program.seed, name, run.number);
        const isSlow = this.#host.scenario.isSlow && random.chance(0.03);
        const ms = pickMs(random, isSlow ? SLOW_MS : WAIT_MS);
        this.activeUntilMs = Math.max(this.activeUntilMs, performance.now() + ms);
        return worker.process.sleep(ms);
      },
      io: (name) => this.#io(run, worker, name, true),
      timer: (name, ifLate) => this.#startTimer(run, worker, name, ifLate),
      share: (task) => this.#share(run, worker, task),
      durationOf: (name) => this.#durationOf(name),
    };
  }

  /** Runs a task with a permit, which is also given back when `job.signal` aborts. */
  #share<Result>(run: Run, worker: TrialWorker, task: () => Promise<Result>): Promise<Result> {
    const { signal } = run;
    const isAround = this.#host.scenario.sharedLimiter === 'around';
    if (isAround) this.oracle.excusedUntilMs = Infinity;
    const cancel = worker.process.after(WAIT_MS[1], () => {
      if (isAround) this.situations.add('slow ordinary work');
    });
    return worker.limiter(
      () =>
        new Promise<Result>((resolve, reject) => {
          cancel();
          signal.throwIfAborted();
          const abort = (): void => reject(signal.reason);
          signal.addEventListener('abort', abort);
          void task()
            .then(resolve, reject)
            .finally(() => signal.removeEventListener('abort', abort));
        }),
    );
  }

  /** Checks that `job.race` never changes its winner. With strict steps, the winner counts only once a run has acted on it. */
  #checkWinner(run: Run, worker: TrialWorker, name: string, winner: number): void {
    if (!this.#isLive(run, worker) || this.#host.scenario.strictSteps) return;
    const recorded = this.#winners.get(name) ?? winner;
    this.#winners.set(name, recorded);
    if (winner !== recorded)
      this.report(
        'changes the winner of job.race',
        `Branch ${winner} of ${name} has won after branch ${recorded}.`,
      );
  }

  #jobOf(delivery: Delivery<number>, run: Run, worker: TrialWorker): Job {
    const { oracle } = this;
    const { main } = this.#host;
    const executions = new Map<string, Execution>();
    const track = <Value>(
      [call, kind, durationMs]: readonly [Call, Parameters<Oracle['call']>[2], number?],
      start: () => Promise<Value>,
      describe: (value: Value) => string = String,
    ): Promise<Value> => {
      const { name } = call;
      const receive = (value: string): void => {
        if (!this.#isLive(run, worker)) return;
        oracle.receive(run, name, value);
        this.#announce(`received ${name}`);
      };
      oracle.call(run, call, kind, durationMs);
      const payload = this.#sent.get(name);
      if (payload !== undefined)
        oracle[this.#accepted.has(name) ? 'complete' : 'allow'](name, payload);
      this.#announce(`called ${name}`);
      if (this.#isLive(run, worker)) this.#note(run, worker, `calls ${name}`);
      const promise = start();
      promise.then(
        (value) => receive(describe(value)),
        (error: unknown) => receive(`threw ${describeError(error)}`),
      );
      return promise;
    };
    const timeoutOf = (name: string, arrival: Arrival | undefined): number | undefined =>
      arrival === 'too-late' ? this.#durationOf(name) : arrival === 'timely' ? DAY_MS : undefined;
    return {
      step: (call, work, policy) => {
        const perform = async (context?: Attempt): Promise<string> => {
          if (worker.process.hasExited) return never();
          const attempt = context?.attempt ?? 1;
          const execution = oracle.startFunction(run, call.name, attempt);
          const end = (outcome: string): void => {
            if (worker.process.hasExited || execution.outcome !== undefined) return;
            // An enclosing function without a policy passes the final error of a nested call on at once.
            const tries = oracle.activities.get(call.name)?.executions.length ?? 0;
            const isFinal =
              policy === undefined
                ? isOuterStep(call.name) || tries >= countAttempts(this.#host.scenario)
                : attempt >= policy.maxFailures;
            oracle.endFunction(execution, outcome, isFinal);
            this.#note(run, worker, `ends ${call.name}: ${outcome}`);
          };
          executions.set(call.name, execution);
          if (context !== undefined) this.#checkKey(call.name, context.idempotencyKey);
          this.#note(run, worker, `performs ${call.name}, attempt ${attempt}`);
          const signal = policy?.timeoutMs === undefined ? undefined : context?.signal;
          signal?.addEventListener('abort', () => end(`threw ${describeError(signal.reason)}`));
          const running = work(context);
          running.then(end, (error: unknown) => end(`threw ${describeError(error)}`));
          return running;
        };
        return policy === undefined
          ? track([call, 'plain'], () => delivery.step(call.name, perform))
          : track([call, 'policy'], () => delivery.step(call.name, perform, policy));
      },
      call: (call, fails) => {
        const { name } = call;
        const body = { trial: this.index, name, fails, run: run.number, seen: run.seen.length };
        this.#host.onChild();
        return track([call, 'child'], () => delivery.call(name, worker.children, body));
      },
      sleep: (call) => {
        const ms = this.#durationOf(call.name);
        return track([call, 'wait', ms], () => delivery.sleep(call.name, ms));
      },
      waitForSignal: (call, arrival) => {
        const { name } = call;
        const timeoutMs = timeoutOf(name, arrival);
        // A signal that is too late races against its timeout, and sometimes wins.
        const delayMs = arrival === 'early' ? 0 : this.#durationOf(name);
        const marginMs = new Random('margin', this.program.seed, name).integer(-5, 40);
        main.after(0, () => void this.#sender.send(name, Math.max(0, delayMs + marginMs)));
        return track([call, 'wait', timeoutMs ?? Infinity], () =>
          delivery.waitForSignal(name, { timeoutMs }),
        );
      },
      race: async (name, branches) => {
        // A winner that fails is identified by its error.
        const outcomes = branches.map((branch, index) =>
          branch.catch((error: unknown) => Promise.reject(new Error(`${index}`, { cause: error }))),
        );
        const winner = await delivery
          .race(name, Object.fromEntries(outcomes.entries()))
          .catch(async (error: Error) => error);
        if (!(winner instanceof Error)) {
          this.#checkWinner(run, worker, name, Number(winner.key));
          return winner.value;
        }
        if (!/^\d$/.test(winner.message)) throw winner;
        this.#checkWinner(run, worker, name, Number(winner.message));
        throw winner.cause;
      },
      progress: (name) => delivery.progress(name),
      signals: (queue, arrivals, done) => {
        const timeoutMs = timeoutOf(waitName(queue, done), arrivals[done]) ?? DAY_MS;
        const signals = delivery.signals(queue, { timeoutMs, schema: PAYLOAD_SCHEMA });
        let count = done;
        main.after(0, () => void this.#sender.fill(queue, arrivals));
        const next = (): ReturnType<typeof signals.next> =>
          track(
            [{ name: waitName(queue, count++), within: undefined }, 'wait', timeoutMs],
            () => signals.next(),
            ({ value }) => String(value),
          );
        return { [Symbol.asyncIterator]: () => ({ next }) };
      },
      emit: (emission) => {
        if (!this.#isLive(run, worker)) return;
        const { text, step } = emission;
        const execution = executions.get(step ?? '');
        if (step === undefined) run.emissions.push({ ...emission, seen: run.seen.length });
        else if (execution?.outcome === undefined && execution?.attempt === emission.attempt)
          execution.emissions.push(emission);
        delivery.emit(this.program.isStamped ? { text, run: run.number } : { text });
        this.#note(run, worker, `emits "${text}"`);
      },
    };
  }
}
