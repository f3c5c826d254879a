// Lets a suspended job wait for room. See `docs/internals/queue-rules.md#waiting-for-room`.
import type { NeededRoom } from '../../src/state/jobs/child-rows.ts';
import { queueTask } from './flow-steps.ts';
import { hasCapacity, refusalOf } from './publishing.ts';
import type { ModelFlow, ReferenceState } from './state.ts';

export function startRoomWait(
  state: ReferenceState,
  flow: ModelFlow,
  needs: readonly NeededRoom[],
  since = state.at,
): void {
  const [step] = flow.steps;
  if (flow.job === undefined || step === undefined) return;
  const [, pauseMs = 0] = [1000, Math.floor((state.at - since) / 10), 30_000].toSorted(
    (a, b) => a - b,
  );
  flow.job.room = { needs, since, checkAt: state.at + pauseMs };
  queueTask(state, { at: state.at + pauseMs, kind: 'room', step });
}

const halve = (limit: number): number => (limit === Infinity ? 0 : limit / 2);

/** Returns whether a job's wait for room ends now, and plans the next check if it goes on. */
export function endsRoomWait(state: ReferenceState, flow: ModelFlow): boolean {
  const { room } = flow.job ?? {};
  if (room === undefined || state.at < room.checkAt) return false;
  const isOver = room.needs.some((need) => {
    const topic = state.topics.find(({ name }) => name === need.topic);
    if (topic === undefined) return true;
    const { maxMessages = Infinity, maxBytes = Infinity } = topic.settings.limits;
    const { maxMessageBytes = Infinity } = topic.settings.limits;
    const body = Buffer.alloc(Math.min(need.bytes, maxBytes, maxMessageBytes));
    if (refusalOf(topic, [{ contentType: '', body }], undefined) !== undefined) return false;
    const half = { count: halve(maxMessages), bytes: halve(maxBytes) };
    const isHalfEmpty = hasCapacity(topic, half);
    return isHalfEmpty || state.at >= room.since + 5000;
  });
  if (isOver) return true;
  startRoomWait(state, flow, room.needs, room.since);
  if (!hasLiveChild(flow)) freeStalledTopics(state, flow, room.needs);
  return false;
}

const hasLiveChild = ({ steps }: ModelFlow): boolean =>
  steps.some(
    ({ status, durable, call }) =>
      status === 'live' && (durable?.kind === 'call' || (call !== undefined && !call.needsHandler)),
  );

function freeStalledTopics(
  state: ReferenceState,
  { claims = [] }: ModelFlow,
  needs: readonly NeededRoom[],
): void {
  const stalled = state.topics.filter((topic) => {
    const states = new Set(topic.held.map(({ status }) => status.state));
    const isAwaited = needs.some((need) => need.topic === topic.name) && !topic.paused.publishing;
    const mayMove = states.has('leased') || states.has('delayed') || topic.keyUses.size > 0;
    return isAwaited && states.has('ready') && !mayMove && topic.unblocked().length === 0;
  });
  for (const topic of stalled)
    for (const claim of claims) if (claim.topic === topic) topic.heldKeys.giveWay(claim);
}
