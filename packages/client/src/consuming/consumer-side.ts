import { bindMethods } from '../common/bound-methods.ts';
import { checkOptions } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import type { Validator } from '../common/schema.ts';
import type { JobParts } from '../handlers/job.ts';
import {
  type ConsumeOptions,
  type ConsumerParts,
  type HandleOptions,
  startHandlerConsumer,
  startLoopConsumer,
} from './consuming.ts';
import { createReporter } from './jobs/error-reporting.ts';
import { ManualReceiver } from './manual-receiver.ts';
import { type Handlers, areHandlers, checkConsumeCall, dispatchByName } from './named-handlers.ts';
import type { Consumer } from './receiving/consumer.ts';
import type { Handler, HandlerConsumer } from './running/handler-consumer.ts';
import { applyMiddleware } from './running/middleware.ts';
import { validatingResults } from './running/result-validation.ts';
import { settleTokens } from './settling/manual-settling.ts';
import {
  admit,
  invalidMessageReporter,
  tracingHandler,
  validatingHandler,
  wrapLoops,
} from './topic-consumer.ts';

/**
 * Everything that a `Topic` needs to receive and settle jobs. Only `connect` refers to this object, so that bundlers can
 * omit the consumer and the step engine from a program that uses `connectProducer`.
 */
export const consumerSide = {
  consume,
  createReceiver: <Body>(parts: JobParts, schema: Validator<Body> | undefined) =>
    new ManualReceiver(parts, schema),
  settleTokens,
};

export type ConsumerSide = typeof consumerSide;

export type ConsumeArguments<Body> = [
  (Handler<Body> | Handlers<Body> | ConsumeOptions<Body> | undefined)?,
  (HandleOptions<Body> | undefined)?,
];

interface Schemas<Body> {
  readonly schema: Validator<Body> | undefined;
  readonly result: Validator<unknown> | undefined;
}

function consume<Body>(
  shared: ConsumerParts,
  schemas: Schemas<Body>,
  args: ConsumeArguments<Body>,
): Consumer<Body> | HandlerConsumer<Body> {
  checkConsumeCall(args);
  const [first = {}, second] = args;
  const { topic } = shared;
  const { schema } = schemas;
  const parts = { ...shared, schema };
  if (typeof first === 'function' || areHandlers(first, second)) {
    const options = second === undefined ? {} : second;
    checkOptions('consume()', options, OPTIONS.handle);
    const validate = (handler: Handler<Body>): Handler<Body> =>
      validating(topic, handler, schemas, options);
    const inner =
      typeof first === 'function' ? validate(first) : dispatchByName(topic, first, validate);
    const handler = tracingHandler(
      applyMiddleware(inner, options.middleware),
      topic,
      parts.api.server,
    );
    return bindMethods(startHandlerConsumer<Body>(parts, handler, options));
  }
  checkOptions('consume() without a handler', first, OPTIONS.loop);
  const report = invalidMessageReporter<Body>(topic, first);
  return wrapLoops(bindMethods(startLoopConsumer<Body>(parts, first)), {
    topic,
    server: parts.api.server,
    admit: schema && ((delivery) => admit(delivery, schema, report)),
  });
}

/** Wraps a handler so that its bodies and results are validated. */
function validating<Body>(
  topic: string,
  handler: Handler<Body>,
  { schema, result }: Schemas<Body>,
  options: HandleOptions<Body>,
): Handler<Body> {
  const checked =
    result === undefined
      ? handler
      : validatingResults(handler, result, createReporter(topic, options).handlerFailed);
  return schema === undefined
    ? checked
    : validatingHandler(checked, schema, invalidMessageReporter(topic, options));
}
