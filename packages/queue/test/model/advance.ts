import { has } from '@rrmq/contract/features';
import { REQUEST_MS } from '../../src/limits.ts';
import type { QueueResult } from '../../src/results/result.ts';
import { isWaiting, stepOfPurge, stepOfRedrive } from './background-tasks.ts';
import { charge, expire, hasBudget, stepsLeft } from './budget.ts';
import { enforceRetention, removalTime } from './completing.ts';
import { deadRemovalTime, enforceDeadRetention } from './dead-letters.ts';
import { endTtl } from './expiry.ts';
import { runFlowTasks, takeTurns } from './flow-turns.ts';
import { countEarlierFlows } from './job-data.ts';
import { endKeyPauses } from './key-pauses.ts';
import { reviewKey, stepOfReview } from './key-review.ts';
import { saveFirstDelivery, saveStart } from './lease-starts.ts';
import { type ModelMessage, isDead, leaseEnd } from './model-message.ts';
import { runningMove, stepOfMove } from './moving.ts';
import { stepOfEvictions } from './publishing.ts';
import { freeAt, limitsOf } from './rate-limits.ts';
import { expireLease } from './settling.ts';
import type { Leftover, ReferenceState } from './state.ts';
import type { Redriving, ReferenceTopic } from './topic.ts';

/** An action that is scheduled for a specific time. */
interface Due {
  readonly at: number;
  readonly topicNumber: number;
  readonly sequence: number;
  /** Breaks ties when several actions on the same message are due at the same time. */
  readonly kind: number;
  /** Whether the item is scheduled in wall-clock time, so that `at` changes when the clocks are adjusted. */
  readonly byClock?: boolean;
  /** Whether the action does not count as a step. */
  readonly isFree?: boolean;
  readonly act: () => void;
}

export function advance(state: ReferenceState): QueueResult {
  const { at, spent } = state;
  for (const list of [leases, dueItems, requests]) runDue(state, list);
  runFlowTasks(state);
  takeTurns(state);
  enforceRetention(state);
  enforceDeadRetention(state);
  for (const topic of state.topics) {
    if (hasBudget(state)) stepOfEvictions(state, topic);
    if (hasBudget(state)) stepOfPurge(state, topic);
    if (hasBudget(state) && isDue(unlessWaiting(topic.redriving), state))
      stepOfRedrive(state, topic);
    if (hasBudget(state)) stepOfMove(state, topic);
    if (hasBudget(state)) spent.steps += stepOfReview(topic, at, stepsLeft(state));
    endKeyPauses(state, topic);
  }
  countEarlierFlows(state);
  return { ok: true, kind: 'advanced', steps: spent.steps };
}

function runDue(state: ReferenceState, list: (state: ReferenceState) => Due[]): void {
  const { at, spent } = state;
  // Removing an idempotency key reads no message, so only the step limit applies.
  const mayAct = (): boolean => (list === requests ? stepsLeft(state) > 0 : hasBudget(state));
  // An action can cause other actions to become due, so rebuild the list after each action.
  for (let due = first(list(state)); due && due.at <= at && mayAct(); due = first(list(state))) {
    due.act();
    if (due.isFree !== true) spent.steps += 1;
  }
}

/** Ends the leases of all topics that are due, as far as the budget allows. */
export const endDueLeases = (state: ReferenceState): void => runDue(state, leases);

export function nextDue(state: ReferenceState): number | undefined {
  const ongoing = state.topics.flatMap((topic) => [
    topic.purging,
    unlessWaiting(topic.redriving),
    runningMove(topic),
    topic.reviewing,
  ]);
  const times = [
    ...[...leases(state), ...dueItems(state), ...requests(state)].map(({ at }) => at),
    ...ongoing.flatMap((each) => each?.nextAt ?? []),
    ...state.evicting.values(),
    ...state.topics
      .flatMap(({ pausedKeys }) => Array.from(pausedKeys.values(), ({ end }) => end))
      .filter((at) => at < Infinity),
    ...state.flowTasks.filter(({ work }) => !work.isPostponed).map(({ at }) => at),
    ...state.flowTurns.map(() => state.at),
    ...state.topics
      .flatMap((topic) => [removalTime(state, topic), deadRemovalTime(topic)])
      .filter((at) => at < Infinity),
    ...((state.counting?.uncountedThrough ?? 0) > 0 ? [state.at] : []),
    ...expiries(state),
    ...refills(state),
  ];
  return times.length === 0 ? undefined : times.reduce((a, b) => Math.min(a, b));
}

const timeOf = ({ at, byClock }: Leftover, { aheadMs }: ReferenceState): number =>
  byClock ? at + aheadMs : at;

const isDue = (ongoing: { nextAt: number } | undefined, { at }: ReferenceState): boolean =>
  ongoing !== undefined && ongoing.nextAt <= at;

/** Returns the redrive, or `undefined` if it cannot continue because its target topic is paused or full. */
const unlessWaiting = (redriving: Redriving | undefined): Redriving | undefined =>
  redriving === undefined || isWaiting(redriving) ? undefined : redriving;

const compare = (a: Due, b: Due): number =>
  a.at - b.at || a.topicNumber - b.topicNumber || a.sequence - b.sequence || a.kind - b.kind;

const first = (dues: readonly Due[]): Due | undefined =>
  dues.reduce<Due | undefined>(
    (found, due) => (found === undefined || compare(due, found) < 0 ? due : found),
    undefined,
  );

/** Makes an expiring job run again if it was leased together with others of an ordered key. */
function revokeInBatch(state: ReferenceState, topic: ReferenceTopic, held: ModelMessage): void {
  const { key } = held.message;
  if (key === undefined || !has(state, 'batchesByKey')) return;
  if (limitsOf(topic.settings, key).concurrency !== 1) return;
  if (topic.holders(key).length === 1 && !topic.readyOf(key)[0]?.deliveries) return;
  held.revokedThrough = held.deliveries;
  topic.usesJobs = true;
}

function leases(state: ReferenceState): Due[] {
  return state.topics.flatMap((topic) =>
    topic.leased().flatMap((held) => {
      const { status, message } = held;
      if (status.state !== 'leased') return [];
      const { lease } = status;
      const end = leaseEnd(lease, state.gaps);
      const act = (): void => {
        if (!lease.isDeferred) saveFirstDelivery(state, { topic, held, lease });
        if (end === lease.registeredAt) {
          if (!lease.isDeferred && (lease.prefetched || topic.settings.keys?.byPriority))
            revokeInBatch(state, topic, held);
          expireLease(state, { topic, held });
        } else {
          if (!lease.prefetched) saveStart(state, { topic, held, lease });
          topic.move(held, { state: 'leased', lease: { ...lease, registeredAt: end } });
        }
        if (isDead(held)) state.spent.bytes += message.body.length;
      };
      const { sequence } = message;
      return { at: lease.registeredAt, topicNumber: topic.number, sequence, kind: 0, act };
    }),
  );
}

const dueItems = (state: ReferenceState): Due[] => [
  ...state.topics.flatMap((topic) => dueItemsOf(state, topic)),
  ...state.leftovers.map((leftover) => ({
    at: timeOf(leftover, state),
    topicNumber: leftover.topicNumber,
    sequence: 0,
    kind: 0,
    isFree: true,
    act: () => {
      state.leftovers = state.leftovers.filter((each) => each !== leftover);
    },
  })),
];

const dueItemsOf = (state: ReferenceState, topic: ReferenceTopic): Due[] => [
  ...topic.live().flatMap((held) => delaysAndExpiries(state, topic, held)),
  ...dedupIds(topic),
  ...keyUses(state, topic),
];

/** Returns the times of all of a topic's timer entries, such as those for delays, message expiry and dedup ID expiry. */
export const dueTimes = (state: ReferenceState, topic: ReferenceTopic): Leftover[] =>
  dueItemsOf(state, topic).map(({ at, topicNumber, byClock = false }) => ({
    topicNumber,
    at: byClock ? at - state.aheadMs : at,
    byClock,
  }));

function delaysAndExpiries(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage,
): Due[] {
  const { status, message } = held;
  const { sequence, expiresAt } = message;
  const dues: Due[] = [];
  if (status.state === 'delayed') {
    const { until, byClock, waits } = status;
    const act = (): void => {
      const hasElapsed = !byClock || until + state.aheadMs <= state.at;
      topic.move(held, hasElapsed ? { state: 'ready' } : { ...status, waits: true });
      if (hasElapsed) charge(state, topic, held);
      if (hasElapsed) state.spent.bytes += message.body.length;
    };
    const at = waits ? until + state.aheadMs : until;
    dues.push({ at, topicNumber: topic.number, sequence, kind: 1, byClock: waits, act });
  }
  if (status.state !== 'leased' && expiresAt !== undefined) {
    const act = (): void => {
      charge(state, topic, held);
      if (!endTtl(state, topic, held)) expire(state, topic, held);
      state.spent.bytes += message.body.length;
    };
    dues.push({ at: expiresAt, topicNumber: topic.number, sequence, kind: 2, act });
  }
  return dues;
}

function dedupIds(topic: ReferenceTopic): Due[] {
  return topic.remembered
    .filter((remembered) => remembered.isDue)
    .map((remembered) => ({
      at: remembered.until,
      topicNumber: topic.number,
      sequence: remembered.sequence,
      kind: 3,
      act: () => {
        remembered.isDue = false;
        if (topic.find(remembered.sequence)?.message.dedupId !== undefined) return;
        topic.remembered = topic.remembered.filter((each) => each !== remembered);
      },
    }));
}

const keyUses = (state: ReferenceState, topic: ReferenceTopic): Due[] =>
  [...topic.keyUses].map(([key, { dueAt: at, sequence }]) => {
    const act = (): void => reviewKey(topic, key, state.at);
    return { at, topicNumber: topic.number, sequence, kind: 4, act };
  });

/** Returns the times at which rate-limited topics may deliver again. */
const refills = ({ topics, at }: ReferenceState): number[] =>
  topics
    .map(({ used, quota, settings: { rate } }) =>
      Math.max(used && rate ? freeAt(used, rate, 1) : 0, quota.pausedUntil),
    )
    .filter((time) => time > at);

/** Returns the expiries of idempotency keys. Keys of the same age expire in arrival order, but traffic last. */
function requests(state: ReferenceState): Due[] {
  return state.requests.map((request, order) => ({
    at: request.at + REQUEST_MS,
    topicNumber: Number(request.isTraffic),
    sequence: order,
    kind: 0,
    act: () => {
      state.requests = state.requests.filter((each) => each !== request);
    },
  }));
}

/** Returns the log times at which client tokens will expire. */
const expiries = (state: ReferenceState): number[] =>
  state.tokens.flatMap(({ expiresAt = 0 }) =>
    expiresAt > wallMs(state) ? [expiresAt + state.aheadMs] : [],
  );

export const wallMs = ({ at, aheadMs }: ReferenceState): number => at - aheadMs;
