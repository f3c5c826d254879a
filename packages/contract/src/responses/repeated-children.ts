// Describes the children that a redrive with `fromStep` repeats, for the CLI and the dashboard.
import type { BulkStep } from '../calls/bulk.ts';

export type ForgottenStep = NonNullable<BulkStep['forgottenSteps']>[number]['steps'][number];

/** Counts the children of forgotten steps in words, and names the alternative. Returns nothing if there are none. */
export function describeRepeatedChildren(
  steps: readonly ForgottenStep[],
  alternative: string,
): string | undefined {
  const sum = (name: 'total' | 'completed' | 'failed'): number =>
    steps.reduce((count, { children }) => count + (children?.[name] ?? 0), 0);
  const [total, completed] = [sum('total'), sum('completed')];
  if (total === 0) return undefined;
  const jobs = `${total.toLocaleString('en-US')} child job${total === 1 ? '' : 's'}`;
  const done = `${completed.toLocaleString('en-US')} that ${completed === 1 ? 'has' : 'have'} already completed`;
  const text = `This repeats ${jobs}${completed === 0 ? '' : `, including ${done}`}.`;
  const hasAlternative = sum('failed') > 0 && !steps.some(({ hasLostChild }) => hasLostChild);
  return completed > 0 && hasAlternative ? `${text} ${alternative}` : text;
}
