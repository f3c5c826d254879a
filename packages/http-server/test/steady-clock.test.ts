import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { performance as moduleClock } from 'node:perf_hooks';
import timers from 'node:timers';
import { setImmediate, setTimeout as pause } from 'node:timers/promises';
import { describe, expect, it, jest } from '@jest/globals';
import { stopClock } from '@rrmq/test-support/stopped-clock';

const STALL_MS = 100;

/** Blocks the process as a busy machine would, and then lets overdue real timers fire. */
async function stall(): Promise<void> {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
  await setImmediate();
  await setImmediate();
}

describe('the clock of the in-process tests', () => {
  it.each([
    ['Date', () => Date.now()],
    ['performance', () => performance.now()],
    ['node:perf_hooks', () => moduleClock.now()],
  ])('does not count a stall in %s', async (_, now) => {
    const startMs = now();
    await stall();
    expect(now() - startMs).toBeLessThan(10);
    await pause(20);
    expect(now() - startMs).toBeGreaterThanOrEqual(20);
  });

  it.each<[string, (onEnd: () => void, ms: number) => unknown]>([
    ['the global timers', (onEnd, ms) => setTimeout(onEnd, ms)],
    ['node:timers', (onEnd, ms) => timers.setTimeout(onEnd, ms)],
    ['node:timers/promises', (onEnd, ms) => pause(ms).then(onEnd)],
  ])('does not fire %s because of a stall', async (_, start) => {
    const onEnd = jest.fn<() => void>();
    start(onEnd, STALL_MS / 2);
    await stall();
    expect(onEnd).not.toHaveBeenCalled();
    await pause(STALL_MS / 2);
    expect(onEnd).toHaveBeenCalledTimes(1);
  });

  it("does not drive Jest's own timeout", () => {
    const startMs = Date.now();
    jest.advanceTimersByTime(86_400_000);
    expect(Date.now() - startMs).toBe(86_400_000);
  });

  it('rejects an aborted pause as Node.js does', async () => {
    const controller = new AbortController();
    const paused = pause(60_000, undefined, { signal: controller.signal });
    controller.abort();
    await expect(paused).rejects.toMatchObject({ code: 'ABORT_ERR' });
  });

  it('times a socket out after its last activity, and not because of a stall', async () => {
    using _ = stopClock();
    const server = createServer((peer) => peer.pipe(peer)).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const onTimeout = jest.fn<() => void>();
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
    await once(socket.setTimeout(50, onTimeout), 'connect');
    await stall();
    jest.advanceTimersByTime(49);
    socket.write('ping');
    await once(socket, 'data');
    jest.advanceTimersByTime(49);
    expect(onTimeout).not.toHaveBeenCalled();
    jest.advanceTimersByTime(1);
    expect(onTimeout).toHaveBeenCalledTimes(1);
    socket.destroy();
    server.close();
  });
});
