/** Describes and validates the jobs of a topic by name. */
import { invalidCall } from './error.ts';
import { checkOptions } from './option-check.ts';
import { OPTIONS } from './option-names.ts';
import {
  BodySchema,
  type StandardSchema,
  type Validator,
  checkSchema,
  isSchema,
} from './schema.ts';

/** The body and the result of the jobs that have one name. */
export interface JobDefinition<Body = unknown, Result = unknown, Input = Body> {
  /** A Standard Schema validator for bodies. */
  readonly schema?: StandardSchema<Input, Body> | undefined;
  /** A Standard Schema validator for results. It must accept its own output after conversion to JSON. */
  readonly result?: StandardSchema<unknown, Result> | undefined;
}

export type JobDefinitions = Readonly<Record<string, JobDefinition>>;

/** The types of a job. Each is `unknown` unless the definition states it. */
export type JobTypes<Job> =
  Job extends JobDefinition<infer Body, infer Result, infer Input>
    ? { body: Body; result: Result; input: Input }
    : never;

/** States the types of a named job without validating them, as in `jobs: { reset: defineJob<Body, Result>() }`. */
export const defineJob = <Body = unknown, Result = unknown>(): JobDefinition<Body, Result> => ({});

export function describeUnknownName(
  topic: string,
  name: string | undefined,
  known: readonly string[],
): string {
  const problem = name === undefined ? 'no name' : `the unknown name ${JSON.stringify(name)}`;
  const names = known.map((each) => JSON.stringify(each)).join(', ');
  return `The job has ${problem}. The known names for topic ${JSON.stringify(topic)} are ${names}.`;
}

/** @throws {RrmqError} `invalid-parameter` unless `jobs` has a definition for each name. */
export function checkJobs(jobs: JobDefinitions): void {
  for (const [name, job] of Object.entries(jobs)) {
    if (isSchema(job))
      throw invalidCall('invalid-parameter', `Pass the schema as jobs: { ${name}: { schema } }.`);
    checkOptions(`jobs.${name}`, job, OPTIONS.defineJob);
    for (const part of ['schema', 'result'] as const)
      if (job[part] !== undefined) checkSchema(`jobs.${name}.${part}`, job[part]);
  }
}

/**
 * Returns a validator that selects the schema by the job's name. It throws for a body with an unknown name, which refuses
 * a publish and retries a received job. It accepts a result whose name the caller does not know.
 */
export function validateByName(
  topic: string,
  jobs: JobDefinitions,
  part: keyof JobDefinition,
): Validator<unknown> {
  const schemas = new Map<string | undefined, Validator<unknown> | undefined>(
    Object.entries(jobs).map(([name, { [part]: schema }]) => [
      name,
      schema && new BodySchema(topic, schema),
    ]),
  );
  return {
    needsName: true,
    validate(body, label, jobName) {
      if (part === 'schema' && !schemas.has(jobName))
        throw invalidCall('invalid-body', describeUnknownName(topic, jobName, Object.keys(jobs)));
      return schemas.get(jobName)?.validate(body, label) ?? { ok: true, body };
    },
  };
}
