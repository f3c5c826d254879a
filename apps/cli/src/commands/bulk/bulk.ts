// Previews, runs and reports a change to all jobs that match a filter.
import type { BulkOptions, BulkResult } from '@rrmq/client';
import { countAnswered, sumAnswered, sumConflicts } from '@rrmq/contract/internal';
import { defined } from '../../command.ts';
import { Failure, exitCodes, toFailure } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import { formatMessages } from '../../message-content.ts';
import type { Session } from '../../session.ts';
import { field, numeric } from '../../terminal/drawing.ts';
import { Progress, countingTo } from '../../terminal/progress.ts';
import { capitalize, onOneLine, warn } from '../../terminal/text.ts';
import { formatQuantity } from '../../units.ts';
import { warnOfAnswered } from './answered-jobs.ts';
import { reportChange, withCascade } from './cascades.ts';

interface BulkCommand {
  readonly verb: 'accept' | 'move' | 'purge' | 'queue' | 'reject';
  /** The value of `--max`, if it was given. */
  readonly max?: number | undefined;
  readonly isDryRun: boolean;
  /** The fields that JSON output has in addition to the counts. */
  readonly fields: object;
  /** Runs the dry run, or else the change that `preview` has shown. */
  readonly run: (options: BulkOptions, preview?: BulkResult) => Promise<BulkResult>;
  /** Describes a number of the selected messages. */
  readonly describe: (count: number) => string;
  /** Prints any warnings about the preview, before the question. */
  readonly onPreview?: (preview: BulkResult) => Promise<void> | void;
  readonly confirm: ((question: string) => Promise<void>) | undefined;
}

const pastOf = (verb: BulkCommand['verb']): string => verb.replace(/e?$/, 'ed');

export async function runBulkCommand(session: Session, command: BulkCommand): Promise<BulkResult> {
  const { output, call } = session;
  const { verb, isDryRun, describe } = command;
  const preview = await command.run({ ...call, dryRun: true });
  if (output.isTable && preview.matched > 0) {
    await output.records(preview.topics, [
      field('topic'),
      numeric('matched'),
      numeric('changed', `to ${verb}`),
      ...(preview.blocked > 0 ? [numeric('blocked')] : []),
      ...(preview.refusal === undefined ? [] : [field('refusal', 'problem')]),
    ]);
  }
  await command.onPreview?.(preview);
  const hasWork = !isDryRun && preview.changed > 0;
  if (hasWork && command.confirm !== undefined) warnOfAnswered(session, preview, true);
  if (hasWork)
    await command.confirm?.(
      withCascade(`${capitalize(verb)} ${describe(preview.changed)}?`, preview),
    );
  const result = hasWork ? await execute(session, command, preview) : preview;
  const { changed, matched, blocked, stranded, topics } = result;
  const done = pastOf(verb);
  await reportChange(session, result, {
    isDryRun,
    text: `${isDryRun ? `Would ${verb}` : capitalize(done)} ${describe(changed)}.`,
    record: {
      ...command.fields,
      [done]: changed,
      matched,
      blocked,
      stranded,
      ...sumAnswered([result]),
      topics,
      ...sumConflicts([preview]),
    },
    columns: [done],
  });
  warnOfAnswered(session, result, isDryRun);
  return result;
}

async function execute(
  { io, call }: Session,
  { verb, max, run, describe }: BulkCommand,
  preview: BulkResult,
): Promise<BulkResult> {
  const { cursor, changed: total } = preview;
  using progress = new Progress(io, countingTo(pastOf(verb), total));
  try {
    return await run(
      {
        ...call,
        ...defined({ cursor }),
        onProgress: ({ changed }) => progress.reach(changed),
      },
      preview,
    );
  } catch (error) {
    if (progress.count === 0 && !io.stop.aborted) throw error;
    const { message, exitCode } = toFailure(error);
    const what = onOneLine(
      `The command stopped after it ${pastOf(verb)} ${describe(progress.count)}.`,
    );
    const limit = max === undefined ? '' : ` with --max ${max - progress.count}`;
    const hint = `Run the command again${limit} to ${verb} the rest.`;
    if (exitCode === exitCodes.interrupted) throw new Failure(what, hint, exitCode);
    // The exit code for an unavailable cluster promises that nothing was changed.
    throw new Failure(
      `${what} ${message}`,
      hint,
      exitCode === exitCodes.unavailable ? exitCodes.failure : exitCode,
    );
  }
}

const countRefused = (row: BulkResult['topics'][number]): number =>
  row.matched - row.changed - row.blocked - countAnswered(row);

/** Explains the dead letters that a redrive skipped. A real redrive fails if a topic did not accept some of them. */
export function reportSkipped(
  { io }: Session,
  { blocked, stranded = 0, topics }: BulkResult,
  { to, dryRun }: { readonly to?: string; readonly dryRun?: boolean },
): void {
  if (blocked > stranded)
    io.stderr.write(
      `${formatQuantity(blocked - stranded, 'blocked job')} will continue once the jobs that failed first have completed.\n`,
    );
  if (stranded > 0)
    warn(
      io,
      `${formatQuantity(stranded, 'blocked job')} will stay dead, because this command does not redrive the steps that must complete first. Run \`rrmq dead causes\` to find those steps.`,
    );
  const refusing = topics.filter((row) => countRefused(row) > 0);
  const problems = refusing.map((row) => {
    const count = formatMessages(countRefused(row), 'dead');
    const code = row.refusal === undefined ? '' : ` [${row.refusal}]`;
    return `Topic "${to ?? row.topic}" ${dryRun ? 'would' : 'did'} not accept ${count}.${code}`;
  });
  if (dryRun) for (const problem of problems) warn(io, problem);
  if (dryRun || problems.length === 0) return;
  throw new Failure(
    onOneLine(problems.join(' ')),
    `Run \`rrmq topic show ${topicArgument(to ?? refusing[0]?.topic)}\` to check whether the topic is paused, is full or has a job size limit.`,
  );
}
