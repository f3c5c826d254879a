import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { BATCH_WAIT_MS_MAX } from '@rrmq/contract/internal';
import { bindMethods } from '../common/bound-methods.ts';
import { wrongCall } from '../common/call-shapes.ts';
import { invalidCall } from '../common/error.ts';
import { checkOptions, isObject } from '../common/option-check.ts';
import { OPTIONS } from '../common/option-names.ts';
import { wholeNumber } from '../common/options.ts';
import type { Validator } from '../common/schema.ts';
import { checkParameters } from '../handlers/handler-parameters.ts';
import type { JobParts } from '../handlers/job.ts';
import {
  type BatchOptions,
  type ConsumeOptions,
  type ConsumerParts,
  type HandleOptions,
  startHandlerConsumer,
  startLoopConsumer,
  toJobWork,
} from './consuming.ts';
import { createReporter } from './jobs/error-reporting.ts';
import { ManualReceiver } from './manual-receiver.ts';
import { type Handlers, dispatchByName, findHandlers, isCallable } from './named-handlers.ts';
import type { Consumer } from './receiving/consumer.ts';
import { type BatchHandler, createBatchRunner } from './running/batch-handler.ts';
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

/** Default for `maxSize`. */
const BATCH_SIZE = 100;

/**
 * Everything that a `Topic` needs to receive and settle jobs. Only `connect` refers to this object, so that bundlers can
 * omit the consumer and the step engine from a program that uses `connectProducer`.
 */
export const consumerSide = {
  consume,
  consumeBatch,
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
  const [first, options = {}] = args;
  const { topic } = shared;
  const { schema } = schemas;
  const parts = { ...shared, schema };
  const found = isCallable<Body>(first) ? first : findHandlers<Body>(args);
  if (found !== undefined) {
    checkOptions('consume()', options, OPTIONS.handle);
    if (!Array.isArray(found)) checkParameters(found);
    const wrap = (each: Handler<Body>): Handler<Body> => validating(topic, each, schemas, options);
    const inner = Array.isArray(found)
      ? dispatchByName(topic, found, (each) => wrap(each.bind(first)))
      : wrap(found);
    const handler = tracingHandler(
      applyMiddleware(inner, options.middleware),
      topic,
      parts.api.server,
    );
    return bindMethods(startHandlerConsumer<Body>(parts, toJobWork(handler), options));
  }
  const loop = (isObject(first) ? first : {}) as ConsumeOptions<Body>;
  checkOptions('consume() without a handler', loop, OPTIONS.loop);
  const report = invalidMessageReporter<Body>(topic, loop);
  return wrapLoops(bindMethods(startLoopConsumer<Body>(parts, loop)), {
    topic,
    server: parts.api.server,
    admit: schema && ((delivery) => admit(delivery, schema, report)),
  });
}

function consumeBatch<Body>(
  shared: ConsumerParts,
  schema: Validator<Body> | undefined,
  handler: BatchHandler<Body>,
  options: BatchOptions<Body>,
): HandlerConsumer<Body> {
  const { topic, api } = shared;
  if (typeof handler !== 'function')
    throw wrongCall('consumeBatch', 'a function', 'async (jobs) => {}, { maxSize: 100 }');
  checkOptions('consumeBatch()', options, OPTIONS.batch);
  checkParameters(handler);
  const { maxSize = BATCH_SIZE, maxWaitMs = 0, byKey = false } = options;
  if (typeof byKey !== 'boolean')
    throw invalidCall('invalid-parameter', 'byKey must be true or false.');
  if (byKey && (options.prefetch ?? 0) !== 0)
    throw invalidCall(
      'invalid-parameter',
      'Batches by key are not prefetched, because a waiting batch would keep its key from other workers. Remove the prefetch option.',
    );
  const reportInvalid = invalidMessageReporter(topic, options);
  const work = {
    batch: {
      maxSize: wholeNumber('maxSize', maxSize, MESSAGES_PER_CALL_MAX),
      maxWaitMs: wholeNumber('maxWaitMs', maxWaitMs, BATCH_WAIT_MS_MAX, 0),
      byKey,
    },
    handler: createBatchRunner<Body>(handler, { topic, server: api.server, schema, reportInvalid }),
  };
  return bindMethods(startHandlerConsumer<Body>({ ...shared, schema }, work, options));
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
