import type { Logger } from 'pino';
import { type Redrive, updateRedrive, widenRedrive } from './ended-redrives.ts';
import { type Check, type Problem, toProblemKey } from './problems.ts';

const DAY_MS = 86_400_000;

/** Maximum number of ended problems that are kept. This many take about 1 MB. */
const ENDED_MAX = 1000;

/** A problem as it was at its worst. */
interface RecordedProblem extends Problem {
  redrive: Redrive | undefined;
}

export interface EndedProblem extends RecordedProblem {
  /** The log time of the first check that did not list the problem. */
  readonly endedAt: number;
}

/**
 * Logs the start and the end of each problem, and remembers those that ended in the last day. A
 * follower silently remembers its outages, so that it can offer their redrives once it leads.
 */
export class ProblemHistory {
  readonly #log: Logger;
  /** The listed problems by `toKey`. */
  readonly #open = new Map<string, RecordedProblem>();
  #ended: readonly EndedProblem[] = [];
  #term = 0;
  #completeSince = 0;

  constructor(log: Logger) {
    this.#log = log;
  }

  /** The problems that have ended, latest first. */
  get ended(): readonly EndedProblem[] {
    return this.#ended;
  }

  /** The log time since which `ended` misses no problem. */
  get completeSince(): number {
    return this.#completeSince;
  }

  observe({ term, now, problems, outages = [], hasLostCounts, findDeaths }: Check): void {
    if (term !== this.#term) {
      // Only the leader can tell when the other problems end.
      for (const [key, { redrive }] of this.#open)
        if (redrive === undefined) this.#open.delete(key);
      this.#term = term;
      this.#completeSince = now;
    }
    const current = term === 0 ? outages : problems;
    const listed = new Set(current.map(toKey));
    const gone: EndedProblem[] = [];
    for (const [key, problem] of this.#open) {
      if (listed.has(key)) continue;
      this.#open.delete(key);
      // Without its counts, the node cannot tell whether an outage is over.
      if (hasLostCounts && problem.redrive !== undefined) continue;
      gone.push({ ...problem, endedAt: now });
      const text = `Problem ended: ${problem.fields.summary}`;
      if (term > 0) this.#log.info({ event: 'problem-ended', problem: toLogFields(problem) }, text);
    }
    for (const problem of current) this.#update(problem);
    const ended = [...gone, ...this.#ended];
    const droppedAt = ended[ENDED_MAX]?.endedAt ?? 0;
    this.#completeSince = Math.max(this.#completeSince, droppedAt, now - DAY_MS);
    this.#ended = ended.slice(0, ENDED_MAX).filter(({ endedAt }) => endedAt > now - DAY_MS);
    for (const problem of this.#ended) {
      const { redrive, endedAt } = problem;
      const deaths = redrive && findDeaths?.(redrive.topic.number);
      if (redrive && deaths) problem.redrive = updateRedrive(redrive, endedAt, deaths);
    }
  }

  #update(problem: Problem): void {
    const key = toKey(problem);
    const known = this.#open.get(key);
    if (known?.id !== problem.id && this.#term > 0) {
      const text = `Problem started: ${problem.fields.summary}`;
      this.#log.warn({ event: 'problem-started', problem: toLogFields(problem) }, text);
    }
    const worst = known !== undefined && isMilder(problem, known) ? known : problem;
    const redrive = widenRedrive(known?.redrive, problem);
    this.#open.set(key, { ...worst, id: problem.id, redrive });
  }
}

/** An outage stays the same when a change of leader gives its problem a new ID. */
const toKey = (problem: Problem): string =>
  problem.outage === undefined
    ? problem.id
    : `${problem.outage.topic.number} ${toProblemKey(problem)}`;

function isMilder({ fields, extent }: Problem, known: Problem): boolean {
  const before = known.fields;
  if (fields.severity !== before.severity) return fields.severity === 'warning';
  if (extent !== undefined && known.extent !== undefined) return extent < known.extent;
  return (fields.threshold?.value ?? 0) < (before.threshold?.value ?? 0);
}

/** Omits the errors, keys and names of jobs, because more people can read logs than jobs. */
function toLogFields({ id, fields: { kind, severity, topic, schedule, node } }: Problem): object {
  return { id, kind, severity, topic, schedule, node };
}
