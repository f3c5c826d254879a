import { describe, expect, test } from '@jest/globals';
import { type Delivery, type Settlement, encodeCommand } from '@rrmq/queue';
import {
  type MessageStream,
  MessageStreams,
  type StreamEnd,
  type StreamRequest,
} from '@rrmq/queue/internal';
import { MachineWorld, ack } from '../support/machine-world.ts';

/** A client that accepts every delivery, either immediately or on demand. */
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

describe('a stream', () => {
  test('delivers existing and new messages up to its credit', async () => {
    const { world, streams } = await start();
    publish(world, 'a');
    const client = new Client().open(streams);
    world.settle();
    expect(client.bodies).toEqual(['a']);
    publish(world, 'b', 'c');
    expect(client.bodies).toEqual(['a', 'b']);
    expect(world.machine.stats('t')).toMatchObject({ leased: 2, ready: 1 });
  });

  test('leases in the same batch as a publish, and writes nothing while it waits', async () => {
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
  test.each(settlements)('regains credit after a settlement: %s', async (_, settlement) => {
    const { world, streams } = await start();
    const client = new Client().open(streams);
    publish(world, 'a', 'b', 'c', 'd');
    settle(world, settlement(client.token(0)));
    expect(client.bodies).toEqual(['a', 'b', 'c']);
    settle(world, settlement(client.token(1)));
    expect(client.bodies).toEqual(['a', 'b', 'c', 'd']);
  });

  test('redelivers a released message, and regains no credit for an extension', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams);
    publish(world, 'a', 'b', 'c');
    settle(world, { action: 'release', token: client.token(0) });
    expect(client.bodies).toEqual(['a', 'b', 'a']);
    settle(world, { action: 'extend', token: client.token(2), leaseMs: 5000 });
    expect(client.bodies).toHaveLength(3);
  });

  test('regains credit when messages are purged', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams);
    publish(world, 'a', 'b');
    world.run({ kind: 'purge', topic: 't', state: 'leased' });
    publish(world, 'c');
    expect(client.bodies).toEqual(['a', 'b', 'c']);
  });

  test('regains credit when a lease expires, and ends when the client appears to be gone', async () => {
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

  test('stays open as long as settlements happen between lease expiries', async () => {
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

  test('stays open while the topic is paused', async () => {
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
    'ends when its topic is deleted, %s, even if the topic is recreated immediately',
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

  test('ends when leadership changes or the node stops, with or without credit', async () => {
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

  test('keeps its delivered messages leased after it is closed', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams, { credit: 3 });
    publish(world, 'a', 'b');
    client.stream.close();
    world.settle();
    expect(world.machine.stats('t')).toMatchObject({ leased: 2, ready: 0, failed: 0 });
    expect([streams.count, world.receives.count]).toEqual([0, 0]);
  });

  test('releases messages that are leased for it while it is closing', async () => {
    const { world, streams } = await start();
    const client = new Client().open(streams);
    world.publish(['a', 'b']);
    client.stream.close();
    world.settle();
    expect(world.machine.stats('t')).toMatchObject({ leased: 0, ready: 2, failed: 0 });
    expect(client.bodies).toEqual([]);
  });

  test('shares a topic with other streams, round-robin', async () => {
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
