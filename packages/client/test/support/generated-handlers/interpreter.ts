/** Executes a program as a handler. */
import { once } from 'node:events';
import { RetryLater } from '@rrmq/client';
import type { Arrival, Block, Durable, Program, Statement, Step } from './program.ts';
import { Random } from './random.ts';

export interface Attempt {
  readonly attempt: number;
  readonly signal: AbortSignal;
  readonly idempotencyKey: string;
}

interface Policy {
  readonly maxFailures: number;
  readonly backoff: Readonly<Record<'initialMs' | 'maxMs' | 'jitter', number>>;
  readonly timeoutMs?: number;
}

/** Where a statement runs. The SDK has to find this out by itself. */
interface Origin {
  /** The innermost step, and its attempt. */
  readonly step: string | undefined;
  readonly attempt: number;
  /** Names the concurrent branch. It is empty for the handler's main sequence. */
  readonly branch: string;
}

export interface Emission extends Origin {
  readonly text: string;
}

/** A durable call, and the step function that makes it. */
export interface Call {
  readonly name: string;
  readonly within: string | undefined;
}

/** The durable calls, as a program makes them. */
export interface Job {
  step(call: Call, work: (attempt?: Attempt) => Promise<string>, policy?: Policy): Promise<unknown>;
  call(call: Call, fails: boolean): Promise<unknown>;
  sleep(call: Call): Promise<unknown>;
  waitForSignal(call: Call, arrival: Arrival): Promise<unknown>;
  race(name: string, branches: readonly Promise<string>[]): Promise<string>;
  progress(name: string): Promise<unknown>;
  /** Starts a loop over a queue. `arrivals` describes all waits on that queue, of which `done` have ended. */
  signals(queue: string, arrivals: readonly Arrival[], done: number): AsyncIterable<unknown>;
  emit(emission: Emission): void;
}

/** Everything else that a program touches. */
export interface World {
  /** Whether the run has the code that a deploy has changed. */
  readonly isDeployed: boolean;
  /** Returns whether the cause of all failures has been repaired. */
  isRepaired(): boolean;
  /** Reports a value that the handler has received, or a decision that it has made. */
  observe(name: string, value: string): void;
  /** Resolves when the work of a step function ends. */
  work(name: string, isQuick: boolean): Promise<void>;
  /** Resolves when ordinary I/O ends. */
  io(name: string): Promise<void>;
  /** Starts an ordinary timer. `ifLate` names the call that follows if the timer wins its race. */
  timer(name: string, ifLate: string): Promise<void>;
  /** Runs a task with a permit of the worker's shared limiter. */
  share<Result>(task: () => Promise<Result>): Promise<Result>;
  /** Returns the duration of a backoff. */
  durationOf(name: string): number;
}

export type Limiter = <Result>(task: () => Promise<Result>) => Promise<Result>;

interface Scope extends Origin {
  /** Makes the names in a loop unique. */
  readonly suffix: string;
  readonly limiter: Limiter | undefined;
}

/** The timeout of a `hung` step. */
const HANG_MS = 200;

/** The text of the values that are not unique. */
export const COMMON_TEXT = '...';

const TOP: Scope = { suffix: '', limiter: undefined, step: undefined, attempt: 1, branch: '' };

const fork = (scope: Scope, name: string): Scope => ({ ...scope, branch: name + scope.suffix });

export const waitName = (queue: string, done: number): string => `${queue}#${done + 1}`;
const attemptName = (step: string, attempt: number): string => `${step}#${attempt}`;
export const backoffName = (step: string, attempt: number): string => `${step}#${attempt}-backoff`;

/** Describes what a handler may rely on in an error. */
export function describeError(error: unknown): string {
  const { name, message, code } = error as Error & { readonly code?: string };
  return name === 'WorkError' ? `${name} ${code} ${message}` : name;
}

/** Runs a program, and returns the values of its top-level statements. */
export async function runProgram(program: Program, job: Job, world: World): Promise<string> {
  const interpreter = new Interpreter(program, job, world);
  const values = ['start'];
  for (const statement of program.body)
    values.push(await interpreter.block([statement], values.at(-1) ?? '', TOP));
  return values.join(' ');
}

/** Returns a function that works like `p-limit`. */
export function createLimiter(size: number): Limiter {
  const waiting: (() => void)[] = [];
  let free = size;
  return async (task) => {
    if (free > 0) free--;
    else await new Promise<void>((resolve) => void waiting.push(resolve));
    try {
      return await task();
    } finally {
      const next = waiting.shift();
      if (next === undefined) free++;
      else next();
    }
  };
}

/** Each statement takes the value of the previous one as its input, so that a wrong value also changes the job's result. */
class Interpreter {
  readonly #program: Program;
  readonly #job: Job;
  readonly #world: World;

  constructor(program: Program, job: Job, world: World) {
    this.#program = program;
    this.#job = job;
    this.#world = world;
  }

  async block(block: Block, input: string, scope: Scope): Promise<string> {
    let value = input;
    for (const statement of block) value = await this.#statement(statement, value, scope);
    return value;
  }

  async #statement(statement: Statement, input: string, scope: Scope): Promise<string> {
    switch (statement.kind) {
      case 'io':
      case 'progress': {
        const name = statement.name + scope.suffix;
        await (statement.kind === 'io' ? this.#world.io(name) : this.#job.progress(name));
        this.#world.observe(name, 'done');
        this.#emit(`after ${name}`, scope);
        return statement.next === undefined ? input : this.#statement(statement.next, input, scope);
      }
      case 'parallel':
        return this.#parallel(statement, input, scope);
      case 'timeout':
        return this.#timeout(statement, input, scope);
      case 'helper': {
        const helper = this.block(statement.helper, input, fork(scope, statement.name));
        helper.catch(() => undefined);
        return `${await this.block(statement.body, input, scope)}+${await helper}`;
      }
      case 'change':
        await this.block(this.#world.isDeployed ? statement.after : statement.before, input, scope);
        return statement.next === undefined ? input : this.#statement(statement.next, input, scope);
      case 'limited': {
        const task = (): Promise<string> => this.block(statement.body, input, scope);
        return scope.limiter === undefined ? task() : scope.limiter(task);
      }
      case 'loop': {
        let value = input;
        for (let i = 0; i < statement.times; i++)
          value = await this.block(statement.body, value, {
            ...scope,
            suffix: `${scope.suffix}.${i}`,
          });
        return value;
      }
      case 'try':
        return this.#try(statement, input, scope);
      case 'queue':
        return this.#queue(statement, input, scope);
      default: {
        const name = statement.name + scope.suffix;
        this.#emit(`before ${name}`, scope);
        return this.#observe(name, this.#durable(statement, scope), scope);
      }
    }
  }

  #emit(place: string, { step, attempt, branch }: Origin): void {
    const text = step === undefined ? place : `${place} in ${attemptName(step, attempt)}`;
    const random = new Random('emit', this.#program.seed, text);
    if (random.chance(this.#program.emitChance))
      this.#job.emit({ text: random.chance(0.15) ? COMMON_TEXT : text, step, attempt, branch });
  }

  async #queue(
    { name, arrivals, body }: Extract<Statement, { kind: 'queue' }>,
    input: string,
    scope: Scope,
  ): Promise<string> {
    const queue = name + scope.suffix;
    let value = input;
    let done = 0;
    const receive = (payload: string): string => {
      const wait = waitName(queue, done++);
      this.#world.observe(wait, payload);
      this.#emit(`after ${wait}`, scope);
      return payload;
    };
    const loop = async (): Promise<string> => {
      for await (const payload of this.#job.signals(queue, arrivals, done)) {
        const inner = { ...scope, suffix: `${scope.suffix}.${done}` };
        const result = await this.block(body, receive(String(payload)), inner);
        // A wait that times out needs a loop with another timeout.
        if (done === arrivals.length || arrivals[done] === 'too-late') return result;
      }
      return receive('timed out');
    };
    while (done < arrivals.length) value = await loop();
    return value;
  }

  async #observe(name: string, promise: Promise<unknown>, scope: Scope): Promise<string> {
    try {
      const value = String(await promise);
      this.#world.observe(name, value);
      return value;
    } catch (error) {
      this.#world.observe(name, `threw ${describeError(error)}`);
      throw error;
    } finally {
      this.#emit(`after ${name}`, scope);
    }
  }

  #durable(statement: Durable, scope: Scope): Promise<unknown> {
    const call = { name: statement.name + scope.suffix, within: scope.step };
    switch (statement.kind) {
      case 'step':
        return statement.sharedLimiter === 'around'
          ? this.#world.share(() => this.#step(statement, call, scope))
          : this.#step(statement, call, scope);
      case 'child':
        return this.#job.call(call, statement.fails);
      case 'sleep':
        return this.#job.sleep(call);
      case 'signal':
        return this.#job.waitForSignal(call, statement.arrival);
    }
  }

  #step(step: Step, call: Call, scope: Scope): Promise<unknown> {
    const world = this.#world;
    const { maxFailures, failures } = step;
    const { name } = call;
    const hangs = step.pace === 'hung';
    const work = async (context?: Attempt): Promise<string> => {
      const attempt = context?.attempt ?? 1;
      const fails = attempt <= failures && !world.isRepaired();
      const inside = { ...scope, step: name, attempt };
      this.#emit('start', inside);
      if (hangs) {
        if (fails && context?.signal.aborted === false) {
          await once(context.signal, 'abort');
          // The function outlives its attempt, whose output and result must then be ignored.
          await world.work(attemptName(name, attempt), false);
        }
        this.#emit('end', inside);
        return `${name}-result`;
      }
      const task = (): Promise<void> =>
        world.work(attemptName(name, attempt), step.pace === 'quick');
      const inner = await this.block(step.body, '', inside).finally(() =>
        step.sharedLimiter === 'inside' ? world.share(task) : task(),
      );
      this.#emit('end', inside);
      if (!fails) return `${name}-result${inner && `(${inner})`}`;
      // A policy can express only the first of two arbitrary delays.
      if (attempt === 2 && maxFailures === 3)
        throw new RetryLater(world.durationOf(backoffName(name, attempt)));
      throw Object.assign(new Error(`Attempt ${attempt} failed.`), {
        name: 'WorkError',
        code: name,
      });
    };
    if (maxFailures === undefined) return this.#job.step(call, work);
    const initialMs = world.durationOf(backoffName(name, 1));
    const backoff = { initialMs, maxMs: initialMs, jitter: 0 };
    return this.#job.step(call, work, {
      maxFailures,
      backoff,
      ...(hangs && { timeoutMs: HANG_MS }),
    });
  }

  async #parallel(
    statement: Extract<Statement, { kind: 'parallel' }>,
    input: string,
    scope: Scope,
  ): Promise<string> {
    const { combinator, records, limit } = statement;
    const isRecorded = records === 'always' || (records !== undefined && this.#world.isDeployed);
    const inner = limit === undefined ? scope : { ...scope, limiter: createLimiter(limit) };
    const branches = statement.branches.map(async (branch, index) => {
      const forked = fork(inner, `${statement.name}/${index}`);
      return `${index}:${await this.block(branch, input, forked)}`;
    });
    const combine = {
      all: () => Promise.all(branches),
      race: () =>
        isRecorded
          ? this.#job.race(statement.name + scope.suffix, branches)
          : Promise.race(branches),
      any: () => Promise.any(branches),
      allSettled: async () =>
        (await Promise.allSettled(branches)).map((each) =>
          each.status === 'fulfilled' ? each.value : describeError(each.reason),
        ),
    }[combinator];
    const value = await this.#observe(statement.name + scope.suffix, combine(), scope).finally(() =>
      statement.joins ? Promise.allSettled(branches) : undefined,
    );
    const next = value.startsWith('0:') ? statement.ifFirst : statement.otherwise;
    return this.block(next, `[${value}]`, scope);
  }

  async #timeout(
    statement: Extract<Statement, { kind: 'timeout' }>,
    input: string,
    scope: Scope,
  ): Promise<string> {
    const name = statement.name + scope.suffix;
    const timer = this.#world.timer(name, statement.ifLate.name + scope.suffix);
    const race = Promise.race([
      timer.then(() => 'late'),
      this.block(statement.body, input, fork(scope, statement.name)).then((value) => `[${value}]`),
    ]);
    const value = await this.#observe(name, race, scope);
    return value === 'late' ? this.#statement(statement.ifLate, value, scope) : value;
  }

  async #try(
    statement: Extract<Statement, { kind: 'try' }>,
    input: string,
    scope: Scope,
  ): Promise<string> {
    try {
      return await this.block(statement.body, input, scope);
    } catch (error) {
      if (statement.onError === undefined) throw error;
      this.#world.observe(statement.name + scope.suffix, `caught ${describeError(error)}`);
      const value = await this.block(statement.onError, describeError(error), scope);
      if (statement.rethrows) throw error;
      return value;
    } finally {
      await this.block(statement.cleanup, 'cleanup', scope);
    }
  }
}
