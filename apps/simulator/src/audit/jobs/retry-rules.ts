import type { Coverage } from '../../coverage.ts';
import { type JobEntry, type SeenMessage, type Settling, fail, tookEffect } from './job-entry.ts';

/** Checks failure limits, backoff and delayed releases against each message's own retry policy. */
export function checkRetries(entry: JobEntry, coverage: Coverage): void {
  for (const seen of entry.after.messages.values()) {
    const { id, state, failures, death, message, topic } = seen;
    const { maxFailures = topic.settings.maxFailures } = message.job ?? {};
    // A message stays leased if the entry that failed it had no budget left for another dead letter.
    const isRetried = state === 'ready' || state === 'delayed';
    if (
      isRetried ? failures >= maxFailures : death?.reason === 'failures' && failures < maxFailures
    )
      fail(entry, `${id} is ${state} after ${failures} of ${maxFailures} failures`);
    if (entry.before.messages.get(id)?.state !== 'leased') continue;
    if (isRetried && failures >= topic.settings.maxFailures) coverage.add('retried-by-override');
    if (death !== undefined && message.job?.maxFailures === failures)
      coverage.add('dead-by-override');
  }
  for (const settling of entry.settlings.filter(tookEffect)) checkDelay(entry, settling, coverage);
}

function checkDelay(entry: JobEntry, { id, item }: Settling, coverage: Coverage): void {
  const [was, is] = [entry.before.messages.get(id), entry.after.messages.get(id)];
  if (was === undefined || is === undefined) return;
  if (item.action !== 'release' && item.action !== 'nack') return;
  const failures = was.failures + (item.action === 'nack' ? 1 : 0);
  if (is.failures !== failures) fail(entry, `${id} has ${is.failures} failures, not ${failures}`);
  const isRequeued = is.state === 'ready' || is.state === 'delayed';
  if (!isRequeued && is.deliveries === was.deliveries) return;
  // Without budget for a dead letter, an expired message is made ready and expires in the next entry.
  if ((is.message.expiresAt ?? Infinity) <= entry.now.at) return;
  const delayMs = is.state === 'delayed' ? (is.until ?? 0) - entry.now.at : 0;
  const asked = item.delayMs ?? 0;
  const [minMs, maxMs] = item.action === 'release' ? [asked, asked] : backoffOf(is);
  if (delayMs < minMs || delayMs > maxMs)
    fail(entry, `${id} is delayed by ${delayMs} ms instead of ${minMs} to ${maxMs} ms`);
  if (item.action === 'release' && delayMs > 0) coverage.add('snoozed');
  if (delayMs < maxMs) coverage.add('jittered');
}

/** Returns the shortest and the longest delay after a message's latest failure. */
function backoffOf({ message, topic, failures }: SeenMessage): readonly [number, number] {
  const { backoff } = topic.settings;
  const { initialMs = backoff.initialMs, jitter = backoff.jitter ?? 0 } = message.job ?? {};
  const isUncapped = (message.job?.initialMs ?? -1) >= backoff.maxMs;
  const { maxMs = isUncapped ? Infinity : Math.max(backoff.maxMs, initialMs) } = message.job ?? {};
  const delayMs = Math.min(initialMs * 2 ** (failures - 1), maxMs);
  return [Math.floor(delayMs * (1 - jitter)), delayMs];
}
