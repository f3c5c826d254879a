import { Socket } from 'node:net';
import { describe, expect, it } from '@jest/globals';
import { DeliveryRoom } from '../src/wire/slow-clients/delivery-room.ts';
import { SendBudget } from '../src/wire/slow-clients/send-budget.ts';
import { TestGroup } from './support/test-group.ts';

const KIB = 1024;
const SEND_BUDGET_KIB = 8000;
const RESERVED_KIB_MAX = 1000;

/** A delivery is large from 128 KiB, so it is small with up to six of these jobs. */
const JOB_KIB = 20;

/** Amounts of memory in KiB, by topic. */
interface Memory {
  /** The large deliveries that have been proposed. */
  readonly reserved?: Readonly<Record<string, number>>;
  /** The responses that consumers have not read yet. */
  readonly unread?: Readonly<Record<string, number>>;
}

/** Returns the room of a node whose topic `orders` has 20 ready jobs. */
async function createRoom({ reserved = {}, unread = {} }: Memory): Promise<DeliveryRoom> {
  const group = await TestGroup.start();
  await group.run({ kind: 'create-topic', topic: 'orders' });
  const job = { body: Buffer.alloc(JOB_KIB * KIB), contentType: 'text/plain' };
  await group.publish(
    'orders',
    Array.from({ length: 20 }, () => job),
  );
  const budget = new SendBudget(SEND_BUDGET_KIB * KIB);
  const room = new DeliveryRoom(group.machine, budget, RESERVED_KIB_MAX * KIB);
  for (const [topic, kib] of Object.entries(reserved)) room.reserveBytes(topic, kib * KIB);
  for (const [topic, kib] of Object.entries(unread))
    budget.hold(new Socket(), Buffer.alloc(kib * KIB), topic);
  return room;
}

describe('with plenty of memory', () => {
  it.each<[string, Memory]>([
    ['another one is in progress', { reserved: { orders: 200 } }],
    ['one of its consumers reads slowly', { unread: { orders: 200 } }],
  ])('a topic gets a large delivery while %s', async (_, memory) => {
    const room = await createRoom(memory);
    expect(room.isScarce).toBe(false);
    expect(room.fit('orders', 10)).toBe(10);
  });
});

describe('while memory is scarce', () => {
  it.each<[string, Memory, number, number]>([
    ['a small delivery passes a large one of its topic', { reserved: { orders: 1000 } }, 6, 6],
    ['a large delivery waits for another one of its topic', { reserved: { orders: 1000 } }, 7, 0],
    ['a large delivery passes one of another topic', { reserved: { mails: 1000 } }, 10, 10],
    ['a delivery shrinks if other topics reserve too much', { reserved: { mails: 2000 } }, 10, 6],
    ['a delivery shrinks if its topic has slow consumers', { unread: { orders: 4000 } }, 10, 6],
    ['a delivery shrinks if other topics fill the budget', { unread: { mails: 7000 } }, 10, 6],
    ['a small delivery waits if its topic fills the budget', { unread: { orders: 7000 } }, 1, 0],
  ])('%s', async (_, memory, requested, granted) => {
    const room = await createRoom(memory);
    expect(room.isScarce).toBe(true);
    expect(room.fit('orders', requested)).toBe(granted);
  });
});
