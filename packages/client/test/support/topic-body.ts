import type { TopicBody } from '@rrmq/contract/internal';

/** The response body for a new, empty topic. */
export function topicBody(name: string): TopicBody {
  return {
    name,
    number: 1,
    version: 1,
    createdAt: '2026-03-01T12:00:00.000Z',
    settings: {
      ordering: 'fifo',
      leaseMs: 30_000,
      maxFailures: 10,
      ttlMs: null,
      onExpiry: 'dead-letter',
      dedupMs: 300_000,
      backoff: { initialMs: 1000, maxMs: 60_000 },
      limits: {
        maxMessages: null,
        maxBytes: null,
        maxMessageBytes: null,
        maxInFlight: 20_000,
        overflow: 'reject',
      },
      concurrency: null,
      rate: null,
      keys: { concurrency: 1, rate: null, exceptions: {} },
      onCopied: 'keep',
    },
    paused: { publishing: false, receiving: false },
    stats: {
      ready: 0,
      leased: 0,
      delayed: 0,
      dead: 0,
      bytes: 0,
      deadBytes: 0,
      published: 0,
      acked: 0,
      delivered: 0,
      failed: 0,
      deadLettered: 0,
      redriven: 0,
      discarded: { expired: 0, overflow: 0, purged: 0 },
      oldestPublishedAt: null,
      rates: { published: 0, delivered: 0, acked: 0 },
      demand: 0,
    },
  };
}
