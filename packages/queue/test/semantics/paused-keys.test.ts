import { expect, it } from '@jest/globals';
import { defaultKeySettings } from '@rrmq/queue/internal';
import { PAUSED_KEYS_MAX } from '../../src/limits.ts';
import { type Script, describeRules } from '../support/script.ts';

const PARALLEL = { keys: { ...defaultKeySettings, concurrency: 5 } };

const keyed = (...texts: string[]) => texts.map((text) => ({ text, key: text.charAt(0) }));
const pause = (t: Script, key: string, paused = true) =>
  t.run({ kind: 'pause-key', topic: 't', key, paused });
const snooze = (t: Script, text: string, delayMs: number) =>
  t.settle({ action: 'release', token: t.delivery(text).token, delayMs, pausesKey: true });

describeRules('a paused key', (start) => {
  it('delivers nothing until it is resumed, while other keys and its running jobs continue', async () => {
    const t = await start(PARALLEL);
    t.publish(...keyed('a1', 'a2', 'b1'));
    t.receive();
    pause(t, 'a');
    t.publish(...keyed('a3'), 'plain');
    expect(t.receive(9, { sameKey: true })).toEqual(['b1', 'plain']);
    expect([t.ack('a1').ok, t.available(), t.pop()]).toEqual([true, 0, 'no-message']);
    t.run({ kind: 'pause-topic', topic: 't', publishing: false, receiving: false });
    t.update({});
    expect(t.receive()).toEqual([]);
    pause(t, 'a', false);
    expect(t.receive(9)).toEqual(['a2']);
  });

  it('needs no messages to be paused', async () => {
    const t = await start();
    pause(t, 'a');
    t.publish(...keyed('a1'));
    expect([t.receive(), t.nextDue()]).toEqual([[], undefined]);
  });

  it('that a release has paused continues in order when the longest delay ends', async () => {
    const t = await start(PARALLEL);
    t.publish(...keyed('a1', 'a2', 'a3'));
    t.receive(2);
    snooze(t, 'a2', 5000);
    snooze(t, 'a1', 1000);
    expect(t.nextDue()).toBe(t.at + 5000);
    t.pass(4999).advance();
    expect(t.receive(9)).toEqual([]);
    t.pass(1).advance();
    expect([t.receive(9), t.delivery('a1').failures]).toEqual([['a1', 'a2', 'a3'], 0]);
  });

  it('that a release has paused can be resumed early', async () => {
    const t = await start();
    t.publish(...keyed('a1'));
    t.receive();
    snooze(t, 'a1', 5000);
    pause(t, 'a', false);
    expect([t.nextDue(), t.receive()]).toEqual([undefined, ['a1']]);
  });

  it.each(['before', 'after'])(
    'stays paused if an operator pauses it %s a release',
    async (when) => {
      const t = await start();
      t.publish(...keyed('a1'));
      t.receive();
      if (when === 'before') pause(t, 'a');
      snooze(t, 'a1', 1000);
      if (when === 'after') pause(t, 'a');
      t.pass(1000).advance();
      expect(t.receive()).toEqual([]);
    },
  );

  it('is not paused by a repeated release, and a message without a key is only delayed', async () => {
    const t = await start();
    t.publish(...keyed('a1'), 'plain');
    t.receive(2);
    for (const text of ['a1', 'plain']) snooze(t, text, 1000);
    pause(t, 'a', false);
    expect(snooze(t, 'a1', 1000)).toEqual({ ok: true, already: true });
    expect([t.receive(9), t.states()['plain']]).toEqual([['a1'], 'delayed']);
  });

  it('is refused beyond the limit, which leaves room for releases', async () => {
    const t = await start();
    for (let n = 0; n < PAUSED_KEYS_MAX; n += 1) pause(t, `k${n}`);
    expect([pause(t, 'k0').ok, pause(t, 'a')]).toEqual([
      true,
      { ok: false, code: 'too-many-paused-keys' },
    ]);
    t.publish(...keyed('a1'));
    t.receive();
    snooze(t, 'a1', 1000);
    expect([t.states(), t.receive()]).toEqual([{ a1: 'ready' }, []]);
  });
});
