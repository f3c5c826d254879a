// Redrives the jobs that a dead-letter topic holds for other topics.
import { useState } from 'preact/hooks';
import type { DialogProps } from '../components/forms.tsx';
import { attempt } from '../observations.ts';
import type { Query } from '../route.ts';
import { FilterDialog } from '../search/filter-dialog.tsx';
import { Store, useAsyncEffect } from '../store.ts';
import { canRedriveFrom, findOrigin } from '../topics/dead-letter-topics.ts';
import { BulkDialog } from './bulk-dialog.tsx';
import type { Listed } from './content.ts';

/** The IDs of parked jobs, grouped by the topic that they failed in. */
export type ParkedJobs = ReadonlyMap<string, readonly string[]>;

/** What is selected in the open list of jobs. The actions in the page's heading are outside that list. */
export const listSelection = new Store<{ count: number; parked: ParkedJobs } | undefined>(
  undefined,
);

/** Returns the origins of the listed jobs to which the user can redrive them. */
export function useSources(holder: string, messages: readonly Listed[]): ReadonlySet<string> {
  const [sources, setSources] = useState<ReadonlySet<string>>(new Set());
  const origins = [...new Set(messages.flatMap((job) => findOrigin(job, holder) ?? []))].toSorted();
  useAsyncEffect(
    async (signal) => {
      const checks = origins.map((origin) => attempt(canRedriveFrom(holder, origin, signal)));
      const results = await Promise.all(checks);
      if (!signal.aborted) setSources(new Set(origins.filter((_, index) => results[index]?.value)));
    },
    [holder, JSON.stringify(origins)],
  );
  return sources;
}

export function groupParked(
  holder: string,
  messages: readonly Listed[],
  sources: ReadonlySet<string>,
): ParkedJobs {
  const groups = new Map<string, string[]>();
  for (const job of messages) {
    const source = findOrigin(job, holder);
    if (source !== undefined && sources.has(source))
      groups.set(source, [...(groups.get(source) ?? []), job.id]);
  }
  return groups;
}

export interface ParkedChoice {
  readonly holder: string;
  /** The selected jobs. Without them, the redrive covers all jobs that match `query`. */
  readonly selection?: ParkedJobs;
  readonly query?: Pick<Query, 'search' | 'in'>;
}

export function RedriveParkedDialog({ onClose, ...choice }: ParkedChoice & DialogProps) {
  // The redrive empties the list while this dialog is still open.
  const [{ holder, selection, query = {} }] = useState(choice);
  const [only] = selection?.size === 1 ? selection : [];
  if (only !== undefined) {
    const [topic, ids] = only;
    return (
      <BulkDialog
        topic={topic}
        action="redrive"
        chosen={{ ids, state: 'dead' }}
        onClose={onClose}
      />
    );
  }
  return (
    <FilterDialog
      action="redrive"
      query={query}
      parkedIn={holder}
      {...(selection && { selection })}
      onClose={onClose}
    />
  );
}
