import { limitsOfKey } from '../state/key-settings.ts';
import type { Lease } from '../state/lease-run.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topic.ts';
import { deadLetter, expire, mayDeadLetter } from './dead-letter.ts';
import { delayMessage, watchExpiry } from './transitions.ts';

/**
 * Decides what follows a failed delivery, whose lease is over: another one after `delayMs`, or a dead letter when the
 * message has failed too often.
 */
export function retry(
  state: QueueState,
  topic: Topic,
  lease: Lease,
  delayMs = backoffMs(topic, lease.history.failures),
): void {
  const { meta, history } = lease;
  const { expiresAt } = meta;
  topic.counters.failed += 1;
  if (history.failures >= topic.settings.maxFailures)
    return deadLetter(state, topic, lease, 'failures');
  const hasExpired = expiresAt !== undefined && expiresAt <= state.at;
  if (delayMs === 0 || hasExpired) return makeReadyAgain(state, topic, lease);
  watchExpiry(state, topic, meta);
  // Only a key that keeps its order must wait for this message.
  const { key } = meta;
  const blocks = key === undefined || limitsOfKey(topic.settings.keys, key).concurrency === 1;
  const resting = { until: state.at + delayMs, byClock: false, blocks, history };
  delayMessage(state, topic, meta.sequence, resting);
  return blocks ? undefined : topic.ready.unblock(meta);
}

/** The delay after so many failures. */
function backoffMs({ settings }: Topic, failures: number): number {
  const { initialMs, maxMs } = settings.backoff;
  return Math.min(initialMs * 2 ** (failures - 1), maxMs);
}

/** Makes a message ready after its lease, or expires it if its time to live is over. */
export function makeReadyAgain(state: QueueState, topic: Topic, message: Lease): void {
  const { meta, history } = message;
  const { expiresAt } = meta;
  const hasExpired = expiresAt !== undefined && expiresAt <= state.at;
  // Beyond the budget for dead letters it becomes ready, and the next `advance` expires it.
  if (hasExpired && mayDeadLetter(state)) expire(state, topic, message);
  else {
    watchExpiry(state, topic, meta);
    topic.ready.putBack(meta, history);
  }
  topic.ready.unblock(meta);
}
