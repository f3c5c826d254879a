import type { Purge } from '../../src/commands/purge.ts';
import type { Redrive } from '../../src/commands/redrive.ts';
import { MESSAGES_PER_COMMAND_MAX } from '../../src/limits.ts';
import { isJobState } from '../../src/message/message.ts';
import { type QueueResult, refused } from '../../src/results/result.ts';
import type { OngoingView } from '../../src/views/queue-view.ts';
import { isMarkedChild, undoesAnswer } from './answered-failures.ts';
import { charge, discard, hasBudget, mustStop, sizeOf } from './budget.ts';
import { removeOldest } from './completing.ts';
import { stepOf } from './flow-steps.ts';
import { type ModelMessage, isLive } from './model-message.ts';
import { hasCapacity } from './publishing.ts';
import { checkFromStep, planForgetting, rerun } from './reruns.ts';
import type { ReferenceState } from './state.ts';
import type { Redriving, ReferenceTopic } from './topic.ts';

export function purge(
  model: ReferenceState,
  topic: ReferenceTopic,
  { state, olderThanMs = 0 }: Purge,
): QueueResult {
  const { at } = model;
  if (topic.purging !== undefined) return refused('in-progress');
  topic.purging = {
    state,
    matches: ({ status, message }) =>
      (state === 'all' || status.state === state) && message.publishedAt <= at - olderThanMs,
    through: topic.lastSequence,
    completedBy: at - olderThanMs,
    // Skip the live messages if no live message can match, and likewise for the dead letters.
    examined: { live: state === 'dead' ? Infinity : 0, dead: includesDead(state) ? 0 : Infinity },
    nextAt: at,
  };
  topic.usesJobs ||= isJobState(state);
  if (state === 'all' && olderThanMs === 0 && topic.settings.dedupStrict)
    topic.forgottenThrough = topic.lastSequence;
  const before = topic.held.length + topic.completed.length;
  stepOfPurge(model, topic);
  const purged = before - topic.held.length - topic.completed.length;
  const goesOn = topic.purging !== undefined;
  return { ok: true, kind: 'purged', topicNumber: topic.number, purged, goesOn };
}

const includesDead = (state: Purge['state']): boolean => state === 'all' || state === 'dead';

/** Examines messages for the purge until the budget is used up. */
export function stepOfPurge(state: ReferenceState, topic: ReferenceTopic): void {
  const { purging } = topic;
  if (purging === undefined) return;
  purging.nextAt = state.at;
  if (purging.state === 'completed') return purgeCompleted(state, topic, purging.completedBy);
  const { examined, through, matches } = purging;
  const after = (sequence: number) => (held: ModelMessage) =>
    held.message.sequence > sequence && held.message.sequence <= through;
  for (; hasBudget(state); state.spent.steps += 1) {
    const live = topic.live().find(after(examined.live));
    const held = live ?? topic.dead().find(after(examined.dead));
    if (held === undefined) {
      topic.purging = undefined;
      return;
    }
    charge(state, topic, held);
    state.spent.bytes += sizeOf(state, held);
    examined[isLive(held) ? 'live' : 'dead'] = held.message.sequence;
    if (matches(held)) discard(state, topic, held, 'purged');
  }
}

function purgeCompleted(state: ReferenceState, topic: ReferenceTopic, completedBy: number): void {
  while (hasBudget(state) && topic.purging !== undefined) {
    if ((topic.completed[0]?.completion.at ?? Infinity) <= completedBy) removeOldest(state, topic);
    else topic.purging = undefined;
  }
}

export function redrive(
  state: ReferenceState,
  topic: ReferenceTopic,
  command: Redrive,
  prepare?: Move['prepare'],
): QueueResult {
  const target = state.topics.find(({ name }) => name === (command.to ?? topic.name));
  if (target === undefined) return refused('unknown-target');
  const redriven = { ok: true, kind: 'redriven', topicNumber: topic.number } as const;
  const { at } = state;
  const dead = topic.dead();
  if (command.sequences !== undefined) {
    const chosen = dead.filter(({ message }) => command.sequences?.includes(message.sequence));
    const skips = command.skipAnswered && isMarkedChild;
    const route = { from: topic, to: target, fromStep: command.fromStep, prepare, skips };
    return (
      checkFromStep(state, chosen, command) ?? {
        ...redriven,
        moved: moveAll(state, chosen, route),
        remaining: 0,
      }
    );
  }
  if (topic.redriving !== undefined) return refused('in-progress');
  topic.redriving = {
    target,
    ...paceOf(command),
    moved: 0,
    left: Math.min(command.max ?? Infinity, dead.length),
    unvisited: dead.length,
    passed: 0,
    nextAt: at,
    waitsFor: undefined,
    skipsAnswered: command.skipAnswered === true,
  };
  const { redriving } = topic;
  stepOfRedrive(state, topic);
  const remaining = topic.redriving === undefined ? 0 : remainingOf(redriving);
  return { ...redriven, moved: redriving.moved, remaining };
}

export function cancelRedrive(topic: ReferenceTopic): QueueResult {
  const { redriving, number: topicNumber } = topic;
  if (redriving === undefined) return refused('no-redrive');
  topic.redriving = undefined;
  const { moved } = redriving;
  return { ok: true, kind: 'redriven', topicNumber, moved, remaining: remainingOf(redriving) };
}

export const describeTasks = ({ purging, redriving }: ReferenceTopic): OngoingView => ({
  purge: purging && { state: purging.state },
  redrive: redriving && {
    to: redriving.target.name,
    moved: redriving.moved,
    remaining: remainingOf(redriving),
    ratePerSecond: redriving.ratePerSecond,
    waiting: isWaiting(redriving),
  },
});

/** Returns whether the target is still unable to accept the dead letter that the redrive is waiting to move. */
export const isWaiting = ({ waitsFor, target }: Redriving): boolean =>
  waitsFor !== undefined && admissionOf(target, waitsFor) === 'later';

const remainingOf = ({ left, unvisited }: Redriving): number => Math.min(left, unvisited);

type Pace = Pick<Redriving, 'perStep' | 'everyMs' | 'ratePerSecond'>;

export function paceOf({ ratePerSecond }: { readonly ratePerSecond?: number | undefined }): Pace {
  const rate = ratePerSecond;
  if (rate === undefined) return { perStep: MESSAGES_PER_COMMAND_MAX, everyMs: 0, ratePerSecond };
  const perStep = Math.min(MESSAGES_PER_COMMAND_MAX, Math.ceil(rate / 10));
  return { perStep, everyMs: Math.ceil((perStep * 1000) / rate), ratePerSecond };
}

/** Moves or skips dead letters until the step is complete or the budget is used up. */
export function stepOfRedrive(state: ReferenceState, topic: ReferenceTopic): void {
  const [{ at, spent }, { redriving }] = [state, topic];
  if (redriving === undefined) return;
  const { target: to, perStep, everyMs } = redriving;
  const next = (): ModelMessage | undefined =>
    topic.dead().find(({ message }) => message.sequence > redriving.passed);
  redriving.waitsFor = undefined;
  for (let moved = 0; hasBudget(state) && moved < perStep && remainingOf(redriving) > 0;) {
    const held = next();
    if (held === undefined) break;
    const { unvisited } = redriving;
    const skips = redriving.skipsAnswered ? undoesAnswer : undefined;
    const admission = move(state, held, { from: topic, to, skips });
    if (admission === 'later') {
      redriving.waitsFor = held.message.body.length;
      break;
    }
    spent.steps += 1;
    spent.bytes += sizeOf(state, held);
    redriving.unvisited = unvisited - 1;
    if (admission === 'never') redriving.passed = held.message.sequence;
    else {
      moved += 1;
      redriving.moved += 1;
      redriving.left -= 1;
    }
  }
  redriving.nextAt = at + everyMs;
  if (remainingOf(redriving) === 0 || next() === undefined) topic.redriving = undefined;
}

interface Move {
  readonly from: ReferenceTopic;
  readonly to: ReferenceTopic;
  readonly fromStep?: string | undefined;
  readonly skips?: ((state: ReferenceState, held: ModelMessage) => boolean) | undefined;
  /** Called right before a job moves. */
  readonly prepare?: ((held: ModelMessage) => void) | undefined;
}

/**
 * Republishes messages until the target is full, and returns the number of messages moved. Skips messages that are too
 * large, and steps whose dependencies have not completed.
 */
function moveAll(state: ReferenceState, chosen: readonly ModelMessage[], route: Move): number {
  let moved = 0;
  for (const held of chosen) {
    if (mustStop(state)) break;
    const admission = move(state, held, route);
    if (admission === 'later') break;
    if (admission === 'now') moved += 1;
  }
  return moved;
}

type Admission = 'now' | 'later' | 'never';

export function admissionOf(topic: ReferenceTopic, bytes: number): Admission {
  const { maxMessageBytes = Infinity, maxBytes = Infinity } = topic.settings.limits;
  if (topic.paused.publishing) return 'later';
  if (bytes > maxMessageBytes || bytes > maxBytes) return 'never';
  return hasCapacity(topic, { count: 1, bytes }) ? 'now' : 'later';
}

function move(state: ReferenceState, held: ModelMessage, route: Move): Admission {
  charge(state, route.from, held);
  if (route.skips?.(state, held)) return 'never';
  if ((stepOf(state, held)?.awaited.size ?? 0) > 0) return 'never';
  const admission = admissionOf(route.to, held.message.body.length);
  if (admission !== 'now') return admission;
  route.prepare?.(held);
  planForgetting(state, held, route.to, route.fromStep);
  rerun(state, held, { ...route, job: held.message.job });
  return admission;
}
