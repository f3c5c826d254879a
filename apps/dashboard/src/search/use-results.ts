import type { FlowSummary } from '@rrmq/contract';
import type { PeekedBody } from '@rrmq/contract/internal';
import { useMemo, useState } from 'preact/hooks';
import { hasCode, read, topicPath } from '../api.ts';
import { changes } from '../polling.ts';
import type { Query } from '../route.ts';
import { may } from '../session.ts';
import { useAsyncEffect, useStore } from '../store.ts';
import { fetchDeadLetterTopics } from '../topics/dead-letter-topics.ts';

const BATCH_RESULTS = 50;
const PREVIEW_BYTES = 160;

interface Results {
  /** The results by ID, because a job that changes its state during the search can be found twice. */
  readonly messages: Map<string, PeekedBody>;
  readonly flows: Map<string, FlowSummary>;
  /** Where the search continues, or `null` once it has finished. */
  cursor?: string | null | undefined;
  /** The dead-letter topics that are left, once the search itself has finished. The first has the cursor. */
  holders?: readonly string[] | undefined;
  isSearching: boolean;
  isStale?: boolean;
  error?: unknown;
}

/**
 * Returns the topics in which `deadLetterTo` may hold some of a topic's dead letters. A redrive
 * includes those jobs, but a node searches them only for a filter with a cause.
 */
async function fetchHolders({ topic, state, cause, only }: Query, signal: AbortSignal) {
  if (topic === undefined || state !== 'dead' || cause !== undefined || only === 'flows') return [];
  const found = await read<'getTopic'>(topicPath(topic), { signal });
  return (await fetchDeadLetterTopics(found, signal)).filter((name) => may('read', name));
}

const wasMovedFrom = ({ origin }: PeekedBody, topic: string | undefined): boolean =>
  origin?.topic === topic && origin?.copy !== true;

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
          const holder = results.holders?.[0];
          const place = holder === undefined ? {} : { topic: holder, state: 'ready', only: 'jobs' };
          const { messages, flows, nextCursor, isStale } = await read<'searchCluster'>('search', {
            query: { ...filters, ...place, ...range, preview: PREVIEW_BYTES },
            signal,
          }).catch((error: unknown) => {
            // A setting can name a dead-letter topic that has been deleted.
            if (holder === undefined || !hasCode(error, 'unknown-topic')) throw error;
            return { messages: [], flows: [], nextCursor: null, isStale: false };
          });
          let { holders } = results;
          if (nextCursor === null)
            holders = holders?.slice(1) ?? (await fetchHolders(query, signal));
          if (signal.aborted || !results.isSearching) return;
          for (const message of messages)
            if (holder === undefined || wasMovedFrom(message, topic))
              results.messages.set(message.id, message);
          for (const flow of flows) results.flows.set(flow.id, flow);
          const cursor = nextCursor ?? (holders?.length === 0 ? null : undefined);
          update({ cursor, holders, isStale, isSearching: cursor !== null && count() < goal });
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
