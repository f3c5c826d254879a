import { describe, expect, it } from '@jest/globals';
import { create, openMachine, pop, publish, run } from './support/commands.ts';
import { CountingHost } from './support/counting-host.ts';

const rates = (published: number, delivered: number, acked: number) => ({
  publishedPerSecond: published,
  deliveredPerSecond: delivered,
  ackedPerSecond: acked,
});

async function machineWithTopic() {
  const machine = await openMachine();
  run(machine, create('t'), 1000);
  return machine;
}

describe('topic activity', () => {
  it('is zero for a new topic, and undefined for an unknown topic', async () => {
    const machine = await machineWithTopic();
    expect(machine.activity('t', 2000)).toEqual({
      oldestPublishedAt: undefined,
      heldBack: 0,
      available: 0,
      copiesMade: 0,
      rates: rates(0, 0, 0),
    });
    expect(machine.activity('u', 2000)).toBeUndefined();
  });

  it('averages over a full minute, even in the first second', async () => {
    const machine = await machineWithTopic();
    for (let n = 0; n < 60; n += 1) run(machine, publish('t', `${n}`), 10_000);
    for (let n = 0; n < 6; n += 1) run(machine, pop('t'), 10_000);
    for (const now of [10_000, 11_000, 20_000, 70_000]) {
      expect(machine.activity('t', now)?.rates).toEqual(rates(1, 0.1, 0.1));
    }
  });

  it('excludes events that are more than a minute old', async () => {
    const machine = await machineWithTopic();
    for (let n = 0; n < 20; n += 1) run(machine, publish('t', `${n}`), 10_000);
    run(machine, publish('t', 'later'), 65_000);
    expect(machine.activity('t', 75_000)?.rates.publishedPerSecond).toBeCloseTo(1 / 60);
    expect(machine.activity('t', 200_000)?.rates).toEqual(rates(0, 0, 0));
  });

  it('reports the publish time of the oldest message, whether or not it is flushed', async () => {
    const machine = await machineWithTopic();
    for (const at of [3000, 4000, 5000]) run(machine, publish('t', `${at}`), at);
    expect(machine.activity('t', 9000)?.oldestPublishedAt).toBe(3000);
    await machine.flush();
    run(machine, pop('t'), 9000);
    expect(machine.activity('t', 9000)?.oldestPublishedAt).toBe(4000);
    await machine.flush();
    run(machine, pop('t'), 9000);
    run(machine, pop('t'), 9000);
    expect(machine.activity('t', 9000)?.oldestPublishedAt).toBeUndefined();
  });

  it('reads no other messages from the store, because a page may list 1,000 topics', async () => {
    const host = new CountingHost();
    const machine = await openMachine({ host });
    run(machine, create('t'), 1000);
    for (let n = 0; n < 300; n += 1) run(machine, publish('t', `${n}`), 3000 + n);
    await machine.flush();
    for (const popped of [0, 200]) {
      for (let n = 0; n < popped; n += 1) run(machine, pop('t'), 9000);
      host.ranged = 0;
      expect(machine.activity('t', 9000)?.oldestPublishedAt).toBe(3000 + popped);
      expect(host.ranged).toBe(0);
    }
  });
});
