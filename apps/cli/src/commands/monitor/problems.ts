// Shows the leader's list of what is wrong now, in full or as part of another command's output.
import { type ClusterProblem, type ProblemList, RrmqError } from '@rrmq/client';
import { Option } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import { Failure } from '../../failure.ts';
import { describeError } from '../../hints.ts';
import type { Io } from '../../io.ts';
import type { Session } from '../../session.ts';
import { field } from '../../terminal/drawing.ts';
import { type Colors, colorsOf, onOneLine, truncate, warn, wrap } from '../../terminal/text.ts';
import { formatInteger, formatQuantity, formatSince } from '../../units.ts';
import { reasonLines } from '../browse/row-details.ts';
import { showEnded } from './ended-problems.ts';

export function addProblemsCommand(program: RrmqCommand): void {
  program
    .command('problems [topic]')
    .description('List what is wrong now, worst first')
    .addOption(
      new Option(
        '--check [severity]',
        'Exit with code 1 if there is a problem, or one of at least this severity',
      ).choices(['warning', 'critical']),
    )
    .option('--ended', 'List the problems that ended in the last day instead, latest first')
    .details(`
Each entry says what is failing, since when and with which error, and what would
help. The dashboard shows the same list. A problem appears within about a
minute. A problem that counts recent failures can outlast its cause. In a quiet
topic, \`jobs-dying\` stays for up to a day, unless you redrive or purge the dead
letters.

Piped output has the severity, kind, start, topic, summary and error of each
problem, and is empty if there are none. The exit code is 0 in both cases,
unless you pass --check. Without a leader, the command always fails.

With --ended, a problem that left dead letters has a command that redrives only
the jobs of that outage. Piped output adds the end time and that command. The
nodes keep ended problems in memory, so the output says since when the list is
complete. Piped and JSON output say that on standard error. --check still judges
only the current problems.

Examples:
  $ rrmq problems
  $ rrmq problems emails
  $ rrmq problems emails --check critical
  $ rrmq problems --ended
  $ rrmq problems -o json | jq '.[] | select(.severity == "critical")'`)
    .runConnected(listProblems);
}

interface ListOptions {
  readonly check?: ClusterProblem['severity'] | true;
  readonly ended?: true;
}

/** The most ended problems that a leader remembers. */
const ENDED_MAX = 1000;

async function listProblems(
  session: Session,
  topic: string | undefined,
  { check, ended }: ListOptions,
): Promise<void> {
  const { client, call } = session;
  const list = await client.problems({ ...call, topic, ended: ended && ENDED_MAX });
  await (list.ended === undefined ? showCurrent(session, list) : showEnded(session, list.ended));
  const failed = list.problems.find(({ severity }) => check !== 'critical' || severity === check);
  if (check !== undefined && failed !== undefined)
    throw new Failure(`The check failed. ${failed.summary}`, failed.advice);
}

async function showCurrent({ io, output }: Session, { problems, total }: ProblemList) {
  if (total > problems.length)
    warn(io, `Only the worst ${problems.length} of ${total} problems are listed.`);
  if (output.isTable) {
    await output.text(total === 0 ? 'No problems.\n' : problemsText(io, problems).slice(1));
  } else {
    const names = ['severity', 'kind', 'since', 'topic', 'summary', 'error'] as const;
    await output.records(
      problems,
      names.map((name) => field(name)),
    );
  }
}

const colorOf = (colors: Colors, { severity }: ClusterProblem) =>
  severity === 'critical' ? colors.red : colors.yellow;

/** Formats each problem as a paragraph after an empty line. The command stays on one line, so that it can be copied. */
export function problemsText(io: Io, problems: readonly ClusterProblem[]): string {
  const colors = colorsOf(io);
  const lines = problems.flatMap((problem) => {
    const { severity, kind, since, summary, error = '', advice, command } = problem;
    return [
      '',
      colorOf(colors, problem)(onOneLine(`${severity}: ${kind} for ${formatSince(since)}`)),
      colors.bold(wrap(io, summary)),
      ...reasonLines(onOneLine(error), colors),
      wrap(io, advice),
      ...(command === undefined ? [] : [`  $ ${onOneLine(command)}`]),
    ];
  });
  return lines.map((line) => `${line}\n`).join('');
}

/** Resolves to the list, or to the error that prevents it. */
export const tryProblems = (
  { client, call }: Session,
  topic?: string,
): Promise<ProblemList | RrmqError> =>
  client.problems({ ...call, topic }).catch((error: unknown) => {
    if (!(error instanceof RrmqError)) throw error;
    return error;
  });

/** A summary leaves most of a terminal to the table beside it. */
const SUMMARIZED_MAX = 3;

/** Formats the worst problems with one line each, and another for the error. Returns no lines if there are none. */
export function problemSummary(
  list: ProblemList | RrmqError,
  { colors, columns }: { readonly colors: Colors; readonly columns: number },
): string[] {
  const fit = (text: string): string => truncate(onOneLine(text), columns);
  if (list instanceof RrmqError)
    return [colors.yellow(fit(`Cannot list problems. ${describeError(list)}`))];
  if (list.total === 0) return [];
  const shown = list.problems.slice(0, SUMMARIZED_MAX);
  const count =
    list.total > shown.length
      ? `${shown.length} of ${formatInteger(list.total)} problems`
      : formatQuantity(list.total, 'problem');
  return [
    colors.bold(fit(`${count}. Run \`rrmq problems\` for details and advice.`)),
    ...shown.flatMap((problem) => [
      colorOf(colors, problem)(fit(`For ${formatSince(problem.since)}: ${problem.summary}`)),
      ...(problem.error === undefined ? [] : [fit(`  │ ${problem.error}`)]),
    ]),
  ];
}

/** Resolves to the summary that follows a table on a terminal. Scripts get no summary, so their output is unchanged. */
export async function fetchSummary(session: Session): Promise<string> {
  const { io, output } = session;
  if (!output.isInteractive) return '';
  const lines = problemSummary(await tryProblems(session), { ...io.size(), colors: colorsOf(io) });
  return lines.length === 0 ? '' : `\n${lines.join('\n')}\n`;
}
