import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { pino } from 'pino';
import { UnreachableMembers } from '../src/peers/unreachable-members.ts';

afterEach(() => void jest.useRealTimers());

describe('--drop-after-ms', () => {
  it.each([
    ['keeps a standby', [], []],
    [
      'removes a learner that awaits promotion',
      [{ id: 2 }],
      [{ kind: 'remove', ids: [2], mayRejoin: true }],
    ],
  ])('%s', (_, promoting, expected) => {
    jest.useFakeTimers();
    const members = [1, 2].map((id) => ({
      id,
      address: { ip: `10.0.0.${id}`, port: 1, internalPort: 2 },
    }));
    const changes: unknown[] = [];
    const node = {
      status: () => ({ members, configuration: { voters: [1], learners: [2], promoting } }),
      admin: {
        gauges: () => ({ peers: changes.length === 0 ? [{ id: 2, live: false }] : [] }),
        changeMembers: (change: unknown) => changes.push(change),
      },
    };
    new UnreachableMembers({
      node: node as never,
      first: 1,
      logger: pino({ enabled: false }),
    }).dropAfter(1000);
    jest.advanceTimersByTime(10_000);
    expect(changes).toEqual(expected);
  });
});
