import { ByteReader } from '../bytes/byte-reader.ts';
import { ByteWriter } from '../bytes/byte-writer.ts';
import { PRIORITY_MAX } from '../limits.ts';
import type { Message, MessageMeta } from '../message/message.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic, TopicRecord } from '../state/topic.ts';
import { RowKind, endOf, placePrefix, readU64Text, u64Text, u8Text } from '../store/row-keys.ts';
import { COUNTER_MAX } from './restoring-topics.ts';

/*
 * What a restore must remember of the records that came, until others come that belong to them: *marks*, rows of kind
 * `fresh` whose priority is none, so that they go where the topic goes. Each is owed (`restore-tally.ts`) while it is
 * there; of a backup that makes sense none is left. Values are one u64:
 *
 *     run    | … u8 128 + priority | u64 last sequence |  → the first sequence
 *     tally  | … u8 192 | u64 which |                     → 2^51 and what is there more than should be
 *
 * A *run* is messages of one priority, without keys, with no other message between them, that no row or range has said
 * to be its own yet. A message is in one state: whoever takes it out of its run finds it there, or is wrong.
 */
const RUN = 128;
const TALLY = 192;
const ZERO = 2 ** 51;

/** What is tallied of a topic; those of the priorities come first. */
const Tallied = {
  /** By priority: messages without keys that are ready. */
  ready: 0,
  unreadyBytes: PRIORITY_MAX + 1,
  blockedBytes: PRIORITY_MAX + 2,
  waitingKeys: PRIORITY_MAX + 3,
} as const;

/** What is owed more from now on; `undefined` when the record makes no sense. */
export type Owed = number | undefined;

/** What the topic says is there, and has not come yet. */
export function markTopic(state: QueueState, { place, bytes, ready }: TopicRecord): Owed {
  const { keys, queues } = ready;
  const tallies = queues.map(({ priority, freshCount, returnedCount }) =>
    tally(state, place, { which: Tallied.ready + priority, by: -(freshCount + returnedCount) }),
  );
  const { blockedBytes, waiting } = keys;
  tallies.push(
    tally(state, place, { which: Tallied.unreadyBytes, by: ready.bytes - bytes }),
    tally(state, place, { which: Tallied.blockedBytes, by: -blockedBytes }),
    tally(state, place, { which: Tallied.waitingKeys, by: -waiting }),
  );
  return sumOf(tallies);
}

/** A message has come, behind the one with sequence `last` of its topic. `isPlaced`: it is in a range already. */
export function markMessage(
  state: QueueState,
  { place }: Topic,
  { message, last, isPlaced }: { message: Message; last: number; isPlaced: boolean },
): Owed {
  const { sequence, key, priority } = message;
  if (key !== undefined) return 0;
  const owed = tally(state, place, { which: Tallied.ready + priority, by: 1 });
  if (isPlaced) return owed;
  const prefix = runPrefix(place, priority);
  const before = state.rows.get(prefix + u64Text(last));
  if (before !== undefined) state.rows.delete(prefix + u64Text(last));
  state.rows.put(prefix + u64Text(sequence), before ?? encode(sequence), true);
  return sumOf([owed, before === undefined ? 1 : 0]);
}

/** Messages without keys are in the state that a row or range says: they are taken out of their run. */
export function placeMessages(
  { rows }: QueueState,
  { place, live }: Topic,
  { priority, from, to }: { priority: number; from: number; to: number },
): Owed {
  const message = live.first(from, to);
  if (message === undefined) return 0;
  const { sequence } = message;
  const prefix = runPrefix(place, priority);
  const run = rows.next(prefix + u64Text(sequence - 1), endOf(prefix));
  if (run === undefined) return undefined;
  const [first, last] = [decode(run.value), readU64Text(run.key, run.key.length - 8)];
  const isAllOfRun = last >= to || live.first(last + 1, to) === undefined;
  if (first > sequence || !isAllOfRun) return undefined;
  rows.delete(run.key);
  let owed = -1;
  if (first < sequence) {
    rows.put(prefix + u64Text(sequence - 1), run.value, true);
    owed += 1;
  }
  const rest = last > to ? live.first(to + 1, last) : undefined;
  if (rest !== undefined) {
    rows.put(run.key, encode(rest.sequence));
    owed += 1;
  }
  return owed;
}

/** A message is leased or delayed. */
export function markUnready(state: QueueState, topic: Topic, message: MessageMeta): Owed {
  const { key, priority, sequence, bytes: size } = message;
  const bytes = tally(state, topic.place, { which: Tallied.unreadyBytes, by: size });
  if (key !== undefined) return bytes;
  const placed = placeMessages(state, topic, { priority, from: sequence, to: sequence });
  const count = tally(state, topic.place, { which: Tallied.ready + priority, by: -1 });
  return sumOf([bytes, placed, count]);
}

/** What is known of a key has come: bytes behind it if it is blocked, and whether it waits for its turn. */
export function markKey(
  state: QueueState,
  { place }: Topic,
  { blockedBytes, waits }: { blockedBytes: number; waits: boolean },
): Owed {
  return sumOf([
    tally(state, place, { which: Tallied.blockedBytes, by: blockedBytes }),
    tally(state, place, { which: Tallied.waitingKeys, by: waits ? 1 : 0 }),
  ]);
}

function tally(
  { rows }: QueueState,
  place: number,
  { which, by }: { readonly which: number; readonly by: number },
): Owed {
  const key = placePrefix(RowKind.fresh, place) + u8Text(TALLY) + u64Text(which);
  if (by === 0) return 0;
  const held = rows.get(key);
  const before = held === undefined ? 0 : decode(held) - ZERO;
  const after = before + by;
  if (Math.abs(after) > COUNTER_MAX) return undefined;
  if (after === 0) rows.delete(key);
  else rows.put(key, encode(after + ZERO), held === undefined);
  return (after === 0 ? 0 : 1) - (held === undefined ? 0 : 1);
}

/** `undefined` if one is. */
export function sumOf(owed: readonly Owed[]): Owed {
  let sum = 0;
  for (const each of owed) {
    if (each === undefined) return undefined;
    sum += each;
  }
  return sum;
}

const runPrefix = (place: number, priority: number): string =>
  placePrefix(RowKind.fresh, place) + u8Text(RUN + priority);

const encode = (value: number): Buffer => new ByteWriter(8).u64(value).finish();
const decode = (value: Buffer): number => new ByteReader(value).u64();
