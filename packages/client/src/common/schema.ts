import { type RrmqError, asSentence, invalidCall } from './error.ts';

/** A validator that implements version 1 of [Standard Schema](https://standardschema.dev), as Zod and Valibot do. */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1;
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined | null }
  | { readonly issues: readonly SchemaIssue[] };

interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined | null;
}

/** The validator's output, or the error that describes an invalid body. */
export type Validated<Body> =
  | { readonly ok: true; readonly body: Body }
  | { readonly ok: false; readonly error: RrmqError };

/** Maximum number of issues in an error, which must fit in a message's failure history. */
const ISSUES_MAX = 5;

/** Validates the message bodies or the results of one topic. */
export interface Validator<Body> {
  /** Whether the schema depends on `jobName`. */
  readonly needsName?: boolean;
  /**
   * Validates a body, which errors refer to as `label`. Returns a promise only if the schema is asynchronous. Throws or
   * rejects if the schema itself does.
   */
  validate(
    body: unknown,
    label?: string,
    jobName?: string,
  ): Validated<Body> | Promise<Validated<Body>>;
}

/** A validator with one schema for all jobs. */
export class BodySchema<Body> implements Validator<Body> {
  readonly #problem: string;
  readonly #schema: StandardSchema<unknown, Body>;

  /** @throws {RrmqError} `invalid-parameter` if `schema` is not a Standard Schema. */
  constructor(
    topic: string,
    schema: StandardSchema<unknown, Body>,
    problem = `The message does not match the schema of topic ${JSON.stringify(topic)}.`,
  ) {
    checkSchema('schema', schema);
    this.#problem = problem;
    this.#schema = schema;
  }

  validate(body: unknown, name = 'body'): Validated<Body> | Promise<Validated<Body>> {
    const result = this.#schema['~standard'].validate(body);
    // The validator's promise can come from another realm, so callers get a new one that works with `instanceof`.
    return 'then' in result
      ? Promise.resolve(result).then((awaited) => this.#describe(awaited, name))
      : this.#describe(result, name);
  }

  #describe(result: SchemaResult<Body>, name: string): Validated<Body> {
    if (!result.issues) return { ok: true, body: result.value };
    const shown = result.issues
      .slice(0, ISSUES_MAX)
      .map(
        ({ path, message }) =>
          `${name}${(path ?? []).map(stepOf).join('')}: ${asSentence(message)}`,
      );
    const hidden = result.issues.length - shown.length;
    if (hidden > 0) shown.push(`Issues not shown: ${hidden}.`);
    return { ok: false, error: invalidCall('invalid-body', [this.#problem, ...shown].join(' ')) };
  }
}

export const isSchema = (value: unknown): boolean =>
  typeof (value as Partial<StandardSchema> | null)?.['~standard']?.validate === 'function';

/** @throws {RrmqError} `invalid-parameter` if the value of `option` is not a Standard Schema. */
export function checkSchema(option: string, value: unknown): void {
  if (isSchema(value)) return;
  const text = `${option} must implement Standard Schema, as the schemas of Zod 3.24, Valibot 1.0 and their later versions do.`;
  throw invalidCall('invalid-parameter', text);
}

function stepOf(segment: NonNullable<SchemaIssue['path']>[number]): string {
  const key = typeof segment === 'object' ? segment.key : segment;
  return typeof key === 'number' ? `[${key}]` : `.${String(key)}`;
}

/** Returns the validator's output, and throws the error of an invalid body. */
export function validBody<Body>(validated: Validated<Body>): Body {
  if (validated.ok) return validated.body;
  throw validated.error;
}
