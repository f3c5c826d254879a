/** A handler as data. `runProgram` executes a program, and `printProgram` shows the equivalent code. */
export interface Program {
  /** Seeds the program's output, and the times of its events. */
  readonly seed: number;
  readonly body: Block;
  /** The probability of a value before and after each call, and at the start and the end of each step function. */
  readonly emitChance: number;
  /** Whether the emitted values differ between runs, as if they had timestamps. */
  readonly isStamped: boolean;
  /** Whether each run takes a resource, which it releases in `finally` or when `job.signal` aborts. */
  readonly holdsResource: boolean;
  /** Whether the handler starts with `job.waitForSignal('stop').then(…)`, which it never awaits. */
  readonly listens: boolean;
}

export type Block = readonly Statement[];

/** A statement that makes a durable call as soon as it is reached. */
export type Durable =
  | Step
  | { readonly kind: 'child'; readonly name: string; readonly fails: boolean }
  | { readonly kind: 'sleep'; readonly name: string }
  | { readonly kind: 'signal'; readonly name: string; readonly arrival: Arrival };

/** `timely` and `too-late` have a timeout. An `early` signal is sent without regard to its wait. */
export type Arrival = 'early' | 'late' | 'timely' | 'too-late';

export interface Step {
  readonly kind: 'step';
  readonly name: string;
  /** The limit of the retry policy, if the step has one. */
  readonly maxFailures: number | undefined;
  /** How many attempts fail before one succeeds. */
  readonly failures: number;
  /** A `quick` function returns at once, and a `hung` one fails by exceeding its timeout. */
  readonly pace: 'slow' | 'quick' | 'hung';
  /** Where the step uses a limiter that all runs of all jobs in its worker share. */
  readonly sharedLimiter: 'around' | 'inside' | undefined;
  /** The statements that the function runs. */
  readonly body: Block;
}

/** The prefix of the names of steps that have a body. */
export const OUTER = 'outer';

export const isOuterStep = (name: string): boolean => name.startsWith(OUTER);

/** `records` changes no step, but replaces `Promise.race` with `job.race`. */
export type Change = 'adds' | 'removes' | 'renames' | 'reorders' | 'records';

type Combinator = 'all' | 'allSettled' | 'race' | 'any';

export type Statement =
  | Durable
  /** Ordinary asynchronous work, and the call that must directly follow it. */
  | { readonly kind: 'io' | 'progress'; readonly name: string; readonly next: Durable | undefined }
  | {
      readonly kind: 'parallel';
      readonly name: string;
      readonly combinator: Combinator;
      /** When a `race` uses `job.race`. */
      readonly records?: 'always' | 'after the deploy' | undefined;
      readonly branches: readonly Block[];
      /** The size of the limiter that `limited` statements in the branches share. */
      readonly limit: number | undefined;
      /** Whether the handler afterwards waits for the remaining branches. */
      readonly joins: boolean;
      /** What the handler does next if the first branch of a `race` or `any` wins, and if another one wins. */
      readonly ifFirst: Block;
      readonly otherwise: Block;
    }
  /** Races `body` against an ordinary timer. */
  | {
      readonly kind: 'timeout';
      readonly name: string;
      readonly body: Block;
      readonly ifLate: Durable;
    }
  /** Starts an async helper, runs `body`, and only then awaits the helper. */
  | { readonly kind: 'helper'; readonly name: string; readonly helper: Block; readonly body: Block }
  /** Loops over a signal queue, with one wait for each arrival. After a timeout, a new loop continues with the queue. */
  | {
      readonly kind: 'queue';
      readonly name: string;
      readonly arrivals: readonly Arrival[];
      readonly body: Block;
    }
  /** The steps that run here before and after a deploy, whose results are ignored, and the call that must follow. */
  | {
      readonly kind: 'change';
      readonly before: readonly Durable[];
      readonly after: readonly Durable[];
      readonly next: Durable | undefined;
    }
  | { readonly kind: 'limited'; readonly body: Block }
  | { readonly kind: 'loop'; readonly times: number; readonly body: Block }
  | {
      readonly kind: 'try';
      readonly name: string;
      readonly body: Block;
      readonly onError: Block | undefined;
      readonly rethrows: boolean;
      readonly cleanup: Block;
    };

export const isConcurrent = (block: Block): boolean =>
  /"kind":"(?:parallel|timeout|helper)"/.test(JSON.stringify(block));

export const hasNativeRace = (block: Block): boolean =>
  /"combinator":"(?:race|any)"(?!,"records":"always")|"kind":"timeout"/.test(JSON.stringify(block));

export const hasRecordedRace = (block: Block): boolean =>
  JSON.stringify(block).includes('"records"');
