import type { FlowSummary, PeekedBody } from '@rrmq/contract';
import { useMemo, useState } from 'preact/hooks';
import { read } from '../api.ts';
import { changes } from '../polling.ts';
import type { Query } from '../route.ts';
import { useAsyncEffect, useStore } from '../store.ts';

const BATCH_RESULTS = 50;
const PREVIEW_BYTES = 160;

interface Results {
  /** The results by ID, because a job that changes its state during the search can be found twice. */
  readonly messages: Map<string, PeekedBody>;
  readonly flows: Map<string, FlowSummary>;
  /** Where the search continues, or `null` once it has finished. */
  cursor?: string | null;
  isSearching: boolean;
  isStale?: boolean;
  error?: unknown;
}

/** Searches all topics and returns the results as they arrive. The search pauses after each batch of results. */
export function useResults(query: Query) {
  const { search, state, only, topic, since, until, reason, cause, key, attribute, waitsFor } =
    query;
  const texts = { search, reason, cause, key, attribute, waitsFor };
  const filters = { ...texts, state, only, topic, since, until };
  const results = useMemo(
    (): Results => ({ messages: new Map(), flows: new Map(), isSearching: true }),
    [JSON.stringify(filters), useStore(changes)],
  );
  const [, render] = useState({});
  const update = (change: Partial<Results>): void => {
    Object.assign(results, change);
    render({});
  };
  const count = () => results.messages.size + results.flows.size;
  useAsyncEffect(
    async (signal) => {
      const goal = count() + BATCH_RESULTS;
      try {
        while (results.isSearching) {
          const range = { cursor: results.cursor ?? undefined, limit: goal - count() };
          const {
            messages,
            flows,
            nextCursor: cursor,
            isStale,
          } = await read<'searchCluster'>('search', {
            query: { ...filters, ...range, preview: PREVIEW_BYTES },
            signal,
          });
          if (signal.aborted || !results.isSearching) return;
          for (const message of messages) results.messages.set(message.id, message);
          for (const flow of flows) results.flows.set(flow.id, flow);
          update({ cursor, isStale, isSearching: cursor !== null && count() < goal });
        }
      } catch (error) {
        if (!signal.aborted) update({ error, isSearching: false });
      }
    },
    [results, results.isSearching],
  );
  return {
    ...results,
    messages: [...results.messages.values()],
    flows: [...results.flows.values()],
    toggle: () => update({ isSearching: !results.isSearching, error: undefined }),
  };
}
