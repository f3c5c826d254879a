// Finds the topics whose failed jobs are parked in a dead-letter topic. No statistic counts these jobs, so they are read.
import { setImmediate } from 'node:timers/promises';
import type { QueueView, TopicView } from '@rrmq/queue';
import { findDeadLetterTopics, parkedFrom } from '../../selecting/parked-jobs.ts';
import { stillExists, topicsFrom } from '../../selecting/scanning.ts';
import { SCAN_BATCH } from '../../selecting/selection.ts';

/** Bounds the scan of one dead-letter topic, as in the list of a topic's dead-letter reasons. */
const SCAN_MESSAGES_MAX = 10_000;

/** Number of topics whose settings are examined per event loop iteration. */
const BATCH_TOPICS = 2000;

export interface ParkedTopics {
  /** For each topic with parked jobs, the dead-letter topics that hold them. */
  readonly holdersOf: Map<string, string[]>;
  readonly holders: Set<string>;
}

export async function findParkedTopics(queue: QueueView): Promise<ParkedTopics> {
  const found: ParkedTopics = { holdersOf: new Map(), holders: new Set() };
  for (const { holder, sources } of await listHolders(queue)) {
    for (const source of await findPresentSources(queue, holder, sources)) {
      found.holdersOf.set(source, [...(found.holdersOf.get(source) ?? []), holder.name]);
      found.holders.add(holder.name);
    }
  }
  return found;
}

/** Returns each dead-letter topic with the topics that use it. */
async function listHolders(queue: QueueView) {
  const holders = new Map<number, { holder: TopicView; sources: string[] }>();
  let count = 0;
  for (const topic of topicsFrom(queue, 1)) {
    for (const holder of findDeadLetterTopics(queue, topic)) {
      const entry = holders.get(holder.number) ?? { holder, sources: [] };
      entry.sources.push(topic.name);
      holders.set(holder.number, entry);
    }
    count += 1;
    if (count % BATCH_TOPICS === 0) await setImmediate();
  }
  return holders.values();
}

/** Returns the sources that have a job in `holder`. If the scan ends early, it returns all, so that none is hidden. */
async function findPresentSources(
  queue: QueueView,
  holder: TopicView,
  sources: readonly string[],
): Promise<readonly string[]> {
  const missing = new Set(sources);
  let after = 0;
  for (let scanned = 0; missing.size > 0 && scanned < SCAN_MESSAGES_MAX;) {
    const range = { state: 'ready', order: 'newest', after, ...SCAN_BATCH } as const;
    const page = stillExists(queue, holder) ? queue.peek(holder.name, range) : undefined;
    for (const peeked of page?.messages ?? [])
      missing.delete(parkedFrom(peeked, holder.number) ?? '');
    await setImmediate();
    if (page?.next === undefined) return sources.filter((name) => !missing.has(name));
    after = page.next;
    scanned += page.messages.length;
  }
  return sources;
}
