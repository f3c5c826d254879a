import type { V1ReplyOf } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { call, freshnessOf } from '../api.ts';
import { attempt } from '../observations.ts';
import { changes } from '../polling.ts';
import type { Query } from '../route.ts';
import { useStore, useAsyncEffect } from '../store.ts';
import { type Listed, type Page, fetchPage } from './content.ts';

const PAGE_MESSAGES = 50;
const PREVIEW_BYTES = 160;

/** Converts the page's query to the API's filter parameters. */
export const filterOf = ({ state = 'all', search, in: where }: Query) => ({
  state,
  ...(search === undefined ? {} : { search, in: where ?? 'anywhere' }),
});

/** Finished jobs pile up, and the latest matter most. All others are listed in the order of publishing. */
export const orderOf = ({ state, order }: Query): string =>
  order ?? (state === 'completed' || state === 'dead' ? 'newest' : 'oldest');

export interface Found {
  readonly messages: readonly Listed[];
  /** The position after the last message scanned, or `null` at the end of the topic. */
  readonly cursor: string | null;
  readonly isSearching: boolean;
  /** The number of matches on all pages, if a search has several. */
  readonly total?: V1ReplyOf<'countMessages'> | undefined;
  readonly error?: unknown;
}

/**
 * Loads one page of matching messages. A node searches for at most half a second per request, so this hook sends
 * requests until the page is full or the topic ends.
 */
export function useSearch(
  topic: { readonly name: string; readonly isStale: boolean },
  query: Query,
  version: string,
): Found & { stop: () => void } {
  const view = JSON.stringify(query);
  const [found, setFound] = useState<Found & { view?: string }>({
    messages: [],
    cursor: null,
    isSearching: true,
  });
  const [stopper] = useState({ isStopped: false });
  useAsyncEffect(
    async (signal) => {
      stopper.isStopped = false;
      const messages: Listed[] = [];
      let cursor: string | null = query.after ?? null;
      try {
        for (let isSearching = true; isSearching;) {
          const range = { cursor: cursor ?? undefined, limit: PAGE_MESSAGES - messages.length };
          const freshness = freshnessOf(topic, query.state === 'leased' ? 'leader' : undefined);
          const options = { preview: PREVIEW_BYTES, order: orderOf(query), ...freshness };
          const page: Page = await fetchPage(
            topic.name,
            { ...filterOf(query), ...range, ...options },
            signal,
          );
          messages.push(...page.messages);
          cursor = page.nextCursor;
          isSearching = cursor !== null && messages.length < PAGE_MESSAGES && !stopper.isStopped;
          setFound({ messages, cursor, isSearching, view });
        }
        if (
          query.search === undefined ||
          stopper.isStopped ||
          (cursor ?? query.after) === undefined
        )
          return;
        const counting = { topic: topic.name, ...filterOf(query), ...freshnessOf(topic) };
        const { value: total } = await attempt(
          call<'countMessages'>('count', { query: counting, signal }),
        );
        if (!signal.aborted) setFound({ messages, cursor, isSearching: false, total, view });
      } catch (error) {
        if (!signal.aborted) setFound({ messages, cursor: null, isSearching: false, error, view });
      }
    },
    [view, version, topic.isStale, useStore(changes)],
  );
  const stop = () => void (stopper.isStopped = true);
  // Hide results from a previous search, so that the user cannot select or delete those messages by mistake.
  return found.view === view
    ? { ...found, stop }
    : { messages: [], cursor: null, isSearching: true, stop };
}
