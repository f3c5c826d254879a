import { describe, expect, it, jest } from '@jest/globals';
import { type Command, type NewMessage, defaultTopicSettings } from '@rrmq/queue';
import type { PlainCommand } from '@rrmq/queue/internal';
import { SortedList } from '../src/collections/sorted-list.ts';
import { create, openMachine, run } from './support/commands.ts';
import { CountingHost } from './support/counting-host.ts';
import { SECRET, START } from './support/histories.ts';

/** Maximum number of store entries that a command may read: five for each of the 1,000 messages that it can handle. */
const READS_MAX = 5000;

const publish = (messages: readonly NewMessage[]): Command => ({
  kind: 'publish',
  topic: 't',
  producer: undefined,
  messages,
});

const times = <Item>(count: number, item: Item): Item[] =>
  Array.from({ length: count }, () => item);

describe('a command reads a bounded part of the store', () => {
  it('when it takes large messages one by one, and their predecessors are still stored', async () => {
    const host = new CountingHost();
    const machine = await openMachine({ host });
    const attributes = [['a', 'x'.repeat(16_000)]] as const;
    run(machine, create('t'));
    run(machine, publish(times(60, { contentType: '', body: 'x'.repeat(200_000), attributes })));
    await machine.flush();
    const reads = times(60, 0).map(() =>
      host.readsOf(() => run(machine, { kind: 'pop', topic: 't' })),
    );
    expect(machine.stats('t')?.acked).toBe(60);
    expect(Math.max(...reads)).toBeLessThan(20);
  });

  it('when a redrive has skipped a dead letter and moves the later ones', async () => {
    const host = new CountingHost();
    const machine = await openMachine({ host });
    const limits = { ...defaultTopicSettings.limits, maxMessageBytes: 1 };
    run(machine, create('t'));
    run(machine, {
      kind: 'create-topic',
      topic: 'u',
      settings: { ...defaultTopicSettings, limits },
    });
    for (const body of ['large', 'x', 'x']) {
      run(machine, publish(times(1000, { contentType: '', body })));
      const secret = SECRET;
      const received = run(machine, { kind: 'receive', topic: 't', max: 1000, settle: [], secret });
      const deliveries = received.ok && received.kind === 'received' ? received.deliveries : [];
      const settle = deliveries.map(({ token }) => ({ action: 'reject' as const, token }));
      run(machine, { kind: 'settle', topic: 't', settle });
    }
    await machine.flush();
    const steps: PlainCommand[] = [{ kind: 'redrive', topic: 't', to: 'u' }];
    steps.push(...times(3, { kind: 'advance' as const }));
    const reads = steps.map((command) => host.readsOf(() => run(machine, command)));
    expect(machine.stats('t')).toMatchObject({ redriven: 2000, dead: 1000 });
    expect(Math.max(...reads)).toBeLessThan(READS_MAX);
  });

  it('when most messages of one priority have expired between messages of other priorities', async () => {
    const host = new CountingHost();
    const machine = await openMachine({ host });
    const message = { contentType: '', body: '' };
    run(machine, create('t'), START);
    run(machine, publish([message]), START);
    const expiring = [4, 5].map((priority) => ({ ...message, priority, ttlMs: 1000 }));
    for (let i = 0; i < 20; i += 1) run(machine, publish(times(500, expiring).flat()), START);
    await machine.flush();
    const at = START + 1000;
    for (let i = 0; i < 20; i += 1) run(machine, { kind: 'advance' }, at);
    run(machine, publish([message]), at);
    await machine.flush();
    const popped: unknown[] = [];
    const reads = host.readsOf(() => {
      for (let i = 0; i < 3; i += 1) popped.push(run(machine, { kind: 'pop', topic: 't' }, at));
    });
    expect(popped).toMatchObject([
      { message: { sequence: 1 } },
      { message: { sequence: 20_002 } },
      { code: 'no-message' },
    ]);
    expect(reads).toBeLessThan(READS_MAX);
  });

  it('and of the unflushed rows, even if few of them are still due', async () => {
    const machine = await openMachine();
    run(machine, create('t'), START);
    const message = { contentType: '', body: '' };
    run(machine, publish(times(1000, { ...message, delayMs: 1000 })), START);
    for (let i = 0; i < 5; i += 1) {
      run(machine, publish(times(1000, { ...message, ttlMs: 60_000 })), START);
    }
    await machine.flush();
    for (let i = 0; i < 5000; i += 1) run(machine, { kind: 'pop', topic: 't' }, START);
    const looks = jest.spyOn(SortedList.prototype, 'after');
    const advanced = run(machine, { kind: 'advance' }, START + 1000);
    const { length } = looks.mock.calls;
    looks.mockRestore();
    expect(advanced).toMatchObject({ steps: 1000 });
    expect(length).toBeLessThan(READS_MAX);
  });
});
