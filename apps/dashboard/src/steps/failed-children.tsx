// Finds the failed children of a `calls` step, which can be a few among 100,000.
import { useState } from 'preact/hooks';
import { Problem } from '../components/notices.tsx';
import { formatCount } from '../format.ts';
import { firstLineOf } from '../messages/reason.tsx';
import { changes } from '../polling.ts';
import { messageHref } from '../route.ts';
import { may } from '../session.ts';
import { useAsyncEffect, useStore } from '../store.ts';
import { type ChildPage, type Job, type JobStep, readFailedChildren } from './job-steps.ts';

const BATCH_CHILDREN = 20;

interface Found {
  readonly children: ChildPage['children'];
  /** Whether the search has read the last child. */
  readonly isComplete?: boolean;
  readonly error?: unknown;
}

interface Props {
  readonly job: Job;
  readonly step: string;
  readonly counts: NonNullable<JobStep['children']>;
}

/** The search reads every child, so it starts only on request. */
export function FailedChildren({ job, step, counts }: Props) {
  const [wanted, setWanted] = useState(0);
  const [found, setFound] = useState<Found>({ children: [] });
  // The list also has the children that were redriven too late, which `failed` no longer counts.
  const total = counts.redrivenLater ? Infinity : counts.failed;
  const goal = Math.min(wanted, total);
  useAsyncEffect(
    async (signal) => {
      if (goal === 0) return;
      // A redrive changes which children have failed, so every search starts at the first one.
      let next: Found = { children: [] };
      try {
        for await (const page of readFailedChildren(job, step, signal)) {
          const children = [...next.children, ...page.children];
          next = { children, isComplete: page.nextCursor === null };
          setFound(next);
          if (children.length >= goal) break;
        }
      } catch (error) {
        if (!signal.aborted) setFound({ ...next, error });
      }
    },
    [wanted, goal, useStore(changes), counts.failed, counts.redrivenLater && counts.completed],
  );
  const { children, isComplete = false, error } = found;
  const isSearching = children.length < goal && !isComplete && error === undefined;
  const hasMore = wanted < (isComplete ? children.length : total) || wanted === 0;
  return (
    <>
      {children.slice(0, goal).map(({ index, topic, id, state, currentState = state, reason }) => (
        <p key={index}>
          {currentState !== 'removed' && may('read', topic) ? (
            <a href={messageHref(topic, id)}>Child {formatCount(index)}</a>
          ) : (
            `Child ${formatCount(index)}`
          )}{' '}
          <span class={`pill ${currentState}`}>{currentState}</span>{' '}
          {currentState !== state && 'The job received its earlier failure: '}
          <bdi>{firstLineOf(reason ?? '')}</bdi>
        </p>
      ))}
      <Problem error={error} />
      {isSearching && <p role="status">Searching…</p>}
      {!isSearching && (hasMore || error !== undefined) && (
        <div class="actions">
          <button onClick={() => setWanted(wanted + BATCH_CHILDREN)}>
            Show {wanted > 0 && 'more '}failed children
          </button>
        </div>
      )}
    </>
  );
}
