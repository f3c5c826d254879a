// Consistency rules for a `calls` step and its children. Each check reads a bounded number of rows.
import { toChildIndex } from '../message/child-positions.ts';
import { RunningHash } from '../results/state-hash.ts';
import { type CallRow, type DeadLinks, countLiveChildren } from '../state/jobs/child-rows.ts';
import { toCallId, toChildId } from '../state/jobs/children.ts';
import type { StepRow } from '../state/jobs/flow-rows.ts';
import type { Flows, StepId } from '../state/jobs/flows.ts';

/** The counters of a step that its children must add up to. */
const COUNTERS = ['published', 'completed', 'dead', 'removed', 'awaitingKey'] as const;
type Counters = Pick<CallRow, (typeof COUNTERS)[number]>;

/** A weight times `CHILDREN_MAX`, for all counters together, stays an exact number. */
const WEIGHT_END = 2 ** 24;

/** Returns a checksum of counters that is linear, so that those of a step's children add up to that of the step. */
export function weighCounters({ flow, position }: StepId, counters: Counters): number {
  let sum = 0;
  for (const [at, name] of COUNTERS.entries()) {
    if (counters[name] === 0) continue;
    const hash = new RunningHash(1);
    for (const number of [flow, position, at]) hash.add(number);
    sum += counters[name] * (1 + (hash.value % WEIGHT_END));
  }
  return sum;
}

/** Returns what one child adds to the counters of its step. */
export const countChild = ({ status, awaitsKey }: StepRow): Counters => ({
  published: 1,
  completed: Number(status === 'completed'),
  dead: Number(status === 'dead'),
  removed: Number(status === 'removed'),
  awaitingKey: Number(awaitsKey === true),
});

export function isCallValid({ call, digests, durable, status }: StepRow): boolean {
  const isCall = durable?.kind === 'calls' && durable.phase !== 'forgotten';
  if (call === undefined) return !isCall && digests === undefined;
  const live = countLiveChildren(call);
  const hasAdmitted = call.awaitingKey === 0 || call.isAdmitting || live > call.awaitingKey;
  const waitsForHandler = live === 0 && call.published < call.total;
  return (
    isCall &&
    call.awaitingKey <= live &&
    hasAdmitted &&
    call.dead > 0 === (call.firstDead !== undefined) &&
    call.dead > 0 === (call.lastDead !== undefined) &&
    (status !== 'live' || (durable.phase === 'running' ? waitsForHandler : live > 0))
  );
}

/** Checks a child against its step, and a dead child against its neighbors. A restore has only the earlier ones yet. */
export function isChildValid(flows: Flows, id: StepId, child: StepRow): boolean {
  const callId = toCallId(id);
  const index = toChildIndex(id.position);
  const { call } = flows.step(callId) ?? {};
  const { status, awaitsKey, deadLinks } = child;
  const isPlain =
    (child.durable ?? child.call ?? child.digests ?? child.timer ?? child.output) === undefined;
  const isAlone = child.after.length + child.dependents.length + child.waitingFor === 0;
  if (call === undefined || index >= call.published || !isPlain || !isAlone) return false;
  if (awaitsKey && (status !== 'live' || index < call.awaitingFrom)) return false;
  if (deadLinks === undefined) return status !== 'dead' && status !== 'skipped';
  const { previous, next } = deadLinks;
  const linksBack = (at: number, side: keyof DeadLinks): boolean =>
    at > index || flows.step(toChildId(callId, at))?.deadLinks?.[side] === index;
  return (
    status === 'dead' &&
    (previous === undefined ? call.firstDead === index : linksBack(previous, 'next')) &&
    (next === undefined ? call.lastDead === index : linksBack(next, 'previous'))
  );
}

/** Counts the links of a dead child to later children, minus those to earlier ones. The sum for a step is 0. */
export function countForwardLinks({ position }: StepId, { deadLinks }: StepRow): number {
  const index = toChildIndex(position);
  const { previous = index, next = index } = deadLinks ?? {};
  return Math.sign(previous - index) + Math.sign(next - index);
}
