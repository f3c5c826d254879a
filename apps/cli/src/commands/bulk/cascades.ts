// Shows the jobs that a destructive command takes with it.
import type { Cascading } from '@rrmq/contract';
import { describeCascade, sumCascades } from '@rrmq/contract/internal';
import { tryWrite } from '../../io.ts';
import type { Session } from '../../session.ts';
import { onOneLine } from '../../terminal/text.ts';

/** Appends the sentences about a previewed cascade to a question or a statement. */
export const withCascade = (text: string, preview: Cascading): string =>
  [text, ...describeCascade(preview, 'preview')].join(' ');

interface Report {
  readonly isDryRun: boolean | undefined;
  /** Whether the result adds up separate requests. */
  readonly isSum?: boolean;
  /** The sentence for a terminal. */
  readonly text: string;
  readonly record: Readonly<Record<string, unknown>>;
  /** The fields of `record` that plain output shows. */
  readonly columns: readonly string[];
}

/** Prints a preview or a result. Scripts read plain output by position, so it gets the cascade on standard error. */
export async function reportChange(
  { io, output }: Session,
  result: Cascading,
  { isDryRun, isSum = false, text, record, columns }: Report,
): Promise<void> {
  const past = isSum ? 'results' : 'result';
  const sentences = describeCascade(result, isDryRun === true ? 'preview' : past);
  if (output.isInteractive) return output.note([text, ...sentences].join(' '));
  for (const sentence of sentences) await tryWrite(io.stderr, `${onOneLine(sentence)}\n`);
  return output.record(
    { ...record, ...sumCascades([result]) },
    columns.map((title) => ({ title, text: () => String(record[title]) })),
  );
}
