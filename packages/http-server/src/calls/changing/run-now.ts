// Ends the delays of one step of a bulk operation. Each message has its own command, and they are committed together.
import { type ChangeMessage, type QueueResult, proposeLaterPart } from '@rrmq/queue';
import type { Call, MaybeReply } from '../../request/call.ts';
import { NOT_COMMITTED_IN_TIME } from '../../replies/errors.ts';
import { commandError } from '../../request/queue-errors.ts';

/** The errors for a message that was received or removed after it had been selected. */
const OVERTAKEN: readonly string[] = ['not-waiting', 'unknown-message'];

/**
 * Proposes the change of `first` for the `others`. `then` receives the number of changed messages. The first command has
 * gone alone, so that an error such as a full disk means that nothing has changed.
 */
export function runOthersNow(
  call: Call,
  { first, result }: { readonly first: ChangeMessage; readonly result: QueueResult },
  others: readonly number[],
  then: (count: number) => MaybeReply,
): MaybeReply {
  if (!result.ok && !OVERTAKEN.includes(result.code))
    return commandError(result, { ...first, idempotencyKey: call.idempotencyKey });
  let [count, left] = [Number(result.ok), others.length];
  for (const sequence of others) {
    proposeLaterPart(call.node, { ...first, sequence }, 'grows', (outcome) => {
      if (outcome.kind !== 'committed') return call.respond(NOT_COMMITTED_IN_TIME);
      if (outcome.result.ok) count += 1;
      left -= 1;
      return left === 0 ? call.respond(then(count)) : undefined;
    });
  }
  return others.length === 0 ? then(count) : undefined;
}
