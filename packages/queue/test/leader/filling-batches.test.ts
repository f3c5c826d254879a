import { describe, expect, it } from '@jest/globals';
import { FILLING_KEYS_MAX } from '../../src/queries/due-batch.ts';
import { MachineWorld, ack } from '../support/machine-world.ts';

const BATCH = { max: 3, slots: 3, byKey: true, waitMs: 50_000 };
const FILLING = { ...BATCH, fillMs: 10_000 };

type Open = ReturnType<MachineWorld['receive']>;

const keysOf = ({ outcome }: Open) =>
  outcome?.kind === 'received'
    ? outcome.deliveries.map(({ message }) => message.key ?? '-').join('')
    : outcome?.kind;

/** Publishes one message for each character. A hyphen stands for a message without a key. */
function publish(world: MachineWorld, keys: string): void {
  for (const key of keys) world.publish(['x'], key === '-' ? {} : { key });
  world.settle();
}

function pass(world: MachineWorld, ms: number): void {
  world.pass(ms);
  world.settle();
}

function settled(world: MachineWorld, open: Open): Open {
  world.settle();
  return open;
}

describe('a request for a batch by key', () => {
  it.each([BATCH, FILLING])('gets a whole batch while others wait too: %j', async (request) => {
    const world = await MachineWorld.start();
    const opens = [1, 2, 3].map(() => world.receive(request));
    world.publish(['1', '2', '3', '4', '5', '6']);
    world.settle();
    expect(opens.map(keysOf)).toEqual(['---', '---', undefined]);
  });

  it('takes a full key at once, and the others when their wait ends', async () => {
    const world = await MachineWorld.start();
    const opens = [1, 2, 3].map(() => world.receive(FILLING));
    publish(world, 'a');
    pass(world, 4000);
    publish(world, '-bab');
    expect(world.machine.stats('t')?.leased).toBe(0);
    publish(world, 'b');
    pass(world, 5999);
    expect(opens.map(keysOf)).toEqual(['bbb', undefined, undefined]);
    pass(world, 1);
    expect(opens.map(keysOf)).toEqual(['bbb', 'aa', undefined]);
    pass(world, 4000);
    expect(opens.map(keysOf)).toEqual(['bbb', 'aa', '-']);
  });

  it('lets no full key overtake one whose wait has ended', async () => {
    const world = await MachineWorld.start();
    publish(world, 'a');
    pass(world, 10_000);
    publish(world, 'bbb');
    const open = world.receive(FILLING);
    world.settle();
    expect(keysOf(open)).toBe('a');
  });

  it('ends empty while a batch fills, and leaves the messages to other consumers', async () => {
    const world = await MachineWorld.start();
    const opens = [world.receive({ ...FILLING, waitMs: 1000 }), world.receive({ slots: 1 })];
    publish(world, 'ab');
    pass(world, 1000);
    expect(opens.map(keysOf)).toEqual(['empty', 'a']);
  });

  it('finds a group that fills up after a search has found no batch', async () => {
    const world = await MachineWorld.start();
    const opens = [1, 2].map(() => world.receive(FILLING));
    for (const key of 'a-ba-a') publish(world, key);
    expect(opens.map(keysOf)).toEqual(['aaa', undefined]);
    publish(world, '-');
    expect(opens.map(keysOf)).toEqual(['aaa', '---']);
  });

  it.each(['a', '-'])('finds the old message %s that returns after a search', async (key) => {
    const world = await MachineWorld.start();
    publish(world, key);
    const { outcome } = settled(world, world.receive({ slots: 1 }));
    pass(world, 10_000);
    publish(world, 'b');
    const open = settled(world, world.receive(FILLING));
    expect(keysOf(open)).toBeUndefined();
    world.receives.release('t', outcome?.kind === 'received' ? outcome.deliveries : []);
    world.settle();
    expect(keysOf(open)).toBe(key);
  });

  it('leases the full batches of several keys at once', async () => {
    const world = await MachineWorld.start();
    publish(world, 'abc-abc-abdd-');
    const opens = [1, 2, 3, 4].map(() => world.receive(FILLING));
    expect(world.receives.waitingFor('t')).toBe(1);
    world.settle();
    expect(opens.map(keysOf)).toEqual(['aaa', 'bbb', '---', undefined]);
  });

  it('leases a due batch with the command that settles the previous one', async () => {
    const world = await MachineWorld.start();
    publish(world, 'aaabbb');
    const { outcome } = settled(world, world.receive(FILLING));
    const deliveries = outcome?.kind === 'received' ? outcome.deliveries : [];
    const settle = deliveries.map(({ token }) => ({ action: 'ack', token }) as const);
    const before = world.machine.appliedIndex;
    expect(keysOf(settled(world, world.receive({ ...FILLING, settle })))).toBe('bbb');
    expect(world.machine.appliedIndex - before).toBe(1);
  });

  it('leases no batch ahead of a higher priority that its settlements unblock', async () => {
    const world = await MachineWorld.start();
    publish(world, 'bbb');
    world.publish(['1', '2', '3', '4', '5', '6'], { key: 'a', priority: 9 });
    world.settle();
    const { outcome } = settled(world, world.receive(FILLING));
    const deliveries = outcome?.kind === 'received' ? outcome.deliveries : [];
    const settle = deliveries.map(({ token }) => ({ action: 'ack', token }) as const);
    expect(keysOf(settled(world, world.receive({ ...FILLING, settle })))).toBe('aaa');
  });

  it.each(['release', 'nack'] as const)(
    'leases no batch ahead of a higher priority that returns with a %s',
    async (action) => {
      const world = await MachineWorld.start();
      world.publish(['1', '2', '3'], { key: 'a', priority: 9 });
      world.settle();
      const { outcome } = settled(world, world.receive(FILLING));
      publish(world, 'bbb');
      const deliveries = outcome?.kind === 'received' ? outcome.deliveries : [];
      const settle = deliveries.map(({ token }) => ({ action, token, delayMs: 0 }));
      expect(keysOf(settled(world, world.receive({ ...FILLING, settle })))).toBe('aaa');
    },
  );

  it('leases no batch ahead of a follow-up with a higher priority', async () => {
    const world = await MachineWorld.start();
    publish(world, 'aaabbb');
    const { outcome } = settled(world, world.receive(FILLING));
    const deliveries = outcome?.kind === 'received' ? outcome.deliveries : [];
    const message = { contentType: 'text/plain', body: 'x', key: 'c', priority: 9 };
    const settle = deliveries.map(
      ({ token }) => ({ action: 'ack', token, publish: [{ topic: 't', message }] }) as const,
    );
    expect(keysOf(settled(world, world.receive({ ...FILLING, settle })))).toBe('ccc');
  });

  it('leases no batch ahead of a dependent step with a higher priority', async () => {
    const world = await MachineWorld.start();
    const step = (name: string, key: string, priority: number, after: number[]) => ({
      name,
      topic: 't',
      message: { contentType: 'text/plain', body: 'x', key, priority },
      after,
      runAnyway: false,
    });
    const dependents = ['1', '2', '3'].map((name) => step(name, 'c', 9, [0]));
    const steps = [step('first', 'a', 4, []), ...dependents];
    world.run({ kind: 'publish-flow', steps, retentionMs: 0 });
    const settle = [ack(world.lease())];
    publish(world, 'bbb');
    expect(keysOf(settled(world, world.receive({ ...FILLING, settle })))).toBe('ccc');
  });

  it('leases no batch ahead of a higher priority that has a batch in flight', async () => {
    const world = await MachineWorld.start();
    publish(world, 'bbb');
    world.publish(['1', '2', '3', '4', '5', '6'], { priority: 9 });
    world.settle();
    const opens = [1, 2, 3].map(() => world.receive(FILLING));
    world.settle();
    expect(opens.map(keysOf)).toEqual(['---', '---', 'bbb']);
  });

  it('stops waiting two seconds before a message expires', async () => {
    const world = await MachineWorld.start();
    const open = world.receive(FILLING);
    publish(world, 'a');
    world.publish(['x'], { key: 'a', ttlMs: 5000 });
    world.settle();
    pass(world, 2999);
    expect(keysOf(open)).toBeUndefined();
    pass(world, 1);
    expect(keysOf(open)).toBe('aa');
  });

  it.each([0, 1, 500])(
    'finds a new expiry behind %i timers that are already stored',
    async (count) => {
      const world = await MachineWorld.start();
      for (let i = 0; i < count; i++) world.publish(['x'], { delayMs: 4000 });
      world.settle();
      await world.machine.flush();
      world.publish(['x'], { key: 'a', ttlMs: 5000 });
      world.settle();
      const open = world.receive(FILLING);
      pass(world, 2999);
      expect(keysOf(open)).toBeUndefined();
      pass(world, 1);
      expect(keysOf(open)).toBe('a');
    },
  );

  it('finds a full key behind many others, and does not wait behind more', async () => {
    const world = await MachineWorld.start();
    for (let key = 1; key < FILLING_KEYS_MAX; key++) world.publish(['x'], { key: `${key}` });
    publish(world, 'aaa');
    const opens = [world.receive(FILLING), world.receive(FILLING)];
    world.settle();
    publish(world, 'b');
    expect(opens.map(keysOf)).toEqual(['aaa', undefined]);
    publish(world, 'c');
    expect(opens.map(keysOf)).toEqual(['aaa', '1']);
  });
});
