import { expect, it } from '@jest/globals';
import type { Publish } from '../../src/commands/publish.ts';
import { type Script, describeRules } from '../support/script.ts';

const WINDOW_MS = 300_000;
const DEAD_LETTER = { topicNumber: 1, sequence: 1 };
const HELD = { ok: false, code: 'duplicate-of-dead-letter', deadLetter: DEAD_LETTER };

/** Creates a message whose body is its dedup ID. */
const messageOf = (dedupId: string) => ({ contentType: '', body: dedupId, dedupId });

const publishOf = (ids: string[], options: Partial<Publish> = {}): Publish => ({
  kind: 'publish',
  topic: 't',
  producer: undefined,
  messages: ids.map(messageOf),
  ...options,
});

function addDeadLetter(t: Script, dedupId = 'dead'): void {
  t.publish({ text: 'first', dedupId });
  t.receive();
  t.reject('first');
}

describeRules('the duplicate of a dead letter', (start) => {
  it.each([0, WINDOW_MS])('is the only message that is skipped, after %i ms', async (ageMs) => {
    const t = await start();
    addDeadLetter(t);
    t.pass(ageMs).advance();
    const ids = ['a', 'dead', 'b', 'a', 'dead'];
    expect(t.run(publishOf(ids))).toEqual(HELD);
    expect(t.states()).toEqual({ first: 'dead' });
    expect(t.run(publishOf(ids, { skipsDead: true }))).toEqual(
      expect.objectContaining({
        count: 2,
        repeated: [
          { position: 1, sequence: 1, isDead: true },
          { position: 3, sequence: 2 },
          { position: 4, sequence: 1, isDead: true },
        ],
      }),
    );
    expect(t.states()).toEqual({ first: 'dead', a: 'ready', b: 'ready' });
    expect(t.stats()).toMatchObject({ deduplicated: 3 });
  });

  it('is not the reported reason if a later follow-up has no topic', async () => {
    const t = await start();
    addDeadLetter(t);
    t.publish('parent');
    t.receive();
    const publish = [
      { topic: 't', message: messageOf('dead') },
      { topic: 'missing', message: messageOf('a') },
    ];
    expect(t.ack('parent', { publish })).toEqual({ ok: false, code: 'unknown-target' });
  });

  it('is the only follow-up that is skipped, and its ack succeeds', async () => {
    const t = await start();
    t.create('u');
    addDeadLetter(t);
    t.publish('parent');
    t.receive();
    const publish = [
      { topic: 'u', message: messageOf('dead') },
      { topic: 't', message: messageOf('a') },
      { topic: 't', message: messageOf('dead') },
    ];
    expect(t.ack('parent', { publish })).toEqual(HELD);
    const ack = {
      action: 'ack',
      token: t.delivery('parent').token,
      publish,
      skipsDead: true,
    } as const;
    const once = {
      kind: 'once',
      key: 'k',
      command: { kind: 'settle', topic: 't', settle: [ack] },
    } as const;
    const skipped = [{ position: 2, deadLetter: DEAD_LETTER }];
    expect(t.run(once)).toMatchObject({ settled: [{ ok: true, skipped }] });
    expect(t.run(once)).toMatchObject({ settled: [{ ok: true, skipped }] });
    expect([t.states(), t.states('u')]).toEqual([{ first: 'dead', a: 'ready' }, { dead: 'ready' }]);
  });

  it('does not change the response to a repeated request', async () => {
    const t = await start();
    const first = { kind: 'once', key: 'first', command: publishOf(['dead']) } as const;
    const second = {
      kind: 'once',
      key: 'second',
      command: publishOf(['dead'], { skipsDead: true }),
    } as const;
    const published = t.run(first);
    t.receive();
    t.reject('dead');
    const skipped = t.run(second);
    expect(t.run(first)).toEqual(published);
    t.run({ kind: 'purge', topic: 't', state: 'dead' });
    expect(skipped).toMatchObject({ repeated: [{ isDead: true }] });
    expect(t.run(second)).toEqual(skipped);
  });

  it.each([
    ['with dedupStrict', { dedupStrict: true }, ['dead', {}], { count: 1 }],
    ['if the outbox has generated its ID', {}, ['rrmq-outbox-1', {}], HELD],
    ['with trustsWindow', {}, ['dead', { trustsWindow: true }], HELD],
  ] as const)(
    'is an ordinary duplicate within its window %s',
    async (_, settings, [id, options], later) => {
      const t = await start(settings);
      addDeadLetter(t, id);
      expect(t.run(publishOf([id], options))).toEqual(
        expect.objectContaining({ repeated: [{ position: 0, sequence: 1 }] }),
      );
      expect(t.pass(WINDOW_MS).run(publishOf([id], options))).toMatchObject(later);
    },
  );

  it('is refused within its window while the job waits in a dead-letter topic', async () => {
    const t = await start({ deadLetterTo: { topic: 'u', restartTtl: false } });
    t.create('u');
    addDeadLetter(t);
    expect(t.states('u')).toEqual({ first: 'ready' });
    expect(t.run(publishOf(['dead']))).toEqual(HELD);
    expect(t.pass(WINDOW_MS).run(publishOf(['dead']))).toMatchObject({ count: 1 });
  });

  it('is dropped within its window before the cluster has the rule', async () => {
    const t = await start({}, 27);
    addDeadLetter(t);
    expect(t.run(publishOf(['dead', 'a']))).toMatchObject({ count: 1 });
  });
});
