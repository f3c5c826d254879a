import { describe, expect, it } from '@jest/globals';
import { comparisonRows } from '../src/compare/tables.ts';
import { failoverRows } from '../src/compare/failover.ts';
import {
  formatCell,
  formatTable,
  median,
  MIB,
  percentile,
  distributionOf,
  times,
} from '../src/figures.ts';
import { sizedPutCall } from '../src/load/http-load.ts';
import { type LoadResult, Tally } from '../src/load/load-loop.ts';
import { checkRounds, type Measurement, ratioOf } from '../src/load/measurement.ts';
import { latencyRow, loopDelayMs, rateRow, warnIfEchoUnsaturated } from '../src/put/put.ts';
import { raftRow } from '../src/put/raft.ts';
import type { Run } from '../src/run.ts';
import { findRegressions, medianRatio, ratioRows } from '../src/smoke.ts';

describe('statistics', () => {
  it.each([
    [[5], 5],
    [[3, 1, 2], 2],
    [[10, 1, 2, 3], 2.5],
  ])('the median of %j is %d', (values, expected) => {
    expect(median(values)).toBe(expected);
  });

  it.each([
    [50, 50],
    [99, 99],
    [99.5, 100],
    [100, 100],
    [0.1, 1],
  ])('percentile %d of the numbers 1 to 100 is %d', (percent, expected) => {
    const values = Array.from({ length: 100 }, (_, at) => 100 - at);
    expect(percentile(values, percent)).toBe(expected);
  });

  it('values are sorted numerically without modifying the input', () => {
    const values = [9, 100, 10];
    expect(distributionOf(values)).toEqual({
      times: 3,
      min: 9,
      p50: 10,
      p90: 100,
      p99: 100,
      max: 100,
    });
    expect(values).toEqual([9, 100, 10]);
  });

  it('the median and percentiles of an empty list are NaN', () => {
    expect(median([])).toBeNaN();
    expect(percentile([], 50)).toBeNaN();
  });
});

describe('a table', () => {
  it('left-aligns the first column, right-aligns the others and sizes each to its content', () => {
    const rows = [
      { what: 1, ratio: '0.7', x: 12_345 },
      { what: 'a long name', ratio: 0.55, x: 9 },
    ];
    expect(formatTable(rows).split('\n')).toEqual([
      'what         ratio       x',
      '-----------  -----  ------',
      '1              0.7  12,345',
      'a long name   0.55       9',
    ]);
  });

  it('prints display labels for whole keys, including keys that are part of a compound name', () => {
    const rows = [
      { ledger: 'held by two' },
      { ledger: 'disk: ms until a refusal' },
      { ledger: 'it is fine' },
    ];
    expect(formatTable(rows).split('\n')).toEqual([
      'violation',
      expect.stringMatching(/^-+$/),
      'overlapping leases',
      'disk: ms until a publish was rejected',
      'it is fine',
    ]);
  });

  it('accepts rows with missing cells', () => {
    expect(formatTable([{ a: 1 }, { b: 2 }])).toBe('a  b\n-  -\n1\n   2');
  });

  it.each([
    [0, '0'],
    [0.444, '0.44'],
    [12.34, '12.3'],
    [123.4, '123'],
    [1_234_567.8, '1,234,568'],
    [NaN, '–'],
    [[90, NaN, 40], '90 – 40'],
  ])('shows %p as %s', (value, text) => expect(formatCell(value)).toBe(text));
});

/** Returns a measurement of two seconds of load on three processes. */
function measured(requests: number, more: Partial<LoadResult> = {}): Measurement {
  const memory = { residentBytes: 100 * MIB, anonymousBytes: 60 * MIB };
  const processes = [1000, 400, 600].map((cpuMs) => ({
    cpuMs,
    mainCpuMs: cpuMs,
    cpuPercent: cpuMs / 20,
    ...memory,
    diskWriteBytes: 0,
    writeCalls: 7500,
  }));
  const load = { ...new Tally().result(), requests, seconds: 2, p50Ms: 1, ...more };
  return { load, processes, loaderCpuPercent: 50, othersCpuPercent: 10 };
}

const rounds = (title: string, ...measurements: Measurement[]) => ({ title, measurements });
const rrmq = rounds('RRMQ', measured(5000), measured(9000, { non2xx: 1 }), measured(7000));
const echo = rounds('echo', ...times(3, () => measured(10_000, { p50Ms: 0.5 })));

function outputOf(work: (run: Pick<Run, 'print' | 'fail'>) => void): string[] {
  const lines: string[] = [];
  work({ print: (text) => lines.push(text), fail: (text) => lines.push(`failed: ${text}`) });
  return lines;
}

describe('rounds', () => {
  it.each([{ non2xx: 1 }, { errors: 1 }, { requests: 0 }])('with %j are invalid', (flaw) => {
    const bad = rounds('bad', measured(1, flaw));
    expect(ratioOf(bad, echo)).toBeNaN();
    expect(ratioOf(echo, bad)).toBeNaN();
    expect(outputOf((run) => checkRounds(run, [bad]))).toContain(
      'failed: No round of "bad" completed without errors.',
    );
  });

  it('that are invalid are reported, but do not fail the run if another round is valid', () => {
    expect(outputOf((run) => checkRounds(run, [rrmq, echo]))).toEqual([
      '! Ignoring a round of "RRMQ" (9000 responses, 1 non-2xx, 0 errors).',
    ]);
  });

  it('report CPU time and system calls per request', () => {
    expect(rateRow(rounds('RRMQ', measured(5000)), echo)).toMatchObject({
      'servers µs': 400,
      'by node': [200, 80, 120],
      'servers %': 100,
      writes: 1.5,
      'own MiB': [60, 60, 60],
      mapped: 120,
    });
  });
});

describe('put', () => {
  it('shows the ratio first, followed by medians of the valid rounds', () => {
    expect(formatTable([rateRow(rrmq, echo)])).toMatch(/^RRMQ +0\.60 +3,000 +1 .* 2\/3$/m);
  });

  it('warns when the echo server was not saturated', () => {
    expect(outputOf((run) => warnIfEchoUnsaturated(run, echo))[0]).toContain(
      '"echo" used only 50% of a core',
    );
  });

  it('builds request bodies of exactly the requested size', () => {
    const [, body = ''] = sizedPutCall('bench', 100);
    expect(body).toHaveLength(100);
    expect(JSON.parse(body)).toMatchObject({ topic: 'bench' });
  });

  it('shows latency relative to the echo server and the number of unsent requests', () => {
    const paced = [{ p50Ms: 1 }, { p50Ms: 3 }, { p50Ms: 2, unsent: 40 }].map((each) =>
      measured(3000, each),
    );
    expect(latencyRow(rounds('50%', ...paced), echo)).toMatchObject({
      'p50 by echo': 4,
      'p50 ms': 2,
      'requests/s': 1500,
      unsent: 40,
    });
  });

  const bucket = (end: string, count: number) =>
    `rrmq_event_loop_delay_seconds_bucket{le="${end}"} ${count}`;

  const expose = (counts: readonly [number, number, number]) =>
    [
      '# TYPE rrmq_event_loop_delay_seconds histogram',
      bucket('0.001', counts[0]),
      bucket('0.01', counts[1]),
      bucket('+Inf', counts[2]),
      'rrmq_event_loop_delay_seconds_sum 1.5',
    ].join('\n');

  it('computes event loop delay percentiles between two metrics scrapes', () => {
    const [before, after] = [expose([100, 100, 150]), expose([198, 200, 250])];
    expect([98, 99, 100].map((percent) => loopDelayMs(before, after, percent))).toEqual([
      1, 10, 10,
    ]);
    expect(loopDelayMs(after, after, 50)).toBeNaN();
  });

  it('shows Raft throughput with its target and per-write statistics', () => {
    const disk = { writes: 100, writtenBytes: 30_000_000, writingMs: 250 };
    const all = [measured(200_000), measured(600_000, { errors: 1 })].map((each) => ({
      ...each,
      load: { ...each.load, ...disk },
    }));
    expect(raftRow(256, all)).toMatchObject({
      'entries/s': 100_000,
      aim: 200_000,
      'MB/s': 25.6,
      'entries/write': 2000,
      'ms/write': 2.5,
      valid: '1/2',
    });
    expect(formatTable([raftRow(7, [])])).toMatch(/^7 B +– +– +– /m);
  });
});

describe('compare', () => {
  it('shows the ratio first and the number of valid rounds', () => {
    const table = formatTable(comparisonRows('put', [echo, rrmq], 100));
    expect(table).toMatch(/^put +ratio +messages\/s/);
    expect(table).toMatch(/^RRMQ +1\.71 +3,000 +0\.30 .* 2\/3$/m);
  });

  it('compares failovers by their medians', () => {
    const table = formatTable(
      failoverRows([
        { title: 'RRMQ', failoversMs: [90, 100, 300] },
        { title: 'slow', failoversMs: [4000] },
      ]),
    );
    expect(table).toMatch(/^RRMQ +1 +100 +300 +300 +3$/m);
    expect(table).toMatch(/^slow +40 +4,000 +4,000 +4,000 +1$/m);
  });
});

describe('smoke', () => {
  it('takes the median of all rounds', () => expect(medianRatio(rrmq, echo)).toBe(0.7));

  it('finds ratios that are NaN or below half of the baseline', () => {
    const recorded = { put: 0.5, publish: 8, consume: 4 };
    expect(findRegressions({ put: 0.25, publish: 100, consume: 2 }, recorded)).toEqual([]);
    const bad = { put: 0.24, publish: 4, consume: NaN };
    expect(findRegressions(bad, recorded)).toEqual(['put', 'consume']);
    expect(formatTable(ratioRows(bad, recorded))).toMatch(/^client: publishMany +4 +8 +ok$/m);
  });
});
