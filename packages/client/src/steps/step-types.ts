import type { JobStatusBody, JobStepBody } from '@rrmq/contract/internal';
import type { StandardSchema } from '../common/schema.ts';
import type { TopicDefinition } from '../common/topic-definition.ts';
import type { RawJson } from '../messages/json-value.ts';

/**
 * The type of a value after it has been recorded. Dates, maps, sets and bytes are restored, but an
 * instance of another class loses its methods. An HTTP response or a blob cannot be recorded.
 */
export type Recorded<Value> = unknown extends Value
  ? Value
  : Value extends RawJson | { arrayBuffer(): unknown }
    ? unknown
    : Value extends ArrayBufferView | ArrayBuffer
      ? Value
      : Value extends Date
        ? Date
        : Value extends { toJSON(): infer Json }
          ? Recorded<Json>
          : Value extends ReadonlyMap<infer Key, infer Item>
            ? Map<RecordedMember<Key>, RecordedMember<Item>>
            : Value extends ReadonlySet<infer Item>
              ? Set<RecordedMember<Item>>
              : Value extends bigint
                ? bigint | number
                : Value extends string | number | boolean
                  ? Value
                  : Value extends readonly unknown[]
                    ? { [Index in keyof Value]: RecordedItem<Value[Index]> }
                    : Value extends object
                      ? {
                          [
                            Name in keyof Value as Value[Name] extends (...args: never[]) => unknown
                              ? unknown extends Value[Name]
                                ? Name
                                : never
                              : Name
                          ]: Recorded<Value[Name]>;
                        }
                      : Value;

/** A map or a set keeps even a small `bigint`. */
type RecordedMember<Item> = Item extends bigint ? Item : Recorded<Item>;

/** JSON stores `undefined` in an array as `null`. */
type RecordedItem<Item> = Item extends void ? null : Recorded<Item>;

/** The type of the results of a topic's jobs. */
export type ResultOf<Target> = Target extends { waitFor(id: string): Promise<infer Result> }
  ? Result
  : Target extends TopicDefinition<unknown, infer Result, unknown>
    ? Result
    : unknown;

export interface WaitForSignalOptions<Payload = unknown> {
  /** How long to wait, in milliseconds (at most one year). A wait then returns `undefined`, and a loop ends. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** A Standard Schema validator for the payload. An invalid signal is shown on the job, which keeps waiting. */
  readonly schema?: StandardSchema<unknown, Payload> | undefined;
  /** What the job asks for, in at most 16 KiB of JSON. Reads of the job show it. A resumed handler does not change it. */
  readonly description?: string | object | undefined;
}

/**
 * The retries and the timeout of a step. A policy that sets neither `maxFailures` nor `backoff` takes
 * both from the consumer's `stepPolicy`, or else from the job. The defaults below apply if it sets
 * only some of them. Each failed attempt goes to `onError`.
 */
export interface StepPolicy {
  /** Number of failed attempts after which the error is final (1 to 1,000), or `null` for no limit. Default: 3. */
  readonly maxFailures?: number | null | undefined;
  /** The delay between attempts, which doubles after each failure. A long delay suspends the job. */
  readonly backoff?:
    | {
        /** Delay after the first failure, in milliseconds. Default: 1,000. */
        readonly initialMs?: number | undefined;
        /** Longest delay, in milliseconds. Default: 60,000, or one year if `initialMs` is at least 60,000. */
        readonly maxMs?: number | undefined;
        /** Largest fraction by which a delay is randomly shortened (0 to 1). Default: 0. */
        readonly jitter?: number | undefined;
      }
    | undefined;
  /**
   * Returns whether an error, including a `TimeoutError`, is worth retrying. Any other error is final at once. Without
   * `maxFailures`, the step gets at least 4 attempts. A `RetryLater` is always retried, and if the attempts run out, the
   * handler gets its `cause`. If this function throws, its error goes to `onError`, and the step is retried.
   */
  readonly retryOn?: ((error: unknown) => boolean) | undefined;
  /** Time limit for one attempt, in milliseconds. The attempt then fails with a `TimeoutError`. Default: no limit. */
  readonly timeoutMs?: number | undefined;
}

/** The argument of a step function that has a retry policy. */
export interface StepContext {
  /** Aborted when this attempt times out, or when `job.signal` is aborted. */
  readonly signal: AbortSignal;
  /** Attempt number of this step, starting at 1. */
  readonly attempt: number;
  /** Works like `job.emit`, but belongs to this attempt even in a callback of a limiter or a shared connection. */
  readonly emit: (value: unknown) => void;
  /**
   * Identifies this step of this job for another service. It changes only when a redrive with `fromStep` forgets the step.
   * The key is ASCII text of about 25 characters, plus the URL-encoded step name.
   */
  readonly idempotencyKey: string;
}

/** A durable step of a job. */
export type JobStep = JobStepBody;

/** The state, progress and steps of a watched job. */
export interface JobStatus<Result = unknown> extends Omit<JobStatusBody, 'result' | 'resultTypes'> {
  readonly result?: Result;
}
