/**
 * The notation for handlers. `client/test/e2e/clients/rules-worker.ts` and `python/tests/rules_worker.py` interpret it
 * with the public API of their SDK. Durations are in milliseconds, and topics have their names from the scenario.
 */

/** An instruction, or a sequence whose value is that of its last program. */
export type Program = Instruction | Program[];

/** A side effect, which the worker reports to the test when it starts. Its value is that of `do`, or else its name. */
export interface Work {
  /** How many runs throw `error`. The count includes the runs on earlier workers. */
  readonly fails?: number | 'always';
  /** Default: an `Outage`. */
  readonly error?: ErrorSpec;
  readonly do?: Program;
}

export interface ErrorSpec {
  /** `Outage` is an ordinary error class of the application, and `CardDeclined` extends `Reject`. */
  readonly name: 'Outage' | 'CardDeclined' | 'Reject' | 'RetryLater' | 'Snooze';
  readonly code?: string;
  readonly delayMs?: number;
  /** The scope of a `Snooze`. */
  readonly scope?: 'key' | 'topic';
  /** `caught` is the error of the enclosing `catch`. */
  readonly cause?: ErrorSpec | 'caught';
  /** Adds a second line of this many `x` to the message. */
  readonly padding?: number;
  /** An earlier error, whose cleanup throws this one. JavaScript wraps both in a `SuppressedError`. */
  readonly during?: ErrorSpec;
}

export interface Policy {
  readonly maxFailures?: number;
  readonly backoff?: { readonly initialMs?: number; readonly maxMs?: number };
  /** The codes or names of the errors to retry. A `broken` predicate throws. */
  readonly retryOn?: readonly string[] | 'broken';
  readonly timeoutMs?: number;
}

interface ChildOptions {
  readonly topic?: string;
  readonly key?: string;
  readonly priority?: number;
  readonly attributes?: Record<string, string>;
  readonly cost?: Record<string, number>;
  /** Sets the option `inherit`. */
  readonly inherits?: true;
}

/** The durable calls. A step function and a child job each run an effect that has the name of the call. */
type DurableCall =
  /** With `context`, which needs a `policy`, the function uses its argument. */
  | ({ readonly step: string; readonly policy?: Policy; readonly context?: true } & Work)
  /** The default topic is `child`. With `count`, that many children run in parallel and return their index. */
  | ({ readonly call: string; readonly count?: number } & ChildOptions & Work)
  /**
   * Makes one `job.callMany`. A child runs its program in `others`, or else an effect that returns its index or the value
   * of `do`. With `settle`, the list has `JobFailed` in the place of each failure.
   */
  | ({
      readonly callMany: string;
      readonly count: number;
      /** Replaces the indexes, in the bodies and as the keys of `others`. */
      readonly values?: number[];
      /** Adds a field to each body that its child ignores, like a timestamp. */
      readonly stamp?: string;
      /** Sets the option `identity` to the body without its `stamp`. */
      readonly identifies?: true;
      /** Gives each child its own cost, which is its index or value in this unit. */
      readonly costUnit?: string;
      readonly settle?: true;
      readonly do?: Program;
      readonly others?: Record<number, Program>;
    } & ChildOptions)
  | { readonly sleep: string; readonly ms: number }
  /** Returns the payload or `timeout`. With `schema`, only a number is valid. */
  | {
      readonly signal: string;
      readonly timeoutMs?: number;
      readonly schema?: 'number';
      readonly description?: string | object;
    }
  /**
   * Loops over `job.signals`, runs `do` for each payload, and returns the list of payloads. It leaves the loop after `max`
   * of them. In `do`, every `$` in a string is replaced by the payload, as in `{ "step": "answer-$" }`.
   */
  | {
      readonly signals: string;
      readonly description?: string | object;
      readonly timeoutMs?: number;
      readonly schema?: 'number';
      readonly max?: number;
      readonly do?: Program;
    };

type ControlFlow =
  | { readonly all: Program[] }
  /** Only asyncio can cancel the losers. */
  | { readonly race: Program[]; readonly cancelsLosers?: true }
  /** Calls `job.race`, and returns its key and value, as in `approved=yes`. */
  | {
      readonly decide: string;
      readonly among: Record<string, Program>;
      readonly cancelLosers?: true;
    }
  /** Starts a branch without waiting for it. `join` waits for its value. With `unguarded`, nothing catches its error. */
  | { readonly fork: string; readonly do: Program; readonly unguarded?: true }
  | { readonly join: string }
  | { readonly try: Program; readonly catch?: Program; readonly finally?: Program }
  | { readonly throw: ErrorSpec | 'caught' }
  | { readonly if: Program; readonly is: unknown; readonly do: Program; readonly else?: Program }
  /** Holds the only permit of a limiter that all jobs of the worker share. */
  | { readonly limit: Program }
  /** Runs a program in the async context of the worker's first `inherit`, like a task that a queue starts when another ends. */
  | { readonly inherit: Program }
  /**
   * Sets a variable of the async context for `do`, or else for the rest of the calling code. The variable is `startup` when
   * a worker starts, and `operator` when the test resumes it.
   */
  | { readonly customer: string; readonly do?: Program }
  /** Holds a resource during `do`, and reports its name as an effect when the run releases it, in `finally` or on an abort. */
  | { readonly hold: string; readonly do: Program };

type OrdinaryCode =
  | ({ readonly effect: string } & Work)
  /** Reports a value as an effect, and returns it. */
  | { readonly note: Program }
  /** Waits, like slow I/O, until the test opens the gate. */
  | { readonly gate: string }
  | { readonly delay: number }
  /** Blocks the handler's thread for this long while its next durable call is being recorded. */
  | { readonly block: number }
  /** Waits until the SDK tells the handler or the step function to stop. */
  | { readonly untilAborted: true }
  /** Ends the worker's process, which the test restarts. */
  | { readonly crash: true }
  /** Registers OpenTelemetry for the whole process, with one method that always throws. Its first call is an effect. */
  | { readonly breakTracing: 'extract' | 'inject' | 'onStart' | 'onEnd' }
  | { readonly progress: unknown }
  | { readonly reportCost: Record<string, number> }
  /** Calls `job.ack()`, which the handler must follow with its return. */
  | { readonly ack: true }
  /** Emits a string, or the value of a program. */
  | { readonly emit: string | Program }
  /** Emits a string with the `emit` of the enclosing step's context. */
  | { readonly stepEmit: string }
  /** Changes the stored job. */
  | { readonly update: { readonly body?: Program; readonly priority?: number } }
  /** In a middleware, runs the rest of the chain and returns its result. */
  | { readonly next: true }
  /** Both publish a job that runs the program to the topic `child`. */
  | { readonly followUp: Program; readonly dedupId?: string }
  | { readonly publishAndWait: Program };

type Value =
  | { readonly value: unknown }
  /** Returns how often an effect has run. */
  | { readonly runs: string }
  /** Calls `job.guard`, and returns whether the job makes the call of this name. */
  | { readonly guard: string; readonly before?: string | string[]; readonly removed?: true }
  /** `error` describes the caught error and its causes, as in `Outage:E_OUTER < Outage:E_INNER`. `result` is for `onCompleted`. */
  | { readonly read: 'attempt' | 'stepAttempt' | 'isLastAttempt' | 'error' | 'result' | 'usage' }
  | { readonly read: 'customer' }
  /** Returns the key of the enclosing step's context, with a number in place of the job's ID and time, as in `job1:0:charge`. */
  | { readonly read: 'idempotencyKey' }
  /** A field of the job, or of the dead job in `onDead`. It must have the same name in all SDKs. */
  | {
      readonly field:
        | 'name'
        | 'body'
        | 'key'
        | 'priority'
        | 'attributes'
        | 'crashes'
        | 'redrives'
        | 'death';
    }
  /** Returns whether the reason of the dead job in `onDead` contains this text. */
  | { readonly reasonHas: string }
  /** Returns the message of the failure of the dead job in `onDead`, or of a caught `JobFailed`. */
  | { readonly messageOf: 'dead' | 'caught' }
  /** Appends an item to the list that the program returns, in place. */
  | { readonly append: unknown; readonly to: Program }
  /** Returns a string of this many `x`. */
  | { readonly text: number }
  | { readonly lengthOf: Program }
  /** Returns whether a value equals what `make` returns for this name, with the same types. */
  | { readonly compare: Program; readonly with: string }
  /** Returns a value that JSON cannot express, such as `a generator`. */
  | { readonly make: string };

export type Instruction = DurableCall | ControlFlow | OrdinaryCode | Value;
