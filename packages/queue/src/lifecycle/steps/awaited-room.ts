/*
 * Wakes a suspended job when a topic that has refused its children has room. A topic gains room in many
 * ways, so a task checks it periodically, and topics without such jobs pay nothing.
 */
import {
  ROOM_CHECK_MS_MAX,
  ROOM_CHECK_MS_MIN,
  ROOM_CHECK_WAIT_DIVISOR,
  ROOM_PATIENCE_MS,
} from '../../limits.ts';
import type { AwaitedRoom, NeededRoom } from '../../state/jobs/child-rows.ts';
import type { FlowRow } from '../../state/jobs/flow-rows.ts';
import { listWaits } from '../../state/jobs/open-steps.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { Topic } from '../../state/topics/topic.ts';
import { capacityLeftAfter, fitsWithin, refusalOf } from '../capacity.ts';
import { endDefaultHold } from './held-keys.ts';

/** Queues the next check of a wait that began at `since`. The caller must store the result in the flow. */
export function planRoomCheck(
  { flows, at }: QueueState,
  flow: number,
  { needs, since }: Omit<AwaitedRoom, 'checkAt'>,
): AwaitedRoom {
  const pauseMs = Math.floor((at - since) / ROOM_CHECK_WAIT_DIVISOR);
  const checkAt = at + Math.min(Math.max(pauseMs, ROOM_CHECK_MS_MIN), ROOM_CHECK_MS_MAX);
  flows.queue(checkAt, { kind: 'room', flow, next: 0 });
  return { needs, since, checkAt };
}

/** Runs a `room` task, and returns whether the job must wake. The task of an earlier wait does nothing. */
export function checkRoom(state: QueueState, flow: number): boolean {
  const row = state.flows.find(flow);
  if (row?.awaitedRoom === undefined || row.awaitedRoom.checkAt > state.at) return false;
  const { needs, since } = row.awaitedRoom;
  if (needs.some((need) => hasRoom(state, need, state.at - since))) return true;
  const awaitedRoom = planRoomCheck(state, flow, row.awaitedRoom);
  state.flows.update(flow, row, { ...row, awaitedRoom });
  freeKeysForRoom(state, flow, row);
  return false;
}

/** Returns whether a topic's ready jobs all wait for their keys, while no lease, delay or rate is about to end. */
const isStalled = ({ ready, leases, delayed, jobs, keyRates, paused }: Topic): boolean =>
  !paused.publishing &&
  leases.size === 0 &&
  delayed.count === (jobs?.waiting ?? 0) &&
  keyRates.count === 0 &&
  ready.count > 0 &&
  ready.count === ready.keys.counts.blockedCount;

/**
 * Ends the default holds of a job and its ancestors in the awaited topics that have stalled, because
 * the jobs behind those holds may be the only ones that can make room.
 */
function freeKeysForRoom(state: QueueState, flow: number, row: FlowRow): void {
  const stalled = (row.awaitedRoom?.needs ?? [])
    .flatMap(({ topic }) => state.topics.get(topic) ?? [])
    .filter(isStalled)
    .map(({ number }) => number);
  const claims = row.claims?.filter(({ topicNumber }) => stalled.includes(topicNumber)) ?? [];
  if (claims.length === 0) return;
  const { children, calls } = listWaits(state.flows, flow, row);
  if (children.length + calls.length > 0) return;
  for (const claim of claims) endDefaultHold(state, claim);
}

function hasRoom({ topics }: QueueState, need: NeededRoom, waitedMs: number): boolean {
  const topic = topics.get(need.topic);
  // The next run gets the error.
  if (topic === undefined) return true;
  const { maxBytes = Infinity, maxMessageBytes = Infinity } = topic.settings.limits;
  const bytes = Math.min(need.bytes, maxBytes, maxMessageBytes);
  if (refusalOf(topic, { count: 1, bytes, largest: bytes }) !== undefined) return false;
  // Each wakeup runs the handler again, so a job first waits for room for many children.
  const limits = capacityLeftAfter(topic, { count: 0, bytes: 0, largest: 0 });
  const isHalfEmpty = fitsWithin(topic, { messages: limits.messages / 2, bytes: limits.bytes / 2 });
  return isHalfEmpty || waitedMs >= ROOM_PATIENCE_MS;
}
