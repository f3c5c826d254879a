import type { FlowSummary } from '@rrmq/contract';
import type { PeekedBody } from '@rrmq/contract/internal';
import { useMemo, useState } from 'preact/hooks';
import { read } from '../api.ts';
import { changes } from '../polling.ts';
import type { Query } from '../route.ts';
import { useAsyncEffect, useStore } from '../store.ts';

const BATCH_RESULTS = 50;
const PREVIEW_BYTES = 160;

export interface Result extends PeekedBody {
  /** The dead-letter topic that holds the job for `topic`. */
  readonly parkedIn?: string | undefined;
}

interface Results {
  /** The results by ID, because a job that changes its state during the search can be found twice. */
  readonly messages: Map<string, Result>;
  readonly flows: Map<string, FlowSummary>;
  /** Where the search continues, or `null` once it has finished. */
  cursor?: string | null | undefined;
  isSearching: boolean;
  isStale?: boolean;
  error?: unknown;
}

/** Shows a job that is parked in a dead-letter topic as a dead letter of the topic that it failed in. */
const toResult = (message: PeekedBody): Result =>
  message.parkedFrom === undefined
    ? message
    : { ...message, topic: message.parkedFrom, state: 'dead', parkedIn: message.topic };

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
          const { messages, flows, nextCursor, isStale } = await read<'searchCluster'>('search', {
            query: { ...filters, ...range, includeParked: true, preview: PREVIEW_BYTES },
            signal,
          });
          if (signal.aborted || !results.isSearching) return;
          for (const message of messages) results.messages.set(message.id, toResult(message));
          for (const flow of flows) results.flows.set(flow.id, flow);
          const isSearching = nextCursor !== null && count() < goal;
          update({ cursor: nextCursor, isStale, isSearching });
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
