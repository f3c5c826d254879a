import type { QueueView } from '@rrmq/queue';
import type { PeekedMessage } from '@rrmq/queue/internal';
import type { Listing } from './contents.ts';
import type { Report } from './rules.ts';

/** Checks that the statistics of each topic equal its listing, and that they give a cause for every removed message. */
export function checkCounters(queue: QueueView, listing: Listing, report: Report): void {
  for (const topic of queue.topics()) {
    const stats = queue.stats(topic);
    if (stats === undefined) continue;
    const messages = [...listing.values()].filter((message) => message.topic === topic);
    const inStates = (...states: string[]) =>
      messages.filter(({ state }) => states.includes(state));
    const live = inStates('ready', 'leased', 'delayed', 'waiting');
    const [dead, completed] = [inStates('dead'), inStates('completed')];
    const { expired, overflow, purged } = stats.discarded;
    const removed =
      stats.acked + stats.redriven + expired + overflow + purged + (stats.deadRemoved ?? 0);
    const expected = {
      ready: inStates('ready').length,
      leased: inStates('leased').length,
      delayed: inStates('delayed').length,
      waiting: inStates('waiting').length,
      dead: dead.length,
      completed: completed.length,
      bytes: bytesOf(live),
      deadBytes: bytesOf(dead),
      completedBytes: bytesOf(completed),
      published: live.length + dead.length + removed,
    };
    for (const [name, value] of Object.entries(expected)) {
      const counted = stats[name as keyof typeof expected] ?? 0;
      if (counted !== value)
        report('counters', `In topic "${topic}", ${name} is ${counted}, but should be ${value}.`);
    }
  }
}

const bytesOf = (messages: readonly PeekedMessage[]): number =>
  messages.reduce(
    (sum, { message, completion }) => sum + message.body.length + (completion?.result?.length ?? 0),
    0,
  );
