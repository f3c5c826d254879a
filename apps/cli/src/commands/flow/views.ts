import type { FlowInfo, FlowStepInfo, FlowSummary } from '@rrmq/client';
import { valueCell } from '../../job-values.ts';
import { withExactValues } from '../../message-content.ts';
import type { Session } from '../../session.ts';
import { type Column, field, numeric } from '../../terminal/drawing.ts';
import { colorsOf, onOneLine } from '../../terminal/text.ts';
import { formatSince, formatSpan } from '../../units.ts';
import { describeChildren } from '../browse/child-counts.ts';
import { reasonLines, valueLines } from '../browse/row-details.ts';

type Step = FlowInfo['steps'][number];

const hasFailed = ({ state }: Step): boolean => state === 'dead' || state === 'removed';

export const flowColumns: readonly Column<FlowSummary>[] = [
  { ...field('id', 'flow'), keepIntact: true },
  field('name'),
  field('key'),
  { ...field('state'), keepIntact: true, color: ({ state }) => state === 'failed' && 'red' },
  numeric('size', 'steps'),
  numeric('completed'),
  { ...numeric('failed'), color: ({ failed }) => failed > 0 && 'red' },
  { title: 'age', text: ({ createdAt }) => formatSince(createdAt), align: 'right' },
];

const stepColumns: readonly Column<Step>[] = [
  field('name', 'step'),
  field('topic'),
  { ...field('id'), keepIntact: true },
  {
    ...field('state'),
    keepIntact: true,
    color: (step) => (hasFailed(step) ? 'red' : step.state === 'completed' && 'green'),
  },
  { title: 'after', text: ({ after }) => after.join(',') || '-' },
];

/** Prints one row per step. In a table, the step's failure reason or progress follows its row. */
export async function showFlow({ io, output }: Session, flow: FlowInfo): Promise<void> {
  const { id, state, steps, size, completed, failed, createdAt, finishedAt } = flow;
  if (!output.isTable)
    return output.object({ ...flow, steps: steps.map(withExactValues) }, steps, stepColumns);
  const colors = colorsOf(io);
  const [heading = '', ...rows] = output.tableLines(steps, stepColumns);
  const lines = steps.flatMap((step, index) => [
    rows[index] ?? '',
    ...(step.children ? [`  ${colors.dim('│')} children: ${describeChildren(step)}`] : []),
    ...reasonLines(step.reason?.split('\n')[0] ?? '', colors),
    ...(step.state === 'completed' ? [] : valueLines(io, 'progress', step.progress)),
  ]);
  const status =
    finishedAt === undefined
      ? `has been running for ${formatSince(createdAt)}`
      : `${state === 'cancelled' ? 'was cancelled' : state} after ${formatSpan(createdAt, finishedAt)}`;
  const cancelled = flow.cancelled === undefined ? '' : `, ${flow.cancelled} cancelled`;
  const summary = `${id} ${status}. Steps: ${completed} of ${size} completed, ${failed} failed${cancelled}.`;
  await output.text(`${[summary, ...identityLines(flow), '', heading, ...lines].join('\n')}\n`);
}

function identityLines({ name, key, dedupId, attributes = {} }: FlowInfo): string[] {
  const facts = [
    ['Name', name],
    ['Key', key],
    ['Dedup ID', dedupId],
    ...Object.entries(attributes).map(([each, value]) => [`Attribute ${each}`, value]),
  ];
  return facts.flatMap(([title, text]) =>
    text === undefined ? [] : onOneLine(`${title}: ${text}`),
  );
}

export function showStep({ output }: Session, step: FlowStepInfo): Promise<void> {
  return output.facts(
    withExactValues(step),
    ['step', step.name],
    [
      ['topic', step.topic],
      [output.wording({ table: 'job', plain: 'message' }), step.id],
      ['kind', step.kind],
      ['state', step.state],
      ['after', step.after.join(',') || undefined],
      ['run anyway', step.runAnyway && 'yes'],
      ['children', describeChildren(step)],
      ['reason', step.reason?.split('\n')[0]],
      ['progress', valueCell(step.progress)],
      ['result', valueCell(step.result)],
    ],
  );
}

/** Returns a step that failed by itself rather than because of a dependency. */
export function rootFailureOf({ steps }: FlowInfo): Step | undefined {
  const failed = steps.filter(hasFailed);
  const names = new Set(failed.map(({ name }) => name));
  const roots = failed.filter(({ after }) => !after.some((name) => names.has(name)));
  return roots.find(({ state }) => state === 'dead') ?? roots[0];
}
