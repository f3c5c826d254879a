/** Adds validation and tracing to the three ways of receiving: handlers, `for await` loops and `receive`. */

import { reasonOf } from '../common/error.ts';
import type { Validator, Validated } from '../common/schema.ts';
import { MessagingSpan, type ServerAttributes, isTracing } from '../common/tracing.ts';
import { isSnooze } from '../handlers/handler-errors.ts';
import { findReturnedError } from '../handlers/returned-values.ts';
import { emitWarning } from '../platform/runtime.ts';
import type { ConsumeOptions } from './consuming.ts';
import { Delivery } from './jobs/delivery.ts';
import { createReporter } from './jobs/error-reporting.ts';
import type { Consumer } from './receiving/consumer.ts';
import { type Handler, Reject } from './running/handler-consumer.ts';

type Report<Body> = (error: unknown, delivery: Delivery<Body>) => unknown;

/** Returns the function that reports a message that failed validation. That function never throws. */
export function invalidMessageReporter<Body>(
  topic: string,
  { onError }: Pick<ConsumeOptions<Body>, 'onError'>,
): Report<Body> {
  const warn: Report<Body> = (error, { id }) => {
    const text = `Job ${id} in topic ${JSON.stringify(topic)} was not delivered, because it failed validation.`;
    emitWarning(text, 'RRMQ_INVALID_MESSAGE', reasonOf(error));
  };
  return createReporter(topic, { onError: onError ?? warn }).handlerFailed;
}

/** Wraps a handler so that it sees only valid messages. An invalid message becomes a dead letter. */
export function validatingHandler<Body>(
  handler: Handler<Body>,
  schema: Validator<Body>,
  report: Report<Body>,
): Handler<Body> {
  const handle = (validated: Validated<Body>, delivery: Delivery<Body>): unknown => {
    if (validated.ok) return handler(Object.assign(delivery, { body: validated.body }));
    report(validated.error, delivery);
    throw new Reject(validated.error.reason);
  };
  return (delivery) => {
    const validated = schema.validate(delivery.body, 'body', delivery.name);
    if (!(validated instanceof Promise)) return handle(validated, delivery);
    return validated.then((awaited) => {
      // The job may have timed out or lost its lease during the validation.
      delivery.signal.throwIfAborted();
      return handle(awaited, delivery);
    });
  };
}

/** Wraps a handler so that each call runs in a `process` span while a tracer provider is registered. */
export function tracingHandler<Body>(
  handler: Handler<Body>,
  topic: string,
  server: ServerAttributes,
): Handler<Body> {
  return (delivery) =>
    isTracing() ? handleInSpan(handler, topic, delivery, server) : handler(delivery);
}

async function handleInSpan<Body>(
  handler: Handler<Body>,
  topic: string,
  delivery: Delivery<Body>,
  server: ServerAttributes,
): Promise<unknown> {
  const span = MessagingSpan.process(topic, delivery, server);
  const { signal } = delivery;
  // A handler that hangs past its timeout would otherwise never end its span.
  const fail = (): void => span.fail(signal.reason);
  signal.addEventListener('abort', fail, { once: true });
  // The handler of a suspended job never returns.
  Delivery.recordOf(delivery).onRunEnd = (ending) => {
    signal.removeEventListener('abort', fail);
    return ending?.kind === 'threw' && !isSnooze(ending.error)
      ? span.fail(ending.error)
      : span.end();
  };
  try {
    const result = await span.run(() => handler(delivery));
    const returned = findReturnedError(result);
    if (returned !== undefined) throw returned;
    span.end();
    return result;
  } catch (error) {
    if (isSnooze(error)) span.end();
    else span.fail(error);
    throw error;
  }
}

/**
 * Validates a delivery that the application will settle itself, and returns whether to pass it on. An invalid message
 * becomes a dead letter. If the validator throws, the attempt fails and the message is retried. Never rejects.
 */
export async function admit<Body>(
  delivery: Delivery<Body>,
  schema: Validator<Body>,
  report: Report<Body>,
): Promise<boolean> {
  let settled: Promise<void>;
  try {
    const validated = await schema.validate(delivery.body, 'body', delivery.name);
    if (validated.ok) {
      Object.assign(delivery, { body: validated.body });
      return true;
    }
    report(validated.error, delivery);
    settled = delivery.reject(validated.error.reason);
  } catch (error) {
    report(error, delivery);
    settled = delivery.nack({ reason: error });
  }
  // If the settlement fails, the lease expires and the message is validated again.
  await settled.catch(() => undefined);
  return false;
}

interface LoopParts<Body> {
  readonly topic: string;
  readonly server: ServerAttributes;
  /** Decides whether the loop gets a delivery. By default, it gets all of them. */
  readonly admit: ((delivery: Delivery<Body>) => Promise<boolean>) | undefined;
}

type Deliveries<Body> = AsyncIterator<Delivery<Body>, undefined, undefined>;

/** Makes the consumer's loops skip invalid messages, and record each iteration in a `process` span. */
export function wrapLoops<Body>(consumer: Consumer<Body>, parts: LoopParts<Body>): Consumer<Body> {
  const iterate = consumer[Symbol.asyncIterator].bind(consumer);
  consumer[Symbol.asyncIterator] = () =>
    parts.admit === undefined && !isTracing() ? iterate() : wrapLoop(iterate(), parts);
  return consumer;
}

function wrapLoop<Body>(deliveries: Deliveries<Body>, parts: LoopParts<Body>): Deliveries<Body> {
  let span: MessagingSpan | undefined;
  return {
    async next() {
      span?.end();
      let next = await deliveries.next();
      while (next.done !== true && (await parts.admit?.(next.value)) === false) {
        next = await deliveries.next();
      }
      if (next.done !== true && isTracing()) {
        // If several calls to `next` overlap, another of them may have started a span in the meantime.
        span?.end();
        span = MessagingSpan.process(parts.topic, next.value, parts.server);
      }
      return next;
    },
    async return() {
      span?.end();
      await deliveries.return?.();
      return { done: true, value: undefined };
    },
  };
}
