import { createHash } from 'node:crypto';
import type { V1ReplyOf } from '@rrmq/contract';
import type { PeekedMessage, TopicView } from '@rrmq/queue';
import type { Call } from '../../call.ts';
import { timeText } from '../../json/message-text.ts';
import { type Reply, jsonReply } from '../../reply.ts';
import type { Handlers, Input } from '../../v1-api.ts';
import { type Filter, checkFilter, createFilter, passes } from './filters.ts';
import {
  asParked,
  findReadableHolders,
  fingerprintHolder,
  parkedFilter,
  parkedFrom,
} from './parked-jobs.ts';
import { ReasonGroup, findCause } from './reason-groups.ts';
import { type Scan, checkScannedTopic, serveScan, stillExists, topicsFrom } from './scanning.ts';
import { SCAN_BATCH } from './selection.ts';

/** Limits of one scan. There is no index of reasons, so every dead letter is read. */
const SCAN_MESSAGES_MAX = 200_000;
const SCAN_MS_MAX = 2000;

/** Maximum number of groups in memory, and in the response. */
const GROUPS_MAX = 5000;
const CAUSES_MAX = 100;

/** Number of cached responses. Polling scans nothing while the dead letters stay the same. */
const CACHED_MAX = 64;

/** Creates the handler that lists root causes for one node. */
export function rootCauseLister(): Handlers['listRootCauses'] {
  const cache = new Map<string, Reply>();
  function* list(call: Call, { query, waitMs }: Input<'listRootCauses'>): Scan<Reply> {
    const endsMs = performance.now() + Math.min(SCAN_MS_MAX, waitMs / 2);
    const denied = checkScannedTopic(call, query.ofTopic);
    if (denied !== undefined) return denied;
    const { places, fingerprint } = yield* findFailedTopics(call, query);
    const cached = cache.get(fingerprint);
    if (cached !== undefined) return cached;
    const reply = jsonReply(
      200,
      yield* new CauseScan(call).run(places, createFilter(query, call.node.queue), endsMs),
    );
    if (cache.size === CACHED_MAX) cache.clear();
    if (performance.now() < endsMs) cache.set(fingerprint, reply);
    return reply;
  }
  return (call, input) =>
    checkFilter(input.query) ?? serveScan(call, input, () => list(call, input));
}

/** The dead letters of a topic or, with `sources`, the jobs of those topics that are parked in it. */
interface Place {
  readonly topic: TopicView;
  readonly sources?: Set<string>;
}

/** Returns the places to scan, and a fingerprint of the request and of the state that its response depends on. */
function* findFailedTopics(
  call: Call,
  query: Input<'listRootCauses'>['query'],
): Scan<{ places: Place[]; fingerprint: string }> {
  const {
    node: { queue },
    grant,
  } = call;
  const places: Place[] = [];
  const holders = new Map<number, Required<Place>>();
  const { failed, cancelled } = queue.flows.counts;
  const hash = createHash('sha256').update(
    JSON.stringify([{ ...query, minIndex: 0 }, grant.scopes, queue.aheadMs, failed, cancelled]),
  );
  for (const topic of topicsFrom(queue, 1)) {
    const { name, number, createdAt } = topic;
    const { dead = 0, deadLettered } = queue.stats(name) ?? {};
    if (dead > 0) hash.update(`${number} ${createdAt} ${deadLettered} ${dead},`);
    if (dead > 0 && name === (query.ofTopic ?? name) && grant.may('receive', name))
      places.push({ topic });
    for (const holder of findReadableHolders(call, topic)) {
      if (![name, holder.name].includes(query.ofTopic ?? name)) continue;
      const place = holders.get(holder.number) ?? { topic: holder, sources: new Set<string>() };
      holders.set(holder.number, place);
      place.sources.add(name);
      hash.update(`${number} ${fingerprintHolder(queue, holder)},`);
    }
    yield;
  }
  return { places: [...places, ...holders.values()], fingerprint: hash.digest('base64') };
}

interface Cause {
  readonly topic: string;
  readonly group: ReasonGroup;
  /** The steps that have been visited, so that a job that waits for several of the dead letters counts once. */
  readonly seen: Set<string>;
  blocked: number;
}

class CauseScan {
  readonly #call: Call;
  readonly #causes = new Map<string, Cause>();
  #consequences = 0;
  #scanned = 0;

  constructor(call: Call) {
    this.#call = call;
  }

  /** Reads one batch from each topic in turn, so that a large dead-letter queue cannot hide the others. */
  *run(
    places: readonly Place[],
    filter: Filter,
    endsMs: number,
  ): Scan<V1ReplyOf<'listRootCauses'>> {
    const { queue } = this.#call.node;
    const batches = places.map((place) => ({ ...place, after: 0 }));
    for (const { topic, sources, after } of batches) {
      if (this.#scanned >= SCAN_MESSAGES_MAX) return this.#describe(false);
      const range = {
        state: sources ? 'ready' : 'dead',
        after,
        ...SCAN_BATCH,
        ...filter.bounds,
      } as const;
      const page = stillExists(queue, topic) ? queue.peek(topic.name, range) : undefined;
      const wanted = sources ? parkedFilter(filter, (name) => sources.has(name)) : filter;
      for (const letter of page?.messages ?? []) {
        if (passes(wanted, letter, topic.number))
          this.#count(topic, sources ? asParked(letter) : letter);
        yield;
      }
      this.#scanned += page?.messages.length ?? 0;
      if (page?.next !== undefined)
        batches.push({ topic, ...(sources && { sources }), after: page.next });
      if (performance.now() >= endsMs) return this.#describe(false);
      yield;
    }
    return this.#describe(true);
  }

  #count(holder: TopicView, letter: PeekedMessage): void {
    const { grant, node } = this.#call;
    const { obstacles } = node.queue;
    if (obstacles.isConsequence(letter)) {
      this.#consequences += 1;
      return;
    }
    const topic = parkedFrom(letter, holder.number) ?? holder.name;
    const found = findCause(letter, node.queue);
    const id = `${topic}\n${found.pattern}`;
    if (this.#causes.size === GROUPS_MAX && !this.#causes.has(id)) return;
    const cause = this.#causes.get(id) ?? {
      topic,
      group: new ReasonGroup(),
      seen: new Set<string>(),
      blocked: 0,
    };
    this.#causes.set(id, cause);
    cause.group.add(letter, holder, found);
    cause.blocked += obstacles
      .blockedBy(letter, cause.seen)
      .filter((each) => grant.may('receive', each)).length;
  }

  #describe(isScanned: boolean): V1ReplyOf<'listRootCauses'> {
    const { queue } = this.#call.node;
    const affected = ({ group, blocked }: Cause): number => group.count + blocked;
    const causes = [...this.#causes.values()]
      .toSorted((a, b) => affected(b) - affected(a) || b.group.lastAt - a.group.lastAt)
      .slice(0, CAUSES_MAX)
      .map(({ topic, group, blocked }) => ({
        topic,
        ...group.describe(queue),
        firstAt: timeText(group.firstAt, queue),
        blocked,
      }));
    const complete = isScanned && this.#causes.size <= CAUSES_MAX;
    return { causes, consequences: this.#consequences, scanned: this.#scanned, complete };
  }
}
