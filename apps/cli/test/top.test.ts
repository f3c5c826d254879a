import { PassThrough } from 'node:stream';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { freePortRow } from '@rrmq/test-support/free-ports';
import { until } from '@rrmq/test-support/until';
import { failoverLines } from '../src/commands/bench/failover.ts';
import { Latencies } from '../src/commands/bench/latencies.ts';
import {
  type History,
  type NodeSample,
  type TopicSample,
  noHistory,
  withSample,
} from '../src/commands/top/samples.ts';
import { type Frame, topScreen } from '../src/commands/top/screen.ts';
import { noColors, widthOf } from '../src/terminal/text.ts';
import { RealNodes } from './support/real-nodes.ts';
import { Captured, rrmq } from './support/shell.ts';

const url = 'http://127.0.0.1:7001';
const nodes: readonly NodeSample[] = [
  {
    id: 1,
    url,
    role: 'leader',
    term: 12,
    lagEntries: 0,
    appliedIndex: 120,
    syncMs: 0.4,
    freeBytes: 2 ** 34,
  },
  { id: 2, url, role: 'follower', term: 12, lagEntries: 3, appliedIndex: 117, room: false },
  { id: 3, url, role: 'unreachable' },
];

function topic(number: number, more: Partial<TopicSample> = {}): TopicSample {
  const counts = {
    ready: 0,
    leased: 0,
    delayed: 0,
    retrying: 0,
    waiting: 0,
    completed: 0,
    dead: 0,
    published: 0,
    acked: 0,
  };
  const paused = { publishing: false, receiving: false };
  return { name: `topic-${number}`, number, paused, ...counts, ...more };
}

/** Builds a history from samples taken one second apart. */
function historyOf(...looks: readonly (readonly TopicSample[])[]): History {
  return looks.reduce(
    (history, topics, at) =>
      withSample(history, {
        atMs: at * 1000,
        nodes,
        topics,
        isTruncated: false,
        problems: { problems: [], total: 0 },
      }),
    noHistory,
  );
}

const frame: Frame = {
  columns: 80,
  rows: 24,
  colors: noColors,
  order: 'busiest',
  offset: 0,
  keys: 'q quit',
};

describe('the screen of rrmq top', () => {
  const history = historyOf(
    [topic(1, { name: 'quiet', dead: 2 }), topic(2, { name: '注文' })],
    [topic(1, { name: 'quiet', dead: 2 }), topic(2, { name: '注文', published: 100 })],
    [
      topic(1, { name: 'quiet', dead: 2, paused: { publishing: true, receiving: false } }),
      topic(2, { name: '注文', published: 1600, acked: 400, ready: 1200 }),
    ],
  );

  it('shows nodes and topics, the busiest first', () => {
    expect(topScreen(history, frame)).toEqual([
      'leader: node 1 (term 12)   1,200 ready, 1.5k/s published, 400/s acked',
      '',
      'node  url                    role         term  applied  lag     sync  disk free',
      '   1  http://127.0.0.1:7001  leader         12      120    0  0.40 ms   16.0 GiB',
      '   2  http://127.0.0.1:7001  follower       12      117    3        -       full',
      '   3  http://127.0.0.1:7001  unreachable     -        -    -        -          -',
      '',
      'topic  ready  leased  delayed  dead  in/s  out/s  in/s trend',
      '注文    1.2k       0        0     0  1.5k    400                            ▁█',
      'quiet      0       0        0     2     0      0  publishing paused',
      '',
      'q quit',
    ]);
  });

  it.each([
    [80, 10],
    [200, 50],
  ])('fits a terminal of %i × %i', (columns, rows) => {
    const many = Array.from({ length: 100 }, (_, i) => topic(i, { name: 'long'.repeat(i) }));
    const lines = topScreen(historyOf(many, many), { ...frame, columns, rows });
    expect(lines.length).toBeLessThanOrEqual(rows);
    expect(Math.max(...lines.map(widthOf))).toBeLessThanOrEqual(columns);
  });

  it('scrolls and shows how many topics do not fit', () => {
    const many = Array.from({ length: 30 }, (_, i) => topic(i + 1));
    const shown = (offset: number): string[] =>
      topScreen(historyOf(many, many), { ...frame, rows: 14, order: 'oldest', offset }).slice(8);
    const first = shown(0).map((line) => line.split(' ')[0]);
    expect(first).toEqual(['topic-1', 'topic-2', 'topic-3', '…', '', 'q']);
    expect(shown(0)[3]).toBe('… 27 more');
    expect(shown(28).map((line) => line.split(' ')[0])).toEqual(['topic-29', 'topic-30', '', 'q']);
  });

  it('keeps the last sample when the cluster is unreachable', () => {
    const lines = topScreen(history, { ...frame, error: 'no node can be reached' });
    expect(lines.slice(1, 3)).toEqual(['no node can be reached', '']);
    expect(lines.join('\n')).toContain('注文');
  });

  it('does not carry rates over from a deleted topic to a new one with the same name', () => {
    const after = historyOf([topic(1, { published: 50 })], [topic(2, { name: 'topic-1' })]);
    expect([...after.rates.keys()]).toEqual([2]);
    expect(topScreen(after, frame)[0]).toContain('0 ready, 0/s published');
  });
});

describe('the failover report', () => {
  it('has a bar proportional to each failover time', () => {
    const latencies = new Latencies();
    latencies.add(200);
    const lines = failoverLines({ outagesMs: [100, 200], latencies, failed: 0 }, noColors, false);
    expect(lines).toEqual([
      `   1  ${'█'.repeat(20)}${' '.repeat(20)}  100 ms`,
      `   2  ${'█'.repeat(40)}  200 ms`,
      'median 100 ms   worst 200 ms',
      '1 publishes meanwhile, none failed; the slowest took 200 ms',
    ]);
  });
});

it('rrmq bench failover starts its own cluster, and times each failover', async () => {
  const ports = ['--base-port', String(await freePortRow(3, 100))];
  const { code, out } = await rrmq(['bench', 'failover', '--rounds', '1', ...ports, '-o', 'json']);
  expect(code).toBe(0);
  expect(JSON.parse(out)).toMatchObject({ bench: 'failover', outagesMs: [expect.any(Number)] });
});

describe('against real nodes', () => {
  let real: RealNodes;

  beforeAll(async () => {
    real = await RealNodes.start();
    await real.client.topics.create('orders');
    await real.client.topic('orders').publish('x');
  });

  afterAll(() => real[Symbol.asyncDispose]());

  it('rrmq top redraws until stopped and then restores the screen', async () => {
    const stop = new AbortController();
    const stdout = new Captured();
    const around = { isTerminal: true, stdout, stop: stop.signal };
    const ran = real.run(['top', '--interval', '10ms'], around);
    await until('the topic', () => /orders +1 +0/.test(stdout.text));
    stop.abort();
    expect((await ran).code).toBe(0);
    expect(stdout.text.startsWith('\u001b[?1049h')).toBe(true);
    expect(stdout.text.endsWith('\u001b[?1049l')).toBe(true);
  });

  it.each(['q', 'sq', '\u001b[B\u001b[Aq', 'j\u0003'])(
    'rrmq top quits when %j arrives in one chunk',
    async (typed) => {
      const stdin = new PassThrough();
      stdin.write(typed);
      const around = { isTerminal: true, isStdinTerminal: true, stdin };
      expect((await real.run(['top', '--interval', '10ms'], around)).code).toBe(0);
    },
  );

  it('rrmq top prints one snapshot when piped', async () => {
    const { code, out } = await real.run(['top', '--interval', '10ms']);
    expect(code).toBe(0);
    expect(out).toMatch(/^leader: node 1 \(term \d+\) {3}1 ready/);
    expect(out).not.toContain('\u001b');
  });

  it.each(['put', 'pipeline'])(
    'rrmq bench %s reports results and deletes its topic',
    async (bench) => {
      const args = ['bench', bench, '-d', '300ms', '-c', '2'];
      const { code, out } = await real.run(args);
      expect(code).toBe(0);
      expect(out).toMatch(/^[\d,]+ messages in \d\.\d s: [\d,]+\/s, /m);
      expect(out).toMatch(/^ +≤ .* m?s {2}█* +/m);
      const figures = JSON.parse((await real.run([...args, '-o', 'json'])).out) as object;
      expect(figures).toMatchObject({ bench, bytesEach: 100, messages: expect.any(Number) });
      expect((await real.run(['topic', 'ls'])).out).toBe('orders\n');
    },
  );
});
