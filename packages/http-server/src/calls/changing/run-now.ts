// Ends the delays of one step of a bulk operation. Each message has its own command, and they are committed together.
import { type ChangeMessage, proposeLaterPart } from '@rrmq/queue';
import type { Call, MaybeReply } from '../../request/call.ts';
import { NOT_COMMITTED_IN_TIME } from '../../replies/errors.ts';
import { commandError } from '../../request/queue-errors.ts';
import { propose, withIdempotencyKey } from '../../request/proposals.ts';

/** The errors for a message that was received or removed after it had been selected. */
const OVERTAKEN: readonly string[] = ['not-waiting', 'unknown-message'];

/** Proposes `first` and the same change for the `others`. `then` receives the number of changed messages. */
export function commitRunNow(
  call: Call,
  first: ChangeMessage,
  others: readonly number[],
  then: (count: number) => MaybeReply,
): undefined {
  // The first command goes alone, so that an error such as a full disk means that nothing has changed.
  propose(call, withIdempotencyKey(call, first), (result) => {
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
  });
}
