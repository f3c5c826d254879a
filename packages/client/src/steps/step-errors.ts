import { firstLineOf } from '../common/error.ts';
import { parseExact, stringifyExact } from '../common/exact-json.ts';
/** Converts errors to and from their recorded form. A handler sees only restored errors, so every run sees the same. */
import {
  describeFailure,
  describeSuppressed,
  fit,
  listAggregatedErrors,
  propertyOf,
  withCauses,
} from '../handlers/failure-text.ts';
import { Reject, RetryLater, classNameOf } from '../handlers/handler-errors.ts';
import { JSON_TYPE } from '../messages/detached-bodies.ts';
import { encodeErrorData } from '../messages/json-value.ts';
import type { NewMessage } from '../messages/message-codec.ts';
import { utf8Length } from '../platform/bytes.ts';
import { JobFailed } from '../waiting/job-results.ts';
import type { JobStep } from './step-types.ts';

export type StepError = NonNullable<JobStep['error']>;

/** The limits for the JSON of each part. Together, they stay below `STEP_ERROR_BYTES_MAX`. */
const BYTES_MAX = { name: 200, message: 2500, stack: 2500, data: 2900 };

/** The limits for each of the at most five causes, which are part of `data`. */
const CAUSE_BYTES_MAX = { name: 50, message: 150, data: 130 };

/** The key in `data` for the error's `Origin`. All other keys are properties of the error. */
const ORIGIN = '$origin';

const CLASSES = {
  TypeError,
  RangeError,
  SyntaxError,
  ReferenceError,
  URIError,
  Reject,
  RetryLater,
};

/** The class that an error extends, if its name does not say so, and the errors that it wraps. */
interface Origin {
  readonly base?: string;
  readonly cause?: Wrapped;
  readonly errors?: readonly Wrapped[];
}

/** A wrapped error, or a cause that is some other JSON value. */
type Wrapped = StepError | { readonly value: unknown };

/** The priority of a message that does not set one. */
const PRIORITY_DEFAULT = 4;

const measureJson = (text: string): number => utf8Length(stringifyExact(text));

export function shorten(text: string, bytesMax: number): string {
  let short = text.slice(0, bytesMax);
  while (measureJson(short) > bytesMax) short = short.slice(0, Math.floor(short.length * 0.9));
  return short.toWellFormed();
}

/** Five lines of this size leave half of the stack's limit for its frames. */
const CAUSE_LINE_BYTES_MAX = 240;
const CAUSED_BY = '\nCaused by: ';

/** Returns a stack trace that ends with the first line of each cause, so that the timeline shows the root cause. */
function recordStack(thrown: unknown): string {
  const stack = propertyOf(thrown, 'stack');
  // The title is a piece of its own, so that a long message cannot push out the frames.
  const own = typeof stack === 'string' ? stack.split(/(\n {4}at .*)/s) : [];
  const causes = withCauses(thrown)
    .slice(1)
    .map((cause) => CAUSED_BY + firstLineOf(describeFailure(cause)))
    .map((line) => shorten(line, CAUSE_LINE_BYTES_MAX))
    .join('');
  const pieces = [...own, ...describeSuppressed(thrown)];
  return fit(pieces, BYTES_MAX.stack - measureJson(causes), measureJson, shorten) + causes;
}

function readText(thrown: unknown, part: string, bytesMax: number): string | undefined {
  const text = propertyOf(thrown, part);
  return typeof text === 'string' ? shorten(text, bytesMax) : undefined;
}

/** Copies the named properties that are JSON values, for as long as they fit. */
function copyProperties(
  source: unknown,
  keys: Iterable<string>,
  bytesMax: number,
): Record<string, unknown> {
  const members: string[] = [];
  let leftBytes = bytesMax;
  for (const key of keys) {
    const value = propertyOf(source, key);
    if (value === undefined) continue;
    try {
      const member = `${JSON.stringify(key)}:${encodeErrorData(value)}`;
      if (utf8Length(member) >= leftBytes) continue;
      leftBytes -= utf8Length(member) + 1;
      members.push(member);
    } catch {
      // The property is not a JSON value.
    }
  }
  return parseExact(`{${members.join(',')}}`) as Record<string, unknown>;
}

/** Lists `code` first, because it matters most and can be inherited, as in a `DOMException`. */
function listProperties(thrown: unknown): string[] {
  const own = typeof thrown === 'object' ? Object.keys(thrown ?? {}) : [];
  const skipped = ['name', 'message', 'stack', 'code', 'cause', '__proto__', ORIGIN];
  return ['code', ...own.filter((key) => !skipped.includes(key))];
}

/** Records a cause. `left` holds the errors that may still be recorded, which bounds the total and breaks cycles. */
function recordWrapped(cause: unknown, left: Set<unknown>): Wrapped[] {
  if (!left.delete(cause)) return [];
  const message = readText(cause, 'message', CAUSE_BYTES_MAX.message);
  if (message === undefined) {
    const { value } = copyProperties({ value: cause }, ['value'], CAUSE_BYTES_MAX.message);
    return [{ value: value ?? shorten(describeFailure(cause), CAUSE_BYTES_MAX.message) }];
  }
  const name = readText(cause, 'name', CAUSE_BYTES_MAX.name) ?? 'Error';
  const data = copyProperties(cause, listProperties(cause), CAUSE_BYTES_MAX.data);
  return [{ name, message, data: { ...data, ...recordOrigin(cause, name, left) } }];
}

function recordOrigin(thrown: unknown, name: string, left: Set<unknown>): { [ORIGIN]?: Origin } {
  const base =
    classNameOf(thrown) ?? Object.values(CLASSES).find((each) => thrown instanceof each)?.name;
  const [cause] = recordWrapped(propertyOf(thrown, 'cause'), left);
  const errors = listAggregatedErrors(thrown).flatMap((each) => recordWrapped(each, left));
  const origin: Origin = {
    ...(base !== undefined && base !== name && { base }),
    ...(cause && { cause }),
    ...(errors.length > 0 && { errors }),
  };
  return Object.keys(origin).length > 0 ? { [ORIGIN]: origin } : {};
}

/** Keeps the name, message, stack trace and causes of a thrown value, and those of its properties that are small JSON values. */
export function recordError(thrown: unknown): StepError {
  const name = readText(thrown, 'name', BYTES_MAX.name) ?? 'Error';
  const origin = recordOrigin(thrown, name, new Set(withCauses(thrown).slice(1)));
  const leftBytes = BYTES_MAX.data - utf8Length(stringifyExact(origin));
  const data = { ...copyProperties(thrown, listProperties(thrown), leftBytes), ...origin };
  return {
    name,
    message:
      readText(thrown, 'message', BYTES_MAX.message) ??
      shorten(describeFailure(thrown), BYTES_MAX.message),
    stack: recordStack(thrown),
    ...(Object.keys(data).length > 0 && { data }),
  };
}

const restoreWrapped = (wrapped: Wrapped): unknown =>
  'value' in wrapped ? wrapped.value : restoreError(wrapped);

export function restoreError({ name = 'Error', message, stack = '', data }: StepError): Error {
  const { [ORIGIN]: origin = {}, ...properties } = structuredClone(data ?? {}) as {
    [ORIGIN]?: Origin;
  };
  const { base = name, cause, errors } = origin;
  const options = cause && { cause: restoreWrapped(cause) };
  const Class = Object.hasOwn(CLASSES, base) ? CLASSES[base as keyof typeof CLASSES] : Error;
  let error: Error;
  if (errors !== undefined)
    error = new AggregateError(errors.map(restoreWrapped), message, options);
  else if (Class === RetryLater) error = new RetryLater(Number.NaN, message, options);
  else error = new (Class as ErrorConstructor)(message, options);
  const ownStack = (cause ?? errors) === undefined ? stack : stack.split(CAUSED_BY, 1).join('');
  return Object.assign(error, properties, { name, stack: ownStack });
}

/** Describes a failed child. The description includes its ID and its index in a fan-out, which a later redrive would change. */
export const recordChildError = (
  {
    reason = '',
    failure,
    child,
    children,
  }: Omit<JobStep, 'failure'> & { readonly failure?: unknown },
  index = children?.failedIndex,
): StepError => ({
  name: 'JobFailed',
  message: shorten(reason, BYTES_MAX.message + BYTES_MAX.stack),
  data: { id: child?.id, index, failure },
});

/** Returns the index of the child that a fan-out has failed with. */
export function findFailedIndex({ children }: JobStep, error: StepError): number {
  const recorded = propertyOf(error.data, 'index');
  return typeof recorded === 'number' ? recorded : (children?.failedIndex ?? 0);
}

/** Builds the error of a call from its step, because the child may be gone or the worker may not be allowed to read it. */
export function restoreChildError(
  topic: string,
  sent: NewMessage,
  step: JobStep,
  error: StepError,
): JobFailed {
  const recordedId = propertyOf(error.data, 'id');
  const id = typeof recordedId === 'string' ? recordedId : (step.child?.id ?? '');
  return new JobFailed(topic, {
    id,
    sequence: Number(id.split('-')[1]),
    state: 'dead',
    removed: true,
    failure: propertyOf(error.data, 'failure') as NonNullable<JobStep['failure']>,
    body: sent.body,
    contentType: sent.contentType ?? JSON_TYPE,
    priority: sent.priority ?? PRIORITY_DEFAULT,
    attributes: sent.attributes ?? {},
    publishedAt: step.startedAt,
    deliveries: 0,
    failures: 0,
    history: [{ at: step.finishedAt ?? step.startedAt, kind: 'nack', reason: error.message }],
  });
}
