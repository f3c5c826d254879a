import type { Attempt, JournalLine, PlannedStep } from './flow-plans.ts';

/** What the workers and the cluster recorded. */
export interface Evidence {
  readonly journal: readonly JournalLine[];
  /** The results of all completed messages. */
  readonly results: readonly Attempt[];
  readonly receipts: readonly Attempt[];
}

/** Compares the JSON values. Jest gives objects different prototypes depending on which module parsed them. */
const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

function byKey<Item extends Attempt>(items: readonly Item[]): (key: string) => Item[] {
  const groups = new Map<string, Item[]>();
  for (const item of items) groups.set(item.key, [...(groups.get(item.key) ?? []), item]);
  return (key) => groups.get(key) ?? [];
}

/**
 * Returns a description of each violated guarantee. A handler may run several times for one step, so the step's result
 * identifies the attempt that completed it.
 */
export function violationsOf(flows: readonly PlannedStep[][], evidence: Evidence): string[] {
  const linesOf = byKey(evidence.journal.map((line, position) => ({ ...line, position })));
  const [resultsOf, receiptsOf] = [byKey(evidence.results), byKey(evidence.receipts)];
  const endOf = (key: string) =>
    linesOf(key).find(
      ({ event, attemptId }) => event === 'end' && attemptId === resultsOf(key)[0]?.attemptId,
    );

  function* check({ body: { key, hasReceipt }, after }: PlannedStep, flow: readonly PlannedStep[]) {
    const results = resultsOf(key);
    if (results.length !== 1) yield `${key} completed ${results.length} times`;
    if (endOf(key) === undefined) yield `${key} has a result that no handler returned`;
    if (!isSame(receiptsOf(key), hasReceipt ? results : []))
      yield `${key} has the wrong receipts: ${JSON.stringify(receiptsOf(key))}`;

    const dependencies = flow.filter(({ name }) => after.includes(name));
    const firstStart = linesOf(key)[0]?.position ?? Infinity;
    for (const { body } of dependencies) {
      const end = endOf(body.key)?.position ?? Infinity;
      if (firstStart < end) yield `${key} started before ${body.key} completed`;
    }
    const inputs = Object.fromEntries(
      dependencies.map(({ name, body }) => [name, resultsOf(body.key)[0]]),
    );
    for (const line of linesOf(key)) {
      if (line.event === 'end' && !isSame(line.inputs, inputs))
        yield `${key} read the wrong results: ${JSON.stringify(line.inputs)}`;
    }
  }

  return flows.flatMap((flow) => flow.flatMap((step) => [...check(step, flow)]));
}
