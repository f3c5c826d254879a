/** The four durable operations. Each one says what to record and how to read the recorded step. */
import { DELAY_MS_MAX } from '@rrmq/contract';
import { Reject, isSnooze } from '../handlers/handler-errors.ts';
import type { JobParts } from '../handlers/job.ts';
import { findReturnedError } from '../handlers/returned-values.ts';
import { invalidCall, reasonOf } from '../common/error.ts';
import { encodeResult } from '../messages/json-value.ts';
import { type MessageFields, asReceived } from '../messages/message-codec.ts';
import { checkOptions } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import { performance } from '../platform/timers.ts';
import { encodeAddressed } from '../publishing/addressed-message.ts';
import { BodySchema } from '../common/schema.ts';
import {
  RESULT_SCHEMA,
  type TopicTarget,
  isTopicObject,
  topicName,
} from '../common/topic-definition.ts';
import { MessagingSpan, isTracing } from '../common/tracing.ts';
import { type StepError, recordError, restoreChildError } from './step-errors.ts';
import type { JobStep, WaitForSignalOptions } from './step-types.ts';

export interface Performed {
  /** The JSON members of the update besides its name and kind, each with a leading comma. */
  readonly members: string;
  /** The outcome of a function, which the node's response does not repeat. */
  readonly outcome?: Pick<JobStep, 'result' | 'error'>;
  readonly thrown?: unknown;
}

export interface Operation {
  readonly kind: JobStep['kind'];
  /** Does the work of a step that has not been recorded. */
  perform(): Performed | Promise<Performed>;
  /** Validates the result of the completed step. */
  readonly validate?: ((result: unknown) => Promise<unknown>) | undefined;
  readonly toError?: (step: JobStep, error: StepError) => Error;
}

export function runOperation(
  { topic }: JobParts,
  id: string,
  name: string,
  work: () => unknown,
): Operation {
  if (typeof work !== 'function')
    throw invalidCall(
      'invalid-parameter',
      'step() expects a name and a function, as in step(name, () => work()).',
    );
  const perform = async (): Promise<Performed> => {
    const span = isTracing() ? MessagingSpan.step(topic, id, name) : undefined;
    const startedMs = performance.now();
    const timing = (): string => `,"runMs":${Math.floor(performance.now() - startedMs)}`;
    try {
      const value = await (span === undefined ? work() : span.run(work));
      const returned = findReturnedError(value, `Step "${name}"`);
      if (returned !== undefined) throw returned;
      if (value === undefined) return { members: timing(), outcome: {} };
      const json = encodeStepResult(name, value);
      return { members: `${timing()},"result":${json}`, outcome: { result: JSON.parse(json) } };
    } catch (thrown) {
      if (isSnooze(thrown)) throw thrown;
      span?.fail(thrown);
      const error = recordError(thrown);
      return {
        members: `${timing()},"error":${JSON.stringify(error)}`,
        outcome: { error },
        thrown,
      };
    } finally {
      span?.end();
    }
  };
  return { kind: 'run', perform };
}

/** Throws `Reject` for an invalid result, because a retry would only repeat the function's side effects. */
function encodeStepResult(name: string, value: unknown): string {
  try {
    return encodeResult(value);
  } catch (error) {
    throw new Reject(`Step ${JSON.stringify(name)} cannot be recorded. ${reasonOf(error)}`);
  }
}

export function callOperation(
  { publishing }: JobParts,
  target: TopicTarget,
  body: unknown,
  options: MessageFields,
): Operation {
  checkOptions('call()', options, OPTIONS.stage);
  // The message is encoded later, so it gets a copy that is safe from changes by the handler.
  const message = { ...options, body: asReceived(body, options.contentType, 'body').sent };
  return {
    kind: 'call',
    async perform() {
      const { members, validation } = encodeAddressed(publishing, target, message, 'message');
      await validation;
      return { members: `,"message":{${members}}` };
    },
    validate: createValidator(isTopicObject(target) ? target[RESULT_SCHEMA] : undefined, 'result'),
    toError: (step, error) => restoreChildError(topicName(target), message, step, error),
  };
}

export function signalOperation(
  { topic }: JobParts,
  name: string,
  options: WaitForSignalOptions,
): Operation {
  if (typeof options !== 'object')
    throw invalidCall(
      'invalid-parameter',
      'Pass the timeout as waitForSignal(name, { timeoutMs }).',
    );
  checkOptions('waitForSignal()', options, OPTIONS.waitForSignal);
  if ('timeout' in options)
    throw invalidCall(
      'invalid-parameter',
      'waitForSignal() has no option "timeout". Use "timeoutMs".',
    );
  const { timeoutMs = Infinity, schema } = options;
  const members =
    timeoutMs === Infinity ? '' : `,"timeoutMs":${parseDuration('timeoutMs', timeoutMs)}`;
  const problem = `Signal ${JSON.stringify(name)} does not match its schema.`;
  const validate = createValidator(schema && new BodySchema(topic, schema, problem), 'payload');
  return { kind: 'signal', perform: () => ({ members }), validate };
}

export function sleepOperation(ms: number): Operation {
  const members = `,"sleepMs":${parseDuration('The duration of sleep()', ms)}`;
  return { kind: 'sleep', perform: () => ({ members }) };
}

/** Accepts negative values, because `deadline - Date.now()` is negative when the job resumes. */
function parseDuration(what: string, ms: number): number {
  if (typeof ms === 'number' && ms <= DELAY_MS_MAX) return Math.max(Math.ceil(ms), 0);
  throw new RangeError(
    `${what} must be a number of at most ${DELAY_MS_MAX} ms (one year), but it is ${ms}. To wait until a point in time, subtract Date.now() from it.`,
  );
}

/** Creates a validator that throws `Reject`, because a retry would get the same recorded value. */
function createValidator(
  schema: BodySchema<unknown> | undefined,
  name: string,
): Operation['validate'] {
  if (schema === undefined) return undefined;
  return async (value) => {
    const validated = await schema.validate(value, name);
    if (validated.ok) return validated.body;
    throw new Reject(validated.error.reason);
  };
}
