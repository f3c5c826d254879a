// Adds up and describes cascades for the server, the SDK, the CLI and the dashboard.

/** The jobs of one topic that change only because a related job is deleted, rejected or redriven. */
export interface CascadeCounts {
  /** `null` stands for all topics that the token has no scope for. */
  readonly topic: string | null;
  /** Number of child jobs, at any depth, that are deleted with their parent. */
  readonly deleted: number;
  /** Number of dependent flow steps that become dead letters. */
  readonly failed: number;
  /** Number of dead child jobs, at any depth, that are redriven with their parent. */
  readonly redriven: number;
  /** Number of running ancestors of deleted or rejected children. They fail unless they handle a child's failure. */
  readonly failingParents?: number;
  /** Number of failed ancestors of deleted children, which a redrive can no longer repair. */
  readonly strandedParents?: number;
  /** Number of redriven jobs that have lost a child. They fail again unless they handle that failure. */
  readonly failingAgain?: number;
}

type Effect = Exclude<keyof CascadeCounts, 'topic'>;

/** The part of a result that counts the jobs that change with the selected ones. */
export interface Cascading {
  /** Omitted if no other job changes. */
  readonly cascade?: CascadeCounts[];
  /** Set if the leader ran out of time while counting, so that more jobs may change. */
  readonly cascadeIncomplete?: true;
}

/** Adds up the cascades of several results, and leaves out their other fields. */
export function sumCascades(results: readonly Cascading[]): Cascading {
  const sums = new Map<string | null, CascadeCounts>();
  for (const { topic, ...counts } of results.flatMap(({ cascade = [] }) => cascade)) {
    const sum = sums.get(topic);
    for (const name of Object.keys(counts) as Effect[])
      counts[name] = (counts[name] ?? 0) + (sum?.[name] ?? 0);
    sums.set(topic, { ...sum, topic, ...counts });
  }
  return {
    ...(sums.size > 0 && { cascade: [...sums.values()] }),
    ...(results.some((each) => each.cascadeIncomplete) && { cascadeIncomplete: true }),
  };
}

const WORDS = [
  ['deleted', 'child job', 'deletes', 'deleted'],
  ['failed', 'dependent step', 'fails', 'failed'],
  ['redriven', 'child job', 'redrives', 'redrove'],
] as const;

/** Only the next run of a handler shows whether it catches a failure. */
const UNLESS = 'unless the handler deals with the failure of a child.';

/** A parent fails only when it next runs, so a result reads like a preview. */
const PARENT_WORDS = [
  ['failingParents', 'will fail', ''],
  [
    'strandedParents',
    'will fail again after a redrive',
    ' A redrive does not bring back deleted children.',
  ],
  [
    'failingAgain',
    'will fail again',
    ' Only a rerun from its step brings back a deleted child, and it repeats all children of that step.',
  ],
] as const;

/**
 * A `bound` previews a part of the counted jobs. `results` are those of separate requests, each of
 * which may have counted the same parent.
 */
type CascadeTense = 'preview' | 'bound' | 'result' | 'results';

/** Returns one sentence for each effect, such as `This also deletes 37 child jobs in "pages".` */
export function describeCascade(
  { cascade = [], cascadeIncomplete }: Cascading,
  tense: CascadeTense,
): string[] {
  const sentences: string[] = [];
  for (const [effect, noun, present, past] of WORDS) {
    const jobs = listJobs(cascade, effect, noun);
    const verb = { preview: present, bound: `${present} up to`, result: past, results: past };
    if (jobs !== '') sentences.push(`This also ${verb[tense]} ${jobs}.`);
  }
  for (const [effect, outcome, note] of PARENT_WORDS) {
    const jobs = listJobs(cascade, effect, 'parent job');
    const isBound = tense === 'bound' || tense === 'results';
    if (jobs !== '')
      sentences.push(`${isBound ? 'Up to ' : ''}${jobs} ${outcome}, ${UNLESS}${note}`);
  }
  if (cascadeIncomplete)
    sentences.push(
      'The count ran out of time, so more child jobs or dependent steps may be affected.',
    );
  return sentences;
}

function listJobs(cascade: readonly CascadeCounts[], effect: Effect, noun: string): string {
  const parts = cascade.flatMap(({ topic, [effect]: count = 0 }) => {
    const place = topic === null ? 'topics that your token cannot see' : `"${topic}"`;
    return count === 0
      ? []
      : `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'} in ${place}`;
  });
  return new Intl.ListFormat('en').format(parts);
}
