// Adds up and describes the dead letters that a redrive skips, because a handler has answered a failure.

export interface AnsweredCounts {
  /** Number of jobs whose failure a parent or another ancestor has answered, as with a refund. */
  readonly children: number;
  /** Number of jobs that have died of such a child or descendant, or would redrive one. */
  readonly parents: number;
}

/** The part of a redrive's result that counts the dead letters that need `includeAnswered`. */
export interface Answering {
  /** Omitted if no such job was found. With `cascadeIncomplete`, a background redrive may skip more. */
  readonly answered?: AnsweredCounts;
}

export const countAnswered = ({ answered }: Answering): number =>
  answered === undefined ? 0 : answered.children + answered.parents;

/** Adds up the counts of several results, and leaves out their other fields. */
export function sumAnswered(results: readonly Answering[]): Answering {
  let children = 0;
  let parents = 0;
  for (const { answered } of results) {
    children += answered?.children ?? 0;
    parents += answered?.parents ?? 0;
  }
  return children + parents > 0 ? { answered: { children, parents } } : {};
}

/** Returns a sentence that starts with `verb`, such as "Skipped", for each reason to skip jobs. */
export function describeAnswered({ answered }: Answering, verb: string): string[] {
  const { children = 0, parents = 0 } = answered ?? {};
  const reasons = [
    [
      children,
      'child job',
      'whose failure a parent has already handled, for example with a refund',
    ],
    [parents, 'parent job', 'that died of a child whose failure has already been handled'],
  ] as const;
  return reasons.flatMap(([count, noun, reason]) =>
    count === 0
      ? []
      : `${verb} ${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'} ${reason}.`,
  );
}
