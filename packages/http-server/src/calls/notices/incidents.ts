import type { Problem } from '../diagnosis/problems.ts';
import type { Check } from '../diagnosis/problem-history.ts';

/** How long a problem must last, or be over, before a person is told. */
const SETTLE_MS = 60_000;

type Kind = Problem['fields']['kind'];

/** A problem to report. It has `endedAt` if it is over. */
export type Change = Problem & { readonly endedAt?: number };

/** A problem together with its recurrences after less than `SETTLE_MS`. */
interface Incident {
  /** The latest state of the problem, with the ID and the start of its first occurrence. */
  problem: Problem;
  listedMs: number;
  endedAt: number | undefined;
  reportedAs: Problem['fields']['severity'] | undefined;
}

/** Decides which problems of one leader's term are worth a notice. Times are log times. */
export class Incidents {
  readonly #incidents = new Map<string, Incident>();
  #checkedAt = 0;

  /** Returns the problems that have now lasted a minute, become critical or been over a minute. */
  observe({ now, problems }: Check): Change[] {
    const listed = new Map(
      problems.map((problem) => [
        toKey(problem.fields.kind, problem.fields.topic, problem.variant),
        problem,
      ]),
    );
    const changes: Change[] = [];
    for (const [key, problem] of listed) {
      const incident = this.#extend(key, problem, now);
      const { severity } = problem.fields;
      const isNews = incident.reportedAs !== severity && incident.reportedAs !== 'critical';
      if (!isNews || incident.listedMs < SETTLE_MS) continue;
      incident.reportedAs = severity;
      changes.push(incident.problem);
    }
    for (const [key, incident] of this.#incidents) {
      if (listed.has(key)) continue;
      const { problem, reportedAs } = incident;
      const isReplaced = listReplacements(problem).some((each) => listed.has(each));
      if (incident.endedAt === undefined || isReplaced) incident.endedAt = now;
      if (now - incident.endedAt < SETTLE_MS) continue;
      this.#incidents.delete(key);
      if (reportedAs !== undefined) changes.push({ ...problem, endedAt: incident.endedAt });
    }
    this.#checkedAt = now;
    return changes;
  }

  #extend(key: string, problem: Problem, now: number): Incident {
    const known = this.#incidents.get(key);
    if (known === undefined) {
      const incident = { problem, listedMs: 0, endedAt: undefined, reportedAs: undefined };
      this.#incidents.set(key, incident);
      return incident;
    }
    known.listedMs += now - this.#checkedAt;
    known.endedAt = undefined;
    known.problem = { ...problem, id: known.problem.id, since: known.problem.since };
    return known;
  }
}

const toKey = (kind: Kind, topic?: string, variant?: Problem['variant']): string =>
  JSON.stringify([kind, topic, variant]);

/** Returns the keys of the wider problems that the list shows instead of this one. */
function listReplacements({ fields: { kind, topic, node } }: Problem): string[] {
  if (node !== undefined) {
    const kinds: Kind[] = kind === 'disk-low' ? ['node-down', 'disk-full'] : ['node-down'];
    return kinds.map((each) => toKey(each, undefined, node));
  }
  const noWorker = toKey('no-worker', topic);
  if (kind === 'job-stuck') return [noWorker];
  if (kind === 'key-blocked' || kind === 'no-worker')
    return [noWorker, toKey('topic-paused', topic, 'receiving')];
  // The failures of a whole topic replace those of one job name.
  return [toKey(kind, topic)];
}
