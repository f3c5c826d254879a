import { totalmem } from 'node:os';
import { describe, expect, it, jest } from '@jest/globals';
import { defaultHttpLimits } from '@rrmq/http-server';
import { planDevCluster } from '../src/dev/dev-plan.ts';
import { detectMemoryBytes, divideMemory } from '../src/settings/memory-budget.ts';

const MIB = 2 ** 20;
const DEV_FLAGS = { nodes: '3', basePort: '7001', dataDir: 'data' };

describe('the memory budget', () => {
  it.each([
    [256 * MIB, 256 * MIB],
    [0, totalmem()],
    [2 ** 64, totalmem()],
  ])('defaults to what a container limit of %d allows', (limit, expected) => {
    const spy = jest.spyOn(process, 'constrainedMemory').mockReturnValue(limit);
    expect(detectMemoryBytes()).toBe(expected);
    spy.mockRestore();
  });

  it('changes no limit from 2 GiB on', () => {
    expect(defaultHttpLimits).toMatchObject(divideMemory(2048 * MIB).http);
    expect(divideMemory(65_536 * MIB)).toEqual(divideMemory(2048 * MIB));
  });

  it('always leaves room for the largest bodies', () => {
    const { arrivingBytesMax, unsentBytesMax } = divideMemory(128 * MIB).http;
    expect(arrivingBytesMax).toBeGreaterThan(2 * defaultHttpLimits.bodyBytesMax);
    expect(unsentBytesMax).toBeGreaterThan(4 * defaultHttpLimits.bodyBytesMax);
  });

  it('is 256 MiB in the dev cluster, unless the flag says otherwise', () => {
    expect(planDevCluster(DEV_FLAGS).memoryBytes).toBe(256 * MIB);
    expect(planDevCluster({ ...DEV_FLAGS, memoryBytes: '1073741824' }).memoryBytes).toBe(2 ** 30);
  });

  it.each(['256', '256MiB', '-1'])('cannot be %s', (memoryBytes) => {
    expect(() => planDevCluster({ ...DEV_FLAGS, memoryBytes })).toThrow(
      /--memory-bytes.* such as 268435456/,
    );
  });
});
