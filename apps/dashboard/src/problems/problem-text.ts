// The API's sentences stand alone, as in a notice. Below a heading, they can omit the topic and the
// threshold. A sentence that matches none of these rules is shown as it is.
import { plural } from '../format.ts';
import type { Problem } from './problem-groups.ts';

export const labelOf = ({ kind }: Problem): string =>
  kind === 'dead-hook-failing' ? 'onDead failing' : kind.replaceAll('-', ' ');

export const toneOf = ({ severity }: Problem): string => (severity === 'critical' ? 'bad' : 'warn');

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"`;

/** Replaces the matches of `pattern`, except inside quoted names, which are user text. */
function reword(text: string, pattern: RegExp, replace: (match: string) => string): string {
  const either = new RegExp(`(${pattern.source})|${QUOTED}`, 'g');
  return text.replaceAll(either, (match, wanted) =>
    wanted === undefined ? match : replace(match),
  );
}

const TOPIC = new RegExp(`(?: (?:in|of) )?[Tt]opic ${QUOTED}`);
const LIMIT = /; the limit is .+?(?=\.(?: |$))/;

function omitTopic(phrase: string, topic: string | undefined): string {
  const [before = '', after] = phrase.split(JSON.stringify(topic ?? ''));
  if (after === undefined) return phrase;
  if (before.startsWith(' ')) return '';
  return before === 'Topic ' ? 'This topic' : 'this topic';
}

const UNITS: Readonly<Record<string, string>> = { d: 'day', h: 'hour', m: 'minute', s: 'second' };
const DURATION = /(?<=^| )\d+[dhms](?: \d+[hms])*(?=[ .,;]|$)/;

/** Writes a duration such as `2h 12m 29s` in words, with its two largest units. */
const spellDurations = (text: string): string =>
  reword(text, DURATION, (duration) =>
    duration
      .split(' ', 2)
      .map((part) => plural(Number(part.slice(0, -1)), UNITS[part.slice(-1)] ?? ''))
      .join(' '),
  );

const NAMED_FAILURES = new RegExp(`^Jobs named (${QUOTED}) are failing: (\\d+ of the last \\d+)`);

/** Returns a summary without its topic, its threshold and the words that its label repeats. */
export function shortenSummary({ summary, topic }: Problem): string {
  const text = reword(summary, TOPIC, (phrase) => omitTopic(phrase, topic));
  return spellDurations(reword(text, LIMIT, () => ''))
    .replace(/^Jobs are failing: /, '')
    .replace(NAMED_FAILURES, '$2 $1')
    .replace(/^No worker is receiving from this topic, which has (.+ job)\.$/, '$1 is waiting.')
    .replace(/^No worker is receiving from this topic, which has (.+ jobs)\.$/, '$1 are waiting.');
}

/** Returns the threshold that `shortenSummary` omits, such as `10%`. */
export function findLimit({ summary }: Problem): string | undefined {
  const [phrase] = LIMIT.exec(summary.replaceAll(new RegExp(QUOTED, 'g'), '')) ?? [];
  return phrase && spellDurations(phrase.replace('; the limit is ', ''));
}

const PAST: Readonly<Record<string, string>> = {
  is: 'was',
  are: 'were',
  has: 'had',
  takes: 'took',
  keep: 'kept',
  holds: 'held',
  rejects: 'rejected',
  cannot: 'could not',
};

const PRESENT = new RegExp(`(?<= )(?:${Object.keys(PAST).join('|')})(?= )`);

/** Keeps the summary of an ended problem from reading like a current one. */
export const toPastTense = (text: string): string =>
  reword(text, PRESENT, (verb) => PAST[verb] ?? verb);

const SENTENCE = new RegExp(`(?:${QUOTED}|.)+?(?:\\.(?= [A-Z])|$)`, 'gs');

const splitSentences = (text: string): string[] =>
  (text.match(SENTENCE) ?? []).map((sentence) => sentence.trim());

/**
 * Returns each sentence of advice once. Of those that differ only in the start of a redrive, the
 * earliest is kept. A sentence is dropped if another one continues it.
 */
export function mergeAdvice(problems: readonly Problem[]): string[] {
  const earliest = new Map<string, string>();
  for (const { advice, jobs } of problems) {
    for (const sentence of splitSentences(advice)) {
      const key = sentence.replace(jobs?.since ?? '', '');
      const known = earliest.get(key);
      if (known === undefined || sentence < known) earliest.set(key, sentence);
    }
  }
  const all = [...earliest.values()];
  return all.filter((text) => !all.some((other) => other.startsWith(`${text.slice(0, -1)},`)));
}

/** Returns whether advice is about a threshold, or about a start that the redrive sets by itself. */
export const isSecondary = (sentence: string): boolean =>
  /raise alerts\.\w+\.$|^To leave out earlier outages/.test(sentence);

export const REVIEW_REQUEST = 'Review those too.';

/** Returns whether advice says that a redrive may miss the start of its outage. */
export const isCaveat = (sentence: string): boolean =>
  sentence.startsWith('The outage may have begun') || sentence === REVIEW_REQUEST;
