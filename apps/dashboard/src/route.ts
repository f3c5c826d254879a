// Hash-based routing. Every view has a shareable URL, and the server does not need to know the routes.
import { Store } from './store.ts';

export type Query = Readonly<
  Partial<
    Record<
      | 'search'
      | 'in'
      | 'state'
      | 'sort'
      | 'reverse'
      | 'order'
      | 'after'
      | 'topic'
      | 'step'
      | 'filter'
      | 'jobs'
      | 'only'
      | 'since'
      | 'until'
      | 'reason'
      | 'cause'
      | 'key'
      | 'attribute'
      | 'waitsFor',
      string | undefined
    >
  >
>;

const PAGES = ['overview', 'topics', 'flows', 'workers', 'schedules', 'cluster', 'search'] as const;

export interface Route {
  readonly page: (typeof PAGES)[number];
  readonly topic: string | undefined;
  /** The message ID or the flow ID. */
  readonly id: string | undefined;
  readonly schedule: string | undefined;
  readonly query: Query;
}

function parseRoute(): Route {
  const [path = '', ...query] = location.hash.slice(2).split('?');
  const [page, name, , id] = path.split('/').map(decode);
  return {
    page: PAGES.find((each) => each === page) ?? 'overview',
    topic: page === 'topics' && name !== '' ? name : undefined,
    schedule: page === 'schedules' && name !== '' ? name : undefined,
    id: (page === 'flows' ? name : id) || undefined,
    query: Object.fromEntries(new URLSearchParams(query.join('?'))),
  };
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export const route = new Store(parseRoute());
addEventListener('hashchange', () => route.set(parseRoute()));

function withQuery(path: string, query: Query): string {
  const given = Object.entries(query).filter((pair): pair is [string, string] => Boolean(pair[1]));
  return given.length === 0 ? path : `${path}?${new URLSearchParams(given).toString()}`;
}

export const topicsHref = (query: Query = {}): string => withQuery('#/topics', query);

export const topicHref = (topic: string, query: Query = {}): string =>
  withQuery(`#/topics/${encodeURIComponent(topic)}`, query);

export const messageHref = (topic: string, id: string): string =>
  `${topicHref(topic)}/messages/${encodeURIComponent(id)}`;

export const flowsHref = (query: Query = {}): string => withQuery('#/flows', query);

export const flowHref = (id: string, step?: string): string =>
  withQuery(`#/flows/${encodeURIComponent(id)}`, { step });

export const workersHref = (query: Query = {}): string => withQuery('#/workers', query);

export const searchHref = (query: Query): string => withQuery('#/search', query);

export const CLUSTER_HREF = '#/cluster';

export const schedulesHref = (query: Query = {}): string => withQuery('#/schedules', query);

export const scheduleHref = (name: string): string => `#/schedules/${encodeURIComponent(name)}`;

export function go(href: string): void {
  location.hash = href;
}

/** Returns a `go` for the end of a request. It does nothing if the user has navigated in the meantime. */
export function prepareGo(): (href: string) => void {
  const from = location.hash;
  return (href) => {
    if (location.hash === from) go(href);
  };
}
