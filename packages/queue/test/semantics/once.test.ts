import { expect, it } from '@jest/globals';
import type { PlainCommand } from '@rrmq/queue/internal';
import { INITIAL_BUDGET } from '../../src/limits.ts';
import { type Script, describeRules, publishOf, receiveOf } from '../support/script.ts';

const once = (t: Script, key: string, command: PlainCommand) =>
  t.run({ kind: 'once', key, command });

const response = (text: string) =>
  ({ kind: 'store-response', response: Buffer.from(text) }) as const;

const ack: PlainCommand = {
  kind: 'settle',
  topic: 't',
  settle: [{ action: 'ack', token: Buffer.alloc(28) }],
};

const publishA = publishOf('t', ['a']);

describeRules('a command under an idempotency key', (start) => {
  it('Q02 is applied once, and a retry gets the original result', async () => {
    const t = await start();
    const first = once(t, 'i', publishA);
    expect(first).toMatchObject({ ok: true, firstSequence: 1, duplicate: false });
    t.publish('b');
    expect(once(t, 'i', publishA)).toEqual(first);
    expect(t.states()).toEqual({ a: 'ready', b: 'ready' });
  });

  it('Q02 replays bodies and tokens, even after the message is removed', async () => {
    const t = await start();
    t.publish('a', 'b');
    const received = once(t, 'i', receiveOf(1));
    expect(received).toMatchObject({ deliveries: [{ message: { body: Buffer.from('a') } }] });
    const popped = once(t, 'j', { kind: 'pop', topic: 't' });
    t.run({ kind: 'purge', topic: 't', state: 'all' });
    expect(once(t, 'i', receiveOf(1))).toEqual(received);
    expect(once(t, 'j', { kind: 'pop', topic: 't' })).toEqual(popped);
  });

  it('is rejected if the key was used for a different command', async () => {
    const t = await start();
    once(t, 'i', publishA);
    expect(once(t, 'i', publishOf('t', ['b']))).toEqual({ ok: false, code: 'key-reused' });
    expect(once(t, 'j', publishOf('t', ['b']))).toMatchObject({ firstSequence: 2 });
  });

  it('is a repetition if either the command or the hash of its request is the same', async () => {
    const t = await start();
    const [one, other] = [Buffer.alloc(16, 1), Buffer.alloc(16, 2)];
    const publishB = publishOf('t', ['b']);
    const first = t.run({ kind: 'once', key: 'i', request: one, command: publishA });
    expect([
      t.run({ kind: 'once', key: 'i', request: one, command: publishB }),
      t.run({ kind: 'once', key: 'i', request: other, command: publishA }),
      once(t, 'i', publishA),
      t.run({ kind: 'once', key: 'i', request: other, command: publishB }),
    ]).toEqual([first, first, first, { ok: false, code: 'key-reused' }]);
  });

  it('keeps the first response that is stored', async () => {
    const t = await start();
    const store = (text: string) => {
      const command = { kind: 'store-response', response: Buffer.from(text) } as const;
      return t.run({ kind: 'once', key: 'i', request: Buffer.alloc(16), command });
    };
    const first = { ok: true, kind: 'response-stored', response: Buffer.from('first') };
    expect([store('first'), store('second')]).toEqual([first, first]);
  });

  it.each([
    ['a receive', 25, { command: receiveOf() }, 'first'],
    ['a settlement', 25, { command: ack }, 'first'],
    ['a pop', 25, { command: { kind: 'pop', topic: 't' } }, 'first'],
    ['the response of a publish', 25, { command: response('other'), isTraffic: true }, 'first'],
    ['the response of another call', 25, { command: response('other') }, 'second'],
    ['a receive', 24, { command: receiveOf() }, 'second'],
  ] as const)(
    'competes for space only within its pool: %s at version %i',
    async (_, version, rival, kept) => {
      const t = await start({}, version);
      const store = (text: string) =>
        t.run({ kind: 'once', key: 'i', request: Buffer.alloc(16), command: response(text) });
      t.publish('a');
      t.run({ kind: 'set-budget', limits: { ...INITIAL_BUDGET, resultBytes: 0 } });
      store('first');
      expect(t.run({ kind: 'once', key: 'j', ...rival })).toMatchObject({ ok: true });
      expect(store('second')).toMatchObject({ response: Buffer.from(kept) });
    },
  );

  it('shares its key and its expiry with the other pool', async () => {
    const t = await start();
    const purge = { kind: 'purge', topic: 't', state: 'all' } as const;
    const { at } = t;
    once(t, 'i', publishA);
    expect(once(t, 'i', purge)).toEqual({ ok: false, code: 'key-reused' });
    once(t.pass(10), 'j', purge);
    expect(t.nextDue()).toBe(at + 300_000);
    expect(t.pass(299_990).advance()).toBe(1);
    expect(t.nextDue()).toBe(at + 300_010);
    expect(once(t, 'i', purge)).toMatchObject({ ok: true });
  });

  it('remembers whether the topic had retention', async () => {
    const t = await start({ retention: { maxMessages: 1 } });
    once(t, 'i', receiveOf());
    t.update({});
    expect(once(t, 'i', receiveOf())).toMatchObject({ retains: true });
    expect(once(t, 'j', receiveOf())).not.toHaveProperty('retains');
  });

  it('is not stored if it was rejected', async () => {
    const t = await start();
    expect(once(t, 'i', { kind: 'pop', topic: 't' })).toEqual({ ok: false, code: 'no-message' });
    expect(t.nextDue()).toBeUndefined();
    t.publish('a');
    expect(once(t, 'i', { kind: 'pop', topic: 't' })).toMatchObject({ kind: 'popped' });
  });

  it.each([
    ['one ms before the end of', 299_999, true, 1],
    ['at the end of', 300_000, true, 2],
    ['at the end of, without an advance,', 300_000, false, 2],
  ])(
    'Q03 is applied again only after 5 minutes: %s the window',
    async (_, ms, isAdvanced, sequence) => {
      const t = await start();
      once(t, 'i', publishA);
      t.pass(ms);
      if (isAdvanced) t.advance();
      expect(once(t, 'i', publishA)).toMatchObject({ firstSequence: sequence });
    },
  );

  it('is expired by an advance, one step each, oldest first', async () => {
    const t = await start();
    const { at } = t;
    once(t, 'i', publishA);
    t.pass(10);
    once(t, 'j', publishA);
    expect(t.nextDue()).toBe(at + 300_000);
    t.pass(299_990);
    expect(t.advance()).toBe(1);
    expect(t.nextDue()).toBe(at + 300_010);
    expect(t.pass(10).advance()).toBe(1);
    expect(t.nextDue()).toBeUndefined();
  });

  it('expires twice if it was applied twice', async () => {
    const t = await start();
    once(t, 'i', publishA);
    const again = t.pass(300_000) && once(t, 'i', publishA);
    expect(t.nextDue()).toBe(t.at);
    expect(t.advance()).toBe(1);
    expect(once(t, 'i', publishA)).toEqual(again);
    expect(t.nextDue()).toBe(t.at + 300_000);
  });

  it('can be any plain command, and its key is shared across topics', async () => {
    const t = await start();
    const create = { kind: 'create-topic', topic: 'u' } as const;
    expect(once(t, '__proto__', create)).toMatchObject({ topicNumber: 2 });
    expect(once(t, '__proto__', create)).toMatchObject({ topicNumber: 2 });
    const remove = { kind: 'delete-topic', topic: 'u' } as const;
    expect(once(t, 'x', remove)).toMatchObject({ ok: true });
    expect(once(t, 'x', remove)).toMatchObject({ ok: true, topicNumber: 2 });
    expect(once(t, 'y', { kind: 'advance' })).toMatchObject({ steps: 0 });
  });
});
