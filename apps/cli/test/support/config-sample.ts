const rate = { limit: 10, periodMs: 1000, burst: 5 };

/** A configuration in canonical form, in which every setting differs from its default. */
export const sample = {
  topics: {
    audit: { maxFailures: 'unlimited', onCopied: 'remove-all' },
    orders: {
      leaseMs: 5000,
      maxFailures: 3,
      ttlMs: 60_000,
      onExpiry: 'discard',
      dedupMs: 0,
      backoff: { initialMs: 10, maxMs: 20, jitter: 0.25 },
      limits: {
        maxMessages: 100,
        maxBytes: 100_000,
        maxMessageBytes: 1000,
        maxInFlight: 10,
        overflow: 'drop-oldest',
      },
      concurrency: 7,
      rate,
      keys: {
        concurrency: null,
        rate,
        exceptions: { acme: { concurrency: 1, rate: null }, b: {} },
      },
      onCopied: 'remove',
      retention: { completedMs: 60_000, maxMessages: 5, maxBytes: 5000 },
      deadLetterTo: { topic: 'parked', restartTtl: true },
      lateAcks: true,
      dedupStrict: true,
      delayMs: 1,
      tags: { ['__proto__']: 'no', constructor: '012' },
    },
    parked: { deadLetterTo: { topic: 'orders' } },
    ['__proto__']: {},
    '../é/..': { deadLetterTo: { topic: 'parked' } },
  },
  subscriptions: [
    {
      source: 'orders',
      topic: 'audit',
      filter: { country: ['no', 'de'] },
      whenFull: 'dead-letter',
    },
  ],
  schedules: {
    nightly: {
      topic: 'orders',
      cron: '30 2 1 1 *',
      timeZone: 'Europe/Berlin',
      catchUp: false,
      overlap: 'skip',
      message: {
        body: { z: [1.5, null, 'no'], a: 'two\nlines' },
        key: 'k',
        priority: 9,
        delayMs: 0,
        ttlMs: 1000,
        attributes: { ['__proto__']: '1e3' },
        typedAttributes: {
          a: { type: 'Binary', valueBase64: '/w==' },
          b: { type: 'N', value: '1' },
        },
        maxFailures: 'unlimited',
        backoff: { initialMs: 1000, maxMs: 60_000, jitter: 0 },
      },
    },
    exact: {
      topic: 'audit',
      everyMs: 86_400_000,
      message: { bodyText: ' {"id": 12345678901234567890,\r\n"id":"\\u00e9"}\n' },
    },
    text: {
      topic: 'audit',
      at: '2999-01-01T00:00:00.000Z',
      message: { bodyText: 'a\n  b\n', contentType: 'text/plain' },
    },
    binary: { topic: 'audit', everyMs: 86_400_000, message: { bodyBase64: 'AP/+' } },
  },
};
