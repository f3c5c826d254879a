import { SUBSCRIPTIONS_MAX } from '@rrmq/contract';
import type { Identity } from './resources.ts';

type Links = Map<string, string[]>;

/** Applies the cluster's rules for new subscriptions, which have no dry run. */
export class SubscriptionGraph {
  readonly #subscribers: Links = new Map();
  readonly #sources: Links = new Map();

  /** Adds a subscription, or returns the reason why the cluster would reject it. */
  add({ name, source = '' }: Identity): string | undefined {
    const [below, above] = [reach(this.#subscribers, name), reach(this.#sources, source)];
    if (below.has(source))
      return `would create a cycle, because jobs of ${JSON.stringify(name)} already reach ${JSON.stringify(source)}`;
    const exceeds = (links: Links, from: Set<string>, added: Set<string>): boolean =>
      [...from].some(
        (each) => new Set([...reach(links, each), ...added]).size - 1 > SUBSCRIPTIONS_MAX,
      );
    if (exceeds(this.#subscribers, above, below) || exceeds(this.#sources, below, above))
      return `would give a topic more than ${SUBSCRIPTIONS_MAX} direct and indirect subscribers or sources`;
    this.#subscribers.set(source, [...(this.#subscribers.get(source) ?? []), name]);
    this.#sources.set(name, [...(this.#sources.get(name) ?? []), source]);
    return undefined;
  }
}

/** Returns `start` and every topic that links lead to from there. */
function reach(links: Links, start: string): Set<string> {
  const found = new Set([start]);
  for (const topic of found) for (const next of links.get(topic) ?? []) found.add(next);
  return found;
}
