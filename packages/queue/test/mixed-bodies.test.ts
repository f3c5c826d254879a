import { describe, expect, it } from '@jest/globals';
import {
  type Command,
  type QueueMachine,
  type QueueResult,
  type TopicSettings,
  defaultTopicSettings,
} from '@rrmq/queue';
import { RECEIVE_BYTES_MAX } from '@rrmq/queue/internal';
import { findViolations } from './checks/invariants.ts';
import { chunksOf, create, install, openMachine, run } from './support/commands.ts';

const SMALL = Buffer.from('x');
/** The maximum size of a request. */
const LARGE = Buffer.alloc(8 * 1024 * 1024, 7);

const receive: Command = {
  kind: 'receive',
  topic: 't',
  max: 1000,
  settle: [],
  secret: Buffer.alloc(16, 1),
};

describe('bodies of one byte and of 8 MiB', () => {
  it('Q09 are delivered intact and in order, a few large ones at a time, whether or not they are flushed', async () => {
    const machine = await openMachine();
    run(machine, create('t'));
    const bodies = Array.from({ length: 12 }, (_, i) => (i % 3 === 1 ? LARGE : SMALL));
    for (const [i, body] of bodies.entries()) {
      const messages = [{ contentType: '', body }];
      run(machine, { kind: 'publish', topic: 't', producer: undefined, messages });
      if (i === 5) await machine.flush();
    }
    const received: Buffer[] = [];
    while (received.length < bodies.length) {
      const result = run(machine, receive);
      if (!result.ok || result.kind !== 'received') throw new Error('a receive receives');
      const sizes = result.deliveries.map(({ message }) => message.body.length);
      expect(sizes.length).toBeGreaterThan(0);
      expect(sizes.slice(0, -1).reduce((sum, size) => sum + size, 0)).toBeLessThan(
        RECEIVE_BYTES_MAX,
      );
      for (const { message } of result.deliveries) received.push(message.body);
    }
    expect(received.every((body, i) => body.equals(bodies[i] ?? SMALL))).toBe(true);
    expect(findViolations(machine)).toEqual([]);
  });
});

const MIB = 1_048_576;
/** The size of the bodies, including overhead, that one command may handle. */
const STEP_BYTES_MAX = RECEIVE_BYTES_MAX + 2 * MIB;

/** Creates a topic with ten 1 MiB messages that are only in the store. */
async function withTen(
  settings: Partial<TopicSettings>,
  more: { readonly delayMs?: number } = {},
): Promise<QueueMachine> {
  const machine = await openMachine();
  const whole = { ...defaultTopicSettings, ...settings };
  run(machine, { kind: 'create-topic', topic: 't', settings: whole });
  const messages = [{ contentType: '', body: Buffer.alloc(MIB), ...more }];
  for (let i = 0; i < 10; i += 1) {
    run(machine, { kind: 'publish', topic: 't', producer: undefined, messages });
  }
  await machine.flush();
  return machine;
}

const tokensOf = (result: QueueResult): Buffer[] =>
  result.ok && result.kind === 'received' ? result.deliveries.map(({ token }) => token) : [];

/** Advances until no work is left and returns the steps of each advance. Each must leave little to flush. */
async function advances(machine: QueueMachine, at: number): Promise<number[]> {
  const all: number[] = [];
  for (;;) {
    const result = run(machine, { kind: 'advance' }, at);
    if (!result.ok || result.kind !== 'advanced') throw new Error('an advance advances');
    if (result.steps === 0) return all;
    all.push(result.steps);
    expect(machine.dirtyBytes).toBeLessThan(STEP_BYTES_MAX);
    await machine.flush();
  }
}

describe('one command handles only a few large bodies', () => {
  it('when messages expire', async () => {
    const machine = await withTen({ ttlMs: 1000 });
    expect(await advances(machine, 1000)).toEqual([4, 4, 2]);
    expect(machine.stats('t')).toMatchObject({ ready: 0, dead: 10 });
  });

  it('when delays end', async () => {
    const machine = await withTen({}, { delayMs: 1000 });
    expect(await advances(machine, 1000)).toEqual([4, 4, 2]);
    expect(machine.stats('t')).toMatchObject({ ready: 10, delayed: 0 });
  });

  it('when expired leases create dead letters', async () => {
    const machine = await withTen({ maxFailures: 1 });
    for (let i = 0; i < 3; i += 1) run(machine, receive);
    expect(await advances(machine, 30_000)).toEqual([4, 4, 2]);
    expect(machine.stats('t')).toMatchObject({ leased: 0, dead: 10 });
  });

  it('but any number when expired leases only requeue messages', async () => {
    const machine = await withTen({});
    for (let i = 0; i < 3; i += 1) run(machine, receive);
    expect(await advances(machine, 30_000)).toEqual([10]);
  });

  it('in a redrive', async () => {
    const machine = await withTen({ ttlMs: 1000 });
    await advances(machine, 1000);
    const update = { kind: 'update-topic', topic: 't', settings: defaultTopicSettings } as const;
    run(machine, update, 1000);
    const redriven = run(machine, { kind: 'redrive', topic: 't' }, 1000);
    expect(redriven).toMatchObject({ moved: 4, remaining: 6 });
    await machine.flush();
    expect(await advances(machine, 1000)).toEqual([4, 2]);
    expect(machine.stats('t')).toMatchObject({ ready: 10, dead: 0 });
  });

  it('in a purge of live messages or dead letters', async () => {
    const machine = await withTen({ ttlMs: 1000 });
    const purge = { kind: 'purge', topic: 't', state: 'all' } as const;
    expect(run(machine, purge, 0)).toMatchObject({ purged: 4, goesOn: true });
    await machine.flush();
    expect(await advances(machine, 0)).toEqual([4, 2]);
    const dead = await withTen({ ttlMs: 1000 });
    await advances(dead, 1000);
    expect(run(dead, purge, 1000)).toMatchObject({ purged: 4, goesOn: true });
    await dead.flush();
    expect(await advances(dead, 1000)).toEqual([4, 2]);
    for (const each of [machine, dead]) {
      expect(each.stats('t')).toMatchObject({ ready: 0, dead: 0, discarded: { purged: 10 } });
    }
  });

  it('in a redrive by sequence', async () => {
    const machine = await withTen({ ttlMs: 1000 });
    await advances(machine, 1000);
    const sequences = Array.from({ length: 10 }, (_, i) => i + 1);
    const redriven = () => run(machine, { kind: 'redrive', topic: 't', sequences }, 1000);
    expect(redriven()).toMatchObject({ moved: 4, remaining: 0 });
    expect(machine.dirtyBytes).toBeLessThan(STEP_BYTES_MAX);
    expect([redriven(), redriven(), redriven()]).toMatchObject([
      { moved: 4 },
      { moved: 2 },
      { moved: 0 },
    ]);
  });

  it('when a pop finds expired messages', async () => {
    const machine = await withTen({ ttlMs: 1000 });
    expect(run(machine, { kind: 'pop', topic: 't' }, 1000)).toMatchObject({ code: 'no-message' });
    expect(machine.dirtyBytes).toBeLessThan(STEP_BYTES_MAX);
    expect(machine.stats('t')).toMatchObject({ ready: 6, dead: 4 });
  });

  it('when a receive finds expired messages', async () => {
    const machine = await withTen({ ttlMs: 1000 });
    expect(run(machine, receive, 1000)).toMatchObject({ deliveries: [] });
    expect(machine.dirtyBytes).toBeLessThan(STEP_BYTES_MAX);
    expect(machine.stats('t')).toMatchObject({ ready: 6, dead: 4 });
  });

  it.each([
    ['rejected', 'rejected', { action: 'reject', reason: 'unreadable' }, {}],
    ['nacked once too often', 'failures', { action: 'nack', reason: 'http 503' }, {}],
    ['released too late', 'expired', { action: 'release' }, { ttlMs: 1000 }],
  ] as const)(
    'when messages are %s, and the next advance dead-letters the others',
    async (_, reason, how, settings) => {
      const machine = await withTen({ maxFailures: 1, ...settings });
      const tokens = [0, 0, 0].flatMap(() => tokensOf(run(machine, receive)));
      const settle = tokens.map((token) => ({ ...how, token }));
      const settled = run(machine, { kind: 'settle', topic: 't', settle }, 1000);
      expect(settled).toMatchObject({ settled: tokens.map(() => ({ ok: true, already: false })) });
      expect(machine.dirtyBytes).toBeLessThan(STEP_BYTES_MAX);
      expect(machine.stats('t')).toMatchObject({ dead: 4 });
      expect(findViolations(machine)).toEqual([]);
      const again = run(machine, { kind: 'settle', topic: 't', settle }, 1000);
      expect(again).toMatchObject({ settled: tokens.map(() => ({ ok: true, already: true })) });
      await machine.flush();
      await install(machine, await chunksOf(machine), 2);
      expect(machine.nextDue()).toBeLessThanOrEqual(1000);
      expect(await advances(machine, 1000)).toEqual([4, 2]);
      expect(machine.stats('t')).toMatchObject({ ready: 0, leased: 0, dead: 10 });
      const letters = tokens.map((__, i) => machine.message('t', i + 1));
      const failure = { kind: expect.any(String) };
      const failures = reason === 'expired' ? [] : [failure];
      expect(letters).toMatchObject(tokens.map(() => ({ death: { reason }, history: failures })));
    },
  );

  it('when a full topic overflows', async () => {
    const machine = await withTen({});
    const limits = {
      ...defaultTopicSettings.limits,
      maxMessages: 1,
      overflow: 'dead-letter',
    } as const;
    const settings = { ...defaultTopicSettings, limits };
    run(machine, { kind: 'update-topic', topic: 't', settings });
    const messages = [{ contentType: '', body: SMALL }];
    const tries = [0, 0, 0].map(() => {
      const result = run(machine, { kind: 'publish', topic: 't', producer: undefined, messages });
      return [result.ok, machine.stats('t')?.dead];
    });
    expect(tries).toEqual([
      [false, 4],
      [false, 8],
      [true, 10],
    ]);
  });
});
