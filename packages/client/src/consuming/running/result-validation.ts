import { parseExact } from '../../common/exact-json.ts';
import type { Validator } from '../../common/schema.ts';
import { findReturnedError } from '../../handlers/returned-values.ts';
import { encodeTyped, restoreTypes, validateRestored } from '../../messages/result-types.ts';
import type { Delivery } from '../jobs/delivery.ts';
import { type Handler, Reject } from './handler-consumer.ts';

/** Wraps a handler so that an invalid result makes a dead letter. A retry would only repeat the handler's side effects. */
export function validatingResults<Body>(
  handler: Handler<Body>,
  schema: Validator<unknown>,
  report: (error: unknown, delivery: Delivery<Body>) => unknown,
): Handler<Body> {
  return async (delivery) => {
    const result: unknown = await handler(delivery);
    // A handler that settles its own delivery returns nothing.
    if (result === undefined || findReturnedError(result) !== undefined) return result;
    const typed = encodeTyped(result);
    const json = parseExact(typed.json);
    const validated = await validateRestored(
      (value) => schema.validate(value, 'result', delivery.name),
      restoreTypes({ result: json, resultTypes: typed.resultTypes }),
      json,
    );
    if (validated.ok) return result;
    report(validated.error, delivery);
    throw new Reject(validated.error.reason);
  };
}
