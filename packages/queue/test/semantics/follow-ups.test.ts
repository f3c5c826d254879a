import { expect, it } from '@jest/globals';
import type { FollowUp, NewMessage } from '@rrmq/queue';
import { type Script, type Settings, type Start, describeRules } from '../support/script.ts';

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

  it('publishes nothing after the lease is lost', async () => {
    const t = await leased(start);
    const settled = t.pass(1000).ack('a', { publish: [to('u', 'b')] });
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

  it('deduplicates and fans out like a publish', async () => {
    const t = await leased(start);
    t.publishTo('u', { text: 'old', dedupId: 'x' });
    subscribe(t, 'v', 'u');
    t.ack('a', { publish: [to('u', 'b', { dedupId: 'x' }), to('u', 'c')] });
    expect([t.states('u'), t.states('v')]).toEqual([{ old: 'ready', c: 'ready' }, { c: 'ready' }]);
  });
});
