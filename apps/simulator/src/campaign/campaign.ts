import { writeFile } from 'node:fs/promises';
import type { Report } from '../report.ts';
import { firstLine, showStatus } from '../timeline.ts';
import { type SeedRequest, Worker, runRequest } from './worker.ts';

/** Interval between progress updates. On a terminal, each update overwrites the last. Otherwise each prints a new line. */
const PROGRESS_MS = process.stderr.isTTY ? 500 : 30_000;

interface CampaignOptions extends Omit<SeedRequest, 'seed'> {
  readonly from: number;
  /** Number of seeds to run, or `Infinity` to run until the time limit. */
  readonly seeds: number;
  /** Number of minutes after which no new seeds are started. */
  readonly minutes: number;
  readonly workers: number;
  readonly untilFailure: boolean;
  /** File to write the totals to, as JSON. */
  readonly out?: string;
}

/** Runs many seeds, prints the totals and returns whether all seeds passed. Ctrl-C stops early with partial results. */
export async function runCampaign(options: CampaignOptions): Promise<boolean> {
  const { from, seeds, minutes, workers, untilFailure, out, length, families } = options;
  const tally = new Tally();
  const startedMs = performance.now();
  const elapsedMs = (): number => performance.now() - startedMs;
  let isInterrupted = false;
  process.on('SIGINT', () => {
    if (isInterrupted) process.exit(130);
    isInterrupted = true;
    console.error('\nWaiting for the running seeds to finish. Press Ctrl-C again to exit now.');
  });
  const shouldStop = (): boolean =>
    isInterrupted || elapsedMs() > minutes * 60_000 || (untilFailure && tally.failures.length > 0);

  let next = from;
  const work = async (): Promise<void> => {
    using worker = new Worker();
    while (next < from + seeds && !shouldStop()) {
      const request = { seed: next++, length, families };
      // With one worker, run in this process so that a debugger or profiler can attach.
      const result = await (workers === 1 ? runRequest(request) : worker.run(request));
      if (result.ok) {
        tally.addReport(result.report);
      } else {
        tally.addFailure(request.seed, result.error);
        // Print failures immediately, because running all the seeds can take hours.
        showStatus('');
        console.error(`seed ${request.seed}: ${firstLine(result.error)}`);
      }
    }
  };

  if (minutes < Infinity) console.log(`Starting at seed ${from}.`);
  const show = process.stderr.isTTY ? showStatus : console.error;
  const progress = setInterval(() => show(progressLine(tally, elapsedMs(), options)), PROGRESS_MS);
  await Promise.all(Array.from({ length: workers }, work));
  clearInterval(progress);
  showStatus('');
  const tookMs = elapsedMs();
  tally.print(tookMs, workers);
  const json = JSON.stringify(Object.assign(tally, { tookMs }), undefined, 2);
  if (out !== undefined) await writeFile(out, `${json}\n`);
  return tally.failures.length === 0;
}

function progressLine(tally: Tally, tookMs: number, { seeds, minutes }: CampaignOptions): string {
  const share = Math.min(1, Math.max(tally.seeds / seeds, tookMs / (minutes * 60_000)));
  const left = share > 0 ? formatSeconds(((tookMs / share) * (1 - share)) / 1_000) : '?';
  const rate = tally.simulatedMs / tookMs;
  return (
    `${String(Math.floor(share * 100)).padStart(3)}%  ${tally.seeds} seeds, ` +
    `${rate.toFixed(0)}x real time, ${tally.failures.length} failed, ${left} left`
  );
}

const formatSeconds = (seconds: number): string =>
  seconds < 90 ? `${Math.ceil(seconds)} s` : `${Math.ceil(seconds / 60)} min`;

/** Maximum number of failures printed in the summary. The rest are only counted. */
const FAILURES_PRINTED = 20;

const SUMS = ['events', 'calls', 'acked', 'popped', 'empty', 'reads', 'committed'] as const;
const COUNTS = ['faults', 'changes', 'seen', 'searched'] as const;

/** Totals over the reports of many seeds. The result does not depend on the order in which the seeds ran. */
class Tally {
  seeds = 0;
  simulatedMs = 0;
  traceHash = 0;
  events = 0;
  calls = 0;
  acked = 0;
  popped = 0;
  empty = 0;
  reads = 0;
  committed = 0;
  readonly faults: Record<string, number> = {};
  readonly changes: Record<string, number> = {};
  readonly seen: Record<string, number> = {};
  readonly searched: Record<string, number> = {};
  readonly failures: { readonly seed: number; readonly error: string }[] = [];

  addReport(report: Report): void {
    this.seeds += 1;
    // Round first, because floating-point sums depend on the order of addition.
    this.simulatedMs += Math.round(report.simulatedMs);
    this.traceHash = (this.traceHash + report.traceHash) >>> 0;
    for (const sum of SUMS) this[sum] += report[sum];
    for (const counts of COUNTS) {
      for (const [name, count] of Object.entries(report[counts])) {
        this[counts][name] = (this[counts][name] ?? 0) + count;
      }
    }
  }

  addFailure(seed: number, error: string): void {
    this.seeds += 1;
    this.failures.push({ seed, error });
    this.failures.sort((a, b) => a.seed - b.seed);
  }

  print(tookMs: number, workers: number): void {
    const hours = this.simulatedMs / 3_600_000;
    const rate = this.simulatedMs / tookMs;
    const each = workers === 1 ? '' : `, ${(rate / workers).toFixed(0)}x per process`;
    console.log(
      `${this.seeds} seeds, ${hours.toFixed(2)} simulated hours in ${(tookMs / 1_000).toFixed(1)} s ` +
        `(${rate.toFixed(0)}x real time${each}), ${this.events} events`,
    );
    console.log(
      `${this.calls} client requests, ${this.acked} messages acked, ${this.popped} popped, ` +
        `${this.empty} empty pops, ${this.reads} reads, ` +
        `${this.committed} entries committed`,
    );
    for (const what of ['faults', 'changes', 'seen'] as const) {
      const counts = Object.entries(this[what]).toSorted(([, a], [, b]) => b - a);
      console.log(`${what}: ${counts.map(([name, count]) => `${name} ${count}`).join(', ')}`);
    }
    const { windows = 0, ok = 0, unknown = 0 } = this.searched;
    console.log(
      `linearizability: ${windows} windows searched, ${ok} passed, ${unknown} inconclusive`,
    );
    for (const { seed, error } of this.failures.slice(0, FAILURES_PRINTED)) {
      console.log(`seed ${seed}: ${error}`);
    }
    const more = this.failures.length - FAILURES_PRINTED;
    if (more > 0) console.log(`${more} more failures are not shown.`);
    console.log(
      this.failures.length === 0
        ? 'No seeds failed.'
        : `${this.failures.length} of ${this.seeds} seeds failed.`,
    );
  }
}
