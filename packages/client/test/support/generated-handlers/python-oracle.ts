/** Judges the history of a job that ran on real clocks. No check depends on how long anything took. */
import { type Statement, isOuterStep } from './program.ts';

export interface HistoryEvent {
  readonly job: number;
  /** The number of earlier workers, and the number of the run in its worker. It is empty for a signal. */
  readonly run: string;
  /** The number of results and decisions that the run had seen. For an effect, those that preceded its call. */
  readonly seen: number;
  /**
   * - `starts`, `returns` and `throws` concern the handler. With a name, an error escapes from a step that has nested calls.
   * - `calls` and `receives` concern a durable call, and `decides` concerns a group of concurrent branches.
   * - `performs` is the start of a step function, whose value is its attempt.
   * - `publishes` is the start of a child, whose value is its original ID.
   * - `produces` is the result of a step function or a child, or the payload of a signal.
   */
  readonly kind:
    | 'starts'
    | 'returns'
    | 'throws'
    | 'calls'
    | 'receives'
    | 'decides'
    | 'performs'
    | 'publishes'
    | 'produces';
  readonly name: string;
  readonly value: string;
  /** The statement of a call. */
  readonly statement?: Statement;
}

type History = readonly HistoryEvent[];

export type Ending =
  | { readonly state: 'completed'; readonly result: unknown }
  | { readonly state: 'dead' | 'unfinished' };

const isFailure = (value: string): boolean => value.startsWith('threw');

const listSeen = (history: History, run: string): History =>
  history.filter((each) => each.run === run && ['receives', 'decides'].includes(each.kind));

/** Describes the first rule that a job has broken. */
export function findViolation(history: History, ending: Ending): string | undefined {
  const last = history.findLast(({ kind }) => kind === 'starts')?.run;
  const end = history.find(
    ({ run, kind, name }) => run === last && name === '' && kind !== 'starts',
  );
  const violation =
    findInventedResult(history) ?? findRepeatedWork(history) ?? findOtherBranch(history, end);
  if (violation !== undefined) return violation;
  if (ending.state === 'unfinished') return 'The job has not finished.';
  const isRight =
    ending.state === 'completed'
      ? end?.kind === 'returns' && end.value === ending.result
      : end?.kind === 'throws';
  return isRight ? undefined : `The job's last run does not explain ${JSON.stringify(ending)}.`;
}

function findInventedResult(history: History): string | undefined {
  const produced = new Set<string>();
  for (const { kind, run, name, value } of history) {
    if (kind === 'produces') produced.add(`${name} ${value}`);
    const isResult = kind === 'receives' && value !== 'None' && !isFailure(value);
    if (isResult && !produced.has(`${name} ${value}`))
      return `Run ${run} received "${value}", which ${name} has not produced.`;
  }
  return undefined;
}

/** Lists the failures that a run has received after calling one of the last steps, each of which ends in a snooze. */
const listPostponed = (history: History): string[] =>
  history
    .filter(({ kind, name }) => kind === 'performs' && name.startsWith('last'))
    .flatMap(({ run, seen }) => listSeen(history, run).slice(seen))
    .flatMap(({ name, value }) => (isFailure(value) ? [name] : []));

function findRepeatedWork(history: History): string | undefined {
  const postponed = listPostponed(history);
  // A postponed step gets another attempt, and so do the failed steps inside it.
  const mayRepeat = (name: string): boolean =>
    postponed.includes(name) || postponed.some(isOuterStep);
  const recorded = new Set<string>();
  /** The latest attempt of each step, and the ID of each child. */
  const started = new Map<string, string>();
  for (const { kind, run, name, value } of history) {
    if (kind === 'receives' && !(isFailure(value) && mayRepeat(name))) recorded.add(name);
    if (kind !== 'performs' && kind !== 'publishes') continue;
    const previous = started.get(name) ?? value;
    started.set(name, value);
    if (kind === 'publishes' && previous !== value) return `${name} was published twice.`;
    if (kind === 'performs' && (recorded.has(name) || Number(value) < Number(previous)))
      return `Run ${run} repeated attempt ${value} of ${name}, which had been recorded.`;
  }
  return undefined;
}

/** Checks that all effects, and the end of the last run, follow from the same results and the same winners. */
function findOtherBranch(history: History, end: HistoryEvent | undefined): string | undefined {
  const facts = new Map<string, HistoryEvent>();
  for (const effect of history) {
    if (effect.kind !== 'performs' && effect.kind !== 'publishes' && effect !== end) continue;
    for (const event of listSeen(history, effect.run).slice(0, effect.seen)) {
      const { name, run, value } = event;
      const fact = facts.get(name) ?? event;
      facts.set(name, fact);
      if (fact.value !== value)
        return `Run ${run} acted on ${name} being "${value}", but run ${fact.run} acted on "${fact.value}".`;
    }
  }
  return undefined;
}
