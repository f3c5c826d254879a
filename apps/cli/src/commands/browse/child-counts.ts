import type { StoredMessage } from '@rrmq/client';
import { formatInteger } from '../../units.ts';

/** Describes the progress of a job's or a step's children, such as `1,200 of 2,400 completed, 3 failed`. */
export function describeChildren({
  children,
}: {
  readonly children?: StoredMessage['children'] & { readonly redrivenLater?: true };
}): string | undefined {
  if (children === undefined) return undefined;
  const { total, completed, failed, leftOut = 0 } = children;
  const failures = failed === 0 ? '' : `, ${formatInteger(failed)} failed`;
  const omissions = leftOut === 0 ? '' : `, ${formatInteger(leftOut)} left out`;
  const late = children.redrivenLater ? ' (some were redriven too late for this job)' : '';
  return `${formatInteger(completed)} of ${formatInteger(total)} completed${failures}${omissions}${late}`;
}
