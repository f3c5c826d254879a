import { expect, it } from '@jest/globals';
import { defaultKeySettings } from '@rrmq/queue/internal';
import { type Script, type Text, describeRules } from '../support/script.ts';

type Fields = Omit<Exclude<Text, string>, 'text'>;

const FINISHED: Fields = { dedupId: 'd', job: { dedupUntil: 'finished' } };
const STARTED: Fields = { dedupId: 'd', job: { dedupUntil: 'started' } };
const REPLACE: Fields = { dedupId: 'd', job: { dedupUntil: 'started', onDuplicate: 'replace' } };

const PLACE = { topic: 't', topicNumber: 1, sequences: [1] };

/** What happens to job `a`, and whether its ID is then taken under the `finished` and the `started` rule. */
const FATES: [string, (t: Script) => unknown, boolean, boolean][] = [
  ['is ready', () => {}, true, true],
  ['is prefetched', (t) => t.receive(1, { prefetch: true }), true, true],
  ['was released', (t) => [t.receive(), t.release('a')], true, true],
  ['is running', (t) => t.receive(), true, false],
  ['awaits a retry', (t) => [t.receive(), t.nack('a')], true, false],
  ['has crashed', (t) => [t.receive(), t.pass(30_000).advance()], true, false],
  ['has completed', (t) => [t.receive(), t.ack('a')], false, false],
  ['is dead', (t) => [t.receive(), t.reject('a')], false, false],
  ['was cancelled', (t) => t.run({ kind: 'remove', ...PLACE, state: 'all' }), false, false],
  ['was purged', (t) => t.run({ kind: 'purge', topic: 't', state: 'all' }), false, false],
  [
    'was redriven',
    (t) => [t.receive(), t.reject('a'), t.run({ kind: 'redrive', topic: 't' })],
    true,
    true,
  ],
];

describeRules('unique jobs', (start) => {
  it.each(FATES)('decides about a duplicate of a job that %s', async (_, act, ...isTaken) => {
    const dropped = [];
    for (const fields of [FINISHED, STARTED]) {
      const t = await start({ maxCrashes: 2 });
      t.publish({ text: 'a', ...fields });
      act(t);
      t.publish({ text: 'b', ...fields });
      dropped.push(t.states()['b'] === undefined);
      expect(t.stats().deduplicated ?? 0).toBe(Number(dropped.at(-1)));
    }
    expect(dropped).toEqual(isTaken);
  });

  it('is not blocked by a dead letter that was published without the option', async () => {
    const t = await start();
    t.bury({ text: 'a', dedupId: 'd' });
    t.publish({ text: 'b', dedupId: 'd' });
    t.publish({ text: 'c', ...FINISHED });
    expect(t.states()).toEqual({ a: 'dead', c: 'ready' });
  });

  it('replaces a job in place, and restarts its delay', async () => {
    const t = await start();
    t.publish({ text: 'a', ...REPLACE, delayMs: 1000, key: 'k' });
    t.pass(600).publish(
      { text: 'b', ...REPLACE },
      { text: 'c', ...REPLACE, delayMs: 1000, priority: 9 },
    );
    t.pass(999).advance();
    expect(t.states()).toEqual({ c: 'delayed' });
    t.pass(1).advance();
    expect(t.receive(2)).toEqual(['c']);
    const { sequence, priority, key } = t.delivery('c').message;
    expect([sequence, priority, key]).toEqual([1, 9, undefined]);
  });

  it('queues one more run for the requests that arrive during a run', async () => {
    const t = await start();
    t.publish({ text: 'a', ...REPLACE });
    t.receive();
    for (const text of ['b', 'c']) t.publish({ text, ...REPLACE });
    t.ack('a');
    t.publish({ text: 'd', ...REPLACE });
    expect([t.states(), t.stats().replaced]).toEqual([{ d: 'ready' }, 2]);
  });

  it.each([
    [STARTED, 'a'],
    [REPLACE, 'b'],
  ])('takes a prefetched job back, so that no late ack completes it', async (fields, text) => {
    const t = await start({ lateAcks: true, maxFailures: 1 });
    t.publish({ text: 'a', ...fields });
    t.receive(1, { prefetch: true });
    t.publish({ text: 'b', ...fields });
    expect([t.extend('a').ok, t.ack('a').ok]).toEqual([false, false]);
    expect([t.states(), t.stats().failed]).toEqual([{ [text]: 'ready' }, 0]);
  });

  it('redrives a job without taking the ID from a newer holder', async () => {
    const t = await start();
    t.bury({ text: 'a', ...REPLACE });
    t.publish({ text: 'b', ...REPLACE });
    t.run({ kind: 'redrive', topic: 't' });
    t.publish({ text: 'c', ...REPLACE });
    expect(t.states()).toEqual({ a: 'ready', c: 'ready' });
  });

  it.each<[string, (t: Script, text: string) => unknown, boolean]>([
    ['fail', (t, text) => t.nack(text, { delayMs: 2500 }), false],
    ['fail after a prefetch', (t, text) => [t.extend(text), t.nack(text, { delayMs: 2500 })], true],
    ['lose their leases', () => {}, false],
    ['stay prefetched', () => {}, true],
  ])('ends on the last of 20 edits with a key while attempts %s', async (_, fail, isPrefetch) => {
    const t = await start({ maxFailures: 100, leaseMs: 1500 });
    for (let version = 1; version <= 20; version += 1) {
      t.publish({ text: `${version}`, ...REPLACE, key: 'k', delayMs: 500 });
      t.pass(1000).advance();
      for (const text of t.receive(5, isPrefetch ? { prefetch: true } : {})) fail(t, text);
    }
    const completed: string[] = [];
    for (let round = 0; round < 5; round += 1) {
      t.pass(3000).advance();
      const texts = t.receive(5);
      expect(texts.length).toBeLessThanOrEqual(1);
      for (const text of texts) if (t.ack(text).ok) completed.push(text);
    }
    expect([completed.at(-1), completed.length <= 2, t.states()]).toEqual(['20', true, {}]);
  });

  it.each([
    ['k', ['old'], ['new']],
    [undefined, ['new'], ['old']],
  ])('orders a retry and a newer body by the key %s', async (key, ...order) => {
    const t = await start();
    const fields = { ...REPLACE, ...(key && { key }) };
    t.publish({ text: 'old', ...fields });
    t.receive();
    t.nack('old', { delayMs: 1000 });
    t.publish({ text: 'new', ...fields });
    const runs = [1, 2, 3].map(() => {
      const texts = t.receive(2);
      for (const text of texts) t.ack(text);
      t.pass(1000).advance();
      return texts;
    });
    expect(runs.filter((texts) => texts.length > 0)).toEqual(order);
  });

  it('replays the old body of a redriven job, unless a later publish replaces it', async () => {
    const t = await start();
    const fields = { ...REPLACE, key: 'k' };
    t.bury({ text: 'old', ...fields });
    t.publish({ text: 'new', ...fields });
    for (const text of t.receive()) t.ack(text);
    t.run({ kind: 'redrive', topic: 't' });
    expect(t.states()).toEqual({ old: 'ready' });
    t.publish({ text: 'newest', ...fields });
    expect(t.states()).toEqual({ newest: 'ready' });
  });

  it.each([
    ['is dropped while the holder can still run', 999, 0],
    ["is added once the holder's TTL has elapsed", 1000, 1],
  ])('decides that a duplicate %s', async (_, ageMs, count) => {
    const t = await start();
    t.publish({ text: 'a', ...FINISHED, ttlMs: 1000 });
    expect(t.pass(ageMs).publish({ text: 'b', ...FINISHED })).toMatchObject({ count });
  });

  it.each([
    ['adds', 'ready', { b: 'ready' }],
    ['drops', 'delayed', { a: 'ready' }],
  ] as const)('%s a duplicate of a ready job during a purge of %s jobs', async (_, state, left) => {
    const t = await start();
    const others = Array.from({ length: 1000 }, (_each, i) => ({
      text: `m${i}`,
      delayMs: state === 'delayed' ? 1000 : 0,
    }));
    t.publish(...others);
    t.publish({ text: 'a', ...FINISHED });
    expect(t.run({ kind: 'purge', topic: 't', state })).toMatchObject({ goesOn: true });
    t.publish({ text: 'b', ...FINISHED });
    t.advance();
    expect(t.states()).toEqual(left);
  });

  it('drops a duplicate without the option while the holder is unfinished', async () => {
    const t = await start({ dedupMs: 1000 });
    t.publish({ text: 'a', ...FINISHED });
    t.pass(5000).publish({ text: 'b', dedupId: 'd' });
    expect(t.states()).toEqual({ a: 'ready' });
  });

  it('drops a duplicate of a live job that was published without the option', async () => {
    const t = await start();
    t.publish({ text: 'a', dedupId: 'd' });
    t.publish({ text: 'b', ...FINISHED });
    expect(t.states()).toEqual({ a: 'ready' });
  });

  it('adds one job with the last body for the replacements of one batch', async () => {
    const t = await start();
    t.publish({ text: 'a', ...REPLACE }, 'other', { text: 'b', ...REPLACE });
    expect(t.receive(9)).toEqual(['b', 'other']);
  });

  it.each<[string, (t: Script) => unknown]>([
    ['paused', (t) => t.run({ kind: 'pause-topic', topic: 't', publishing: true })],
    ['message-too-large', (t) => t.update({ limits: { maxMessageBytes: 5 } })],
    ['topic-full', (t) => t.update({ limits: { maxBytes: 5 } })],
  ])('refuses a replacement with %s, and keeps the job', async (code, restrict) => {
    const t = await start();
    t.publish({ text: 'a', ...REPLACE });
    restrict(t);
    expect(t.publish({ text: 'longer', ...REPLACE })).toEqual({ ok: false, code });
    expect(t.states()).toEqual({ a: 'ready' });
  });

  it('replaces no other job if its own batch has evicted the holder', async () => {
    const t = await start({ limits: { maxMessages: 1, overflow: 'drop-oldest' } });
    t.publish({ text: 'a', ...REPLACE });
    expect(t.publish({ text: 'b', ...REPLACE }, 'other')).toMatchObject({ ok: true, count: 1 });
    expect([t.states(), t.stats().discarded.overflow]).toEqual([{ other: 'ready' }, 1]);
  });

  it('unblocks the key when it replaces a job that was released with a delay', async () => {
    const t = await start();
    t.publish({ text: 'a', ...REPLACE, key: 'k' }, { text: 'next', key: 'k' });
    t.receive();
    t.settle({ action: 'release', token: t.delivery('a').token, delayMs: 60_000 });
    expect(t.available()).toBe(0);
    t.publish({ text: 'b', ...REPLACE, key: 'l' });
    expect(t.receive(9).toSorted()).toEqual(['b', 'next']);
  });

  it("adds a replacement with another key while the holder's key counts its delivery", async () => {
    const rate = { limit: 1, periodMs: 1000, burst: 1 };
    const t = await start({ keys: { ...defaultKeySettings, rate } });
    t.publish({ text: 'a', ...REPLACE, key: 'k' });
    t.receive();
    t.release('a');
    t.publish({ text: 'b', ...REPLACE, key: 'l' });
    expect(t.states()).toEqual({ a: 'ready', b: 'ready' });
  });

  it('needs cluster version 15', async () => {
    const t = await start({}, 14);
    expect(t.publish({ text: 'a', ...FINISHED }).ok).toBe(false);
  });
});

/** Replaces topic `t` with a new one, whose first job is leased. */
function recreateWithLeasedJob(t: Script): void {
  t.run({ kind: 'delete-topic', topic: 't' });
  t.create('t');
  t.publish('new');
  t.receive();
}

describeRules('changing a leased job', (start) => {
  it('changes later attempts, and fails once the lease has ended', async () => {
    const t = await start();
    t.publish('a', 'b');
    t.receive(1, { leaseMs: 1000 });
    const token = Buffer.from(t.delivery('a').token);
    const content = { contentType: '', body: Buffer.from('changed') };
    const change = { kind: 'change-leased', topic: 't', token, content, priority: 0 } as const;
    expect(t.run(change).ok).toBe(true);
    expect(t.states()).toEqual({ changed: 'leased', b: 'ready' });
    expect(t.pass(1000).run(change)).toMatchObject({ code: 'lease-lost' });
    t.advance();
    expect(t.receive(2)).toEqual(['b', 'changed']);
  });

  it.each<[string, (t: Script) => unknown, object]>([
    ['message-too-large', (t) => t.update({ limits: { maxMessageBytes: 5 } }), { a: 'leased' }],
    ['topic-full', (t) => t.update({ limits: { maxBytes: 5 } }), { a: 'leased' }],
    ['cancelled', (t) => t.run({ kind: 'remove', ...PLACE, state: 'all' }), {}],
    ['lease-lost', recreateWithLeasedJob, { new: 'leased' }],
  ])('fails with %s, and changes nothing', async (code, interfere, states) => {
    const t = await start({ retention: { maxMessages: 1 } });
    t.publish('a');
    t.receive();
    const token = Buffer.from(t.delivery('a').token);
    interfere(t);
    const content = { contentType: '', body: Buffer.from('changed') };
    expect(t.run({ kind: 'change-leased', topic: 't', token, content })).toEqual({
      ok: false,
      code,
    });
    expect(t.states()).toEqual(states);
  });

  it('keeps the priority if only the body changes', async () => {
    const t = await start();
    t.publish({ text: 'a', priority: 7 });
    t.receive();
    const content = { contentType: '', body: Buffer.from('changed') };
    t.run({
      kind: 'change-leased',
      topic: 't',
      token: Buffer.from(t.delivery('a').token),
      content,
    });
    expect(t.message('changed').message.priority).toBe(7);
  });
});
