import { expect, it } from '@jest/globals';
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
    t.publish({ text: 'b', dedupId: 'd' }, { text: 'c', ...FINISHED });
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

  it('needs cluster version 15', async () => {
    const t = await start({}, 14);
    expect(t.publish({ text: 'a', ...FINISHED }).ok).toBe(false);
  });
});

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
});
