// Decides in which topic each step matches after a move. Unlike the machine, the model rewrites the steps.
import { has } from '@rrmq/contract/features';
import { OUTPUT_TOPICS_MAX } from '../../src/limits.ts';
import { isParked } from '../../src/message/job-fields.ts';
import type { ModelFlow, ModelHome, ReferenceState } from './state.ts';

interface Plan {
  readonly home: ModelHome;
  /** Returns the `recordedIn` that a step has after the move. */
  readonly rename: (topic: string) => string;
}

const exchange = (name: string, pair: readonly string[]): string =>
  (pair.includes(name) ? pair.find((other) => other !== name) : undefined) ?? name;

export const listFormerHomes = ({ left }: ModelHome): number[] =>
  [...new Set(left.toReversed())].slice(0, OUTPUT_TOPICS_MAX).toReversed();

/** Returns `undefined` if moving the job to the topic `to` leaves all steps as they are. */
export function planTopics(
  state: ReferenceState,
  { job, steps: [own, firstStep] }: ModelFlow,
  to: string,
  isFailure = false,
): Plan | undefined {
  const exists = state.topics.some(({ name }) => name === to);
  if (!has(state, 'portableSteps') || !job || !own || !exists) return undefined;
  const { topic: from, held } = own;
  if (from.name === to || !state.topics.includes(from)) return undefined;
  const { origin } = held.message.job ?? {};
  let start = from.name;
  if (origin && isParked(from.number, held.message.job))
    start =
      state.topics.find((each) => each.number === origin.topicNumber && each !== from)?.name ??
      origin.topic;
  else if (!isFailure && !firstStep?.isForgotten && firstStep?.durable?.recordedIn === to)
    start = to;
  const { first, latest: before, left } = job.home ?? { first: start, latest: start, left: [] };
  const takesFailures = state.topics.some(({ settings }) => settings.deadLetterTo?.topic === to);
  const isApart = isFailure || (takesFailures && from.name !== before);
  const latest = isApart && to !== first ? before : to;
  const leaves = state.topics.filter(({ name }) => name === before && name !== latest);
  return {
    home: { first, latest, left: [...left, ...leaves.map(({ number }) => number)] },
    rename: (topic) => exchange(exchange(topic, [first, before]), [first, latest]),
  };
}
