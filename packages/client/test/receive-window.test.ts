import { describe, expect, it } from '@jest/globals';
import { ReceiveWindow } from '../src/consuming/receiving/receive-window.ts';

const FULL = { requested: 1000, received: 1000, bytes: 700_000, downloadMs: 1, wasAwaited: true };

describe('The receive window', () => {
  it.each([
    ['fast handlers and a backlog', 20, FULL, 3],
    ['a concurrency of 1', 1, FULL, 1],
    ['slow handlers', 20, { ...FULL, wasAwaited: false }, 1],
    ['slow handlers with a high concurrency', 2000, { ...FULL, wasAwaited: false }, 2],
    ['no backlog', 20, { ...FULL, received: 999 }, 1],
    ['small requests', 20, { ...FULL, requested: 20, received: 20, bytes: 14_000 }, 1],
  ])('sets the number of concurrent requests for %s', (_, concurrency, response, receives) => {
    const window = new ReceiveWindow(concurrency);
    window.responded(response);
    expect(window.receives).toBe(receives);
  });

  it('requests only what a slow connection downloads in half a second', () => {
    const window = new ReceiveWindow(20);
    window.responded({ ...FULL, downloadMs: 5000 });
    expect([window.batchMax, window.receives]).toEqual([100, 1]);
  });

  it('buffers only a few large messages', () => {
    const window = new ReceiveWindow(800);
    window.responded({ ...FULL, requested: 800, received: 4, bytes: 4_200_000 });
    expect([window.batchMax, window.messages]).toEqual([2, 6]);
  });
});
