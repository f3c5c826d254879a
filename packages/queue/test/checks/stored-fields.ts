/*
 * Version 28 stores fields that affect a result much later or never, such as the usage of a rate or the description of a
 * wait. The recorded hashes include them, so that a log need not provoke such a result to detect a changed rule.
 *
 * The values and their order define the hashes of the recordings. A later version must add its fields only if the
 * cluster has that version.
 */
import type { QueueMachine } from '../../src/queue-machine.ts';
import { SearchStore } from '../../src/state/jobs/search-store.ts';
import type { QueueState } from '../../src/state/queue-state.ts';
import type { Topic } from '../../src/state/topics/topic.ts';

/** One log creates thousands of schedules, and listing all of them after each entry would take a minute. */
const SCHEDULES_LISTED_MAX = 10;

/** Returns nested lists instead of objects, so that a later release can rename, reorder or add fields. */
export function listStoredFields(machine: QueueMachine): unknown[] {
  const state = machine.inspect();
  const topics = machine.topics().flatMap((name) => state.topics.get(name) ?? []);
  return [
    topics.map(listTopicFields),
    topics.map(({ name }) => {
      const { live, dead, completed, lingering, flows } = machine.stats(name)?.jobData ?? {};
      return [live, dead, completed, lingering, flows];
    }),
    listScheduleFields(machine),
    listSearchFields(state),
    Array.from(machine.flows.before(Infinity), ({ number }) => listFlowFields(state, number)),
  ];
}

function listTopicFields(topic: Topic): unknown[] {
  const { settings, paused, meters, ratePausedUntil, subscribers, counters } = topic;
  return [
    [settings.runsTasks, settings.maxFailuresSource, paused.holdsTimers, ratePausedUntil],
    [paused.publishing, paused.receiving, counters.discardedPurged],
    subscribers.map(({ managed }) => managed),
    meters?.map(({ at, debt, refilled, window }) => [
      [at, debt, refilled],
      window.map((slice) => [slice.at, slice.amount]),
    ]),
  ];
}

function listScheduleFields({ schedules }: QueueMachine): unknown[] {
  const fields: unknown[] = [];
  for (const { managed, overlap, paused, nextAt } of schedules.after('')) {
    fields.push([managed, overlap, paused, nextAt]);
    if (fields.length === SCHEDULES_LISTED_MAX) break;
  }
  return fields;
}

/** Lists where the search for deadlocks has paused, which depends on the cost of each of its reads. */
function listSearchFields(state: QueueState): unknown[] {
  const store = new SearchStore(state);
  const { number, nextNumber, taken, through, added, pauses, doublings } = store.pass ?? {};
  return [
    [number, nextNumber, taken, through, added, pauses, doublings],
    store.readPath().map((visit) => [
      [visit.flow, visit.isHolder, visit.position, visit.liveSteps],
      [visit.children, visit.liveChildren, visit.lastHolder],
    ]),
  ];
}

function listFlowFields({ flows }: QueueState, flow: number): unknown[] {
  const row = flows.find(flow);
  if (row?.job === undefined) return [];
  const { calledIn, cancelsChildren, leftOutChildren, awaitedRoom } = row;
  return [
    [calledIn, cancelsChildren, leftOutChildren, awaitedRoom?.since, awaitedRoom?.checkAt],
    [row.searchedIn, row.suspectIn, row.unsearchedFrom, row.revisions?.last],
    Array.from({ length: row.size }, (_, position) => {
      const id = { flow, position };
      const { ordered, unordered } = flows.step(id)?.digests ?? {};
      const digests = flows.childDigests(id)?.toString('base64');
      return [ordered, unordered, digests, flows.description(id), flows.result(id)?.[0]];
    }),
  ];
}
