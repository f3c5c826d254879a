/** Executes a program as a handler. The oracle and the SDK run this same code, with different `job` objects. */
import { once } from 'node:events';
import { RetryLater } from '@rrmq/client';
import type { Arrival, Block, Durable, Program, Statement, Step } from './program.ts';

export interface Attempt {
  readonly attempt: number;
  readonly signal: AbortSignal;
}

export interface Policy {
  readonly maxFailures: number;
  readonly backoff: Readonly<Record<'initialMs' | 'maxMs' | 'jitter', number>>;
  readonly timeoutMs?: number;
}

export interface ChildBody {
  readonly name: string;
  readonly input: string;
  readonly fails: boolean;
}

/** The durable calls, as a program makes them. */
export interface Job {
  step(
    name: string,
    work: (attempt?: Attempt) => Promise<string>,
    policy?: Policy,
  ): Promise<unknown>;
  call(body: ChildBody): Promise<unknown>;
  sleep(name: string): Promise<unknown>;
  waitForSignal(name: string, arrival: Arrival): Promise<unknown>;
  progress(name: string): Promise<unknown>;
}

/** Everything else that a program touches. */
export interface World {
  /** Reports a value that the handler has received, or a decision that it has made. */
  observe(name: string, value: string): void;
  /** Reports that an attempt of a step function has started. */
  perform(name: string, input: string): void;
  /** Resolves when the work of a step function ends. */
  work(name: string, isQuick: boolean): Promise<void>;
  /** Resolves when ordinary I/O ends. */
  io(name: string): Promise<void>;
  /** Starts an ordinary timer. */
  timer(name: string): { readonly fired: Promise<void>; clear(): void };
  /** Returns whether a `hung` step gets a timeout. */
  mayHang(name: string): boolean;
  /** Returns the duration of a backoff. */
  durationOf(name: string): number;
}

type Limiter = (task: () => Promise<string>) => Promise<string>;

interface Scope {
  /** Makes the names in a loop unique. */
  readonly suffix: string;
  readonly limiter: Limiter | undefined;
}

/** The timeout of a `hung` step. This is real time. */
const HANG_MS = 2;

export const attemptName = (step: string, attempt: number): string => `${step}#${attempt}`;
export const backoffName = (step: string, attempt: number): string => `${step}#${attempt}-backoff`;

/** Describes what a handler may rely on in an error. */
export function describeError(error: unknown): string {
  const { name, message, code } = error as Error & { readonly code?: string };
  return name === 'WorkError' ? `${name} ${code} ${message}` : name;
}

/** Runs a program, and returns the values of its top-level statements. */
export async function runProgram({ body }: Program, job: Job, world: World): Promise<string> {
  const interpreter = new Interpreter(job, world);
  const values = ['start'];
  for (const statement of body)
    values.push(
      await interpreter.block([statement], values.at(-1) ?? '', { suffix: '', limiter: undefined }),
    );
  return values.join(' ');
}

/** Returns a function that works like `p-limit`. */
function createLimiter(size: number): Limiter {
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

/** Each statement takes the value of the previous one as its input, so that a wrong value also changes later effects. */
class Interpreter {
  readonly #job: Job;
  readonly #world: World;

  constructor(job: Job, world: World) {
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
        return statement.next === undefined ? input : this.#statement(statement.next, input, scope);
      }
      case 'parallel':
        return this.#parallel(statement, input, scope);
      case 'timeout':
        return this.#timeout(statement, input, scope);
      case 'helper': {
        const helper = this.block(statement.helper, input, scope);
        helper.catch(() => undefined);
        return `${await this.block(statement.body, input, scope)}+${await helper}`;
      }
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
      default:
        return this.#observe(statement.name + scope.suffix, this.#durable(statement, input, scope));
    }
  }

  async #observe(name: string, promise: Promise<unknown>): Promise<string> {
    try {
      const value = String(await promise);
      this.#world.observe(name, value);
      return value;
    } catch (error) {
      this.#world.observe(name, `threw ${describeError(error)}`);
      throw error;
    }
  }

  #durable(statement: Durable, input: string, scope: Scope): Promise<unknown> {
    const name = statement.name + scope.suffix;
    switch (statement.kind) {
      case 'step':
        return this.#step(statement, input, scope);
      case 'child':
        return this.#job.call({ name, input, fails: statement.fails });
      case 'sleep':
        return this.#job.sleep(name);
      case 'signal':
        return this.#job.waitForSignal(name, statement.arrival);
    }
  }

  #step(step: Step, input: string, scope: Scope): Promise<unknown> {
    const world = this.#world;
    const { maxFailures, failures } = step;
    const name = step.name + scope.suffix;
    const hangs = step.pace === 'hung' && world.mayHang(name);
    const work = async (context?: Attempt): Promise<string> => {
      const attempt = context?.attempt ?? 1;
      const fails = attempt <= failures;
      world.perform(attemptName(name, attempt), input);
      if (hangs) {
        if (fails && context !== undefined) await once(context.signal, 'abort');
        return `${name}-result`;
      }
      const inner = await this.block(step.body, '', scope).finally(() =>
        world.work(attemptName(name, attempt), step.pace === 'quick'),
      );
      if (!fails) return `${name}-result${inner && `(${inner})`}`;
      // A policy can express only the first of two arbitrary delays.
      if (attempt === 2 && maxFailures === 3)
        throw new RetryLater(world.durationOf(backoffName(name, attempt)));
      throw Object.assign(new Error(`Attempt ${attempt} failed.`), {
        name: 'WorkError',
        code: name,
      });
    };
    if (maxFailures === undefined) return this.#job.step(name, work);
    const initialMs = world.durationOf(backoffName(name, 1));
    const backoff = { initialMs, maxMs: initialMs, jitter: 0 };
    return this.#job.step(name, work, {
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
    const { combinator, limit } = statement;
    const inner = limit === undefined ? scope : { ...scope, limiter: createLimiter(limit) };
    const branches = statement.branches.map(
      async (branch, index) => `${index}:${await this.block(branch, input, inner)}`,
    );
    const combine = {
      all: () => Promise.all(branches),
      race: () => Promise.race(branches),
      any: () => Promise.any(branches),
      allSettled: async () =>
        (await Promise.allSettled(branches)).map((each) =>
          each.status === 'fulfilled' ? each.value : describeError(each.reason),
        ),
    }[combinator];
    const value = await this.#observe(statement.name + scope.suffix, combine()).finally(() =>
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
    const timer = this.#world.timer(name);
    const race = Promise.race([
      timer.fired.then(() => 'late'),
      this.block(statement.body, input, scope).then((value) => `[${value}]`),
    ]);
    const value = await this.#observe(name, race).finally(() => timer.clear());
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
