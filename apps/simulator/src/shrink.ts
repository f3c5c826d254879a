import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Worker } from './campaign/worker.ts';
import { SeedFailed } from './report.ts';
import { type RunOptions, type SeedLength, runSeed } from './scenario.ts';
import { firstLine } from './timeline.ts';

const RUNS_MAX = 200;

/**
 * Removes as many faults as possible from a failing seed while preserving the same failure. Returns `undefined` if the
 * seed passes.
 */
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
    // Faults scheduled after the original failure are not candidates for removal, because they cannot have caused that
    // failure.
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

/**
 * Strips numbers, node lists and client history from the first line of an error, so that two violations of the same
 * invariant compare equal.
 */
const kindOf = ({ message }: SeedFailed): string =>
  firstLine(message)
    .replace(/ in \w+: client-.*/, '')
    .replaceAll(/\d[\d.,… ]*|Infinity/g, '#');

interface ShrinkLimits {
  /** Maximum number of attempts. */
  readonly runsMax: number;
  /** Called before each attempt with the number of items that the attempt keeps. */
  readonly onAttempt?: (kept: number, run: number) => void;
}

/**
 * Finds a small subset of `all` for which `fails` is still true. `fails(all)` must be true.
 *
 * This is delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", 2002). The
 * algorithm removes large chunks first and then smaller ones. It stops when no single item can be removed, or after
 * `runsMax` attempts.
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

/** An upper bound on the number of faults that any seed schedules. */
const DRAWN_MAX = 10_000;

/** A regression case in the format that `--shrink` prints: a seed and the faults needed to reproduce a fixed bug. */
interface Regression {
  readonly seed: number;
  readonly length: SeedLength;
  /** The seed's fault families. List them if a family that was added later would renumber the faults. */
  readonly families?: readonly string[];
  /** Names of the faults to inject, keyed by fault number. All other faults are skipped. */
  readonly keep: Readonly<Record<string, string>>;
  /** Description of the bug and its fix. */
  readonly found: string;
}

export function readRegressions(folder: string): Regression[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith('.json'))
    .toSorted()
    .map((name) => JSON.parse(readFileSync(join(folder, name), 'utf8')) as Regression);
}

/**
 * Replays a regression case. Returns `stale` if the seed generates different faults than the case lists, because the
 * case then proves nothing.
 */
export async function replay({ seed, length, families, keep }: Regression, worker: Worker) {
  const all = Array.from({ length: DRAWN_MAX }, (_, number) => number);
  const without = new Set(all.filter((number) => keep[number] === undefined));
  const request = { seed, length, families, without, withTimeline: true };
  const { ok, timeline } = await worker.run(request);
  if (!ok) return 'failed';
  const drawn = timeline.filter(({ who }) => who.startsWith('fault ')).map(({ what }) => what);
  const isSame = Object.entries(keep).every(([number, name]) => drawn[Number(number)] === name);
  return isSame ? 'passed' : 'stale';
}
