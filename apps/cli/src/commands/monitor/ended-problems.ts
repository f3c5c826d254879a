// Shows the problems that have ended. Fixing a cause ends its problem, but its dead letters still need a redrive.
import type { ProblemList } from '@rrmq/client';
import { type Io, write } from '../../io.ts';
import type { Session } from '../../session.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { colorsOf, onOneLine, wrap } from '../../terminal/text.ts';
import { formatInstant } from '../../time-bounds.ts';
import { formatAge, formatSince } from '../../units.ts';
import { reasonLines } from '../browse/row-details.ts';

type EndedList = NonNullable<ProblemList['ended']>;

type EndedProblem = EndedList['problems'][number];

const COLUMNS: readonly Column<EndedProblem>[] = [
  ...(['severity', 'kind', 'since', 'topic', 'summary', 'error', 'endedAt'] as const).map((name) =>
    field(name),
  ),
  { title: 'redrive', text: (problem) => findRedrive(problem) ?? '-' },
];

export async function showEnded({ io, output }: Session, ended: EndedList): Promise<void> {
  const { problems, completeSince } = ended;
  const limit = `The leader's record is complete since ${formatInstant(new Date(completeSince))}. Problems that ended earlier may be missing.`;
  if (output.isTable) {
    const entries = problems.map((problem) => formatProblem(io, problem));
    if (entries.length === 0) entries.push('No ended problems.');
    return output.text(`${[...entries, wrap(io, limit)].join('\n\n')}\n`);
  }
  await output.records(problems, COLUMNS);
  await write(io.stderr, `${limit}\n`);
}

/** Returns the command that redrives the jobs of this outage alone, if there is one. */
const findRedrive = (problem: EndedProblem): string | undefined =>
  problem.action === 'redrive' ? problem.command : undefined;

/** Formats a problem as a paragraph. The command stays on one line, so that it can be copied. */
function formatProblem(io: Io, problem: EndedProblem): string {
  const colors = colorsOf(io);
  const { severity, kind, since, endedAt, summary, error = '' } = problem;
  const duration = formatAge(Date.parse(endedAt) - Date.parse(since));
  return [
    onOneLine(`ended ${formatSince(endedAt)} ago: ${kind} for ${duration} (${severity})`),
    colors.bold(wrap(io, summary)),
    ...reasonLines(onOneLine(error), colors),
    ...formatNextStep(io, problem),
  ].join('\n');
}

/** Formats what remains to be done about the dead letters. Any other advice applied only while the problem lasted. */
function formatNextStep(io: Io, problem: EndedProblem): string[] {
  const command = findRedrive(problem);
  return command === undefined ? [] : [wrap(io, problem.advice), `  $ ${onOneLine(command)}`];
}
