import type { Logger } from 'pino';
import { type Redrive, noteDeaths, widenRedrive } from './ended-redrives.ts';
import type { Check, Problem } from './problems.ts';

const DAY_MS = 86_400_000;

/** Maximum number of ended problems that are kept. This many take about 1 MB. */
const ENDED_MAX = 1000;

/** A problem as it was at its worst. */
interface RecordedProblem extends Problem {
  readonly redrive: Redrive | undefined;
}

export interface EndedProblem extends RecordedProblem {
  /** The log time of the first check that did not list the problem. */
  readonly endedAt: number;
}

/** Logs the start and the end of each problem, and remembers those that ended in the last day. */
export class ProblemHistory {
  readonly #log: Logger;
  /** The listed problems by ID. */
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

  observe(check: Check): void {
    const { term, now, problems } = check;
    if (term !== this.#term) {
      // A former leader cannot tell when its problems end.
      this.#open.clear();
      this.#term = term;
      this.#completeSince = now;
    }
    const listed = new Set(problems.map(({ id }) => id));
    const gone = [...this.#open.values()].filter(({ id }) => !listed.has(id));
    for (const problem of gone) {
      this.#open.delete(problem.id);
      const text = `Problem ended: ${problem.fields.summary}`;
      this.#log.info({ event: 'problem-ended', problem: toLogFields(problem) }, text);
    }
    for (const problem of problems) this.#update(problem, check);
    const ended = [
      ...gone.map((each) => ({ ...each, redrive: noteDeaths(each.redrive, check), endedAt: now })),
      ...this.#ended,
    ];
    const droppedAt = ended[ENDED_MAX]?.endedAt ?? 0;
    this.#completeSince = Math.max(this.#completeSince, droppedAt, now - DAY_MS);
    this.#ended = ended.slice(0, ENDED_MAX).filter(({ endedAt }) => endedAt > now - DAY_MS);
  }

  #update(problem: Problem, check: Check): void {
    const known = this.#open.get(problem.id);
    if (known === undefined) {
      const text = `Problem started: ${problem.fields.summary}`;
      this.#log.warn({ event: 'problem-started', problem: toLogFields(problem) }, text);
    }
    const worst = known !== undefined && isMilder(problem, known) ? known : problem;
    const redrive = noteDeaths(widenRedrive(known?.redrive, problem), check);
    this.#open.set(problem.id, { ...worst, redrive });
  }
}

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
