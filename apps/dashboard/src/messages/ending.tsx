// The outcome of a job that has left its topic.
import { type JobStatusBody, propertySource } from '@rrmq/contract/internal';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { messagePath } from '../api.ts';
import { Empty } from '../components/notices.tsx';
import { readEvents } from '../event-stream.ts';
import { attempt } from '../observations.ts';
import { useAsyncEffect } from '../store.ts';

export interface Ending extends Pick<JobStatusBody, 'state' | 'reason'> {
  /** The source text of the result, if the node still has it. */
  readonly resultText: string | undefined;
}

/**
 * Asks how a job ended, and returns `undefined` if the node does not know. Only the stream that watches a job reports
 * that, and it ends at once if the job is gone.
 */
export async function fetchEnding(
  topic: string,
  id: string,
  signal: AbortSignal,
): Promise<Ending | undefined> {
  let ending: Ending | undefined;
  const options = { query: { steps: false }, signal };
  await attempt(
    readEvents(`${messagePath(topic, id)}/watch`, options, ({ event, data }) => {
      if (event !== 'change') return;
      const status = JSON.parse(data) as JobStatusBody;
      const hasEnded = ['completed', 'dead', 'removed'].includes(status.state);
      if (hasEnded) ending = { ...status, resultText: propertySource(data, 'result') };
    }),
  );
  return ending;
}

interface Props {
  readonly topic: string;
  readonly id: string;
  /** The title to show while the outcome is unknown. */
  readonly title: string;
  readonly children: ComponentChildren;
}

/** Takes the place of a job that is no longer stored, and says how it ended if the node knows. */
export function EndedJob({ topic, id, title, children }: Props) {
  const [ending, setEnding] = useState<Ending | undefined>(undefined);
  useAsyncEffect(async (signal) => setEnding(await fetchEnding(topic, id, signal)), [topic, id]);
  if (ending === undefined) return <Empty title={title}>{children}</Empty>;
  const isCompleted = ending.state === 'completed';
  return (
    <Empty title={isCompleted ? 'This job has completed.' : 'This job did not complete.'}>
      <p>{isCompleted ? 'Its topic does not keep the job or its steps.' : ending.reason}</p>
    </Empty>
  );
}
