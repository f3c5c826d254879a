/** Converts errors to and from their recorded form. A handler sees only restored errors, so every run sees the same. */
import { describeFailure, propertyOf, withCauses } from '../handlers/failure-text.ts';
import { Reject, RetryLater } from '../handlers/handler-errors.ts';
import { JobFailed } from '../waiting/job-results.ts';
import { JSON_TYPE } from '../messages/detached-bodies.ts';
import { encodeResult } from '../messages/json-value.ts';
import type { NewMessage } from '../messages/message-codec.ts';
import { utf8Length } from '../platform/bytes.ts';
import type { JobStep } from './step-types.ts';

export type StepError = NonNullable<JobStep['error']>;

/** The limits for the JSON of each part. Together, they stay below `STEP_ERROR_BYTES_MAX`. */
const BYTES_MAX = { name: 200, message: 2500, stack: 2500, data: 2500 };

const CLASSES = { TypeError, RangeError, SyntaxError, ReferenceError, URIError, Reject };

/** The priority of a message that does not set one. */
const PRIORITY_DEFAULT = 4;

function shorten(text: string, bytesMax: number): string {
  let short = text.slice(0, bytesMax);
  while (utf8Length(JSON.stringify(short)) > bytesMax)
    short = short.slice(0, Math.floor(short.length * 0.9));
  return short.toWellFormed();
}

/** Five causes of this size leave half of the stack's limit for its frames. */
const CAUSE_BYTES_MAX = 240;

/** Appends the first line of each cause to a stack trace, so that the job's failure reason names its root cause. */
function appendCauses(stack: string, thrown: unknown): string {
  const causes = withCauses(thrown)
    .slice(1)
    .map((cause) => `\nCaused by: ${describeFailure(cause).split('\n', 1).join('')}`)
    .map((line) => shorten(line, CAUSE_BYTES_MAX))
    .join('');
  return shorten(stack, BYTES_MAX.stack - utf8Length(JSON.stringify(causes))) + causes;
}

/** Keeps the name, message and stack trace of a thrown value, and those of its own properties that are small JSON values. */
export function recordError(thrown: unknown): StepError {
  const read = (part: 'name' | 'message' | 'stack'): string | undefined => {
    const text = propertyOf(thrown, part);
    return typeof text === 'string' ? shorten(text, BYTES_MAX[part]) : undefined;
  };
  const members: string[] = [];
  let leftBytes = BYTES_MAX.data;
  for (const key of typeof thrown === 'object' ? Object.keys(thrown ?? {}) : []) {
    if (['name', 'message', 'stack', '__proto__'].includes(key)) continue;
    try {
      const member = `${JSON.stringify(key)}:${encodeResult(propertyOf(thrown, key))}`;
      if (utf8Length(member) >= leftBytes) continue;
      leftBytes -= utf8Length(member) + 1;
      members.push(member);
    } catch {
      // The property is not a JSON value.
    }
  }
  return {
    name: thrown instanceof Reject ? 'Reject' : (read('name') ?? 'Error'),
    message: read('message') ?? shorten(describeFailure(thrown), BYTES_MAX.message),
    stack: appendCauses(read('stack') ?? '', thrown),
    ...(members.length > 0 && { data: JSON.parse(`{${members.join(',')}}`) as unknown }),
  };
}

export function restoreError({ name = 'Error', message, stack = '', data }: StepError): Error {
  const Class = Object.hasOwn(CLASSES, name) ? CLASSES[name as keyof typeof CLASSES] : Error;
  const error = name === 'RetryLater' ? new RetryLater(Number.NaN, message) : new Class(message);
  return Object.assign(error, structuredClone(data), { name, stack });
}

/** Describes a failed child. The description includes its ID, which a later redrive would change. */
export const recordChildError = ({ reason = '', child }: JobStep): StepError => ({
  name: 'JobFailed',
  message: shorten(reason, BYTES_MAX.message + BYTES_MAX.stack),
  data: { id: child?.id },
});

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
