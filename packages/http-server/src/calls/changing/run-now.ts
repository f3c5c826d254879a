// Ends the delays of one step of a bulk operation. Each message has its own command, and they are committed together.
import type { Command, QueueResult, QueueView } from '@rrmq/queue';
import { proposeLaterPart } from '@rrmq/queue/internal';
import { NOT_COMMITTED_IN_TIME } from '../../replies/errors.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import { commandError } from '../../request/queue-errors.ts';

export type RunNow = Extract<Command, { readonly kind: 'change-message' | 'signal' }>;

/** The errors for a message that was received or removed after it had been selected, or that has no room for a signal. */
const SKIPPED: readonly string[] = [
  'not-waiting',
  'unknown-message',
  'signal-too-late',
  'too-many-steps',
];

const NO_PAYLOAD = Buffer.from('null');

/** Returns the command that ends the delay of a message or, with `isForSteps`, the backoff of its steps. */
export function toRunNow(
  queue: QueueView,
  { topic, topicNumber, sequence }: Pick<RunNow, 'topic' | 'topicNumber' | 'sequence'>,
  isForSteps: boolean,
): RunNow {
  const message = { topic, topicNumber, sequence };
  if (!isForSteps) return { kind: 'change-message', ...message, delayMs: 0 };
  const name = queue.obstacles.runNowSignal(queue.jobs.ownFlowOf(message) ?? 0);
  return { kind: 'signal', ...message, name, payload: NO_PAYLOAD };
}

/**
 * Proposes the change of `first` for the `others`. `then` receives the number of changed messages. The first command has
 * gone alone, so that an error such as a full disk means that nothing has changed.
 */
export function runOthersNow(
  call: Call,
  { first, result }: { readonly first: RunNow; readonly result: QueueResult },
  others: readonly number[],
  then: (count: number) => MaybeReply,
): MaybeReply {
  if (!result.ok && !SKIPPED.includes(result.code))
    return commandError(result, { ...first, idempotencyKey: call.idempotencyKey });
  let [count, left] = [Number(result.ok), others.length];
  for (const sequence of others) {
    const command = toRunNow(call.node.queue, { ...first, sequence }, first.kind === 'signal');
    proposeLaterPart(call.node, command, 'grows', (outcome) => {
      if (outcome.kind !== 'committed') return call.respond(NOT_COMMITTED_IN_TIME);
      if (outcome.result.ok) count += 1;
      left -= 1;
      return left === 0 ? call.respond(then(count)) : undefined;
    });
  }
  return others.length === 0 ? then(count) : undefined;
}
