import type { Purge } from '../commands/purge.ts';
import type { Redrive } from '../commands/redrive.ts';
import { MESSAGES_PER_COMMAND_MAX } from '../limits.ts';
import type { OngoingView } from '../queue-view.ts';
import type { QueueResult } from '../results/result.ts';
import { hasRoom } from './publishing.ts';
import { type ReferenceState, refused } from './state.ts';
import { type Held, type Redriving, type ReferenceTopic, isLive } from './topic.ts';

export function purge(
  { at }: ReferenceState,
  topic: ReferenceTopic,
  { state, olderThanMs = 0 }: Purge,
): QueueResult {
  if (topic.purging !== undefined) return refused('in-progress');
  topic.purging = {
    state,
    takes: ({ status, message }) =>
      (state === 'all' || status.state === state) && message.publishedAt <= at - olderThanMs,
    through: topic.lastSequence,
    // Where nothing can be meant it need not look.
    looked: { live: state === 'dead' ? Infinity : 0, dead: isAny(state) ? 0 : Infinity },
    nextAt: at,
  };
  const before = topic.counts.purged;
  stepOfPurge(topic, at, MESSAGES_PER_COMMAND_MAX);
  const purged = topic.counts.purged - before;
  const goesOn = topic.purging !== undefined;
  return { ok: true, kind: 'purged', topicNumber: topic.number, purged, goesOn };
}

const isAny = (state: Purge['state']): boolean => state === 'all' || state === 'dead';

/** Looks at so many messages at most; how many it were. */
export function stepOfPurge(topic: ReferenceTopic, at: number, most: number): number {
  const { purging } = topic;
  if (purging === undefined) return 0;
  purging.nextAt = at;
  const { looked, through, takes } = purging;
  const after = (sequence: number) => (held: Held) =>
    held.message.sequence > sequence && held.message.sequence <= through;
  for (let steps = 0; steps < most; steps += 1) {
    const live = topic.live().find(after(looked.live));
    const held = live ?? topic.dead().find(after(looked.dead));
    if (held === undefined) {
      topic.purging = undefined;
      return steps;
    }
    looked[isLive(held) ? 'live' : 'dead'] = held.message.sequence;
    if (!takes(held)) continue;
    topic.counts.purged += 1;
    topic.remove(held);
  }
  return most;
}

export function redrive(
  state: ReferenceState,
  topic: ReferenceTopic,
  command: Redrive,
): QueueResult {
  const target = state.topics.find(({ name }) => name === (command.to ?? topic.name));
  if (target === undefined) return refused('unknown-target');
  const redriven = { ok: true, kind: 'redriven', topicNumber: topic.number } as const;
  const { at } = state;
  const dead = topic.dead();
  if (command.sequences !== undefined) {
    const chosen = dead.filter(({ message }) => command.sequences?.includes(message.sequence));
    return { ...redriven, moved: moveAll(chosen, { from: topic, to: target, at }), remaining: 0 };
  }
  if (topic.redriving !== undefined) return refused('in-progress');
  topic.redriving = {
    target,
    ...paceOf(command),
    moved: 0,
    left: Math.min(command.max ?? Infinity, dead.length),
    unmet: dead.length,
    passed: 0,
    nextAt: at,
    waitsFor: undefined,
  };
  const { redriving } = topic;
  stepOfRedrive(topic, at, MESSAGES_PER_COMMAND_MAX);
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

export const ongoingOf = ({ purging, redriving }: ReferenceTopic): OngoingView => ({
  purge: purging && { state: purging.state },
  redrive: redriving && {
    to: redriving.target.name,
    moved: redriving.moved,
    remaining: remainingOf(redriving),
    ratePerSecond: redriving.ratePerSecond,
    waiting: isWaiting(redriving),
  },
});

/** It has met a dead letter for which there is no room; nor is there now. */
export const isWaiting = ({ waitsFor, target }: Redriving): boolean =>
  waitsFor !== undefined && roomFor(target, waitsFor) === 'later';

const remainingOf = ({ left, unmet }: Redriving): number => Math.min(left, unmet);

type Pace = Pick<Redriving, 'perStep' | 'everyMs' | 'ratePerSecond'>;

function paceOf({ ratePerSecond }: Redrive): Pace {
  const rate = ratePerSecond;
  if (rate === undefined) return { perStep: MESSAGES_PER_COMMAND_MAX, everyMs: 0, ratePerSecond };
  const perStep = Math.min(MESSAGES_PER_COMMAND_MAX, Math.ceil(rate / 10));
  return { perStep, everyMs: Math.ceil((perStep * 1000) / rate), ratePerSecond };
}

/** Meets so many dead letters at most; how many it were. */
export function stepOfRedrive(topic: ReferenceTopic, at: number, most: number): number {
  const { redriving } = topic;
  if (redriving === undefined) return 0;
  const { target: to, perStep, everyMs } = redriving;
  const next = (): Held | undefined =>
    topic.dead().find(({ message }) => message.sequence > redriving.passed);
  redriving.waitsFor = undefined;
  let steps = 0;
  for (let moved = 0; steps < most && moved < perStep && remainingOf(redriving) > 0; steps += 1) {
    const held = next();
    if (held === undefined) break;
    const { unmet } = redriving;
    const room = move(held, { from: topic, to, at });
    if (room === 'later') {
      redriving.waitsFor = held.message.body.length;
      break;
    }
    redriving.unmet = unmet - 1;
    if (room === 'never') redriving.passed = held.message.sequence;
    else {
      moved += 1;
      redriving.moved += 1;
      redriving.left -= 1;
    }
  }
  redriving.nextAt = at + everyMs;
  if (remainingOf(redriving) === 0 || next() === undefined) topic.redriving = undefined;
  return steps;
}

interface Way {
  readonly from: ReferenceTopic;
  readonly to: ReferenceTopic;
  readonly at: number;
}

/** Publishes messages anew until there is no room for one; how many it were. What is too large stays. */
function moveAll(chosen: readonly Held[], way: Way): number {
  let moved = 0;
  for (const held of chosen) {
    const room = move(held, way);
    if (room === 'later') break;
    if (room === 'now') moved += 1;
  }
  return moved;
}

type Room = 'now' | 'later' | 'never';

function roomFor(topic: ReferenceTopic, bytes: number): Room {
  const { maxMessageBytes = Infinity, maxBytes = Infinity } = topic.settings.limits;
  if (topic.paused.publishing) return 'later';
  if (bytes > maxMessageBytes || bytes > maxBytes) return 'never';
  return hasRoom(topic, { count: 1, bytes }) ? 'now' : 'later';
}

function move(held: Held, { from, to, at }: Way): Room {
  const room = roomFor(to, held.message.body.length);
  if (room !== 'now') return room;
  const { ttlMs } = to.settings;
  from.remove(held);
  from.counts.redriven += 1;
  const expiresAt = ttlMs === undefined ? undefined : at + ttlMs;
  const anew = { ...held.message, publishedAt: at, expiresAt, dedupId: undefined };
  to.add(anew, { state: 'ready' });
  return room;
}
