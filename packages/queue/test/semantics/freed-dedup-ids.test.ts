import { expect, it } from '@jest/globals';
import type { Remove } from '../../src/commands/remove.ts';
import { INITIAL_BUDGET } from '../../src/limits.ts';
import { type Script, type Settings, type Text, describeRules } from '../support/script.ts';

const DONE = { ok: true, already: false };
const HELD = {
  ok: false,
  code: 'duplicate-of-dead-letter',
  deadLetter: { topicNumber: 1, sequence: 1 },
};
const WINDOW_MS = 300_000;
const UNIQUE = { dedupId: 'd', job: { dedupUntil: 'finished' } } as const;

const isAdded = (t: Script, message: Text = { text: 'again', dedupId: 'd' }): boolean => {
  const result = t.publish(message);
  return result.ok && result.kind === 'published' && result.count === 1;
};

const cancel = (t: Script, more: Partial<Remove> = {}) =>
  t.run({ kind: 'remove', topic: 't', topicNumber: 1, sequences: [1], state: 'all', ...more });
const purge = (t: Script) => t.run({ kind: 'purge', topic: 't', state: 'all' });
const kill = (t: Script) => [t.receive(), t.reject('a')];
const redrive = (t: Script, to = 't') => t.run({ kind: 'redrive', topic: 't', to });
const followUp = (body: string, more = {}) => ({
  publish: [{ topic: 't', message: { contentType: '', body, dedupId: 'd', ...more } }],
});

const REMOVALS: [string, Settings, (t: Script) => unknown][] = [
  ['canceled', {}, cancel],
  ['canceled while it runs', {}, (t) => [t.receive(), cancel(t)]],
  ['purged', {}, purge],
  ['deleted as a dead letter', {}, (t) => [kill(t), cancel(t)]],
  ['purged as a dead letter', {}, (t) => [kill(t), purge(t)]],
  ['purged after a redrive', {}, (t) => [kill(t), redrive(t), purge(t)]],
  [
    'purged in another topic',
    {},
    (t) => [
      t.create('u'),
      kill(t),
      redrive(t, 'u'),
      t.run({ kind: 'purge', topic: 'u', state: 'all' }),
    ],
  ],
  ['discarded by its TTL', { ttlMs: 1000, onExpiry: 'discard' }, (t) => t.pass(1000).advance()],
  ['evicted', { limits: { maxMessages: 1, overflow: 'drop-oldest' } }, (t) => t.publish('b')],
  [
    'removed by deadRetention',
    { deadRetention: { maxAgeMs: 1000 } },
    (t) => [kill(t), t.pass(1000).advance()],
  ],
];

describeRules('the dedup ID of a job', (start) => {
  it.each(REMOVALS)('is free once the job is %s', async (_, settings, remove) => {
    const t = await start(settings);
    t.publish({ text: 'a', dedupId: 'd', key: 'k' });
    remove(t);
    expect([isAdded(t), isAdded(t)]).toEqual([true, false]);
  });

  it.each<[string, Settings, string, Partial<Remove>]>([
    ['with dedupStrict', { dedupStrict: true }, 'd', {}],
    ['if the outbox has generated it', {}, 'rrmq-outbox-1', {}],
    ['with `freeDedupId: false`', {}, 'd', { freeDedupId: false }],
  ])('outlasts a cancellation %s', async (_, settings, dedupId, options) => {
    const t = await start(settings);
    t.publish({ text: 'a', dedupId });
    cancel(t, options);
    expect(isAdded(t, { text: 'b', dedupId })).toBe(false);
    expect(isAdded(t.pass(WINDOW_MS), { text: 'b', dedupId })).toBe(true);
  });

  it.each(['live', 'dead'])('is free before a running purge reaches the %s job', async (state) => {
    const t = await start();
    t.publish('x', 'y', { text: 'a', dedupId: 'd', priority: 9 });
    if (state === 'dead') kill(t);
    t.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, steps: 1 } });
    expect(purge(t)).toMatchObject({ goesOn: true });
    expect([isAdded(t), isAdded(t)]).toEqual([true, false]);
    while (t.advance() > 0);
    expect([t.states(), isAdded(t)]).toEqual([{ again: 'ready' }, false]);
  });

  it.each([0, 1])('refuses a publish for a dead letter after %i redrives', async (redrives) => {
    const t = await start();
    t.publish({ text: 'a', dedupId: 'd' });
    kill(t);
    for (let count = 0; count < redrives; count += 1) {
      redrive(t);
      kill(t);
    }
    expect(t.publish({ text: 'b', dedupId: 'd' })).toEqual(HELD);
    t.pass(WINDOW_MS).advance();
    expect(t.publish('other', { text: 'b', dedupId: 'd' })).toEqual(HELD);
    t.publish('parent');
    t.receive();
    expect(t.ack('parent', followUp('b'))).toEqual(HELD);
    expect(t.states()).toEqual({ a: 'dead', parent: 'leased' });
    redrive(t);
    expect(t.publish({ text: 'b', dedupId: 'd' })).toMatchObject({ repeated: [{ sequence: 1 }] });
  });

  it('passes to its follow-up, even after a redrive, and then drops duplicates', async () => {
    const t = await start();
    t.publish({ text: 'a', dedupId: 'd' });
    kill(t);
    redrive(t);
    for (const [text, next] of [
      ['a', 'b'],
      ['b', 'c'],
    ] as const) {
      expect(t.receive()).toEqual([text]);
      expect(t.ack(text, followUp(next))).toEqual(DONE);
    }
    expect([isAdded(t), t.states()]).toEqual([false, { c: 'ready' }]);
  });

  it('does not pass to a follow-up with dedupStrict, or to that of another job', async () => {
    for (const dedupStrict of [true, false]) {
      const t = await start(dedupStrict ? { dedupStrict } : {});
      t.publish({ text: 'a', dedupId: 'd' }, 'other');
      t.receive(2);
      t.ack(dedupStrict ? 'a' : 'other', followUp('b'));
      expect(t.stats().published).toBe(2);
    }
  });

  it('lets a chain of unique jobs continue while their predecessors still run', async () => {
    const t = await start();
    const succeed = (sequence: number, body: string) =>
      t.run({
        kind: 'publish',
        topic: 't',
        producer: undefined,
        messages: [{ contentType: '', body, ...UNIQUE }],
        predecessor: { topicNumber: 1, sequence },
      });
    t.publish({ text: 'a', ...UNIQUE });
    t.receive();
    expect(succeed(1, 'b')).toMatchObject({ count: 1 });
    expect(succeed(1, 'b')).toMatchObject({ repeated: [{ sequence: 2 }] });
    t.receive();
    expect(succeed(2, 'c')).toMatchObject({ count: 1 });
    t.receive();
    t.ack('c', followUp('d', UNIQUE));
    expect(t.states()).toEqual({ a: 'leased', b: 'leased', d: 'ready' });
  });
});

const publishFlow = (t: Script) =>
  t.run({
    kind: 'publish-flow',
    steps: [
      {
        name: 'a',
        topic: 't',
        after: [],
        runAnyway: false,
        message: { contentType: '', body: 'a' },
      },
    ],
    retentionMs: 60_000,
    identity: { dedupId: 'd' },
  });

describeRules('the dedup ID of a flow', (start) => {
  it.each<[string, (t: Script) => unknown]>([
    ['canceled', (t) => t.run({ kind: 'cancel-flow', flow: 1 })],
    ['purged', purge],
  ])('is free once the flow is %s', async (_, remove) => {
    const t = await start();
    publishFlow(t);
    remove(t);
    expect([publishFlow(t), publishFlow(t)]).toMatchObject([
      { kind: 'flow-published', flow: 2 },
      { kind: 'flow-repeated', flow: 2 },
    ]);
  });

  it('refuses a publish at any age if the flow has failed', async () => {
    const t = await start();
    publishFlow(t);
    kill(t);
    expect(publishFlow(t)).toEqual(HELD);
    expect(publishFlow(t.pass(WINDOW_MS))).toEqual(HELD);
  });
});
