import { describe, expect, it } from '@jest/globals';
import { VERSION_MAX } from '@rrmq/queue';
import { defaultKeySettings } from '@rrmq/queue/internal';
import { inMachine, inModel } from '../support/restorable-targets.ts';
import { Script, type Settings } from '../support/script.ts';
import { APPROVAL, SUSPEND, resultOf, signal, step } from '../support/step-updates.ts';

const ofOneKey = (...texts: string[]) => texts.map((text) => ({ text, key: 'k' }));

describe.each([
  ['the model', inModel],
  ['the machine', inMachine],
])('a restore, in %s', (_, open) => {
  /** Prepares a queue with the topic `t`, and replaces it with its backup. */
  async function startRestored(settings: Settings, prepare: (t: Script) => void): Promise<Script> {
    const { target, restore } = await open();
    const t = new Script(target);
    t.run({ kind: 'raise-version', version: VERSION_MAX });
    t.create('t', settings);
    prepare(t);
    await restore(false);
    return t;
  }

  it('keeps a key blocked until its rate limit allows the next job', async () => {
    const rate = { limit: 1, periodMs: 1000, burst: 1 };
    const t = await startRestored({ keys: { ...defaultKeySettings, rate } }, (old) => {
      old.publish(...ofOneKey('a', 'b'));
      old.pop();
    });
    t.pass(999).advance();
    expect(t.receive()).toEqual([]);
    t.pass(1).advance();
    expect(t.receive()).toEqual(['b']);
  });

  it('keeps the order of a key whose batch is leased', async () => {
    const terms = { sameKey: true, retryInBatch: true, leaseMs: 1000 } as const;
    const t = await startRestored({}, (old) => {
      old.publish(...ofOneKey('a', 'b', 'c', 'd'));
      old.receive(3, terms);
      old.release('b');
    });
    expect(t.receive(9, terms)).toEqual([]);
    t.pass(1000).advance();
    expect(t.receive(9, terms)).toEqual(['a', 'b', 'c', 'd']);
  });

  it('keeps the steps of a suspended job, and its hold on its key', async () => {
    const keys = { ...defaultKeySettings, holdWhileWaiting: true } as const;
    const t = await startRestored({ keys }, (old) => {
      old.publish(...ofOneKey('job', 'other'));
      old.receive();
      old.record('job', [step('total', '12'), APPROVAL], SUSPEND);
    });
    expect(t.receive()).toEqual([]);
    signal(t);
    expect([t.receive(9), resultOf(t, 1)]).toEqual([['job'], '12']);
  });

  it('keeps the order in which dead letters are deleted', async () => {
    const t = await startRestored({ deadRetention: { maxMessages: 3 } }, (old) => {
      old.publish('a', 'b', 'c');
      old.receive(3);
      for (const text of ['c', 'a', 'b']) old.pass(1).reject(text);
    });
    t.pass(1).bury('d');
    t.advance();
    expect(t.states()).toEqual({ a: 'dead', b: 'dead', d: 'dead' });
  });

  it('keeps live jobs and dead letters that lie between completed jobs', async () => {
    const t = await startRestored({ retention: { maxMessages: 9 } }, (old) => {
      old.publish('first', 'live', 'dead', 'last');
      old.receive(4);
      old.ack('first');
      old.release('live');
      old.reject('dead');
      old.ack('last');
    });
    expect(t.states()).toEqual({ live: 'ready', dead: 'dead' });
    expect(t.completed().map(({ message }) => String(message.body))).toEqual(['last', 'first']);
  });

  it('keeps the ID of a unique job reserved until the job has finished', async () => {
    const unique = { dedupId: 'd', job: { dedupUntil: 'finished' } } as const;
    const t = await startRestored({}, (old) => void old.publish({ text: 'a', ...unique }));
    t.publish({ text: 'b', ...unique });
    expect(t.pop()).toBe('a');
    t.publish({ text: 'c', ...unique });
    expect(t.states()).toEqual({ c: 'ready' });
  });
});
