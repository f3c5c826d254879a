/**
 * Checks the contract of durable steps with random handlers, which run on real workers in the worker simulator.
 * `pnpm test:long handlers` runs the long campaign, and replays single seeds.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from '@jest/globals';

const SCRIPT = fileURLToPath(new URL('../support/generated-handlers/launch.mjs', import.meta.url));

const HANDLERS = 1700;

/** The handlers of seeds 1 to 35. The next seed is swept, and some other seeds take eight times as long for that. */
const FIRST_HANDLERS = 840;

/** These seeds have shown a changed winner of a race, a repeated step or lost output. Their handlers count toward the total. */
const KNOWN = [
  20_869, 100_463, 101_009, 200_619, 300_060, 302_989, 500_830, 602_969, 608_107, 610_421, 613_113,
  616_145, 618_678, 619_393, 701_259, 701_994, 1_000_026, 1_102_168, 1_104_533, 1_104_643,
  1_105_176, 1_106_275, 1_106_524, 1_107_241, 1_200_507, 1_301_558, 1_700_970, 1_707_225, 3_010_114,
  3_020_112,
];

/** These seeds have shown a process that a permanent error froze, leases that a stalled disk ended, and a stranded job. */
const KNOWN_OUTAGES = [22, 32, 52, 62, 82, 1002, 1022];

const ALSO = [...KNOWN, ...KNOWN_OUTAGES].map((seed) => `--also=${seed}`).join(' ');

interface Outcome {
  readonly exitCode: number | null;
  /** The line with the trace hash of each simulation. */
  readonly traces: readonly string[];
  /** The other lines. */
  readonly report: string;
}

/** Runs a campaign in one process, because each further one would have to compile all the code again. */
async function run(options: string): Promise<Outcome> {
  const args = [SCRIPT, '--processes=1', '--shrunk=1', '--hashes', ...options.split(' ')];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const [output] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  const lines = output.split('\n');
  const traces = lines.filter((line) => line.startsWith('Trace of seed'));
  const report = lines.filter((line) => !traces.includes(line)).join('\n');
  return { exitCode: child.exitCode, traces, report };
}

describe(`${HANDLERS} generated handlers`, () => {
  let outcome: Outcome;

  beforeAll(async () => {
    outcome = await run(`--seed=1 --handlers=${FIRST_HANDLERS} --swept=1 ${ALSO}`);
  });

  it('break no rule', () => {
    const { exitCode, report } = outcome;
    expect(exitCode === 0 ? '' : report).toBe('');
    expect(Number(/^In total, handlers: (\d+)/m.exec(report)?.[1])).toBeGreaterThan(HANDLERS);
  });

  it('change no more winners of native races than are known', () => {
    const count = (tally: string): number =>
      Number(new RegExp(`^Jobs that ${tally}: (\\d+)`, 'm').exec(outcome.report)?.[1] ?? 0);
    expect(count('use job.race')).toBeGreaterThan(50);
    // Only `strictSteps: false` or an operator's acceptance lets a job do this.
    expect(count('take another branch of a native race')).toBeLessThanOrEqual(25);
    expect(count('take another branch without a native race')).toBe(0);
  });

  it('do exactly the same when their seed is replayed alone in another process', async () => {
    const { traces } = await run('--seed=10 --handlers=1 --swept=0 --shrunk=0');
    expect(traces).toEqual([outcome.traces[9]]);
    const hashes = outcome.traces.slice(0, 10).map((line) => line.split(' ').at(-1));
    expect(new Set(hashes).size).toBe(10);
  });
});
