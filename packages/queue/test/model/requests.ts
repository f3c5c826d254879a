import { has } from '@rrmq/contract/features';
import { encodeCommand } from '../../src/commands/command.ts';
import type { Once } from '../../src/commands/once.ts';
import { REQUESTS_MAX, REQUEST_MS, RESULT_BYTES_MIN } from '../../src/limits.ts';
import { encodeResult } from '../../src/results/result-encoding.ts';
import { type QueueResult, refused } from '../../src/results/result.ts';
import type { ReferenceState } from './state.ts';

/** Calls `apply` unless the idempotency key was used in the last `REQUEST_MS`. Only successful results are stored. */
export function once(state: ReferenceState, given: Once, apply: () => QueueResult): QueueResult {
  const { at, limits } = state;
  const { key, command, resultBytes = limits.resultBytes } = given;
  const text = encodeCommand(command).toString('base64');
  const known = state.requests.findLast((each) => each.key === key && at < each.at + REQUEST_MS);
  const hash = given.request?.toString('hex');
  const isSame = known?.command === text || (hash !== undefined && known?.request === hash);
  if (known !== undefined && !isSame) return refused('key-reused');
  if (known?.result !== undefined) return known.result;
  const result = apply();
  if (!result.ok) return result;
  const counts =
    has(state, 'boundedResults') &&
    ['receive', 'pop', 'settle', 'store-response'].includes(command.kind);
  const bytes = counts ? Math.max(encodeResult(result).length, RESULT_BYTES_MIN) : 0;
  const isTraffic =
    has(state, 'trafficKeys') &&
    (given.isTraffic === true || /^(?:publish.*|pop|receive|settle)$/.test(command.kind));
  state.requests = [
    ...state.requests,
    { key, command: text, request: hash, isTraffic, result, bytes, at },
  ];
  const rivals = () => state.requests.filter((each) => each.isTraffic === isTraffic);
  const evicted = rivals().slice(0, -REQUESTS_MAX);
  state.requests = state.requests.filter((each) => !evicted.includes(each));
  if (counts) dropResults({ requests: rivals(), limits }, resultBytes, bytes);
  return result;
}

/** Drops the oldest results until the rest fit. The step limit applies only once the newest result has been paid for. */
function dropResults(
  { requests, limits }: Pick<ReferenceState, 'requests' | 'limits'>,
  bytesMax: number,
  newest: number,
): void {
  const counted = requests.filter(({ bytes }) => bytes > 0);
  const total = counted.reduce((sum, { bytes }) => sum + bytes, 0);
  let freed = 0;
  for (const [steps, request] of counted.slice(0, -1).entries()) {
    if (total - freed <= bytesMax || (freed >= newest && steps >= limits.steps)) return;
    freed += request.bytes;
    request.bytes = 0;
    request.result = undefined;
  }
}
