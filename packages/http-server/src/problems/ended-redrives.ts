// Our advice is to fix the cause and then redrive, but the fix ends the problem. The ended problem
// therefore keeps its redrive, limited to the time of its outage.
import type { Problem } from './problems.ts';
import { shellWord } from './wording.ts';

/** Everything that a problem has offered to redrive while it was listed. */
export interface Redrive {
  readonly topic: string;
  readonly since: string;
  readonly attribute: string | undefined;
  /** The topics that a token needs access to. */
  readonly topics: readonly string[];
}

/** Returns the redrive that covers both `known` and what `problem` offers now. */
export function widenRedrive(
  known: Redrive | undefined,
  { details }: Problem,
): Redrive | undefined {
  const jobs = details?.fields.action === 'redrive' ? details.fields.jobs : undefined;
  if (details === undefined || jobs?.since === undefined) return known;
  const { topic, since, attribute } = jobs;
  if (known === undefined) return { topic, since, attribute, topics: details.topics };
  return {
    topic,
    since: since < known.since ? since : known.since,
    attribute: attribute === known.attribute ? attribute : undefined,
    topics: [...new Set([...known.topics, ...details.topics])],
  };
}

/** Makes an ended problem offer `redrive` for the jobs that died before `until`. */
export function offerRedrive(problem: Problem, redrive: Redrive, until: string): Problem {
  const { topic, since, attribute, topics } = redrive;
  const option = attribute === undefined ? '' : ` -a ${shellWord(attribute, 'name')}`;
  const fields = {
    ...problem.details?.fields,
    advice: 'If the cause is fixed, redrive the jobs that died during this outage.',
    command: `rrmq dead redrive ${shellWord(topic)}${option} --since ${since} --until ${until}`,
    action: 'redrive',
    jobs: { topic, state: 'dead', ...(attribute !== undefined && { attribute }), since, until },
  } as const;
  const details = { topics: [...topics, ...(problem.details?.topics ?? [])], fields };
  return { ...problem, details, needsSince: true };
}
