import {
  type Command,
  type NewMessage,
  type Settlement,
  type TopicSettings,
  defaultTopicSettings,
} from '@rrmq/queue';

const tokenHex = '000102030405060708090a0b0c0d0e0f101112131415161718191a1b';
const token = Buffer.from(tokenHex, 'hex');
const message = { contentType: 'a', body: Buffer.from('b') };
/** The content type and body of `message`. */
const CONTENT = '01000000 61 01000000 62';

type Row = [name: string, hex: string, command: Command];

const createWith = (what: string, hex: string, settings: Partial<TopicSettings>): Row => [
  `create-topic with ${what}`,
  `01 01 0100 01000000 74 ${hex}`,
  { kind: 'create-topic', topic: 't', settings: { ...defaultTopicSettings, ...settings } },
];

/** The default settings after `maxFailures`. */
const DEFAULTS = 'e803000000000000 60ea000000000000 00 e093040000000000 204e0000 00';

const publishWith = (what: string, hex: string, job: NewMessage['job']): Row => [
  `publish with ${what}`,
  `01 02 0000 01000000 74 01000000 80000000 ${CONTENT} ${hex}`,
  { kind: 'publish', topic: 't', producer: undefined, messages: [{ ...message, job }] },
];

const settle = (name: string, [head, tail]: [string, string], settlement: Settlement): Row => [
  name,
  `01 0b 0000 01000000 74 01000000 ${head} ${tokenHex} ${tail}`,
  { kind: 'settle', topic: 't', settle: [settlement] },
];

const chosen = { topic: 't', topicNumber: 2, sequences: [3] };
const CHOSEN = '01000000 74 0200000000000000 01000000 0300000000000000';
const json = Buffer.from('{}');

/** The commands and fields of cluster version 8. These bytes must stay readable forever, so add rows but never change one. */
const version8: Row[] = [
  createWith(
    'retention',
    `00010000 30750000 0a000000 ${DEFAULTS} e803000000000000 0000000000000000 0500000001000000`,
    { retention: { completedMs: 1000, maxBytes: 0x1_0000_0005 } },
  ),
  createWith('jitter', `00020000 30750000 0a000000 ${DEFAULTS} fa000000`, {
    backoff: { ...defaultTopicSettings.backoff, jitter: 0.25 },
  }),
  createWith('unlimited failures', `00040000 30750000 00000000 ${DEFAULTS}`, {
    maxFailures: Infinity,
  }),
  publishWith('every override', '0f 03000000 0500000000000000 0600000000000000 e8030000', {
    maxFailures: 3,
    initialMs: 5,
    maxMs: 6,
    jitter: 1,
  }),
  publishWith('unlimited failures', '01 00000000', { maxFailures: Infinity }),
  settle('ack with a result', ['01 20', '02000000 7b7d'], { action: 'ack', token, result: json }),
  settle('ack with a follow-up', ['01 40', `01000000 01000000 75 00000000 ${CONTENT}`], {
    action: 'ack',
    token,
    publish: [{ topic: 'u', message }],
  }),
  settle('ack with a worker', ['01 80', '01000000 77 0000000000000000'], {
    action: 'ack',
    token,
    worker: 'w',
  }),
  settle('ack of a batch with a run time', ['01 88', '0100 0200 00000000 0800000000000000'], {
    action: 'ack',
    token,
    part: { first: 1, last: 2 },
    runMs: 7,
  }),
  settle('release with a delay', ['02 01', '0700000000000000'], {
    action: 'release',
    token,
    delayMs: 7,
  }),
  settle('progress', ['06 00', '02000000 7b7d'], { action: 'progress', token, progress: json }),
  [
    'purge of waiting',
    '01 0d 0000 01000000 74 05',
    { kind: 'purge', topic: 't', state: 'waiting' },
  ],
  [
    'purge of completed',
    '01 0d 0000 01000000 74 06',
    { kind: 'purge', topic: 't', state: 'completed' },
  ],
  [
    'remove of completed',
    `01 15 0000 ${CHOSEN} 06`,
    { kind: 'remove', ...chosen, state: 'completed' },
  ],
  [
    'remove that frees the dedup ID',
    `01 15 0200 ${CHOSEN} 00 00`,
    { kind: 'remove', ...chosen, state: 'all', freeDedupId: true },
  ],
  ['replay', `01 21 0000 ${CHOSEN}`, { kind: 'replay', ...chosen }],
  ['replay to a topic', `01 21 0100 ${CHOSEN} 01000000 75`, { kind: 'replay', ...chosen, to: 'u' }],
  [
    'publish-flow',
    `01 22 0000 0700000000000000 02000000
     01000000 78 01000000 74 01000000 01000000 01 00000000 ${CONTENT}
     01000000 79 01000000 75 00000000 00 00000000 ${CONTENT}`,
    {
      kind: 'publish-flow',
      retentionMs: 7,
      steps: [
        { name: 'x', topic: 't', after: [1], runAnyway: true, message },
        { name: 'y', topic: 'u', after: [], runAnyway: false, message },
      ],
    },
  ],
  ['cancel-flow', '01 23 0000 0700000001000000', { kind: 'cancel-flow', flow: 0x1_0000_0007 }],
  [
    'put-schedule that skips runs',
    `01 19 0100 01000000 73 01000000 74 01 e803000000000000 01 00000000 ${CONTENT} 0700000000000000 00`,
    {
      kind: 'put-schedule',
      name: 's',
      topic: 't',
      timing: { everyMs: 1000 },
      catchUp: true,
      message,
      nextAt: 7,
      overlap: 'skip',
    },
  ],
];

const createWithFlags = (
  what: string,
  flags: string,
  hex: string,
  settings: Partial<TopicSettings>,
) => createWith(what, `${flags} 30750000 0a000000 ${DEFAULTS} ${hex}`, settings);

const receive = { kind: 'receive', topic: 't', max: 2, settle: [] } as const;

/** The commands and fields of cluster version 9. Add rows but never change one. */
const version9: Row[] = [
  createWithFlags('a dead-letter topic', '00080000', '01000000 75 01', {
    deadLetterTo: { topic: 'u', restartTtl: true },
  }),
  createWithFlags('late acks', '00100000', '', { lateAcks: true }),
  createWithFlags('strict deduplication', '00200000', '', { dedupStrict: true }),
  createWithFlags('a default delay', '00400000', '0500000000000000', { delayMs: 5 }),
  createWithFlags('tags', '00800000', '01000000 01000000 6e 01000000 76', {
    tags: [{ name: 'n', value: 'v' }],
  }),
  createWithFlags('remove-all', '00000100', '', { onCopied: 'remove-all' }),
  publishWith('a typed attribute', '20 01000000 01000000 6e 01000000 74 02000000 7b7d', {
    typedAttributes: [{ name: 'n', type: 't', value: json }],
  }),
  ['receive of one key', '01 0a 0800 01000000 74 02000000 00000000', { ...receive, sameKey: true }],
  [
    'receive without a lease',
    '01 0a 0100 01000000 74 02000000 00000000 00000000',
    { ...receive, leaseMs: 0 },
  ],
  ['start-move', '01 24 0000 01000000 74', { kind: 'start-move', topic: 't' }],
  [
    'start-move with a target and a rate',
    '01 24 0300 01000000 74 01000000 75 0500000000000000',
    { kind: 'start-move', topic: 't', to: 'u', ratePerSecond: 5 },
  ],
  [
    'cancel-move',
    '01 25 0100 01000000 74 0200000000000000',
    { kind: 'cancel-move', topic: 't', number: 2 },
  ],
];

const etag = 'a'.repeat(22);
const [expected, EXPECTED] = [{ etag }, `01 16000000 ${'61'.repeat(22)}`];
const subscription = { topic: 't', source: 's' };

/** The commands and fields of cluster version 10. Add rows but never change one. */
const version10: Row[] = [
  [
    'put-schedule of a new schedule',
    '01 19 0200 01000000 73 01000000 74 02 0700000000000000 01 00000000 01000000 61 01000000 62 0700000000000000 00',
    {
      kind: 'put-schedule',
      name: 's',
      topic: 't',
      timing: { at: 7 },
      catchUp: true,
      message,
      nextAt: 7,
      expected: { etag: undefined },
    },
  ],
  [
    'delete-schedule with an ETag',
    `01 1a 0100 01000000 73 ${EXPECTED}`,
    { kind: 'delete-schedule', name: 's', expected },
  ],
  [
    'pause-schedule with an ETag',
    `01 1b 0100 01000000 73 00 0700000000000000 0200000000000000 ${EXPECTED}`,
    { kind: 'pause-schedule', name: 's', paused: false, nextAt: 7, version: 2, expected },
  ],
  [
    'subscribe with an ETag',
    `01 17 0100 01000000 74 01000000 73 00000000 00 ${EXPECTED}`,
    { kind: 'subscribe', ...subscription, filter: [], whenFull: 'refuse', expected },
  ],
  [
    'unsubscribe with an ETag',
    `01 18 0100 01000000 74 01000000 73 ${EXPECTED}`,
    { kind: 'unsubscribe', ...subscription, expected },
  ],
  [
    'a paused restore-chunk',
    '01 05 0100 07000000 01000000 ff 00',
    { kind: 'restore-chunk', number: 7, chunk: Buffer.of(255), paused: true },
  ],
  [
    'resume-restored',
    '01 26 0000 01000000 01000000 74 01000000 01000000 73 0200000000000000 0700000000000000',
    { kind: 'resume-restored', topics: ['t'], schedules: [{ name: 's', version: 2, nextAt: 7 }] },
  ],
];

/** The commands and fields of cluster version 11. Add rows but never change one. */
const version11: Row[] = [
  [
    'store-response',
    '01 27 0000 02000000 7b7d',
    { kind: 'store-response', response: Buffer.from('{}') },
  ],
  [
    'once with the hash of its request',
    `01 0f 0300 01000000 6b 04000000 010e0000 0700000000000000 ${'ab'.repeat(16)}`,
    {
      kind: 'once',
      key: 'k',
      command: { kind: 'advance' },
      resultBytes: 7,
      request: Buffer.alloc(16, 0xab),
    },
  ],
];

/** The commands and fields of cluster version 12. Add rows but never change one. */
const version12: Row[] = [
  [
    'subscribe with every option',
    '01 17 1e00 01000000 74 01000000 73 00000000 01 0b000000 7b22626f6479223a7b7d7d 01000000 64',
    {
      kind: 'subscribe',
      ...subscription,
      filter: [],
      whenFull: 'dead-letter',
      match: { body: {} },
      deadLetterTo: 'd',
      recordSource: true,
      keepIfMissing: true,
    },
  ],
  [
    'a late settle',
    `01 0b 0100 01000000 74 01000000 01 00 ${Buffer.from(token).toString('hex')}`,
    { kind: 'settle', topic: 't', settle: [{ action: 'ack', token }], late: true },
  ],
  [
    'a remove that must find its message',
    '01 15 0400 01000000 74 0100000000000000 01000000 0500000000000000 00 00',
    { kind: 'remove', topic: 't', topicNumber: 1, sequences: [5], state: 'all', mustExist: true },
  ],
  [
    'signal',
    '01 28 0000 01000000 74 0100000000000000 0500000000000000 01000000 78 01000000 31',
    {
      kind: 'signal',
      topic: 't',
      topicNumber: 1,
      sequence: 5,
      name: 'x',
      payload: Buffer.from('1'),
    },
  ],
  [
    'record-steps',
    `01 29 0700 01000000 74 1c000000 ${Buffer.from(token).toString('hex')} 05000000
     05 01000000 61 00 01000000 31 0700000000000000
     02 01000000 62 00 02000000 7b7d 01000000 72 01
     08 01000000 63 01 01000000 75 00000000 ${CONTENT}
     00 01000000 64 02
     04 01000000 65 03 0900000000000000
     02000000 00 0300000000000000`,
    {
      kind: 'record-steps',
      topic: 't',
      token: Buffer.from(token),
      steps: [
        { name: 'a', kind: 'run', result: Buffer.from('1'), durationMs: 7 },
        { name: 'b', kind: 'run', failure: { error: '{}', reason: 'r', isCaught: true } },
        { name: 'c', kind: 'call', child: { topic: 'u', message } },
        { name: 'd', kind: 'signal' },
        { name: 'e', kind: 'sleep', durationMs: 9 },
      ],
      part: 2,
      suspend: true,
      lastOrder: 3,
    },
  ],
  [
    'publish-flow with an identity',
    `01 22 0100 0700000000000000 01000000 01000000 78 01000000 74 00000000 00 00000000 ${CONTENT}
     0f 01000000 6e 01000000 6b 01000000 64 01 01000000 01000000 61 01000000 62`,
    {
      kind: 'publish-flow',
      retentionMs: 7,
      steps: [{ name: 'x', topic: 't', after: [], runAnyway: false, message }],
      identity: { name: 'n', key: 'k', dedupId: 'd', attributes: [['a', 'b']] },
    },
  ],
];

const SKIP = { floor: 2 ** 32, gap: 7 };

/** The commands and fields of cluster version 13. Add rows but never change one. */
const version13: Row[] = [
  [
    'redrive of parked jobs',
    '01 0c 1500 01000000 74 01000000 0200000000000000 01000000 75 00',
    { kind: 'redrive', topic: 't', sequences: [2], to: 'u', parked: true },
  ],
  ['skip-ids', '01 2a 0000 0000000001000000 0700000000000000', { kind: 'skip-ids', skip: SKIP }],
  [
    'restore-end with a skip',
    '01 06 0100 0000000001000000 0700000000000000',
    { kind: 'restore-end', skip: SKIP },
  ],
  [
    'receive with retries in a batch',
    '01 0a 1800 01000000 74 02000000 00000000',
    { ...receive, sameKey: true, retryInBatch: true },
  ],
  [
    'replan-schedules',
    '01 2b 0000 01000000 01000000 73 0200000000000000 0900000000000000 0700000000000000',
    { kind: 'replan-schedules', plans: [{ name: 's', version: 2, dueAt: 9, nextAt: 7 }] },
  ],
];

const LEASE = { topic: 't', token: Buffer.from(token) };
const LEASE_HEX = `01000000 74 1c000000 ${LEASE.token.toString('hex')}`;
const FAILURE = { error: '{}', reason: 'r', isCaught: false };

/** The commands and fields of cluster version 14. Add rows but never change one. */
const version14: Row[] = [
  [
    'record-steps with options',
    `01 29 3800 ${LEASE_HEX} 00000000 00 00 01000000 01000000 61 02`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [],
      ordered: true,
      resetFailures: false,
      optional: [{ name: 'a', kind: 'signal' }],
    },
  ],
  [
    'record-steps with details',
    `01 29 0000 ${LEASE_HEX} 04000000
     10 01000000 61 00 07 0300000000000000 01000000 77 00
     12 01000000 62 00 02000000 7b7d 01000000 72 00 08 03 02000000 0900000000000000
     12 01000000 63 00 02000000 7b7d 01000000 72 00 08 04 00
     10 01000000 64 02 10 0500000000000000 01000000 72`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [
        { name: 'a', kind: 'run', after: 3, within: 'w', started: true },
        { name: 'b', kind: 'run', failure: FAILURE, retry: { attempt: 2, inMs: 9 } },
        { name: 'c', kind: 'run', failure: FAILURE, retry: { exhausted: true } },
        { name: 'd', kind: 'signal', invalid: { order: 5, reason: 'r' } },
      ],
    },
  ],
  [
    'resume-job',
    `01 2c 0300 ${LEASE_HEX} 02000000 e8030000`,
    { kind: 'resume-job', ...LEASE, part: 2, leaseMs: 1000 },
  ],
  [
    'redrive from a step',
    '01 0c 2100 01000000 74 01000000 0200000000000000 01000000 61',
    { kind: 'redrive', topic: 't', sequences: [2], fromStep: 'a' },
  ],
];

const publishUnique = (what: string, hex: string, job: NewMessage['job']): Row => [
  `publish with ${what}`,
  `01 02 0000 01000000 74 01000000 a0000000 ${CONTENT} 01000000 64 ${hex}`,
  {
    kind: 'publish',
    topic: 't',
    producer: undefined,
    messages: [{ ...message, dedupId: 'd', job }],
  },
];

/** The commands and fields of cluster version 15. Add rows but never change one. */
const version15: Row[] = [
  publishUnique('a unique job', '00 01 00 00', { dedupUntil: 'finished' }),
  publishUnique('a replacement', '00 03 01 00 00', {
    dedupUntil: 'started',
    onDuplicate: 'replace',
  }),
  publishWith('a limit on crashes', '00 04 02000000 01 01000000', {
    maxCrashes: 2,
    maxFailures: 1,
  }),
  createWith('a limit on crashes', `00000200 30750000 0a000000 ${DEFAULTS} 02000000`, {
    maxCrashes: 2,
  }),
  createWith('no dead letters', `00000400 30750000 0a000000 ${DEFAULTS} 01 0000000000000000 00`, {
    deadRetention: { maxMessages: 0, maxAgeMs: undefined },
  }),
  createWith(
    'an age limit for dead letters',
    `00000400 30750000 0a000000 ${DEFAULTS} 00 01 e803000000000000`,
    {
      deadRetention: { maxMessages: undefined, maxAgeMs: 1000 },
    },
  ),
  createWith('copies of dead letters', `00000800 30750000 0a000000 ${DEFAULTS} 01000000 75`, {
    copyDeadTo: { topic: 'u' },
  }),
  [
    'change-leased',
    `01 2d 0700 ${LEASE_HEX} 02000000 ${CONTENT} 09000000`,
    { kind: 'change-leased', ...LEASE, part: 2, content: message, priority: 9 },
  ],
];

/** The commands and fields of cluster version 16. Add rows but never change one. */
const version16: Row[] = [
  [
    'append-output',
    `01 2e 0000 01000000 74 02000000
     00 1c000000 ${tokenHex} 00000000 02000000 02 00 01000000 31 03 00 01000000 61 01000000 32
     01 1c000000 ${tokenHex} 02000000 07000000 02000000 01 01 01000000 61 00 02`,
    {
      kind: 'append-output',
      topic: 't',
      jobs: [
        {
          token,
          offset: 0,
          items: [
            { kind: 'value', value: Buffer.from('1') },
            { kind: 'value', step: 'a', value: Buffer.from('2') },
          ],
        },
        { token, part: 2, offset: 7, items: [{ kind: 'restart', step: 'a' }, { kind: 'dropped' }] },
      ],
    },
  ],
  [
    'an appended signal',
    '01 28 0300 01000000 74 0100000000000000 0200000000000000 01000000 71 01000000 31 00 01000000 64',
    {
      kind: 'signal',
      topic: 't',
      topicNumber: 1,
      sequence: 2,
      name: 'q',
      payload: Buffer.from('1'),
      append: true,
      dedupId: 'd',
    },
  ],
  [
    'record-steps with a wait on a queue',
    `01 29 0000 ${LEASE_HEX} 01000000 10 01000000 61 02 20 01000000 71`,
    { kind: 'record-steps', ...LEASE, steps: [{ name: 'a', kind: 'signal', queue: 'q' }] },
  ],
  [
    'restore-end with a secret',
    `01 06 0200 10000000 ${'07'.repeat(16)}`,
    { kind: 'restore-end', secret: Buffer.alloc(16, 7) },
  ],
  createWith('held keys', `40001000 30750000 0a000000 ${DEFAULTS} 01 01000000 00 00000000`, {
    keys: { concurrency: 1, rate: null, exceptions: [], holdWhileWaiting: true },
  }),
];

/** The fields of cluster version 18. Add rows but never change one. */
const version18: Row[] = [
  [
    'record-steps with differences',
    `01 29 4000 ${LEASE_HEX} 01000000 10 01000000 61 00 40 00 01000000 01000000 62 03 02`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [{ name: 'a', kind: 'run', behind: true }],
      differences: [{ name: 'b', kind: 'sleep', difference: 'moved' }],
    },
  ],
];

/** The fields of cluster version 19. Add rows but never change one. */
const version19: Row[] = [
  [
    'record-steps with a rank',
    `01 29 0000 ${LEASE_HEX} 01000000 10 01000000 61 00 80 01 0200000000000000 0300000000000000`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [{ name: 'a', kind: 'run', rank: { call: 2, result: 3 } }],
    },
  ],
];

/** The fields of cluster version 20. Add rows but never change one. */
const version20: Row[] = [
  [
    'receive in a lane',
    '01 0a 2000 01000000 74 02000000 00000000 0500000000000000 0700000000000000',
    { kind: 'receive', topic: 't', max: 2, settle: [], lane: { id: 5, request: 7 } },
  ],
  [
    'resume-job with a prefetched lease',
    `01 2c 0400 ${LEASE_HEX} 00`,
    { kind: 'resume-job', ...LEASE, prefetch: true },
  ],
];

/** The settings of cluster version 21. Add rows but never change one. */
const version21: Row[] = [
  createWith('keys by priority', `40002000 30750000 0a000000 ${DEFAULTS} 01 01000000 00 00000000`, {
    keys: { concurrency: 1, rate: null, exceptions: [], byPriority: true },
  }),
];

/** The fields of cluster version 22. Add rows but never change one. */
const version22: Row[] = [
  [
    'record-steps that closes one wait and reopens another',
    `01 29 0000 ${LEASE_HEX} 02000000 20 01000000 61 02 01 20 01000000 62 02 00`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [
        { name: 'a', kind: 'signal', closed: true },
        { name: 'b', kind: 'signal', closed: false },
      ],
    },
  ],
];

/** The settings of cluster version 23. Add rows but never change one. */
const version23: Row[] = [
  createWith(
    'alerts',
    `00004000 30750000 0a000000 ${DEFAULTS} 01 fa000000 00 01 e803000000000000 00`,
    {
      alerts: { maxDeadShare: 0.25, maxFailedShare: null, maxWaitMs: 1000, maxSkippedMs: null },
    },
  ),
];

const NO_ALERTS = { maxDeadShare: null, maxFailedShare: null, maxWaitMs: null, maxSkippedMs: null };

/** The settings of cluster version 24. Add rows but never change one. */
const version24: Row[] = [
  createWith(
    'a limit on the unattended time',
    `0000c000 30750000 0a000000 ${DEFAULTS} 00 00 00 00 01 e803000000000000`,
    { alerts: { ...NO_ALERTS, maxUnattendedMs: 1000 } },
  ),
  createWith(
    'no limit on the unattended time',
    `0000c000 30750000 0a000000 ${DEFAULTS} 00 00 00 00 00`,
    { alerts: { ...NO_ALERTS, maxUnattendedMs: null } },
  ),
];

/** The flags of cluster version 25. Add rows but never change one. */
const version25: Row[] = [
  createWith('keys that are held during calls', `00000001 30750000 0a000000 ${DEFAULTS}`, {
    holdsKeysDuringCalls: true,
  }),
  [
    'once in the pool for traffic',
    '01 0f 0400 01000000 6b 04000000 010e0000',
    { kind: 'once', key: 'k', command: { kind: 'advance' }, isTraffic: true },
  ],
];

/** The commands and flags of cluster version 26. Add rows but never change one. */
const version26: Row[] = [
  [
    'receive of the next batch',
    '01 0a 4000 01000000 74 02000000 00000000 00',
    { kind: 'receive', topic: 't', max: 2, settle: [], byKey: { kind: 'next' } },
  ],
  [
    'receive of a batch without a key',
    '01 0a 4000 01000000 74 02000000 00000000 01',
    { kind: 'receive', topic: 't', max: 2, settle: [], byKey: { kind: 'keyless' } },
  ],
  [
    'receive of the batch of a key',
    '01 0a 4000 01000000 74 02000000 00000000 02 01000000 6b',
    { kind: 'receive', topic: 't', max: 2, settle: [], byKey: { kind: 'key', key: 'k' } },
  ],
  [
    'record-steps with a new and a recorded calls step',
    `01 29 0000 ${LEASE_HEX} 02000000 00 01000000 61 04 01 01000000 75 03000000 01 09000000 00 01000000 62 04 00`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [
        {
          name: 'a',
          kind: 'calls',
          children: { topic: 'u', total: 3, settle: true, largestBytes: 9 },
        },
        { name: 'b', kind: 'calls' },
      ],
    },
  ],
  [
    'add-children',
    `01 33 0100 ${LEASE_HEX} 01000000 61 01000000 75 05000000 01000000 00000000 ${CONTENT} 02000000`,
    { kind: 'add-children', ...LEASE, step: 'a', to: 'u', from: 5, messages: [message], part: 2 },
  ],
  [
    'publish a recovered job',
    '01 02 0800 01000000 74 01000000 00000000 00000000 01000000 61 03 00 00',
    {
      kind: 'publish',
      topic: 't',
      producer: undefined,
      messages: [
        {
          contentType: '',
          body: Buffer.from('a'),
          recovery: { isOwnTopic: true, sharesDedupId: true },
        },
      ],
    },
  ],
];

/** The commands and fields of cluster version 27. Add rows but never change one. */
const version27: Row[] = [
  [
    'record-steps with an unrelated error',
    `01 29 0000 ${LEASE_HEX} 01000000 02 01000000 61 04 02000000 7b7d 01000000 72 02 00`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [{ name: 'a', kind: 'calls', failure: { ...FAILURE, isUnrelated: true } }],
    },
  ],
];

const DEDUPLICATED = { contentType: '', body: Buffer.from('a'), dedupId: 'd' };

/** A cost of 2 in the unit `a` and of 2^32 in the unit `b`. */
const COST_HEX = '02 01000000 61 0200000000000000 01000000 62 0000000001000000';

/** The commands and fields of cluster version 28. Add rows but never change one. */
const version28: Row[] = [
  createWith(
    'rates',
    `00000010 30750000 0a000000 ${DEFAULTS} 02
     00 0500000000000000 e803000000000000 0100000000000000
     03 0010a5d4e8000000 60ea000000000000 0900000000000000 01000000 61 0700000000000000`,
    {
      rates: [
        { limit: 5, periodMs: 1000, burst: 1 },
        { limit: 1e12, periodMs: 60_000, burst: 9, unit: 'a', defaultCost: 7 },
      ],
    },
  ),
  createWith('the rates of another topic', `00000020 30750000 0a000000 ${DEFAULTS} 01000000 75`, {
    rateFrom: 'u',
  }),
  publishWith('a cost', `00 10 ${COST_HEX} 00`, { cost: { b: 2 ** 32, a: 2 } }),
  settle('report of a cost', ['07 00', COST_HEX], {
    action: 'cost',
    token,
    cost: { a: 2, b: 2 ** 32 },
  }),
  settle('release that pauses the topic', ['08 01', 'e803000000000000'], {
    action: 'release',
    token,
    delayMs: 1000,
    pausesTopic: true,
  }),
  createWith('the default attempts of tasks', `0000000a 30750000 0a000000 ${DEFAULTS}`, {
    maxFailuresSource: 'default',
    runsTasks: true,
  }),
  createWith('ten requested attempts', `00000004 30750000 0a000000 ${DEFAULTS}`, {
    maxFailuresSource: 'request',
  }),
  [
    'publish that skips the duplicates of dead letters',
    '01 02 1000 01000000 74 01000000 20000000 00000000 01000000 61 01000000 64',
    { kind: 'publish', topic: 't', producer: undefined, messages: [DEDUPLICATED], skipsDead: true },
  ],
  [
    'publish that trusts the deduplication window',
    '01 02 2000 01000000 74 01000000 20000000 00000000 01000000 61 01000000 64',
    {
      kind: 'publish',
      topic: 't',
      producer: undefined,
      messages: [DEDUPLICATED],
      trustsWindow: true,
    },
  ],
  [
    'ack that skips the duplicates of dead letters',
    `01 0b 0000 01000000 74 01000000 01 50 ${'00'.repeat(28)} 01000000 01000000 75 20000000 00000000 01000000 61 01000000 64`,
    {
      kind: 'settle',
      topic: 't',
      settle: [
        {
          action: 'ack',
          token: Buffer.alloc(28),
          publish: [{ topic: 'u', message: DEDUPLICATED }],
          skipsDead: true,
        },
      ],
    },
  ],
  [
    'put-schedule of a managed schedule',
    `01 19 0400 01000000 73 01000000 74 01 e803000000000000 01 00000000 ${CONTENT} 0700000000000000`,
    {
      kind: 'put-schedule',
      name: 's',
      topic: 't',
      timing: { everyMs: 1000 },
      catchUp: true,
      message,
      nextAt: 7,
      managed: true,
    },
  ],
  [
    'subscribe of a managed subscription',
    '01 17 2000 01000000 74 01000000 73 00000000 00',
    { kind: 'subscribe', ...subscription, filter: [], whenFull: 'refuse', managed: true },
  ],
  [
    'record-steps that closes a calls step',
    `01 29 0000 ${LEASE_HEX} 01000000 20 01000000 61 04 01 00`,
    { kind: 'record-steps', ...LEASE, steps: [{ name: 'a', kind: 'calls', closed: true }] },
  ],
  [
    'record-steps that waits for room',
    `01 29 0201 ${LEASE_HEX} 00000000 00 01000000 01000000 75 03000000`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [],
      suspend: true,
      awaitRoom: [{ topic: 'u', bytes: 3 }],
    },
  ],
  [
    'record-steps with a typed result',
    `01 29 0000 ${LEASE_HEX} 01000000 01 01000000 61 00 06000000 23 7b7d 00 5b5d`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [{ name: 'a', kind: 'run', result: Buffer.from('#{}\0[]') }],
    },
  ],
  [
    'record-steps with a dropped result',
    `01 29 0000 ${LEASE_HEX} 01000000 01 01000000 61 00 03000000 21 7b7d`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [{ name: 'a', kind: 'run', result: Buffer.from('!{}') }],
    },
  ],
  [
    'record-steps with the description of a wait',
    `01 29 0000 ${LEASE_HEX} 01000000 10 01000000 61 02 00 00 0200 02000000 7b7d`,
    { kind: 'record-steps', ...LEASE, steps: [{ name: 'a', kind: 'signal', description: '{}' }] },
  ],
  [
    'record-steps with a thrown error',
    `01 29 0000 ${LEASE_HEX} 01000000 10 01000000 61 00 00 04 00 0100 02000000 6e6f`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [{ name: 'a', kind: 'run', started: true, thrownAfter: 'no' }],
    },
  ],
  [
    'record-steps with the digests of children',
    `01 29 0000 ${LEASE_HEX} 01000000 00 01000000 61 04 02 01000000 75 01000000 00 09000000 01 01000000 6f 01000000 75 09000000 313233343536373839 00`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [
        {
          name: 'a',
          kind: 'calls',
          children: {
            topic: 'u',
            total: 1,
            settle: false,
            largestBytes: 9,
            digests: {
              ordered: 'o',
              unordered: 'u',
              each: Buffer.from('123456789'),
              replace: true,
            },
          },
        },
      ],
    },
  ],
  [
    'record-steps with an answered failure',
    `01 29 0000 ${LEASE_HEX} 01000000 12 01000000 61 01 02000000 7b7d 01000000 72 00 00 00 4000 00`,
    {
      kind: 'record-steps',
      ...LEASE,
      steps: [{ name: 'a', kind: 'call', failure: FAILURE, answered: true }],
    },
  ],
  [
    'redrive that skips answered failures',
    '01 0c 4000 01000000 74 00',
    { kind: 'redrive', topic: 't', skipAnswered: true },
  ],
  [
    'publish-flow-batch',
    `01 35 0000 03000000 00
     01 00 0700000000000000 01000000 01000000 78 01000000 74 00000000 00 00000000 ${CONTENT}
     01 01 0800000000000000 01000000 01000000 79 01000000 74 00000000 00 00000000 ${CONTENT} 04 01000000 64`,
    {
      kind: 'publish-flow-batch',
      flows: [
        undefined,
        {
          retentionMs: 7,
          steps: [{ name: 'x', topic: 't', after: [], runAnyway: false, message }],
        },
        {
          retentionMs: 8,
          steps: [{ name: 'y', topic: 't', after: [], runAnyway: false, message }],
          identity: { dedupId: 'd' },
        },
      ],
    },
  ],
  [
    'accept-changes that skips answered failures',
    '01 34 0200 01000000 74 0200000000000000 01000000 01 0300000000000000 01000000 61 02000000 7b7d 00 00',
    {
      kind: 'accept-changes',
      topic: 't',
      topicNumber: 2,
      jobs: [{ sequence: 3, step: 'a', result: Buffer.from('{}'), isDead: true }],
      skipAnswered: true,
    },
  ],
  [
    'accept-changes',
    '01 34 0000 01000000 74 0200000000000000 01000000 00 0300000000000000 01000000 61 02000000 7b7d',
    {
      kind: 'accept-changes',
      topic: 't',
      topicNumber: 2,
      jobs: [{ sequence: 3, step: 'a', result: Buffer.from('{}') }],
    },
  ],
  [
    'accept-changes in a dead-letter topic',
    '01 34 0100 01000000 74 0200000000000000 01000000 01 0300000000000000 01000000 61 02000000 7b7d 00 01000000 75',
    {
      kind: 'accept-changes',
      topic: 't',
      topicNumber: 2,
      jobs: [{ sequence: 3, step: 'a', result: Buffer.from('{}'), isDead: true }],
      parkedFrom: 'u',
    },
  ],
];

/** The commands and fields of cluster version 29. A row can change until `FROZEN_VERSION_MAX` reaches 29. */
const version29: Row[] = [];

/** The commands that each cluster version has introduced, from version 8 on. */
export const goldenCommandsByVersion: Readonly<Record<number, readonly Row[]>> = {
  8: version8,
  9: version9,
  10: version10,
  11: version11,
  12: version12,
  13: version13,
  14: version14,
  15: version15,
  16: version16,
  // This version changed only rules.
  17: [],
  18: version18,
  19: version19,
  20: version20,
  21: version21,
  22: version22,
  23: version23,
  24: version24,
  25: version25,
  26: version26,
  27: version27,
  28: version28,
  29: version29,
};
