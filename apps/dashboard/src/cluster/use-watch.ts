import type { ClusterSample } from '@rrmq/contract/internal';
import { useState } from 'preact/hooks';
import { ApiError, connection, findNode, noteMembers } from '../api.ts';
import { readEvents } from '../event-stream.ts';
import { isVisible, pause } from '../polling.ts';
import { Store, useStore, useAsyncEffect } from '../store.ts';
import { type RaftEvent, withEvents } from './raft-history.ts';

const RETRY_MS = 1000;

interface Watched {
  readonly sample?: ClusterSample;
  readonly events: readonly RaftEvent[];
}

/**
 * The cluster history received so far. The history is stored outside the component in order to survive navigation. Once
 * a node has died, its events cannot be fetched again.
 */
const watched = new Store<Watched>({ events: [] });

/**
 * Subscribes to the cluster's event stream. Hidden tabs disconnect, because browsers allow only six connections per
 * host across all tabs.
 */
export function useWatch(): Watched & { readonly error: unknown } {
  const [error, setError] = useState<unknown>(undefined);
  const visible = useStore(isVisible);
  useAsyncEffect(
    async (signal) => {
      if (!visible) return;
      while (!signal.aborted) {
        const retryDelay = pause(RETRY_MS, signal);
        try {
          await readEvents('cluster/watch', { signal }, ({ event, data }) => {
            if (event !== 'sample') return;
            addSample(JSON.parse(data) as ClusterSample);
            setError(undefined);
          });
        } catch (failure) {
          if (failure instanceof ApiError && failure.code !== 'unreachable') setError(failure);
        }
        if (!signal.aborted) await findNode();
        await retryDelay;
      }
    },
    [visible],
  );
  const { sample, events } = useStore(watched);
  const { isLost } = useStore(connection);
  return { events, error, ...(sample && { sample: isLost ? withoutReports(sample) : sample }) };
}

/** The last sample says nothing about nodes that can no longer be reached. */
const withoutReports = (sample: ClusterSample): ClusterSample => ({
  ...sample,
  members: sample.members.map(({ report: _report, ...member }) => ({
    ...member,
    isLeader: false,
    problem: 'the dashboard cannot reach this node',
  })),
});

function addSample(sample: ClusterSample): void {
  noteMembers(sample.members);
  watched.set({ sample, events: withEvents(watched.value.events, sample.events) });
}
