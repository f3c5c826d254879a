import { describe, expect, it } from '@jest/globals';
import { CoreNetwork } from './support/core-network.ts';
import { led } from './support/membership-kit.ts';

describe('a learner', () => {
  it('is cut off while its leader is silent for longer than a failover takes', () => {
    const network = led({ voters: 3, learners: [4] });
    network.tick(10_000);
    const heal = network.isolate(4);
    network.tick(1000);
    expect(network.core(4).isCutOff).toBe(false);
    network.tick(2000);
    expect([1, 2, 3, 4].filter((id) => network.core(id).isCutOff)).toEqual([4]);
    heal();
    network.tick(200);
    expect(network.core(4).isCutOff).toBe(false);
  });

  it('is cut off while it is empty, even if heartbeats arrive', () => {
    const network = new CoreNetwork({ voters: 3, learners: [4] });
    network.drop(({ to, kind }) => to === 4 && kind !== 'heartbeat');
    network.elect(1);
    network.tick(500);
    expect(network.core(4).leader).toBe(1);
    expect(network.core(4).isCutOff).toBe(true);
  });
});
