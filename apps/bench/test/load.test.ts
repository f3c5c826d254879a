import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { CallTracker } from '../src/load/call-tracker.ts';
import { ResponseReader } from '../src/load/connection.ts';
import { type HttpLoad, loadByHttp } from '../src/load/http-load.ts';
import { closedLoop, gapsOf, type Pace, Tally } from '../src/load/load-loop.ts';
import { Worker } from '../src/load/worker.ts';
import { Run } from '../src/run.ts';

const reply = (status: string, body: string) =>
  Buffer.from(`HTTP/1.1 ${status}\r\nDate: x\r\ncontent-length: ${body.length}\r\n\r\n${body}`);

describe('ResponseReader', () => {
  it('returns the status of each complete response', () => {
    const reader = new ResponseReader();
    expect(reader.push(reply('200 OK', '{"success":true}'))).toBe(200);
    expect(reader.push(reply('404 Not Found', '{"success":false}'))).toBe(404);
    expect(reader.push(reply('204 No Content', ''))).toBe(204);
  });

  it('exposes the last body and the leader port, if the response has one', () => {
    const reader = new ResponseReader();
    reader.push(reply('200 OK', '{"success":true}'));
    expect(reader.body).toBe('{"success":true}');
    expect(reader.leaderPort).toBeUndefined();
    const head = 'HTTP/1.1 400 Bad Request\r\nRRMQ-Leader: http://127.0.0.1:7002\r\n';
    reader.push(Buffer.from(`${head}Content-Length: 2\r\n\r\n{}`));
    expect(reader.body).toBe('{}');
    expect(reader.leaderPort).toBe(7002);
  });

  it('parses a response that is split at any byte', () => {
    const whole = reply('400 Bad Request', '{"success":false}');
    for (let cut = 1; cut < whole.length; cut++) {
      const reader = new ResponseReader();
      expect(reader.push(whole.subarray(0, cut))).toBeUndefined();
      expect(reader.push(whole.subarray(cut))).toBe(400);
    }
  });

  it.each([
    ['two responses', Buffer.concat([reply('200 OK', 'a'), reply('200 OK', 'b')]), 'more than one'],
    [
      'a response without Content-Length',
      Buffer.from('HTTP/1.1 200 OK\r\n\r\nbody'),
      'Content-Length',
    ],
    ['headers that never end', Buffer.alloc(20_000, 'x'), 'headers exceed'],
  ])('rejects %s', (_what, bytes, message) => {
    expect(() => new ResponseReader().push(bytes)).toThrow(message);
  });
});

describe('the intervals between requests', () => {
  it('are equal with constant spacing', () => {
    const gap = gapsOf({ perSecond: 200, spacing: 'constant' }, Math.random);
    expect([gap(), gap()]).toEqual([5, 5]);
  });

  it('follow an exponential distribution with Poisson spacing', () => {
    const chances = [0, 0.5, 0.999];
    const gap = gapsOf({ perSecond: 1000, spacing: 'poisson' }, () => chances.shift() ?? 0);
    expect(gap()).toBeCloseTo(0);
    expect(gap()).toBeCloseTo(Math.LN2);
    expect(gap()).toBeCloseTo(6.9, 1);
  });
});

describe('the open loop', () => {
  /** The server holds all responses for this long after the first request. */
  const STALL_MS = 400;
  let firstMs: number | undefined;
  const server = createServer((request, response) => {
    firstMs ??= performance.now();
    const waitMs = Math.max(0, firstMs + STALL_MS - performance.now());
    request.resume();
    setTimeout(() => response.writeHead(200, { 'Content-Length': 2 }).end('ok'), waitMs);
  });
  const pace: Pace = { perSecond: 200, spacing: 'constant' };
  const load: HttpLoad = { connections: 2, seconds: 1, calls: [['PUT /message', '{}']], pace };

  beforeAll(async () => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
  });
  afterAll(() => {
    server.close();
  });

  it('keeps to its schedule and counts the waiting time of requests that were due during a stall', async () => {
    firstMs = undefined;
    const { port } = server.address() as AddressInfo;
    const result = await loadByHttp({ ...load, port }, () => undefined);
    expect(Math.abs(result.requests + result.unsent - 199.5)).toBe(0.5);
    expect([result.non2xx, result.errors]).toEqual([0, 0]);
    // Only two requests reached the server during the stall, but about 40% of all requests were due then.
    expect(result.p99Ms).toBeGreaterThan(STALL_MS / 2);
  });

  it('counts requests that were never sent because no connection was free', async () => {
    const { port } = server.address() as AddressInfo;
    // The stall must outlast the load, which starts only when the connections are open.
    const result = await loadByHttp({ ...load, port }, () => {
      firstMs = performance.now() + 1000;
    });
    expect(Math.abs(result.unsent - 197.5)).toBe(0.5);
    expect(result.maxMs).toBeGreaterThan(900);
  });
});

describe('the closed loop', () => {
  it('stops at its message limit and continues without a caller that failed', async () => {
    const callers = [() => Promise.reject(new Error('gone')), () => Promise.resolve()];
    const result = await closedLoop(callers, { seconds: 60, messagesMax: 50, messagesPerCall: 10 });
    expect(result).toMatchObject({ requests: 40, errors: 1, firstError: 'Error: gone' });
  });
});

describe('a tally', () => {
  it('reports percentiles within 0.1% and clamps extreme latencies', () => {
    const tally = new Tally();
    expect(tally.result().p50Ms).toBeNaN();
    for (let ms = 1; ms <= 99; ms++) tally.record(ms);
    tally.record(1e9);
    expect(tally.result().p50Ms).toBeCloseTo(50, 1);
    expect(tally.result().p99Ms).toBeCloseTo(99, 1);
    expect(tally.result().maxMs).toBeGreaterThan(400_000);
  });
});

describe('CallTracker', () => {
  it('returns the durations and failures since the last take', async () => {
    const calls = new CallTracker();
    await calls.track('publish', async () => 1);
    await calls.track('pop', () => Promise.reject(new Error('gone'))).catch(() => undefined);
    const one = [expect.any(Number)];
    expect(calls.take()).toEqual({
      tookMs: { publish: one, pop: one },
      failures: ['pop: Error: gone'],
    });
    expect(calls.take()).toEqual({ tookMs: { publish: [], pop: [] }, failures: [] });
  });

  it('ignores publishes started before a fault when timing the first ack', async () => {
    const calls = new CallTracker();
    const earlier = calls.track('publish', async () => 1);
    const acked = calls.msUntilAck();
    await earlier;
    expect(await Promise.race([acked, Promise.resolve('not yet')])).toBe('not yet');
    await calls.track('publish', async () => 2);
    expect(await acked).toBeGreaterThan(0);
  });
});

it('a worker handles IPC messages that arrive together, and rejects a call if its process exits', async () => {
  const run = new Run(tmpdir());
  const program = join(run.directory, 'worker.cjs');
  writeFileSync(
    program,
    `process.once('message', () => {
      process.channel.ref();
      process.send({ kind: 'started' });
      process.send({ kind: 'done', result: true });
      process.once('message', () => process.exit(1));
    });`,
  );
  const worker = new Worker(run, program);
  let started = 0;
  const calling = worker.call('leadsRaft', undefined, () => started++);
  // Block the event loop, as on a busy machine, so that both messages arrive together.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
  expect([await calling, started]).toEqual([true, 1]);
  await expect(worker.call('leadsRaft', undefined)).rejects.toThrow('The worker process exited');
  await run.cleanUp();
});
