import type { Context } from './context.ts';
import type { ServiceErrors } from './errors.ts';
import { type Fields, type Shape, type Values, structure } from './protocol/shapes.ts';

/** An action, which both protocols share. Create one with `action` or `actionWithoutResult`. */
export interface Action {
  readonly input: Shape<unknown>;
  /** The shape of the result, or `undefined` if an XML response has no result element. */
  readonly output: Shape<unknown> | undefined;
  /** Which responses are stored for the AWS SDKs' retries. See `once` and `createsOnce`. */
  readonly remembers?: 'every-call' | 'effects';
  run(input: unknown, context: Context): Promise<unknown>;
}

/** SQS or SNS. */
export interface Service {
  /** The `Version` parameter of Query requests. */
  readonly version: string;
  /** The XML namespace of responses. */
  readonly namespace: string;
  readonly errors: ServiceErrors;
  readonly actions: Readonly<Record<string, Action>>;
}

/** Defines an action. `run` reports an error by throwing an `AwsError`. */
export function action<const Input extends Fields, const Output extends Fields>(definition: {
  readonly input: Input;
  readonly output: Output;
  readonly run: (input: Values<Input>, context: Context) => Promise<NoInfer<Values<Output>>>;
}): Action {
  const { input, output, run } = definition;
  return { input: structure(input), output: structure(output), run };
}

/** Defines an action whose response contains only a request ID. */
export function actionWithoutResult<const Input extends Fields>(definition: {
  readonly input: Input;
  readonly run: (input: Values<Input>, context: Context) => Promise<void>;
}): Action {
  return { input: structure(definition.input), output: undefined, run: definition.run };
}

/** Marks an action that deletes or replaces something, so that the AWS SDKs' retries of one call take effect only once. */
export const once = (plain: Action): Action => ({ ...plain, remembers: 'every-call' });

/**
 * Works like `once` for an action that creates something. Frameworks call such actions all the time,
 * so a call that finds nothing to create is not stored, and costs no log entry.
 */
export const createsOnce = (plain: Action): Action => ({ ...plain, remembers: 'effects' });
