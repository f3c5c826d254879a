// Converts a finding to the fields of the API. Programs get the same text in parts, so that none parses our sentences.
import type { ClusterProblem } from '@rrmq/contract/internal';

export type AdviceItem = ClusterProblem['adviceItems'][number];

/** Chooses between the forms of a verb for a current and for an ended problem. */
export type Tense = (present: string, past: string) => string;

export type Title = (tense: Tense) => string;

export interface Fields extends Omit<
  ClusterProblem,
  'id' | 'since' | 'title' | 'advice' | 'adviceItems'
> {
  readonly title: Title;
  /** A string is one item with the code `fix`. */
  readonly advice: string | readonly AdviceItem[];
}

const PRESENT: Tense = (present) => present;
const PAST: Tense = (_, past) => past;

/** Describes a problem whose summary has no topic and no threshold, and so is its title too. */
export const entitle = (title: Title): Pick<Fields, 'summary' | 'title'> => ({
  summary: title(PRESENT),
  title,
});

export const fix = (text: string): AdviceItem => ({ code: 'fix', text });
export const recover = (text: string): AdviceItem => ({ code: 'recover', text });
export const raiseThreshold = (text: string): AdviceItem => ({ code: 'raise-threshold', text });

export const listAdvice = (advice: Fields['advice']): readonly AdviceItem[] =>
  typeof advice === 'string' ? [fix(advice)] : advice;

export const FIX_FAILURES = fix('Fix the cause of the failures.');
export const REDRIVE = recover('Then redrive the dead letters.');

export function renderFields(
  fields: Fields,
  hasEnded: boolean,
): Omit<ClusterProblem, 'id' | 'since'> {
  const adviceItems = [...listAdvice(fields.advice)];
  const advice = adviceItems.map(({ text }) => text).join(' ');
  return { ...fields, title: fields.title(hasEnded ? PAST : PRESENT), advice, adviceItems };
}
