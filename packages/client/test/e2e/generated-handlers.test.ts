/**
 * Checks the contract of durable steps with random handlers, which run on real workers in the worker simulator.
 * `pnpm test:long handlers` runs the long campaign.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { build } from 'esbuild';
import type { Campaign, Summary } from '../support/generated-handlers/campaign.ts';
import { KNOWN_FAULTS, describeFault } from '../support/generated-handlers/known-faults.ts';

const setting = (name: string, fallback: number): number =>
  Number(process.env[`RRMQ_HANDLER_${name}`] ?? fallback);

const CAMPAIGN: Campaign = {
  seed: setting('SEED', 1),
  handlers: setting('COUNT', 300),
  swept: setting('SWEPT', 1),
  searched: setting('SEARCHED', 400),
  shrunk: setting('SHRUNK', 1),
  isStrict: setting('STRICT', 0) === 1,
};

/** A last resort, which allows a busy machine a second for each handler. */
const TIMEOUT_MS = 600_000 + 1000 * (CAMPAIGN.handlers + 100 * CAMPAIGN.swept);

let program = '';

beforeAll(async () => {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL('../support/generated-handlers/main.ts', import.meta.url))],
    bundle: true,
    write: false,
    platform: 'node',
    target: 'node20',
    conditions: ['@rrmq/source'],
    external: ['lmdb'],
    logLevel: 'error',
  });
  program = outputFiles[0]?.text ?? '';
});

/** Runs a campaign in its own process, because the simulator replaces the global timers. */
async function run(campaign: Campaign): Promise<Summary> {
  const child = spawn(
    process.execPath,
    ['--max-semi-space-size=64', '-', JSON.stringify(campaign)],
    {
      stdio: ['pipe', 'pipe', 'inherit'],
      timeout: TIMEOUT_MS,
    },
  );
  child.stdin.end(program);
  const [output] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  expect(child.exitCode).toBe(0);
  return JSON.parse(output) as Summary;
}

describe(`${CAMPAIGN.handlers} generated handlers from seed ${CAMPAIGN.seed}`, () => {
  let summary: Summary;

  beforeAll(async () => {
    summary = await run(CAMPAIGN);
  }, TIMEOUT_MS);

  it('break no rule, apart from the known faults', () => {
    expect(summary.failures.join('\n\n')).toBe('');
    expect(summary.handlers).toBeGreaterThanOrEqual(CAMPAIGN.handlers);
  });

  it('do exactly the same when their seed is replayed alone in another process', async () => {
    const index = summary.traces.length - 1;
    const alone = { seed: CAMPAIGN.seed + index, handlers: 1, swept: 0, searched: 0, shrunk: 0 };
    const { traces } = await run({ ...CAMPAIGN, ...alone });
    expect(traces).toEqual([summary.traces[index]]);
    expect(new Set(summary.traces).size).toBe(summary.traces.length);
  });

  it.each(KNOWN_FAULTS.map(describeFault))('still show that %s', (fault) => {
    expect(Object.keys(summary.known)).toContain(fault);
  });
});
