// Compares the plans of the combined workload with the workers' journal and the completed jobs.
import { isDeepStrictEqual } from 'node:util';
import type { RrmqClient } from '@rrmq/client';
import { type Peak, findDeliveryTime, isStep, listStarts, measureLimits } from './limits.ts';
import type { Model } from './model.ts';
import { REPORT_TOKENS, type ReportPlan, SDKS, type Text } from './plans.ts';
import type { Lease, Line, Start, Workers } from './workers.ts';
import { DENIAL, type Job, type Workload } from './workload.ts';

const POISON = 'The text is poison.';
const REFUSAL = 'The mock has failed.';
const FLAKE = 'The provider is flaky.';

const UUID = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/g;

/** A rate spaces jobs evenly and keeps a few percent in reserve, so this share shows that it has held jobs back. */
const RATE_SHARE_MIN = 0.75;

/** Texts that were published together, and must complete in their order if they are in `embeddings`. */
interface Series {
  readonly key: string;
  readonly texts: readonly Text[];
}

interface Sources {
  readonly client: RrmqClient;
  readonly workload: Workload;
  readonly workers: Workers;
  readonly model: Model;
}

export class Ledger {
  readonly peaks: readonly Peak[];
  readonly #sources: Sources;
  readonly #lines: readonly Line[];
  readonly #completed: readonly Job[];
  readonly #recorded: ReadonlySet<string>;
  readonly #series: readonly Series[];
  /** The runs that have included each job, by label. */
  readonly #runs = new Map<string, (Start & { readonly lease: Lease })[]>();

  /** Reads the completed jobs and their steps. Call this only between rounds. */
  static async read(sources: Sources): Promise<Ledger> {
    const completed = await sources.workload.list('completed');
    const recorded = new Set<string>();
    for (const { topic, id } of completed.filter((job) => job.topic.startsWith('reports')))
      for (const { name, result } of await sources.client.topic(topic).steps(id))
        if (!name.includes('model'))
          for (const [run] of JSON.stringify(result ?? null).matchAll(UUID)) recorded.add(run);
    return new Ledger(sources, completed, recorded);
  }

  private constructor(sources: Sources, completed: readonly Job[], recorded: ReadonlySet<string>) {
    const { reports, backlogs } = sources.workload;
    this.#sources = sources;
    this.#lines = sources.workers.read();
    this.#completed = completed;
    this.#recorded = recorded;
    const children = [...reports.values()].flatMap(({ key, body }) =>
      [body.pages, body.notes, [body.summary]].map((texts) => ({ key, texts })),
    );
    this.#series = [...backlogs, ...children];
    for (const run of listStarts(this.#lines))
      for (const lease of run.leases)
        this.#runs.set(lease.label, [...this.#listRuns(lease.label), { ...run, lease }]);
    const tokens = new Map([...reports.keys()].map((label) => [label, REPORT_TOKENS]));
    for (const text of this.#series.flatMap(({ texts }) => texts))
      tokens.set(text.label, text.tokens);
    this.peaks = measureLimits({ lines: this.#lines, tokens, recorded });
  }

  *findViolations(): Generator<string> {
    const { workload, workers } = this.#sources;
    yield* workers.crashes;
    for (const { name, limit, used, runs } of this.peaks)
      if (used > limit) yield `${name}: ${used} exceeds ${limit} in ${JSON.stringify(runs)}`;
    for (const series of this.#series) yield* this.#checkSeries(series);
    for (const plan of workload.reports.values()) yield* this.#checkReport(plan);
    const textCount = this.#series.flatMap(({ texts }) => texts).length;
    yield* compare('completed jobs', this.#completed.length, textCount + workload.reports.size);
    for (const { run, leases } of listStarts(this.#lines))
      yield* compare(`keys in run ${run}`, new Set(leases.map(({ key }) => key)).size, 1);
    for (const line of this.#lines)
      if (
        line.event === 'failed' &&
        ![POISON, REFUSAL, FLAKE].some((each) => line.error.includes(each))
      )
        yield `${line.label} has failed in ${line.sdk} with ${line.error}`;
  }

  /** Lists the features, faults and limits that the workload has not exercised yet. */
  listUnexercised(): string[] {
    const { workload, workers } = this.#sources;
    const lines = this.#lines;
    const ended = new Set(lines.map((line) => line.event === 'end' && line.run));
    const checks: [string, boolean][] = [
      ['a kill of a leader', workload.leaderKills > 0],
      ['a pause of the shared rates', lines.some(({ event }) => event === 'throttled')],
      ...this.peaks.map(({ name, limit, used }): [string, boolean] => [
        name,
        used >= (name.startsWith('shared') ? RATE_SHARE_MIN * limit : limit),
      ]),
    ];
    for (const sdk of SDKS) {
      const runs = listStarts(lines).filter((run) => run.sdk === sdk);
      const plans = [...workload.reports.values()].filter((plan) => plan.sdk === sdk);
      const hasMetAll = ({ body: { label } }: ReportPlan) =>
        workload.accepted.has(label) && workload.deaths.get(label)?.length === 2;
      const features = {
        'a kill during a job': runs.some(
          ({ pid, run }) => workers.killed.has(pid) && !ended.has(run),
        ),
        'a batch of several children': runs.some(
          ({ leases }) => leases.filter(({ label }) => label.includes('/page-')).length > 1,
        ),
        'a failed batch': lines.some(
          (line) => line.sdk === sdk && line.event === 'failed' && line.error.includes(FLAKE),
        ),
        'a report with an accepted change and both redrives': plans.some(hasMetAll),
        'an approval': plans.some(({ isApproved }) => isApproved),
        'a denial': plans.some(({ isApproved }) => !isApproved),
      };
      for (const [name, isMet] of Object.entries(features))
        checks.push([`${name} in ${sdk}`, isMet]);
    }
    return checks.filter(([, isMet]) => !isMet).map(([name]) => name);
  }

  #listRuns(label: string) {
    return this.#runs.get(label) ?? [];
  }

  /** Checks that a job has completed once, under the only ID with which it has run, and after the expected deaths. */
  *#checkJob(label: string, result: unknown, deaths: readonly string[]): Generator<string> {
    const jobs = this.#completed.filter((job) => job.label === label);
    const ids = [...new Set(this.#listRuns(label).map(({ lease }) => lease.id))];
    yield* compare(
      `IDs of ${label}`,
      jobs.map(({ id }) => id),
      ids,
    );
    yield* compare(
      `results of ${label}`,
      jobs.map((job) => job.result),
      [result],
    );
    const reasons = (this.#sources.workload.deaths.get(label) ?? []).map(
      (reason) => [POISON, REFUSAL].find((each) => reason.includes(each)) ?? reason,
    );
    yield* compare(`deaths of ${label}`, reasons, deaths);
  }

  *#checkSeries({ key, texts }: Series): Generator<string> {
    let previousTime = 0;
    for (const { label, fault } of texts) {
      // The operator redrives a dead note through its report.
      const isRedriven = fault === 'poison' && !label.includes('/note-');
      yield* this.#checkJob(label, `${key}:${label}`, isRedriven ? [POISON] : []);
      const batches = this.#listRuns(label).filter(({ part }) => part === 'batch');
      // A redriven job joins the end of its key's queue.
      if (batches.length === 0 || fault === 'poison') continue;
      const lastTime = Math.max(...batches.map(({ lease }) => findDeliveryTime(lease)));
      if (lastTime < previousTime) yield `${label} has completed before an earlier job of its key.`;
      previousTime = lastTime;
    }
  }

  *#checkReport({ key, body, isHeld, isApproved, isRefused }: ReportPlan): Generator<string> {
    const { workload, model } = this.#sources;
    const { label, pages, notes, summary } = body;
    const steps = this.#listRuns(label).filter(isStep);
    const recorded = steps.filter(({ run }) => this.#recorded.has(run));
    const findRun = (name: string) => recorded.find(({ part }) => part === name)?.run;
    const toResult = (text: Text) => `${key}:${text.label}`;
    const index = [...pages.map(toResult), findRun('index')].join(' ');
    const result = {
      answer: `${index} | ${isApproved ? findRun('send') : DENIAL}`,
      vectors: notes.map(toResult),
      abstract: toResult(summary),
    };
    const isPoisoned = notes.some(({ fault }) => fault === 'poison');
    const deaths = [...(isRefused ? [REFUSAL] : []), ...(isPoisoned ? [POISON] : [])];
    yield* this.#checkJob(label, result, deaths);

    const parts = recorded.map(({ part }) => part);
    const reviews = parts.filter((part) => part.startsWith('review'));
    const others = ['open', 'index', ...(isApproved ? ['send'] : []), 'close'];
    yield* compare(
      `steps of ${label}`,
      parts.filter((part) => !reviews.includes(part)),
      others,
    );
    // A report that runs during the deploy can begin with either version.
    const isRenamed = isHeld || reviews.length > 1;
    yield* compare(`reviews of ${label}`, reviews.length, isRenamed ? 2 : 1);
    if (isRenamed && !workload.accepted.has(label))
      yield `${label} has run a renamed step without an accepted conflict.`;
    for (const { part, lease } of recorded)
      if (steps.some((run) => run.part === part && run.lease.leaseExpiresAt > lease.leaseExpiresAt))
        yield `The step ${part} of ${label} has run again after it was recorded.`;
    // The model calls two tools.
    yield* compare(`replies to ${label}`, model.quoted.get(label)?.size, 2);

    const undecided = isApproved
      ? this.#lines.slice(0, workload.decisions.get(label))
      : this.#lines;
    if (
      listStarts(undecided).some(({ part, leases }) => part === 'send' && leases[0].label === label)
    )
      yield `${label} was sent without an approval.`;
  }
}

function* compare(what: string, actual: unknown, expected: unknown): Generator<string> {
  if (!isDeepStrictEqual(actual, expected))
    yield `${what}: ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`;
}
