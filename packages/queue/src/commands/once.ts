import { KEY_BYTES_MAX, RESULT_BYTES_MIN } from '../limits.ts';
import { decodeResult, encodeResult } from '../results/result-encoding.ts';
import { type QueueResult, refused } from '../results/result.ts';
import type { QueueState } from '../state/queue-state.ts';
import { StoreCorrupt } from '../store/store-map.ts';
import { VERSION_3, VERSION_6 } from '../versions.ts';
import { type CommandDefinition, encodeAs } from './definition.ts';
import { type DecodedPlainCommand, PLAIN_COMMANDS, type PlainCommand } from './plain-commands.ts';

/**
 * Makes a command idempotent. If the same key was used within the last `REQUEST_MS` milliseconds, the stored result is
 * returned and the command is not applied again.
 */
export interface Once {
  readonly kind: 'once';
  /** The idempotency key, 1 to `KEY_BYTES_MAX` bytes long. All topics share one namespace for these keys. */
  readonly key: string;
  readonly command: PlainCommand;
  /** Replaces `BudgetLimits.resultBytes` for this command. The leader sets a low limit while disk space is low. */
  readonly resultBytes?: number;
}

export interface DecodedOnce {
  readonly kind: 'once';
  readonly key: string;
  readonly command: DecodedPlainCommand;
  /** The encoded inner command. */
  readonly bytes: Buffer;
  readonly resultBytes?: number;
}

const RESULT_BYTES_FLAG = 1;

/** Encoded as `| field key | field command | [flag 1: u64 result bytes] |`. */
export const ONCE: CommandDefinition<Once, DecodedOnce> = {
  kind: 'once',
  number: 15,
  effect: 'grows',
  minVersion: ({ command, resultBytes }) =>
    Math.max(PLAIN_COMMANDS.minVersion(command), resultBytes === undefined ? VERSION_3 : VERSION_6),
  encode({ key, command, resultBytes }) {
    const bytes = PLAIN_COMMANDS.get(command.kind).encode(command);
    return encodeAs(ONCE.number, resultBytes === undefined ? 0 : RESULT_BYTES_FLAG, (to) => {
      to.field(key).field(bytes);
      if (resultBytes !== undefined) to.u64(resultBytes);
    });
  },
  read(from, flags) {
    const [key, bytes] = [from.textWithin(1, KEY_BYTES_MAX), from.field()];
    const command = PLAIN_COMMANDS.decode(bytes);
    if (flags > RESULT_BYTES_FLAG || command === undefined) from.fail();
    const limit = flags === RESULT_BYTES_FLAG ? { resultBytes: from.u64() } : {};
    return { kind: 'once', key, command: command ?? { kind: 'advance' }, bytes, ...limit };
  },
  apply: applyOnce,
};

/** Applies the inner command unless its idempotency key has a stored result. Only successful results are stored. */
function applyOnce(state: QueueState, once: DecodedOnce): QueueResult {
  const { at, requests, budget } = state;
  const { key, command, bytes, resultBytes = budget.limits.resultBytes } = once;
  const known = requests.find(key, bytes, at);
  if (known === 'key-reused') return refused(known);
  if (known !== undefined) {
    const result = decodeResult(known);
    if (result === undefined)
      throw new StoreCorrupt(`the stored result of the request "${key}" is malformed`);
    return result;
  }
  state.isResultRead = true;
  const result = PLAIN_COMMANDS.get(command.kind).apply(state, command);
  if (!result.ok) return result;
  const stored = encodeResult(result);
  const isCounted = state.version >= VERSION_6 && hasLargeResult(command);
  const size = isCounted ? Math.max(stored.length, RESULT_BYTES_MIN) : undefined;
  requests.remember({ key, command: bytes, result: stored, at, bytes: size });
  if (size !== undefined) requests.dropResults(resultBytes, size, budget);
  return result;
}

/**
 * Returns whether a command's result lists messages or deliveries. The total size of such results is limited. They are
 * dropped separately, so that consumers cannot push out the idempotency keys of producers.
 */
export const hasLargeResult = ({ kind }: Pick<PlainCommand, 'kind'>): boolean =>
  kind === 'receive' || kind === 'pop' || kind === 'settle';
