import type { V1BodyOf } from '@rrmq/contract';
import { invalidCall } from '../common/error.ts';
import { withoutUndefined } from '../messages/message-codec.ts';
import { parseRequest } from '../common/api-schemas.ts';

/**
 * Validates the values in a request body against the contract, and returns the body.
 * @throws {RrmqError} `invalid-body`
 */
export function checkBody<Name extends Parameters<typeof parseRequest>[0]>(
  name: Name,
  fields: object,
): V1BodyOf<Name> {
  const parsed = parseRequest(name, withoutUndefined(fields));
  if (parsed.ok) return parsed.value;
  throw invalidCall('invalid-body', `Invalid options: ${parsed.text}. Nothing was changed.`);
}
