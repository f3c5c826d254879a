// Finds the failed children of a `calls` step, which can be a few among 100,000.
import type { V1ReplyOf } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { messagePath, read } from '../api.ts';
import { Problem } from '../components/notices.tsx';
import { formatCount } from '../format.ts';
import { firstLineOf } from '../messages/reason.tsx';
import { messageHref } from '../route.ts';
import { may } from '../session.ts';
import { useAsyncEffect } from '../store.ts';
import type { Job } from './job-steps.ts';

const BATCH_CHILDREN = 20;

interface Found {
  readonly children: V1ReplyOf<'listChildren'>['children'];
  /** Where the search continues, or `null` after the last child. */
  readonly cursor?: string | null;
  readonly error?: unknown;
}

interface Props {
  readonly job: Job;
  readonly step: string;
  readonly failed: number;
}

/** The search reads every child, so it starts only on request. */
export function FailedChildren({ job, step, failed }: Props) {
  const [wanted, setWanted] = useState(0);
  const [found, setFound] = useState<Found>({ children: [] });
  const goal = Math.min(wanted, failed);
  useAsyncEffect(
    async (signal) => {
      const path = `${messagePath(job.topic, job.id)}/children`;
      // A redrive changes which children have failed, so every search starts at the first one.
      let next: Found = { children: [] };
      try {
        while (next.cursor !== null && next.children.length < goal) {
          const query = { step, failed: 'true', cursor: next.cursor };
          const page = await read<'listChildren'>(path, { query, signal });
          next = { children: [...next.children, ...page.children], cursor: page.nextCursor };
          setFound(next);
        }
      } catch (error) {
        if (!signal.aborted) setFound({ ...next, error });
      }
    },
    [wanted, goal],
  );
  const { children, cursor, error } = found;
  const isSearching = children.length < goal && cursor !== null && error === undefined;
  return (
    <>
      {children.slice(0, goal).map(({ index, topic, id, state, reason }) => (
        <p key={index}>
          {state !== 'removed' && may('read', topic) ? (
            <a href={messageHref(topic, id)}>Child {formatCount(index)}</a>
          ) : (
            `Child ${formatCount(index)}`
          )}{' '}
          <span class={`pill ${state}`}>{state}</span> <bdi>{firstLineOf(reason ?? '')}</bdi>
        </p>
      ))}
      <Problem error={error} />
      {isSearching && <p role="status">Searching…</p>}
      {!isSearching && (wanted < failed || error !== undefined) && (
        <div class="actions">
          <button onClick={() => setWanted(wanted + BATCH_CHILDREN)}>
            Show {wanted > 0 && 'more '}failed children
          </button>
        </div>
      )}
    </>
  );
}
