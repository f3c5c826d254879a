import { expect, it } from '@jest/globals';
import type { NewMessage } from '@rrmq/queue';
import type { FollowUp } from '@rrmq/queue/internal';
import {
  type Script,
  type Settings,
  type Start,
  describeRules,
  receiveOf,
} from '../support/script.ts';

const to = (topic: string, body: string, more: Partial<NewMessage> = {}): FollowUp => ({
  topic,
  message: { contentType: 'text/plain', body, ...more },
});

/** Starts with the leased message `a` in topic `t`, and the empty topics `u` and `v`. */
async function leased(start: Start, settingsOfV?: Settings): Promise<Script> {
  const t = await start({ leaseMs: 1000 });
  t.create('u');
  t.create('v', settingsOfV);
  t.publish('a');
  t.receive();
  return t;
}

const subscribe = (t: Script, topic: string, source: string) =>
  t.run({ kind: 'subscribe', topic, source, filter: [], whenFull: 'refuse' });

describeRules('an ack with follow-ups', (start) => {
  it('publishes them once, even if the ack is repeated', async () => {
    const t = await leased(start);
    const publish = [to('u', 'b'), to('t', 'c', { delayMs: 5 }), to('u', 'd')];
    expect(t.ack('a', { publish })).toEqual({ ok: true, already: false });
    expect(t.ack('a', { publish })).toEqual({ ok: true, already: true });
    expect(t.states()).toEqual({ c: 'delayed' });
    expect(t.messages('u').map(({ message }) => String(message.body))).toEqual(['b', 'd']);
  });

  it('publishes nothing once the job has been delivered again', async () => {
    const t = await leased(start);
    const { token } = t.delivery('a');
    t.pass(1000).advance();
    t.receive();
    const settled = t.settle({ action: 'ack', token, publish: [to('u', 'b')] });
    expect(settled).toEqual({ ok: false, code: 'lease-lost' });
    expect(t.states('u')).toEqual({});
  });

  it.each<[string, string, Settings]>([
    ['unknown-target', 'missing', {}],
    ['message-too-large', 'v', { limits: { maxMessageBytes: 1 } }],
    ['topic-full', 'v', { limits: { maxBytes: 1 } }],
  ])('fails with %s, publishes nothing and keeps the lease', async (code, topic, settings) => {
    const t = await leased(start, settings);
    expect(t.ack('a', { publish: [to('u', 'b'), to(topic, 'cc')] })).toEqual({ ok: false, code });
    expect([t.states(), t.states('u')]).toEqual([{ a: 'leased' }, {}]);
    expect(t.nack('a')).toEqual({ ok: true, already: false });
  });

  it('checks a topic against its own messages and its copies together', async () => {
    const t = await leased(start, { limits: { maxMessages: 1 } });
    subscribe(t, 'v', 'u');
    const settled = t.ack('a', { publish: [to('u', 'b'), to('v', 'c')] });
    expect(settled).toEqual({ ok: false, code: 'topic-full' });
    expect([t.states('u'), t.states('v')]).toEqual([{}, {}]);
  });

  it.each<[string, Settings]>([
    ['paused', {}],
    ['topic-full', { limits: { maxMessageBytes: 1 } }],
  ])(
    'shares the limit on dead-lettered copies, and asks for a retry with %s',
    async (code, own) => {
      const t = await leased(start);
      t.publish('b', 'c');
      t.receive(2);
      const subscribers = Array.from({ length: 20 }, (_, n) => `s${n}`);
      for (const topic of subscribers) {
        t.create(topic, own);
        t.run({ kind: 'subscribe', topic, source: 'u', filter: [], whenFull: 'dead-letter' });
        if (code === 'paused') t.run({ kind: 'pause-topic', topic, publishing: true });
      }
      const publish = [to('u', 'x'.repeat(3_500_000))];
      const ackOf = (text: string) => ({ action: 'ack', token: t.delivery(text).token }) as const;
      const settle = [{ ...ackOf('a'), publish }, { ...ackOf('b'), publish }, ackOf('c')];
      expect(t.run({ kind: 'settle', topic: 't', settle })).toMatchObject({
        settled: [{ ok: true }, { ok: false, code }, { ok: true }],
      });
      expect([t.states(), t.stats('s19').dead]).toEqual([{ b: 'leased' }, 1]);
      expect([t.ack('b', { publish }).ok, t.stats('s19').dead]).toEqual([true, 2]);
    },
  );

  it.each<[string, boolean, (t: Script) => unknown, boolean]>([
    ['that has consumed its copy', true, (t) => t.run({ kind: 'pop', topic: 'v' }), true],
    ['that was added later', false, (t) => subscribe(t, 'v', 'u'), true],
    ['whose copy is still waiting', true, () => {}, false],
    ['whose subscription was updated', true, (t) => subscribe(t, 'v', 'u'), false],
    [
      'that has subscribed again',
      true,
      (t) => [t.run({ kind: 'unsubscribe', topic: 'v', source: 'u' }), subscribe(t, 'v', 'u')],
      true,
    ],
    [
      'that has only a copy of another job',
      false,
      (t) => [subscribe(t, 'v', 'u'), t.publishTo('u', 'other')],
      true,
    ],
    [
      'whose copy was purged',
      true,
      (t) => t.run({ kind: 'purge', topic: 'v', state: 'all' }),
      true,
    ],
    ['that has its own subscriber', true, (t) => [t.create('w'), subscribe(t, 'w', 'v')], true],
    [
      'beside one whose filter has never matched',
      true,
      (t) =>
        t.run({
          kind: 'subscribe',
          topic: 't',
          source: 'u',
          whenFull: 'refuse',
          filter: [{ name: 'region', values: ['eu'] }],
        }),
      true,
    ],
    [
      'if the topic has its own consumer',
      false,
      (t) => [t.run({ ...receiveOf(), topic: 'u', leaseMs: 0 }), subscribe(t, 'v', 'u')],
      false,
    ],
  ])('decides whether a unique job reaches a subscriber %s', async (_, isEarly, act, isSent) => {
    const t = await leased(start);
    const unique = { dedupId: 'x', job: { dedupUntil: 'finished' } } as const;
    if (isEarly) subscribe(t, 'v', 'u');
    t.publishTo('u', { text: 'first', ...unique });
    act(t);
    t.ack('a', { publish: [to('u', 'second', unique)] });
    expect('second' in t.states('v')).toBe(isSent);
  });

  it.each([
    [22, ['paid 1']],
    [23, ['paid 1', 'paid 2']],
  ])(
    'at version %i gives %j to a subscriber that filtered out the holder',
    async (version, sent) => {
      const t = await leased((settings) => start(settings, version));
      const filter = [{ name: 'type', values: ['paid'] }];
      t.run({ kind: 'subscribe', topic: 'v', source: 'u', filter, whenFull: 'refuse' });
      const event = (type: string, dedupId: string) =>
        ({ dedupId, attributes: [['type', type]], job: { dedupUntil: 'finished' } }) as const;
      t.publishTo('u', { text: 'paid 1', ...event('paid', '1') });
      t.publishTo('u', { text: 'created 2', ...event('created', '2') });
      t.ack('a', { publish: [to('u', 'paid 2', event('paid', '2'))] });
      expect(Object.keys(t.states('v'))).toEqual(sent);
    },
  );

  it('deduplicates and fans out like a publish', async () => {
    const t = await leased(start);
    t.publishTo('u', { text: 'old', dedupId: 'x' });
    subscribe(t, 'v', 'u');
    t.ack('a', { publish: [to('u', 'b', { dedupId: 'x' }), to('u', 'c')] });
    expect([t.states('u'), t.states('v')]).toEqual([{ old: 'ready', c: 'ready' }, { c: 'ready' }]);
  });

  it('keeps the lease if a follow-up cannot replace its holder', async () => {
    const t = await leased(start, { limits: { maxMessageBytes: 3 } });
    const unique = {
      dedupId: 'd',
      job: { dedupUntil: 'started', onDuplicate: 'replace' },
    } as const;
    t.publishTo('v', { text: 'old', ...unique });
    const settled = t.ack('a', { publish: [to('u', 'b'), to('v', 'longer', unique)] });
    expect(settled).toEqual({ ok: false, code: 'message-too-large' });
    expect([t.states(), t.states('u'), t.states('v')]).toEqual([
      { a: 'leased' },
      {},
      { old: 'ready' },
    ]);
  });

  it.each([
    ['was unique', { job: { dedupUntil: 'finished' } }],
    ['had only a dedup ID', {}],
  ] as const)('can reuse the ID of its own job, which %s', async (_, fields) => {
    const t = await start();
    t.publish({ text: 'a', dedupId: 'd', ...fields });
    t.receive();
    t.ack('a', { publish: [to('t', 'next', { dedupId: 'd', job: { dedupUntil: 'finished' } })] });
    expect(t.states()).toEqual({ next: 'ready' });
  });
});
