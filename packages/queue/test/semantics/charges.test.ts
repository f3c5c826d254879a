import { expect, it } from '@jest/globals';
import type { Command, NewMessage, Settlement, TopicStats } from '@rrmq/queue';
import {
  type Script,
  type Settings,
  describeRules,
  publishOf,
  receiveOf,
} from '../support/script.ts';

/** Each of these makes a message count as at least 1,000 bytes, so that the budget below allows two messages. */
const SIZES: [string, Partial<NewMessage> & { text?: string }][] = [
  ['bodies', { text: 'x'.repeat(1000) }],
  ['attributes', { attributes: [['a', 'v'.repeat(743)]] }],
  [
    'typed attributes',
    { job: { typedAttributes: [{ name: 'a', type: 'String', value: Buffer.alloc(737, 'v') }] } },
  ],
];
const BUDGET: Command = {
  kind: 'set-budget',
  limits: { steps: 1000, bytes: 2000, resultBytes: 0 },
};

const RETAINED = { retention: { maxMessages: 10 } };
const LISTED = { topic: 't', topicNumber: 1, sequences: [1, 2, 3, 4, 5] };
const ADVANCE = { kind: 'advance' } as const;

function settlements(t: Script, action: 'ack' | 'nack' | 'reject'): Command {
  const settle = t
    .receive(5)
    .map((text): Settlement => ({ action, token: t.delivery(text).token }));
  return { kind: 'settle', topic: 't', settle };
}

const after = (action: 'ack' | 'reject', command: Command) => (t: Script) => {
  t.run(settlements(t, action));
  return command;
};

const later = (command: Command) => (t: Script) => {
  t.pass(2000);
  return command;
};

type Count = (stats: TopicStats) => number | undefined;
const expired: Count = ({ discarded }) => discarded.expired;
const purged: Count = ({ discarded }) => discarded.purged;
const forgotten: Count = ({ completed = 0 }) => 5 - completed;
const EXPIRING = { ttlMs: 1000, onExpiry: 'discard' } as const;

/** Each row prepares a topic with five messages, returns a command that would handle all five, and counts the effect. */
const WORK: [string, Settings, (t: Script) => Command, Count][] = [
  ['acks with retention', RETAINED, (t) => settlements(t, 'ack'), ({ acked }) => acked],
  ['nacks in a job topic', RETAINED, (t) => settlements(t, 'nack'), ({ failed }) => failed],
  ['rejects', {}, (t) => settlements(t, 'reject'), ({ dead }) => dead],
  [
    'a redrive by ID',
    {},
    after('reject', { kind: 'redrive', topic: 't', sequences: LISTED.sequences }),
    ({ ready }) => ready,
  ],
  ['a redrive', {}, after('reject', { kind: 'redrive', topic: 't' }), ({ ready }) => ready],
  ['a replay', RETAINED, after('ack', { kind: 'replay', ...LISTED }), ({ ready }) => ready],
  [
    'a rejection by ID',
    {},
    () => ({ kind: 'remove', ...LISTED, state: 'all', rejectedFor: '' }),
    ({ dead }) => dead,
  ],
  ['a deletion by ID', {}, () => ({ kind: 'remove', ...LISTED, state: 'all' }), purged],
  [
    'a deletion of dead letters',
    {},
    after('reject', { kind: 'remove', ...LISTED, state: 'dead' }),
    purged,
  ],
  [
    'a deletion of completed messages',
    RETAINED,
    after('ack', { kind: 'remove', ...LISTED, state: 'completed' }),
    forgotten,
  ],
  ['a purge', {}, () => ({ kind: 'purge', topic: 't', state: 'all' }), purged],
  [
    'a purge of completed messages',
    RETAINED,
    after('ack', { kind: 'purge', topic: 't', state: 'completed' }),
    forgotten,
  ],
  [
    'the end of retention',
    { retention: { completedMs: 1000 } },
    (t) => later(after('ack', ADVANCE)(t))(t),
    forgotten,
  ],
  ['the end of delays', { delayMs: 1000 }, later(ADVANCE), ({ ready }) => ready],
  ['expiries', EXPIRING, later(ADVANCE), expired],
  ['expiries in a receive', EXPIRING, later(receiveOf()), expired],
  ['expiries in a pop', EXPIRING, later({ kind: 'pop', topic: 't' }), expired],
  [
    'expired leases in a job topic',
    { ...RETAINED, leaseMs: 1000 },
    (t) => (t.receive(5), later(ADVANCE)(t)),
    ({ failed }) => failed,
  ],
  [
    'evictions',
    {},
    (t) => (
      t.update({ limits: { maxMessages: 1, overflow: 'drop-oldest' } }),
      publishOf('t', ['new'])
    ),
    ({ discarded }) => discarded.overflow,
  ],
  [
    'a move',
    {},
    (t) => (t.create('u'), t.run({ kind: 'start-move', topic: 't', to: 'u' }), ADVANCE),
    ({ redriven }) => redriven,
  ],
];

describeRules('the bytes of an entry', (start) => {
  for (const [part, { text = '', ...fields }] of SIZES) {
    it.each(WORK)(`include the ${part} in %s`, async (_, settings, prepare, count) => {
      const t = await start(settings);
      t.publish(...LISTED.sequences.map((sequence) => ({ text: `${sequence}${text}`, ...fields })));
      const command = prepare(t);
      t.run(BUDGET);
      t.run(command);
      expect(count(t.stats())).toBe(2);
    });
  }

  it.each<[string, (token: Buffer) => Settlement[]]>([
    ['results', (token) => [{ action: 'ack', token, result: '1'.repeat(1000) }]],
    [
      'progress',
      (token) => [
        { action: 'progress', token, progress: '1'.repeat(1000) },
        { action: 'ack', token },
      ],
    ],
    ['failure reasons', (token) => [{ action: 'reject', token, reason: 'x'.repeat(1000) }]],
  ])('include the %s that are copied with a message', async (_, settlementsOf) => {
    const t = await start(RETAINED);
    t.publish('a', 'b', 'c');
    const settle = t.receive(3).flatMap((text) => settlementsOf(t.delivery(text).token));
    t.run(BUDGET);
    t.run({ kind: 'settle', topic: 't', settle });
    expect(t.stats().leased).toBe(1);
  });

  it('include the messages of schedules, even if a run is missed', async () => {
    const t = await start();
    const message = { contentType: 'a', body: '', attributes: [['a', 'v'.repeat(243)]] } as const;
    const due = ['a', 'b', 'c'].map((name) => {
      const timing = { everyMs: 1000 };
      t.run({
        kind: 'put-schedule',
        name,
        topic: 't',
        timing,
        catchUp: false,
        message,
        nextAt: t.at,
      });
      return { name, version: 1, dueAt: t.at, isMissed: name === 'a', nextAt: t.at + 1000 };
    });
    t.run(BUDGET);
    expect(t.run({ kind: 'advance-schedules', due })).toMatchObject({ steps: 2 });
  });
});
