import { expect, it } from '@jest/globals';
import { describeRules } from '../support/script.ts';

const keyed = (...texts: string[]) => texts.map((text) => ({ text, key: text.slice(0, 1) }));

describeRules('optional topic behavior', (start) => {
  it('delivers several messages of a key with sameKey, and blocks the key until all are settled', async () => {
    const t = await start();
    t.publish(...keyed('a1', 'b1', 'a2', 'a3', 'a4'));
    expect(t.receive(3, { sameKey: true })).toEqual(['a1', 'a2', 'a3']);
    t.ack('a1');
    t.ack('a3');
    expect(t.receive(10, { sameKey: true })).toEqual(['b1']);
    t.release('a2');
    expect(t.receive(10, { sameKey: true })).toEqual(['a2', 'a4']);
  });

  it('remembers an ID for exactly dedupMs with dedupStrict', async () => {
    const t = await start({ dedupStrict: true, dedupMs: 1000 });
    t.publish({ text: 'first', dedupId: 'id' });
    t.pass(999).publish({ text: 'duplicate', dedupId: 'id' });
    t.pass(1).publish({ text: 'second', dedupId: 'id' });
    expect(t.states()).toEqual({ first: 'ready', second: 'ready' });
    expect(t.message('first').message.dedupId).toBeUndefined();
  });

  it('forgets strict IDs in a purge of all messages', async () => {
    const t = await start({ dedupStrict: true });
    t.publish({ text: 'before', dedupId: 'id' });
    t.run({ kind: 'purge', topic: 't', state: 'all' });
    t.publish({ text: 'after', dedupId: 'id' });
    expect(t.states()).toEqual({ after: 'ready' });
  });

  it('reserves an ID from before dedupStrict until a long purge removes its message', async () => {
    const t = await start();
    t.publish('first', { text: 'old', dedupId: 'old' });
    t.update({ dedupStrict: true });
    t.publish({ text: 'strict', dedupId: 'strict' });
    t.run({ kind: 'set-budget', limits: { steps: 1, bytes: 1_000_000, resultBytes: 1_000_000 } });
    expect(t.run({ kind: 'purge', topic: 't', state: 'all' })).toMatchObject({ goesOn: true });

    t.publish({ text: 'too early', dedupId: 'old' });
    t.publish({ text: 'strict again', dedupId: 'strict' });
    expect(Object.keys(t.states())).toEqual(['old', 'strict', 'strict again']);

    t.advance();
    t.publish({ text: 'old again', dedupId: 'old' });
    expect(Object.keys(t.states())).toEqual(['strict', 'strict again', 'old again']);
  });

  it('applies the default delay to messages and copies that set no delay', async () => {
    const t = await start({ delayMs: 1000 });
    t.create('source');
    t.run({ kind: 'subscribe', topic: 't', source: 'source', filter: [], whenFull: 'refuse' });
    t.publish('default', { text: 'now', delayMs: 0 });
    t.publishTo('source', 'copy');
    expect(t.states()).toEqual({ default: 'delayed', now: 'ready', copy: 'delayed' });
    t.pass(1000).advance();
    expect(t.receive(10)).toEqual(['default', 'now', 'copy']);
  });

  it('keeps no messages in a topic with remove-all', async () => {
    const t = await start({ onCopied: 'remove-all' });
    t.publish('nobody takes this');
    t.create('copies');
    t.run({ kind: 'subscribe', topic: 'copies', source: 't', filter: [], whenFull: 'refuse' });
    t.publish('copied');
    expect([t.states(), t.states('copies')]).toEqual([{}, { copied: 'ready' }]);
  });

  it('keeps typed attributes through a redrive', async () => {
    const t = await start();
    const typedAttributes = [{ name: 'digest', type: 'Binary', value: Buffer.of(0, 255) }];
    t.bury({ text: 'a', job: { typedAttributes } });
    t.run({ kind: 'redrive', topic: 't' });
    expect(t.message('a')).toMatchObject({ state: 'ready', message: { job: { typedAttributes } } });
  });
});
