import { has, newerFeature } from '@rrmq/contract/features';
import { assert } from '@rrmq/raft/internal';
import type { Sliced } from '../lifecycle/slices.ts';
import { KEY_BYTES_MAX, RESULT_BYTES_MIN } from '../limits.ts';
import { type Success, decodeResult, encodeResult } from '../results/result-encoding.ts';
import { type QueueResult, refused } from '../results/result.ts';
import { REQUEST_HASH_BYTES, isSameRequest, poolOf } from '../state/dedup/requests.ts';
import type { QueueState } from '../state/queue-state.ts';
import { StoreCorrupt } from '../store/store-map.ts';
import type { StoredRequest } from '../views/queue-view.ts';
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
  /**
   * A hash of the client's request, `REQUEST_HASH_BYTES` long. A command with the same hash counts as a repetition even
   * if it differs, because the leader may build another command from the same request after a topic has changed.
   */
  readonly request?: Buffer;
  /** Stores the key in the pool `traffic`, even if the command is not one of `TRAFFIC_KINDS`. */
  readonly isTraffic?: true;
}

export interface DecodedOnce {
  readonly kind: 'once';
  readonly key: string;
  readonly command: DecodedPlainCommand;
  /** The encoded inner command. */
  readonly bytes: Buffer;
  readonly resultBytes?: number;
  readonly request?: Buffer;
  readonly isTraffic?: true;
}

/** These numbers are stored on disk, so never reuse one. */
const OnceFlag = { resultBytes: 1, request: 2, isTraffic: 4 } as const;

/** The commands of producers and workers, which can arrive fast enough to fill a pool of keys within seconds. */
const TRAFFIC_KINDS: ReadonlySet<PlainCommand['kind']> = new Set([
  'publish',
  'publish-flow',
  'publish-flow-batch',
  'pop',
  'receive',
  'settle',
]);

/** Encoded as `| field key | field command | [flag 1: u64 result bytes] | [flag 2: request hash] |`. Flag 4 has no field. */
export const ONCE: CommandDefinition<Once, DecodedOnce> = {
  kind: 'once',
  number: 15,
  effect: 'grows',
  feature({ command, resultBytes, request, isTraffic }) {
    if (isTraffic) return newerFeature(PLAIN_COMMANDS.feature(command), 'trafficKeys');
    const own = resultBytes === undefined ? 'base' : 'boundedResults';
    return newerFeature(
      PLAIN_COMMANDS.feature(command),
      request === undefined ? own : 'repeatedResponses',
    );
  },
  encode({ key, command, resultBytes, request, isTraffic }) {
    const bytes = PLAIN_COMMANDS.get(command.kind).encode(command);
    assert(
      request === undefined || request.length === REQUEST_HASH_BYTES,
      'a request hash must be REQUEST_HASH_BYTES long',
    );
    const flags =
      (resultBytes === undefined ? 0 : OnceFlag.resultBytes) |
      (request === undefined ? 0 : OnceFlag.request) |
      (isTraffic ? OnceFlag.isTraffic : 0);
    return encodeAs(ONCE.number, flags, (to) => {
      to.field(key).field(bytes);
      if (resultBytes !== undefined) to.u64(resultBytes);
      if (request !== undefined) to.bytes(request);
    });
  },
  read(from, flags) {
    const [key, bytes] = [from.textWithin(1, KEY_BYTES_MAX), from.field()];
    const command = PLAIN_COMMANDS.decode(bytes);
    if (flags >= 2 * OnceFlag.isTraffic || command === undefined) from.fail();
    return {
      kind: 'once',
      key,
      command: command ?? { kind: 'advance' },
      bytes,
      ...((flags & OnceFlag.resultBytes) !== 0 && { resultBytes: from.u64() }),
      ...((flags & OnceFlag.request) !== 0 && { request: from.view(REQUEST_HASH_BYTES) }),
      ...((flags & OnceFlag.isTraffic) !== 0 && { isTraffic: true }),
    };
  },
  apply: applyOnce,
};

/** Applies the inner command unless its idempotency key has a stored result. Only successful results are stored. */
function* applyOnce(state: QueueState, once: DecodedOnce): Sliced<QueueResult> {
  const { at, requests } = state;
  const { key, command, bytes, request, resultBytes = state.budget.limits.resultBytes } = once;
  const known = requests.find({ key, command: bytes, request, at });
  if (known === 'key-reused') return refused(known);
  if (known !== undefined) return decodeStored(key, known);
  state.isResultRead = true;
  const result = yield* PLAIN_COMMANDS.apply(state, command);
  if (!result.ok) return result;
  const stored = encodeResult(result);
  const isCounted = has(state, 'boundedResults') && hasLargeResult(command);
  const size = isCounted ? Math.max(stored.length, RESULT_BYTES_MIN) : undefined;
  const isTraffic = once.isTraffic ?? TRAFFIC_KINDS.has(command.kind);
  const pool = isTraffic && has(state, 'trafficKeys') ? requests.traffic : requests.main;
  pool.remember({ key, command: bytes, request, result: stored, at, bytes: size });
  if (size !== undefined) pool.dropResults(resultBytes, size, state.budget);
  return result;
}

function decodeStored(key: string, stored: Buffer): Success {
  const result = decodeResult(stored);
  if (result === undefined)
    throw new StoreCorrupt(`the stored result of the request "${key}" is malformed`);
  return result;
}

/** See `QueueView.request`. */
export function findRequest({ requests, at }: QueueState, key: string): StoredRequest | undefined {
  const record = requests.get(key, at);
  if (record === undefined) return undefined;
  const { result } = record;
  return {
    at: record.at,
    isTraffic: poolOf(record.order) === 'traffic',
    resultFor: (request) =>
      result.length > 0 && isSameRequest(record, request) ? decodeStored(key, result) : undefined,
  };
}

/**
 * Returns whether a command's result lists messages or deliveries. The total size of such results is limited. They are
 * dropped separately, so that consumers cannot push out the idempotency keys of producers.
 */
export const hasLargeResult = ({ kind }: Pick<PlainCommand, 'kind'>): boolean =>
  kind === 'receive' || kind === 'pop' || kind === 'settle' || kind === 'store-response';
