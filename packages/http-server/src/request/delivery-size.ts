// Estimates the size of a delivery before its messages are leased. An estimate only decides whether
// a request waits for a turn in `LargeTransfers`, so a wrong one changes no result.
import { RECEIVE_BYTES_MAX, type QueueView } from '@rrmq/queue';
import { isObject } from '../json/parse-json.ts';
import type { Call } from './call.ts';

/** Assumes that the next `max` messages have the average size of their topic. */
export function estimateDeliveryBytes(queue: QueueView, topic: string, max: number): number {
  const count = Math.min(max, queue.available(topic));
  const stats = count > 0 ? queue.stats(topic) : undefined;
  if (stats === undefined) return 0;
  const stored = stats.ready + stats.leased + stats.delayed + (stats.waiting ?? 0);
  const average = Math.round(stats.bytes / Math.max(stored, 1));
  return Math.max(average, Math.min(Math.round(count * average), RECEIVE_BYTES_MAX));
}

/** Returns 0 unless the request is a receive or a pop. Its body has not been validated yet. */
export function estimateResponseBytes({ node, route, params, content }: Call): number {
  const isDelivery = route.name === 'receive' || route.name === 'seed.pop';
  if (!isDelivery || params.topic === undefined) return 0;
  const body = content?.kind === 'json' ? content.value : undefined;
  const max = isObject(body) && typeof body['max'] === 'number' ? body['max'] : 1;
  return estimateDeliveryBytes(node.queue, params.topic, max);
}
