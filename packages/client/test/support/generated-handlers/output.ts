/** Compares the output of a completed job with what its runs and step functions have emitted. */
import type { OutputEvent, Topic } from '@rrmq/client';
import { COMMON_TEXT, type Emission } from './interpreter.ts';
import type { Oracle, Run } from './oracle.ts';

/** An emitted value. `run` acts like a timestamp, which differs each time that the handler resumes. */
interface Line {
  readonly text: string;
  readonly run?: number;
}

type Shown = readonly OutputEvent<Line>[];

/** Returns the values that a reader shows after it has discarded the superseded ones. */
export async function readShown(topic: Topic<number>, id: string): Promise<Shown> {
  let shown: OutputEvent<Line>[] = [];
  const events = topic.output<Line>(id, {
    onSuperseded: ({ section }) => (shown = shown.filter((each) => each.section !== section)),
  });
  for await (const event of events) shown.push(event);
  return shown;
}

const listTexts = (emissions: readonly Emission[]): string[] => emissions.map(({ text }) => text);

const count = (texts: readonly string[], text: string): number =>
  texts.filter((each) => each === text).length;

/**
 * Describes the first difference, if there is one. `last` is the run that completed the job. The handler's own
 * values keep their order unless a resumed branch can emit new ones before another has repeated its stored ones.
 */
export function findDifference(
  oracle: Oracle,
  last: Run,
  keepsOrder: boolean,
  shown: Shown,
): string | undefined {
  const shownIn = (step: string | undefined): string[] =>
    shown.filter((each) => each.step === step).map(({ value }) => value.text);
  for (const { name, executions, isReceived } of oracle.activities.values()) {
    const texts = shownIn(name);
    const latest = executions.filter(({ attempt }) => attempt === executions.at(-1)?.attempt);
    const matches = latest.some(
      ({ emissions, outcome }) =>
        outcome !== undefined &&
        listTexts(emissions).toSorted().join() === texts.toSorted().join() &&
        findDisorder(emissions, texts) === undefined,
    );
    // A failure that nothing has followed runs again, and the handler can return in the meantime.
    const isCutOff = latest.some(({ run, endedMs }) => run === last && endedMs > last.endedMs);
    const hasResult = isReceived && !isCutOff;
    if (hasResult && latest.length > 0 && !matches)
      return `No call of ${name} has emitted ${JSON.stringify(texts)}.`;
  }
  const texts = shownIn(undefined);
  const ownIn = ({ emissions }: Run): string[] =>
    listTexts(emissions.filter(({ step }) => step === undefined));
  // An earlier run can have come further in a branch that the handler does not await.
  const extra = texts.find((text) =>
    oracle.runs.every((run) => count(ownIn(run), text) < count(texts, text)),
  );
  if (extra !== undefined) return `The output has an extra "${extra}".`;
  const own = ownIn(last);
  const lost = [...new Set(own)].filter((text) => count(texts, text) < count(own, text));
  // While a run passes through results, a new value looks like one that the loser of a race has stored with another timestamp.
  const precedesResult = (text: string): boolean =>
    last.seen
      .slice(last.emissions.find((each) => each.text === text)?.seen)
      .some(([name]) => oracle.activities.has(name));
  const unrepeated =
    texts.length -
    own.length +
    lost.reduce((sum, text) => sum + count(own, text) - count(texts, text), 0);
  if (lost.length > unrepeated || !lost.every(precedesResult))
    return `The output lacks "${lost.join('", "')}".`;
  const main = last.emissions.filter(({ branch }) => branch === '');
  return keepsOrder ? findDisorder(main, texts) : undefined;
}

/** Describes two unique values of one branch that are shown in the wrong order, if there are any. */
function findDisorder(
  emissions: readonly Emission[],
  texts: readonly string[],
): string | undefined {
  const previousOf = new Map<string, string>();
  for (const { text, branch } of emissions) {
    if (text === COMMON_TEXT || !texts.includes(text)) continue;
    const previous = previousOf.get(branch) ?? text;
    if (texts.indexOf(text) < texts.indexOf(previous))
      return `The output has "${text}" before "${previous}".`;
    previousOf.set(branch, text);
  }
  return undefined;
}
