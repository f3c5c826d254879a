import { describe, expect, it } from '@jest/globals';
import { DueWorkRunner } from '@rrmq/queue/internal';
import { MachineWorld } from '../support/machine-world.ts';

describe('a receive that prefetches', () => {
  it('gets the requested lease, which expires without a failure', async () => {
    const world = await MachineWorld.start();
    const { machine: queue, timers } = world;
    const pass = (ms: number): void => {
      for (let passed = 0; passed < ms; passed += 50) {
        world.pass(50);
        world.settle();
      }
    };
    new DueWorkRunner({ group: world, queue, timers }).start();
    world.publish(['a', 'b', 'c']);
    world.settle();
    const leaseMs = 7001;
    for (const request of [{ max: 1 }, { max: 2, isAhead: true }]) {
      world.receive({ waitMs: 0, leaseMs, ...request });
      world.settle();
    }
    pass(leaseMs - 100);
    expect(queue.stats('t')).toMatchObject({ leased: 3 });
    pass(200);
    expect(queue.stats('t')).toMatchObject({ leased: 0 });
    expect([1, 2, 3].map((sequence) => queue.message('t', sequence)?.failures)).toEqual([1, 0, 0]);
  });
});
