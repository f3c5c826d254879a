/** Reads the output of a job in the forms that scenarios expect. */
import type { OutputEvent, SupersededOutput, Topic } from '@rrmq/client';
import { PATIENCE_MS } from '../until.ts';

interface Job {
  readonly topic: Pick<Topic, 'output'>;
  readonly id: string;
}

export type OutputEntry = OutputEvent | SupersededOutput | 'truncated';

/** Returns the values and notices that the job has now. */
export async function readOutput({ topic, id }: Job): Promise<OutputEntry[]> {
  const entries: OutputEntry[] = [];
  const values = topic.output(id, {
    follow: false,
    timeoutMs: PATIENCE_MS,
    onSuperseded: (notice) => entries.push(notice),
    onTruncated: () => entries.push('truncated'),
  });
  for await (const event of values) entries.push(event);
  return entries;
}

export async function waitForValue({ topic, id }: Job, wanted: string): Promise<void> {
  const options = { timeoutMs: PATIENCE_MS, onSuperseded: () => undefined };
  for await (const { value } of topic.output(id, options)) if (value === wanted) return;
  throw new Error('The job ended without emitting this value.');
}

export function describeEntry(entry: OutputEntry): string {
  if (entry === 'truncated') return entry;
  return `${entry.step ?? ''}#${entry.attempt} ${'value' in entry ? String(entry.value) : 'superseded'}`;
}

/** Returns the values that are not superseded. */
export function listCurrent(entries: readonly OutputEntry[]): unknown[] {
  const superseded = new Set(
    entries.flatMap((each) => (each === 'truncated' || 'value' in each ? [] : each.section)),
  );
  return entries.flatMap((each) => {
    if (each === 'truncated') return [each];
    return 'value' in each && !superseded.has(each.section) ? [each.value] : [];
  });
}
