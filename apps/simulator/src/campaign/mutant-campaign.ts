import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MUTANTS } from '../mutants.ts';
import type { Mutant } from '../mutants/mutant.ts';
import {
  hasChats,
  hasDurableJobs,
  hasJobs,
  hasLongPolls,
  hasMoves,
  hasQuotas,
  hasUniqueJobs,
  workflowSeed,
} from '../seeds.ts';
import { firstLine, showStatus } from '../timeline.ts';
import { MutantBuilder } from './mutant-builder.ts';
import { type SeedResult, Worker } from './worker.ts';

/** The repository root, relative to `dist`. */
const ROOT = join(import.meta.dirname, '../../..');

/**
 * File that maps each mutant to a seed that is known to catch it in a full-length run. If that seed does not catch the
 * mutant, the search continues from seed 1.
 */
const KNOWN_SEEDS = join(ROOT, 'apps/simulator/known-seeds.json');

const RECORDED_LOGS = join(ROOT, 'packages/queue/test/recorded-logs');

/** Matches errors that report a violated guarantee. Any other error may be caused by a broken patch. */
const VIOLATIONS =
  /^(SafetyViolated|ReadStale|InvariantViolated|FalseClaim|WentBack|StoreMismatch|StoreCorrupt|LogCorrupt|NotInLog|ClusterSuperseded): /;

/** Errors longer than this are truncated in the results table. */
const ERROR_LENGTH_MAX = 100;

export interface MutantFlags {
  readonly from?: number;
  readonly seeds: number;
  readonly only?: readonly string[];
  readonly workers: number;
  readonly minutes?: number;
  readonly short: boolean;
  readonly record: boolean;
  readonly markdown: boolean;
  readonly list: boolean;
  readonly build: boolean;
}

interface Verdict {
  readonly mutant: Mutant;
  /** `broken` means that the test failed for an unrelated reason, such as a bad patch or an overloaded machine. */
  readonly kind: 'caught' | 'survived' | 'broken';
  /** The error or status shown in the results table. */
  readonly text: string;
  /** Number of seeds tried, including the failing seed. */
  readonly seeds: number;
  readonly cpuMs: number;
}

/**
 * Tests each mutant by running seeds until one fails. Returns false if a mutant was not caught, or if a seed also fails
 * on the unmodified code.
 */
export async function runMutants(flags: MutantFlags): Promise<boolean> {
  const mutants = select(flags.only);
  if (flags.list) {
    for (const { name, what } of mutants) console.log(`${name.padEnd(40)} ${what}`);
    return true;
  }
  await using builder = new MutantBuilder(ROOT);
  if (flags.build) {
    await builder.check(mutants);
    console.log(`All ${mutants.length} mutants build.`);
    return true;
  }
  using campaign = new MutantCampaign(mutants, builder, flags);
  const verdicts = await campaign.run();
  if (flags.markdown) console.log(markdownTable(verdicts));
  const untried = mutants.length - verdicts.length;
  if (untried > 0) console.error(`Reached the time limit. ${untried} mutants were not tested.`);
  const missed = verdicts.filter(({ kind }) => kind !== 'caught');
  console.error(`${verdicts.length - missed.length} of ${verdicts.length} mutants caught.`);
  for (const { mutant, seeds, kind } of missed) {
    const how = kind === 'survived' ? 'SURVIVED' : 'failed with an unrelated error after';
    console.error(`${mutant.name} ${how} ${seeds} seeds: ${mutant.what}`);
  }
  const failing = [...campaign.failingSeeds].toSorted((a, b) => a - b).join(', ');
  if (failing !== '') console.error(`These seeds also fail without a mutant: ${failing}.`);
  return missed.length === 0 && failing === '';
}

function select(only: readonly string[] | undefined): readonly Mutant[] {
  if (only === undefined) return MUTANTS;
  return only.map((wanted) => {
    const mutant = MUTANTS.find(({ name }) => name === wanted);
    if (mutant === undefined)
      throw new Error(`Mutant "${wanted}" does not exist. Use --list to see all mutants.`);
    return mutant;
  });
}

class MutantCampaign implements Disposable {
  /** Seeds that also fail on the unmodified code, which indicates a real bug. */
  readonly failingSeeds = new Set<number>();
  readonly #mutants: readonly Mutant[];
  readonly #builder: MutantBuilder;
  readonly #flags: MutantFlags;
  /**
   * Worker that runs seeds on the unmodified code. The worker's results are cached, because the same few seeds catch
   * most mutants.
   */
  readonly #control = new Worker();
  readonly #controlResults = new Map<string, Promise<SeedResult>>();
  /** The current seed of each running mutant. */
  readonly #running = new Map<Mutant, number>();
  readonly #verdicts = new Map<Mutant, Verdict>();

  constructor(mutants: readonly Mutant[], builder: MutantBuilder, flags: MutantFlags) {
    this.#mutants = mutants;
    this.#builder = builder;
    this.#flags = flags;
  }

  /** Runs mutants until all are done or the time limit is reached. Returns the verdicts in the order of the mutants. */
  async run(): Promise<Verdict[]> {
    const { workers, minutes = Infinity, markdown } = this.#flags;
    const endMs = performance.now() + minutes * 60_000;
    // With `--markdown`, reserve stdout for the table.
    const print = markdown ? console.error : console.log;
    const waiting = this.#mutants.values();
    const work = async (): Promise<void> => {
      for (const mutant of waiting) {
        if (performance.now() >= endMs) return;
        const verdict = await this.#test(mutant);
        this.#verdicts.set(mutant, verdict);
        this.#running.delete(mutant);
        showStatus('');
        print([mutant.name.padEnd(40), ...cellsOf(verdict)].join('  '));
      }
    };
    await Promise.all(Array.from({ length: workers }, work));
    return this.#mutants.flatMap((mutant) => this.#verdicts.get(mutant) ?? []);
  }

  /** Searches for a seed that fails with the mutant and passes on the unmodified code. */
  async #test(mutant: Mutant): Promise<Verdict> {
    const program = await this.#builder.build(mutant);
    if (mutant.needsRecordedLogs) return replayVerdict(mutant, program);
    using worker = new Worker(program);
    const length = this.#flags.short ? 'short' : 'full';
    const tried = { mutant, seeds: 0, cpuMs: 0 };
    for (const seed of this.#seedsFor(mutant)) {
      this.#showProgress(mutant, seed);
      const request = { seed, length, families: mutant.families } as const;
      const result = await worker.run(request);
      tried.seeds += 1;
      tried.cpuMs += result.cpuMs;
      if (result.ok) continue;
      const { error } = result;
      if (!VIOLATIONS.test(error)) return { ...tried, kind: 'broken', text: `BROKEN: ${error}` };
      const control =
        this.#controlResults.get(JSON.stringify(request)) ?? this.#control.run(request);
      this.#controlResults.set(JSON.stringify(request), control);
      if ((await control).ok) {
        if (this.#flags.record) recordSeed(mutant, seed);
        return { ...tried, kind: 'caught', text: error };
      }
      this.failingSeeds.add(seed);
    }
    return { ...tried, kind: 'survived', text: 'SURVIVED' };
  }

  *#seedsFor({
    name,
    needsWorkflows,
    needsJobs,
    needsMoves,
    needsDurableJobs,
    needsChats,
    needsUniqueJobs,
    needsQuotas,
    needsLongPolls,
  }: Mutant): Generator<number> {
    const { from, seeds, short } = this.#flags;
    const known = from === undefined && !short ? knownSeeds()[name] : undefined;
    if (known !== undefined) yield known;
    const first = needsWorkflows ? workflowSeed(from ?? 1) : (from ?? 1);
    for (let [seed, left] = [first, seeds]; left > 0; seed += 1) {
      if ((needsJobs && !hasJobs(seed)) || (needsMoves && !hasMoves(seed))) continue;
      if (needsDurableJobs && !hasDurableJobs(seed)) continue;
      if (needsChats && !hasChats(seed)) continue;
      if (needsUniqueJobs && !hasUniqueJobs(seed)) continue;
      if (needsQuotas && !hasQuotas(seed)) continue;
      if (needsLongPolls && !hasLongPolls(seed)) continue;
      left -= 1;
      if (seed !== known) yield seed;
    }
  }

  #showProgress(mutant: Mutant, seed: number): void {
    this.#running.set(mutant, seed);
    const running = [...this.#running].map(([{ name }, at]) => `${name} at seed ${at}`);
    showStatus(
      `${this.#verdicts.size} of ${this.#mutants.length} done, running ${running.join(', ')}`,
    );
  }

  [Symbol.dispose](): void {
    this.#control[Symbol.dispose]();
  }
}

/** Replays the recorded logs with a mutant. A test in the queue package replays them with the unmodified code. */
function replayVerdict(mutant: Mutant, program: string): Verdict {
  const startedMs = performance.now();
  const run = spawnSync(process.execPath, [program, 'replay', RECORDED_LOGS], { encoding: 'utf8' });
  const tried = { mutant, seeds: 0, cpuMs: performance.now() - startedMs };
  if (run.status !== 0) return { ...tried, kind: 'broken', text: `BROKEN: ${run.stderr}` };
  const text = run.stdout.trim();
  return text === ''
    ? { ...tried, kind: 'survived', text: 'SURVIVED' }
    : { ...tried, kind: 'caught', text };
}

const knownSeeds = () => JSON.parse(readFileSync(KNOWN_SEEDS, 'utf8')) as Record<string, number>;

/**
 * Saves the seed that caught a mutant. The file is written immediately, so the seed is not lost if the search is
 * interrupted. Also removes the seeds of mutants that no longer exist.
 */
function recordSeed(mutant: Mutant, seed: number): void {
  const seeds = { ...knownSeeds(), [mutant.name]: seed };
  const names = MUTANTS.map(({ name }) => name);
  writeFileSync(KNOWN_SEEDS, `${JSON.stringify(seeds, names, 2)}\n`);
}

function markdownTable(verdicts: readonly Verdict[]): string {
  const head = ['Mutant', 'Bug', 'Seeds', 'CPU seconds', 'Caught by'];
  const rows = verdicts.map((row) => [`\`${row.mutant.name}\``, row.mutant.what, ...cellsOf(row)]);
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.trim().replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}

function cellsOf({ seeds, cpuMs, text }: Verdict): string[] {
  // Message bodies are padded with dots. Shorten that padding to an ellipsis.
  const line = firstLine(text).replaceAll(/\.{4,}/g, '…');
  const error = line.length > ERROR_LENGTH_MAX ? `${line.slice(0, ERROR_LENGTH_MAX)}…` : line;
  return [String(seeds).padStart(6), (cpuMs / 1_000).toFixed(1).padStart(7), error];
}
