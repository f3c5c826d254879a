// Renders the durable steps of a job.
import type { JobStep } from '@rrmq/client';
import {
  findStepStart,
  hasForeignSteps,
  listStepAttempts,
  resolveStepPhase,
} from '@rrmq/contract/internal';
import { valueCell } from '../../job-values.ts';
import type { Facts } from '../../output.ts';
import type { Session } from '../../session.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { colorsOf, onOneLine } from '../../terminal/text.ts';
import { formatBytes, formatSpan } from '../../units.ts';
import { describeChildren } from './child-counts.ts';
import { descriptionText, reasonLines, valueLines } from './row-details.ts';

const BAR_WIDTH = 16;

const PHASES = {
  pending: ['pending', 'yellow'],
  running: ['running', 'yellow'],
  retrying: ['retrying', 'yellow'],
  due: ['retry due', 'yellow'],
  kept: ['kept', 'green'],
  completed: ['completed', 'green'],
  'timed-out': ['timed out', 'green'],
  closed: ['closed', 'green'],
  failed: ['failed', 'red'],
  exhausted: ['exhausted', 'red'],
  caught: ['failed (caught)', 'red'],
} as const;

const DIFFERENCES = {
  added: 'the handler called this step where an earlier run had called other steps',
  removed: 'the handler no longer called this step',
  moved: 'the handler called this step later than an earlier run had',
} as const;

const describeDifference = ({ difference }: JobStep): string | undefined =>
  difference && `${difference}: ${DIFFERENCES[difference]}`;

const describePhase = (step: JobStep): string => PHASES[resolveStepPhase(step)][0];

/** Says what a step is waiting for, or which children it has called. */
function describeWait({
  name,
  queue = name,
  kind,
  state,
  phase,
  child,
  children,
  until,
}: JobStep): string | undefined {
  const isPending = state === 'pending';
  if (children !== undefined) {
    const failure = child === undefined ? '' : `; job ${child.id} is ${child.state}`;
    return `children in "${children.topic}": ${describeChildren({ children })}${failure}`;
  }
  if (child !== undefined)
    return `${isPending ? 'waiting for' : 'called'} job ${child.id} in "${child.topic}" (${child.state})`;
  if (phase === 'retrying' && until !== undefined) return `next attempt at ${until}`;
  if (!isPending) return undefined;
  const end = until === undefined ? '' : ` until ${until}`;
  return kind === 'signal' ? `waiting for signal "${queue}"${end}` : `sleeping${end}`;
}

const describeRequest = ({ description }: JobStep): string | undefined =>
  description === undefined ? undefined : descriptionText(description);

const firstLineOf = (text: string): string => text.split('\n')[0] ?? '';

function describeOmittedResult({
  result,
  resultBytes,
  droppedResult,
}: JobStep): string | undefined {
  // A node of release 0.2.0 can send a meaningless `droppedResult` beside a result.
  if (result !== undefined) return undefined;
  if (droppedResult !== undefined) return `result not stored: ${firstLineOf(droppedResult.reason)}`;
  if (resultBytes === undefined) return undefined;
  return `result of ${formatBytes(resultBytes)} (print it with -o json)`;
}

const describeFailure = ({ error, reason = '' }: JobStep): string =>
  firstLineOf(error?.message ?? reason);

/** Describes each failed attempt of a function, or each invalid payload of a signal. */
function describeAttempts(step: JobStep): string[] {
  return listStepAttempts(step).map(({ number, startedAt, finishedAt, reason }, index, all) => {
    // The reason of an attempt is shortened, but a failed step has the whole error of its last one.
    const isLast = step.state === 'failed' && index === all.length - 1;
    const what =
      step.kind === 'signal'
        ? `invalid signal at ${finishedAt}`
        : `attempt ${number} failed at ${finishedAt} after ${formatSpan(startedAt, finishedAt)}`;
    return `${what}: ${(isLast && describeFailure(step)) || firstLineOf(reason)}`;
  });
}

/** Returns one row of plain output for each step of a job in `topic`, followed by rows for its attempts, description and difference. */
export function stepFacts(steps: readonly JobStep[], topic: string): Facts {
  const showsTopics = hasForeignSteps(steps, topic);
  return steps.flatMap((step): Facts => {
    const took = step.finishedAt && formatSpan(step.startedAt, step.finishedAt);
    const parts = [
      step.kind,
      // Scripts expect a kept signal to be reported as completed.
      step.phase === 'kept' ? step.state : describePhase(step),
      took,
      showsTopics && step.recordedIn !== undefined && `recorded in "${step.recordedIn}"`,
      describeWait(step),
      describeFailure(step),
      valueCell(step.result) ?? describeOmittedResult(step),
    ];
    return [
      [`step ${step.name}`, parts.filter(Boolean).join(', ')],
      ...describeAttempts(step).map((text) => [`attempt ${step.name}`, text] as const),
      [`description ${step.name}`, describeRequest(step)],
      [`difference ${step.name}`, describeDifference(step)],
    ];
  });
}

/** Formats the steps of a job in `topic` as a table after an empty line. An unfinished step is measured until `now`. */
export function timelineText(
  { io, output }: Session,
  steps: readonly JobStep[],
  topic: string,
  now: string,
): string {
  if (steps.length === 0) return '';
  // The clock of this machine can be behind that of the cluster.
  const endOf = ({ startedAt, finishedAt = now }: JobStep): string =>
    finishedAt < startedAt ? startedAt : finishedAt;
  const startMs = Math.min(...steps.map((step) => Date.parse(findStepStart(step))));
  const spanMs = Math.max(1, ...steps.map((step) => Date.parse(endOf(step)) - startMs));
  const cellAt = (time: string): number =>
    Math.min(BAR_WIDTH - 1, Math.floor(((Date.parse(time) - startMs) / spanMs) * BAR_WIDTH));
  const drawBar = (step: JobStep): string =>
    '·'
      .repeat(cellAt(findStepStart(step)))
      .padEnd(cellAt(endOf(step)) + 1, '━')
      .padEnd(BAR_WIDTH, '·');
  const color: NonNullable<Column<JobStep>['color']> = (step) => PHASES[resolveStepPhase(step)][1];
  const [heading, ...rows] = output.tableLines<JobStep>(steps, [
    field('name', 'step'),
    ...(hasForeignSteps(steps, topic) ? [field('recordedIn', 'topic')] : []),
    field('kind'),
    { title: 'state', text: describePhase, color, keepIntact: true },
    {
      title: 'start',
      text: (step) => `+${formatSpan(new Date(startMs).toISOString(), findStepStart(step))}`,
      align: 'right',
    },
    {
      title: 'duration',
      text: (step) => formatSpan(findStepStart(step), endOf(step)),
      align: 'right',
    },
    { title: 'timeline', text: drawBar, color, keepIntact: true },
  ]);
  const colors = colorsOf(io);
  const lines = steps.flatMap((step, index) => {
    const notes = [
      describeDifference(step),
      describeWait(step),
      describeRequest(step),
      describeOmittedResult(step),
    ].filter((note) => note !== undefined);
    const attempts = describeAttempts(step);
    return [
      rows[index],
      ...attempts.flatMap((text) => reasonLines(text, colors)),
      ...notes.map((note) => `  ${colors.dim('│')} ${onOneLine(note)}`),
      ...(attempts.length === 0 ? reasonLines(describeFailure(step), colors) : []),
      ...valueLines(io, step.kind === 'signal' ? 'payload' : 'result', step.result),
    ];
  });
  return `\n${[heading, ...lines].join('\n')}\n`;
}
