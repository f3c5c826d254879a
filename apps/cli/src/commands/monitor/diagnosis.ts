import { type Diagnosis, RrmqError } from '@rrmq/client';
import type { Io } from '../../io.ts';
import type { Facts } from '../../output.ts';
import { colorsOf, onOneLine, wrap } from '../../terminal/text.ts';

/** Resolves to `undefined` if the cluster cannot give a diagnosis, for example because it has no leader. */
export const tryDiagnosis = (request: Promise<Diagnosis>): Promise<Diagnosis | undefined> =>
  request.catch((error: unknown) => {
    if (error instanceof RrmqError && error.code !== 'aborted') return undefined;
    throw error;
  });

export const diagnosisFacts = (diagnosis: Diagnosis | undefined): Facts => [
  ['diagnosis', diagnosis?.summary],
  ['advice', diagnosis?.advice],
  ['command', diagnosis?.command],
];

/** Formats a diagnosis as a paragraph after an empty line. The command stays on one line, so that it can be copied. */
export function diagnosisText(io: Io, diagnosis: Diagnosis | undefined): string {
  if (diagnosis === undefined) return '';
  const { cause, summary, advice, command } = diagnosis;
  const { green, yellow } = colorsOf(io);
  const lines = [
    (cause === 'none' ? green : yellow)(wrap(io, summary)),
    ...(advice === undefined ? [] : [wrap(io, advice)]),
    ...(command === undefined ? [] : [`  $ ${onOneLine(command)}`]),
  ];
  return `\n${lines.join('\n')}\n`;
}
