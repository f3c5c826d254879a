import { MESSAGES_PER_COMMAND_MAX, REQUEST_MS } from '../limits.ts';
import type { QueueResult } from '../results/result.ts';
import { expiries } from './access.ts';
import { isWaiting, stepOfPurge, stepOfRedrive } from './ongoing.ts';
import { expireLease } from './settling.ts';
import type { Leftover, ReferenceState } from './state.ts';
import { type Held, type Redriving, type ReferenceTopic, leaseEnd } from './topic.ts';

/** Something that will be done at a time. */
interface Due {
  readonly at: number;
  readonly topicNumber: number;
  readonly sequence: number;
  /** Its rank among those of one message. */
  readonly kind: number;
  /** By the wall clocks: `at` changes with them. */
  readonly byClock?: boolean;
  readonly act: () => void;
}

export function advance(state: ReferenceState): QueueResult {
  let steps = 0;
  for (const list of [leases, dueItems, requests]) {
    // What an act changes may be due, too: the list is made anew for each one.
    for (let due = first(list(state)); isNow(due, state, steps); due = first(list(state))) {
      due.act();
      steps += 1;
    }
  }
  state.leftovers = state.leftovers.filter((each) => timeOf(each, state) > state.at);
  for (const topic of state.topics) {
    const left = (): number => MESSAGES_PER_COMMAND_MAX - steps;
    if (isDue(topic.purging, state) && left() > 0) steps += stepOfPurge(topic, state.at, left());
    if (isDue(going(topic.redriving), state) && left() > 0)
      steps += stepOfRedrive(topic, state.at, left());
  }
  return { ok: true, kind: 'advanced', steps };
}

export function nextDue(state: ReferenceState): number | undefined {
  const ongoing = state.topics.flatMap(({ purging, redriving }) => [purging, going(redriving)]);
  const times = [
    ...[...leases(state), ...dueItems(state), ...requests(state)].map(({ at }) => at),
    ...ongoing.flatMap((each) => each?.nextAt ?? []),
    ...state.leftovers.map((each) => timeOf(each, state)),
    ...expiries(state),
  ];
  return times.length === 0 ? undefined : times.reduce((a, b) => Math.min(a, b));
}

const timeOf = ({ at, byClock }: Leftover, { aheadMs }: ReferenceState): number =>
  byClock ? at + aheadMs : at;

const isDue = (ongoing: { nextAt: number } | undefined, { at }: ReferenceState): boolean =>
  ongoing !== undefined && ongoing.nextAt <= at;

/** A redrive that waits for its target is not due. */
const going = (redriving: Redriving | undefined): Redriving | undefined =>
  redriving === undefined || isWaiting(redriving) ? undefined : redriving;

const isNow = (due: Due | undefined, { at }: ReferenceState, steps: number): due is Due =>
  due !== undefined && due.at <= at && steps < MESSAGES_PER_COMMAND_MAX;

const compare = (a: Due, b: Due): number =>
  a.at - b.at || a.topicNumber - b.topicNumber || a.sequence - b.sequence || a.kind - b.kind;

const first = (dues: readonly Due[]): Due | undefined =>
  dues.reduce<Due | undefined>(
    (found, due) => (found === undefined || compare(due, found) < 0 ? due : found),
    undefined,
  );

function leases(state: ReferenceState): Due[] {
  return state.topics.flatMap((topic) =>
    topic.leased().flatMap((held) => {
      const { status, message } = held;
      if (status.state !== 'leased') return [];
      const { lease } = status;
      const end = leaseEnd(lease, state.gaps);
      const act = (): void => {
        if (end === lease.registeredAt) expireLease(state, { topic, held });
        else topic.move(held, { state: 'leased', lease: { ...lease, registeredAt: end } });
      };
      const { sequence } = message;
      return { at: lease.registeredAt, topicNumber: topic.number, sequence, kind: 0, act };
    }),
  );
}

const dueItems = (state: ReferenceState): Due[] =>
  state.topics.flatMap((topic) => dueItemsOf(state, topic));

const dueItemsOf = (state: ReferenceState, topic: ReferenceTopic): Due[] => [
  ...topic.live().flatMap((held) => delaysAndExpiries(state, topic, held)),
  ...dedupIds(topic),
];

/** When delays, times to live and dedup ids of a topic are over. */
export const dueTimes = (state: ReferenceState, topic: ReferenceTopic): Leftover[] =>
  dueItemsOf(state, topic).map(({ at, byClock = false }) => ({
    at: byClock ? at - state.aheadMs : at,
    byClock,
  }));

function delaysAndExpiries(state: ReferenceState, topic: ReferenceTopic, held: Held): Due[] {
  const { status, message } = held;
  const { sequence, expiresAt } = message;
  const dues: Due[] = [];
  if (status.state === 'delayed') {
    const { until, byClock, waits } = status;
    const act = (): void => {
      const isOver = !byClock || until + state.aheadMs <= state.at;
      topic.move(held, isOver ? { state: 'ready' } : { ...status, waits: true });
    };
    const at = waits ? until + state.aheadMs : until;
    dues.push({ at, topicNumber: topic.number, sequence, kind: 1, byClock: waits, act });
  }
  if (status.state !== 'leased' && expiresAt !== undefined) {
    const act = (): void => {
      topic.expire(held, state.at);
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
        if (topic.find(remembered.sequence) !== undefined) return;
        topic.remembered = topic.remembered.filter((each) => each !== remembered);
      },
    }));
}

/** Idempotency keys to be forgotten: of the same age, in the order in which they came. */
function requests(state: ReferenceState): Due[] {
  return state.requests.map((request, order) => ({
    at: request.at + REQUEST_MS,
    topicNumber: 0,
    sequence: order,
    kind: 0,
    act: () => {
      state.requests = state.requests.filter((each) => each !== request);
    },
  }));
}
