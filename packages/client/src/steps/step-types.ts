import type { JobStatusBody, JobStepBody } from '@rrmq/contract';
import type { RawJson } from '../messages/json-value.ts';
import type { StandardSchema } from '../common/schema.ts';
import type { TopicDefinition } from '../common/topic-definition.ts';

/** The type of a value after it has been stored as JSON. For example, a `Date` becomes a string. */
export type Recorded<Value> = unknown extends Value
  ? Value
  : Value extends RawJson
    ? unknown
    : Value extends { toJSON(): infer Json }
      ? Json
      : Value extends string | number | boolean
        ? Value
        : Value extends readonly unknown[]
          ? { [Index in keyof Value]: Recorded<Value[Index]> }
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

/** The type of the results of a topic's jobs. */
export type ResultOf<Target> = Target extends { waitFor(id: string): Promise<infer Result> }
  ? Result
  : Target extends TopicDefinition<unknown, infer Result, unknown>
    ? Result
    : unknown;

export interface WaitForSignalOptions<Payload = unknown> {
  /** How long to wait, in milliseconds (at most one year). The wait then returns `undefined`. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** A Standard Schema validator for the payload. An invalid payload throws `Reject`. */
  readonly schema?: StandardSchema<unknown, Payload> | undefined;
}

/** A durable step of a job. */
export type JobStep = JobStepBody;

/** The state, progress and steps of a watched job. */
export interface JobStatus<Result = unknown> extends Omit<JobStatusBody, 'result'> {
  readonly result?: Result;
}
