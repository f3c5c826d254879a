import { describe, expect, test } from '@jest/globals';
import { encodeCommand } from '@rrmq/queue';
import { MachineWorld, ack, bodiesOf } from '../support/machine-world.ts';

const bodies = (length: number): string[] => Array.from({ length }, (_, at) => String(at));

const countEach = (receives: Parameters<typeof bodiesOf>[0][]): number[] =>
  receives.map((each) => bodiesOf(each)?.length ?? 0);

describe('the leader deals a batch', () => {
  test.each([
    ['to free slots first', [1, 1, 1], 3, [1, 1, 1]],
    ['to the oldest requests first', [5, 5, 5], 2, [1, 1, 0]],
    ['evenly', [10, 2, 10], 13, [6, 2, 5]],
    ['past a busy consumer', [0, 3], 3, [0, 3]],
    ['to a consumer without slots before other buffers', [1, 0], 2, [1, 1]],
    ['to prefetch buffers last', [1, 3], 8, [3, 5]],
    ['up to the size of each request', [1, 99], 50, [10, 10]],
    ['whole to a lone consumer', [1], 8, [8]],
    ['whole to requests that report no slots', [undefined, undefined], 12, [10, 2]],
    ['to such a request before a buffer', [1, undefined], 8, [1, 7]],
  ])('%s', async (_, slotCounts, count, shares) => {
    const world = await MachineWorld.start();
    const receives = slotCounts.map((slots) => world.receive({ max: 10, slots }));
    world.publish(bodies(count));
    world.settle();
    expect(countEach(receives)).toEqual(shares);
  });

  test('to free slots first if keys block most of it', async () => {
    const world = await MachineWorld.start();
    const receives = [1, 1].map((slots) => world.receive({ max: 10, slots }));
    const messages = bodies(20).map((body, at) => ({
      contentType: 'text/plain',
      body,
      key: String(at % 2),
    }));
    const command = { kind: 'publish', topic: 't', producer: undefined, messages } as const;
    world.propose(encodeCommand(command), () => undefined);
    world.receives.publishing('t', messages.length);
    world.settle();
    expect(countEach(receives)).toEqual([1, 1]);
  });

  test('also to a consumer whose ack is still being committed', async () => {
    const world = await MachineWorld.start();
    world.publish(bodies(2));
    world.settle();
    const tokens = [world.lease(), world.lease()];
    const [first = [], second = []] = tokens.map((token) => [ack(token)]);
    const early = world.receive({ max: 10, slots: 1, settle: first });
    world.publish(bodies(2));
    const late = world.receive({ max: 10, slots: 1, settle: second });
    world.settle();
    expect(countEach([early, late])).toEqual([1, 1]);
  });

  test('to the slots that a consumer has reported since its request', async () => {
    const world = await MachineWorld.start();
    const receives = [
      world.receive({ max: 1, slots: 1, pollId: 'a' }),
      world.receive({ max: 10, slots: 4, pollId: 'b' }),
    ];
    world.receives.raiseSlots('t', 'a', 4);
    world.receives.raiseSlots('t', 'a', 2);
    world.receives.raiseSlots('t', 'unknown', 9);
    world.publish(bodies(8));
    world.settle();
    expect(countEach(receives)).toEqual([4, 4]);
  });
});
