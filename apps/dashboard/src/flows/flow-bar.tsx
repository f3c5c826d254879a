import type { FlowSummary } from '@rrmq/contract';
import type { ComponentChildren } from 'preact';
import { formatCount, formatDuration, plural } from '../format.ts';

/** Shows the shares of a flow's steps that have completed and failed. */
export function FlowBar(flow: FlowSummary) {
  // The first step of a durable job's flow is the job itself, which its timeline does not list.
  const [completed = 0, failed = 0, cancelled = 0] = (
    ['completed', 'failed', 'cancelled'] as const
  ).map((state) => (flow[state] ?? 0) - (flow.durable && flow.state === state ? 1 : 0));
  const size = flow.size - (flow.durable ? 1 : 0);
  const isCancelled = flow.state === 'cancelled';
  return (
    <Bar total={size} completed={completed} failed={isCancelled ? 0 : failed}>
      {formatCount(completed)} of {flow.durable ? plural(size, 'step') : formatCount(size)}{' '}
      completed
      {failed > 0 && `, ${formatCount(failed)} ${isCancelled ? 'not completed' : 'failed'}`}
      {cancelled > 0 && `, ${formatCount(cancelled)} cancelled`}
    </Bar>
  );
}

interface Shares {
  readonly total: number;
  readonly completed: number;
  readonly failed: number;
}

/** Shows the children of a durable job, because one of its steps can stand for thousands. */
export function ChildBar({ total, completed, failed }: Shares) {
  return (
    <Bar total={total} completed={completed} failed={failed}>
      {formatCount(completed)} of {plural(total, 'child job')} completed
      {failed > 0 && `, ${formatCount(failed)} failed`}
    </Bar>
  );
}

function Bar({ total, completed, failed, children }: Shares & { children: ComponentChildren }) {
  return (
    <span class="flow-bar">
      <span class="track" aria-hidden="true">
        <i class="completed" style={{ width: `${(100 * completed) / total}%` }} />
        {failed > 0 && <i class="dead" style={{ width: `${(100 * failed) / total}%` }} />}
      </span>
      <span>{children}</span>
    </span>
  );
}

/** Formats how long a flow ran, or how long it has been running. */
export const formatRunTime = ({ createdAt, finishedAt }: FlowSummary): string =>
  formatDuration(
    (finishedAt === undefined ? Date.now() : Date.parse(finishedAt)) - Date.parse(createdAt),
  );
