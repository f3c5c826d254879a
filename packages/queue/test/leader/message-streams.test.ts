import { describe, expect, test } from '@jest/globals';
import {
  type Delivery,
  type MessageStream,
  MessageStreams,
  type Settlement,
  type StreamEnd,
  type StreamRequest,
  encodeCommand,
} from '@rrmq/queue';
import { MachineWorld, ack } from './machine-world.ts';

/** A client that takes all that comes, at once or when it is told to. */
class Client {
  readonly deliveries: Delivery[] = [];
  ended: StreamEnd | undefined;
  isSlow = false;
  #stream: MessageStream | undefined;

  open(streams: MessageStreams, request: Partial<StreamRequest> = {}): this {
    const whole = { topic: 't', credit: 2, ...request };
    this.#stream = streams.open(whole, {
      deliver: (_, deliveries) => {
        this.deliveries.push(...deliveries);
        if (!this.isSlow) this.stream.next();
      },
      end: (why) => {
        if (this.ended !== undefined) throw new Error('it ended twice');
        this.ended = why;
      },
    });
    return this;
  }

  get stream(): MessageStream {
    if (this.#stream === undefined) throw new Error('it was opened');
    return this.#stream;
  }

  get bodies(): string[] {
    return this.deliveries.map(({ message }) => message.body.toString());
  }

  token(index: number): Buffer {
    const delivery = this.deliveries[index];
    if (delivery === undefined) throw new Error('it was delivered');
    return delivery.token;
  }
}

async function start(): Promise<{ world: MachineWorld; streams: MessageStreams }> {
  const world = await MachineWorld.start();
  const { machine: queue, receives } = world;
  return { world, streams: new MessageStreams({ group: world, queue, receives }) };
}

function publish(world: MachineWorld, ...bodies: string[]): void {
  world.publish(bodies);
  world.settle();
}

function settle(world: MachineWorld, ...items: Settlement[]): void {
  world.run({ kind: 'settle', topic: 't', settle: items });
  world.settle();
}

describe('A stream', () => {
  test('brings what is there and what comes, as far as its credit goes', async () => {
    const { world, streams } = await start();
    publish(world, 'a');
    const client = new Client().open(streams);
    world.settle();
    expect(client.bodies).toEqual(['a']);
    publish(world, 'b', 'c');
    expect(client.bodies).toEqual(['a', 'b']);
    expect(world.machine.stats('t')).toMatchObject({ leased: 2, ready: 1 });
  });

  test('leases in the batch of a publish, and writes nothing while it waits', async () => {
    const { world, streams } = await start();
    new Client().open(streams);
    world.settle();
    world.pass(1_000_000);
    expect([world.entries, world.timersStarted]).toEqual([[], 0]);
    publish(world, 'a');
    expect(world.batches).toEqual([['publish', 'receive']]);
  });

  const settlements: [string, (token: Buffer) => Settlement][] = [
    ['ack', ack],
    ['nack', (token) => ({ action: 'nack', token, delayMs: 1000 })],
    ['reject', (token) => ({ action: 'reject', token })],
  ];
  test.each(settlements)('has its credit back after a settlement: %s', async (_, settlement) => {
    const { world, streams } = await start();
    const client = new Client().open(streams);
    publish(world, 'a', 'b', 'c', 'd');
    settle(world, settlement(client.token(0)));
    expect(client.bodies).toEqual(['a', 'b', 'c']);
    settle(world, settlement(client.token(1)));
    expect(client.bodies).toEqual(['a', 'b', 'c', 'd']);
  });

  test('gets what it released again, and nothing for a lease that was extended', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams);
    publish(world, 'a', 'b', 'c');
    settle(world, { action: 'release', token: client.token(0) });
    expect(client.bodies).toEqual(['a', 'b', 'a']);
    settle(world, { action: 'extend', token: client.token(2), leaseMs: 5000 });
    expect(client.bodies).toHaveLength(3);
  });

  test('has its credit back when messages are purged', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams);
    publish(world, 'a', 'b');
    world.run({ kind: 'purge', topic: 't', state: 'leased' });
    publish(world, 'c');
    expect(client.bodies).toEqual(['a', 'b', 'c']);
  });

  test('has its credit back when a lease expires, and ends when nobody seems to be there', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams, { leaseMs: 1000 });
    publish(world, 'a', 'b');
    settle(world, { action: 'extend', token: client.token(0), leaseMs: 3000 });
    world.pass(1000);
    world.run({ kind: 'advance' });
    world.settle();
    expect(client.bodies).toEqual(['a', 'b', 'b']);
    world.pass(1000);
    world.run({ kind: 'advance' });
    world.settle();
    expect([client.ended, client.bodies]).toEqual([{ kind: 'unattended' }, ['a', 'b', 'b']]);
    expect(world.machine.stats('t')).toMatchObject({ leased: 1, ready: 1 });
  });

  test('goes on as long as something is settled between leases that expire', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams, { leaseMs: 1000 });
    publish(world, 'a', 'b', 'c', 'd', 'e');
    settle(world, { action: 'extend', token: client.token(0), leaseMs: 60_000 });
    for (let round = 0; round < 3; round += 1) {
      world.pass(1000);
      world.run({ kind: 'advance' });
      world.settle();
      settle(world, ack(client.token(client.deliveries.length - 1)));
    }
    expect(client.ended).toBeUndefined();
    expect(client.bodies).toEqual(['a', 'b', 'b', 'c', 'c', 'd', 'd', 'e']);
  });

  test('waits while its client is slow', async () => {
    const { world, streams } = await start();
    const client = new Client();
    client.isSlow = true;
    client.open(streams, { credit: 10 });
    publish(world, 'a');
    publish(world, 'b');
    expect(client.bodies).toEqual(['a']);
    client.stream.next();
    world.settle();
    expect(client.bodies).toEqual(['a', 'b']);
  });

  test('leases few large messages at a time', async () => {
    const { world, streams } = await start();
    const client = new Client();
    client.isSlow = true;
    publish(world, ...Array.from({ length: 100 }, () => 'x'.repeat(10_000)));
    client.open(streams, { credit: 100 });
    world.settle();
    expect(client.deliveries).toHaveLength(6);
  });

  test('stays through a pause', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams);
    world.run({ kind: 'pause-topic', topic: 't', receiving: true });
    publish(world, 'a');
    expect([client.bodies, client.ended]).toEqual([[], undefined]);
    world.run({ kind: 'pause-topic', topic: 't', receiving: false });
    world.settle();
    expect(client.bodies).toEqual(['a']);
  });

  test.each([
    ['with credit', ['a']],
    ['without credit', ['a', 'b']],
  ])(
    'ends when its topic is deleted, %s, also when another one has its name at once',
    async (_, bodies) => {
      const { world, streams } = await start();
      const client = new Client().open(streams);
      publish(world, ...bodies);
      world.propose(encodeCommand({ kind: 'delete-topic', topic: 't' }), () => undefined);
      world.propose(encodeCommand({ kind: 'create-topic', topic: 't' }), () => undefined);
      world.turn();
      expect(client.ended).toEqual({ kind: 'refused', code: 'unknown-topic' });
      const next = new Client().open(streams);
      publish(world, 'c');
      expect([streams.count, client.bodies, next.bodies]).toEqual([1, bodies, ['c']]);
    },
  );

  test('ends when leadership moves, and when the node stops, with credit or without', async () => {
    const { world, streams } = await start();
    const clients = [new Client().open(streams, { credit: 1 }), new Client().open(streams)];
    publish(world, 'a');
    world.enterTerm(false);
    expect(clients.map(({ ended }) => ended?.kind)).toEqual(['moved', 'moved']);
    expect(new Client().open(streams).ended).toEqual({
      kind: 'group-refused',
      reason: 'not-leader',
    });
    world.enterTerm(true);
    const next = new Client().open(streams);
    streams.stop();
    expect(next.ended).toEqual({ kind: 'group-refused', reason: 'stopping' });
    expect(streams.count).toBe(0);
  });

  test('that is closed keeps leased what it has brought', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams, { credit: 3 });
    publish(world, 'a', 'b');
    client.stream.close();
    world.settle();
    expect(world.machine.stats('t')).toMatchObject({ leased: 2, ready: 0, failed: 0 });
    expect([streams.count, world.receives.count]).toEqual([0, 0]);
  });

  test('that is closed while messages are leased for it gives them back', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams);
    world.publish(['a', 'b']);
    client.stream.close();
    world.settle();
    expect(world.machine.stats('t')).toMatchObject({ leased: 0, ready: 2, failed: 0 });
    expect(client.bodies).toEqual([]);
  });

  test('shares a topic with others, in turns', async () => {
    const { world, streams } = await start();
    const clients = Array.from({ length: 3 }, () => new Client().open(streams, { credit: 1 }));
    world.settle();
    for (const body of ['a', 'b', 'c', 'd']) publish(world, body);
    expect(clients.map(({ bodies }) => bodies)).toEqual([['a'], ['b'], ['c']]);
    const [, second] = clients;
    settle(world, ack(second?.token(0) ?? Buffer.alloc(0)));
    expect(second?.bodies).toEqual(['b', 'd']);
  });
});
