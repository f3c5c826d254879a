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
}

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
  for (const { topic, deleted, failed, redriven } of results.flatMap(
    ({ cascade = [] }) => cascade,
  )) {
    const sum = sums.get(topic) ?? { deleted: 0, failed: 0, redriven: 0 };
    sums.set(topic, {
      topic,
      deleted: sum.deleted + deleted,
      failed: sum.failed + failed,
      redriven: sum.redriven + redriven,
    });
  }
  return {
    ...(sums.size > 0 && { cascade: [...sums.values()] }),
    ...(results.some((each) => each.cascadeIncomplete) && { cascadeIncomplete: true }),
  };
}

const WORDS = [
  ['deleted', 'child job', { preview: 'deletes', bound: 'deletes up to', result: 'deleted' }],
  ['failed', 'dependent step', { preview: 'fails', bound: 'fails up to', result: 'failed' }],
  ['redriven', 'child job', { preview: 'redrives', bound: 'redrives up to', result: 'redrove' }],
] as const;

/** Returns one sentence for each effect, such as `This also deletes 37 child jobs in "pages".` A `bound` previews a part of the counted jobs. */
export function describeCascade(
  { cascade = [], cascadeIncomplete }: Cascading,
  tense: 'preview' | 'bound' | 'result',
): string[] {
  const sentences = WORDS.flatMap(([effect, noun, verbs]) => {
    const parts = cascade
      .filter((row) => row[effect] > 0)
      .map(({ topic, [effect]: count }) => {
        const place = topic === null ? 'topics that your token cannot see' : `"${topic}"`;
        return `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'} in ${place}`;
      });
    return parts.length === 0
      ? []
      : `This also ${verbs[tense]} ${new Intl.ListFormat('en').format(parts)}.`;
  });
  if (cascadeIncomplete)
    sentences.push(
      'The count ran out of time, so more child jobs or dependent steps may be affected.',
    );
  return sentences;
}
