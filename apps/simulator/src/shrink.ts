import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Worker } from './campaign/worker.ts';
import { SeedFailed } from './report.ts';
import { type RunOptions, type SeedLength, runSeed } from './scenario.ts';
import { firstLine } from './timeline.ts';

const RUNS_MAX = 200;

/** Leaves faults out of a seed that fails for as long as it fails in the same way. `undefined`: it does not fail. */
export async function shrinkSeed(
  seed: number,
  length: SeedLength,
  onAttempt: (kept: number, run: number) => void,
) {
  const failure = await failureOf(seed, { length });
  if (failure === undefined) return undefined;
  const { drawn } = failure;
  const all = [...drawn.keys()];
  const fails = async (kept: readonly number[]): Promise<boolean> => {
    const without = new Set(all.filter((number) => !kept.includes(number)));
    // Those that come later than the failure did are none of its causes.
    const again = await failureOf(seed, { length, without });
    return again !== undefined && kindOf(again) === kindOf(failure);
  };
  const kept = await shrink(all, fails, { runsMax: RUNS_MAX, onAttempt });
  const keep = Object.fromEntries(kept.map((number) => [number, drawn[number] ?? '']));
  const regression: Regression = { seed, length, keep, found: firstLine(failure.message) };
  return { failure, regression };
}

async function failureOf(seed: number, options: RunOptions): Promise<SeedFailed | undefined> {
  try {
    await runSeed(seed, options);
    return undefined;
  } catch (error) {
    if (error instanceof SeedFailed) return error;
    throw error;
  }
}

/** The first line without its numbers, lists of nodes, and what clients saw: the same promise, broken elsewhere. */
const kindOf = ({ message }: SeedFailed): string =>
  firstLine(message)
    .replace(/ in \w+: client-.*/, '')
    .replaceAll(/\d[\d.,… ]*|Infinity/g, '#');

interface ShrinkLimits {
  /** At most so many attempts. */
  readonly runsMax: number;
  /** Called before each attempt, with how many are left to keep. */
  readonly onAttempt?: (kept: number, run: number) => void;
}

/**
 * A small part of `all` for which `fails` still holds, found by delta debugging (Zeller, Hildebrandt, "Simplifying and
 * Isolating Failure-Inducing Input", 2002): larger parts are left out first, then smaller ones, until no single one can
 * be, or `runsMax` attempts were made. `fails(all)` holds.
 */
export async function shrink(
  all: readonly number[],
  fails: (kept: readonly number[]) => Promise<boolean>,
  { runsMax, onAttempt = () => undefined }: ShrinkLimits,
): Promise<readonly number[]> {
  let kept = all;
  let parts = 2;
  let runs = 0;
  while (kept.length > 0 && parts <= 2 * kept.length) {
    const size = Math.ceil(kept.length / parts);
    let smaller: readonly number[] | undefined;
    for (let from = 0; from < kept.length && smaller === undefined; from += size) {
      if (runs >= runsMax) return kept;
      const rest = [...kept.slice(0, from), ...kept.slice(from + size)];
      runs += 1;
      onAttempt(rest.length, runs);
      if (await fails(rest)) smaller = rest;
    }
    if (smaller === undefined) {
      if (size === 1) return kept;
      parts *= 2;
    } else {
      kept = smaller;
      parts = Math.max(2, parts - 1);
    }
  }
  return kept;
}

/** More faults than any seed draws. */
const DRAWN_MAX = 10_000;

/** A failure that was fixed, as `--shrink` prints it: its seed with the faults that it needed. */
interface Regression {
  readonly seed: number;
  readonly length: SeedLength;
  /** Names of the faults by number; all others are left out. */
  readonly keep: Readonly<Record<string, string>>;
  /** What was found, and how it was fixed. */
  readonly found: string;
}

export function readRegressions(folder: string): Regression[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith('.json'))
    .toSorted()
    .map((name) => JSON.parse(readFileSync(join(folder, name), 'utf8')) as Regression);
}

/** Runs a case again. `stale`: its seed draws other faults than it names, so it proves nothing. */
export async function replay({ seed, length, keep }: Regression, worker: Worker) {
  const all = Array.from({ length: DRAWN_MAX }, (_, number) => number);
  const without = new Set(all.filter((number) => keep[number] === undefined));
  const { ok, timeline } = await worker.run({ seed, length, without, withTimeline: true });
  if (!ok) return 'failed';
  const drawn = timeline.filter(({ who }) => who.startsWith('fault ')).map(({ what }) => what);
  const isSame = Object.entries(keep).every(([number, name]) => drawn[Number(number)] === name);
  return isSame ? 'passed' : 'stale';
}
