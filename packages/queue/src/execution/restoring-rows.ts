import { LEASE_MS_MAX } from '../limits.ts';
import { TokenPart } from '../state/client-tokens.ts';
import { DueKind, type DueRowKind } from '../state/due-items.ts';
import { leaseEnd } from '../state/leases.ts';
import type { QueueState, Restore } from '../state/queue-state.ts';
import { isPageOf, isPageSound } from '../state/settlements.ts';
import type { Topic } from '../state/topic.ts';
import { type CheckedRow, type TopicRow, checkRow, isDueRow, placeAt } from '../store/row-check.ts';
import { RowKind, u64Text } from '../store/row-keys.ts';
import { openRow } from '../store/row-values.ts';
import type { StoreEntry } from '../store/store-map.ts';
import { markUnready, placeMessages, sumOf } from './restore-marks.ts';
import { type Counted, type RowTarget, owing, startsSection } from './restore-tally.ts';
import { restoreBlocker, restoreKey, restoreKeyed } from './restoring-keys.ts';
import { COUNTER_MAX, isMessageSound, mayHaveFailed } from './restoring-topics.ts';

type Row<Kind extends RowKind> = Extract<CheckedRow, { kind: Kind }>;

/**
 * Takes a row of a backup for the topic that it belongs to, which has another place here; `undefined` when it makes no
 * sense. Answers kept for idempotency keys are not taken: whoever asked the old cluster does not ask this one. Nor is
 * what was due in a topic that was deleted.
 */
export function restoreRow(
  state: QueueState,
  { progress, topics }: Restore,
  { kind, entry }: { readonly kind: RowKind; readonly entry: StoreEntry },
): Counted | undefined {
  const row = checkRow(kind, entry);
  if (row.kind === RowKind.request || row.kind === RowKind.requestOrder) return {};
  if (row.kind === RowKind.deletedTopic) return undefined;
  if (row.kind === RowKind.clientToken) return restoreToken(state, row);
  const topic = topics.get(progress.base + row.place);
  if (topic === undefined) return isDueRow(row.kind) ? {} : undefined;
  return restoreOf({ state, topic, progress, entry }, row);
}

/** Restores a client token: whoever had one in the old cluster has it in this one, once the restore has ended. */
function restoreToken(
  { tokens }: QueueState,
  { part, token }: Row<typeof RowKind.clientToken>,
): Counted | undefined {
  return part === TokenPart.inForce && tokens.restore(token) ? { owes: -1 } : undefined;
}

function restoreOf(target: RowTarget, row: TopicRow): Counted | undefined {
  switch (row.kind) {
    case RowKind.lease:
      return restoreLease(target, row);
    case RowKind.due:
    case RowKind.dueByClock:
      return restoreDue(target, row);
    case RowKind.key:
      return restoreKey(target, row);
    default: {
      const counted = countRow(target, row);
      if (counted !== undefined) putAsItIs(target, row.kind);
      return counted;
    }
  }
}

/** Puts the row to the place that its topic has here; what it holds is the same there. */
function putAsItIs({ state, topic, entry }: RowTarget, kind: RowKind): void {
  const at = placeAt(kind) ?? 1;
  const key = entry.key.toString('latin1');
  const held = Buffer.from(openRow(entry.key, entry.value));
  state.rows.put(key.slice(0, at) + u64Text(topic.place) + key.slice(at + 8), held, true);
}

type PlainRow = Exclude<TopicRow, Row<typeof RowKind.lease | DueRowKind | typeof RowKind.key>>;

function countRow(target: RowTarget, row: PlainRow): Counted | undefined {
  const { topic } = target;
  switch (row.kind) {
    case RowKind.fresh:
      return countRange(target, row);
    case RowKind.returned:
      return countReturned(target, row);
    case RowKind.delayed:
      return countDelayed(target, row);
    case RowKind.keyed:
      return restoreKeyed(target, row);
    case RowKind.turn: {
      const record = topic.ready.keys.find(row.name);
      const isTurn = record?.turn === row.turn && record.priority === row.priority;
      return isTurn ? { owes: -1 } : undefined;
    }
    case RowKind.dead:
      return countDead(topic, row);
    case RowKind.dedup:
      return countDedup(target, row);
    case RowKind.settlements: {
      const { page, bytes } = row;
      const { settlements, lastSequence } = topic;
      const { count } = settlements;
      const fits = isPageOf(count, page) && isPageSound(bytes, { page, count, lastSequence });
      return fits ? { owes: -1 } : undefined;
    }
    default:
      return row satisfies never;
  }
}

/** A range is behind those that came before it; the bytes of the section are where the last one ends. */
function countRange(
  { state, topic, progress, entry }: RowTarget,
  { priority, from, to }: Row<typeof RowKind.fresh>,
): Counted | undefined {
  const queue = topic.ready.record().queues.find((each) => each.priority === priority);
  if (queue === undefined) return undefined;
  const before = startsSection(progress.tally, entry.key) ? 0 : progress.tally.bytes;
  const isBetween = from > Math.max(before, queue.head.to) && to < queue.tail.from;
  if (!isBetween || from > to) return undefined;
  return owing([-1, placeMessages(state, topic, { priority, from, to })], to - before);
}

function countReturned(
  { state, topic }: RowTarget,
  { priority, sequence }: Row<typeof RowKind.returned>,
): Counted | undefined {
  if (topic.live.find(sequence) === undefined) return undefined;
  const one = { priority, from: sequence, to: sequence };
  return owing([-1, placeMessages(state, topic, one)]);
}

function countDelayed(
  target: RowTarget,
  { sequence, delayed }: Row<typeof RowKind.delayed>,
): Counted | undefined {
  const { state, topic } = target;
  const message = topic.live.find(sequence)?.readHead();
  if (message === undefined || !mayHaveFailed(topic, delayed.history)) return undefined;
  const blocks = delayed.blocks ? restoreBlocker(target, message) : 0;
  return owing([-1, markUnready(state, topic, message), blocks]);
}

/** A dead letter is owed its dedup id, as a live message is. */
function countDead(
  topic: Topic,
  { sequence, letter }: Row<typeof RowKind.dead>,
): Counted | undefined {
  const { message } = letter;
  const isLive = topic.live.find(sequence) !== undefined;
  if (!isSequence(topic, sequence) || isLive || !isMessageSound(message)) return undefined;
  return { owes: message.dedupId === undefined ? -1 : 0, bytes: message.body.length };
}

/** Restores a dedup id. The time when it is to be forgotten is due here, whatever was due in the old cluster. */
function countDedup(
  { state, topic }: RowTarget,
  { id, record }: Row<typeof RowKind.dedup>,
): Counted | undefined {
  const { sequence, until, isThere } = record;
  const message = topic.live.find(sequence)?.readHead() ?? topic.dead.find(sequence)?.message;
  const fits = isSequence(topic, sequence) && (message?.dedupId === id) === isThere;
  if (!fits || until > COUNTER_MAX) return undefined;
  state.due.add({ at: until, place: topic.place, sequence, kind: DueKind.dedup }, id);
  return { owes: isThere ? -1 : 0 };
}

/**
 * A lease ends when it would have ended, unless this group is without a leader from now on. Each has a row of its own here:
 * see `snapshot-stream.ts`.
 */
function restoreLease(
  target: RowTarget,
  { sequence, leases }: Row<typeof RowKind.lease>,
): Counted | undefined {
  const { state, topic, progress } = target;
  const message = topic.live.find(sequence)?.readHead();
  if (message === undefined || topic.delayed.find(sequence) !== undefined) return undefined;
  const { history, gapMsBefore, count } = leases;
  const { gapMs } = progress.source;
  const isPossible = count === 1 && gapMsBefore <= gapMs && leases.lengthMs <= LEASE_MS_MAX;
  if (!isPossible || leases.deadline > COUNTER_MAX || !mayHaveFailed(topic, history)) {
    return undefined;
  }
  // The message owes no expiry.
  const expiry = message.expiresAt === undefined ? 0 : -1;
  const marked = markUnready(state, topic, message);
  const owes = sumOf([-1, marked, restoreBlocker(target, message), expiry]);
  if (owes === undefined) return undefined;
  const deadline = leaseEnd(leases, gapMs);
  const lengthMs = leases.lengthMs - (deadline - leases.deadline);
  const held = { place: topic.place, sequence, meta: message, history };
  topic.leases.set({ ...held, deadline, lengthMs, gapMsBefore: state.gapMs });
  state.dirty.touched(topic);
  return { owes };
}

/** Restores a row of something that is due. What is due of dedup ids comes with their own rows. */
function restoreDue(
  { state, topic }: RowTarget,
  { kind: by, item }: Row<DueRowKind>,
): Counted | undefined {
  const { at, sequence, kind } = item;
  if (kind === DueKind.dedup) return {};
  const isDue =
    kind === DueKind.delay
      ? topic.delayed.find(sequence)?.until === at
      : topic.live.find(sequence)?.readHead().expiresAt === at &&
        topic.leases.get(sequence) === undefined;
  if (!isDue) return undefined;
  (by === RowKind.due ? state.due : state.dueByClock).add({ ...item, place: topic.place });
  return { owes: -1 };
}

const isSequence = ({ lastSequence }: Topic, sequence: number): boolean =>
  sequence >= 1 && sequence <= lastSequence;
