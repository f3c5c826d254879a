import { KeyKind, RESTORE_KEY, slotKey } from '../../store/keys.ts';
import type { Change, RowChange } from '../../store/store-map.ts';
import type { Store } from '../../store/store.ts';
import type { QueueState } from '../queue-state.ts';
import { encodeTopic } from '../topics/topic-record.ts';
import { type Topic, recordOf } from '../topics/topic.ts';
import type { Flushable, Transaction } from './flushable.ts';
import { encodeMeta, encodeRestore } from './meta-record.ts';

/**
 * Waits for `logged`, and then writes all unflushed changes to the store in one transaction. Resolves with the index of
 * the last log entry that the store now includes. Only one flush may run at a time.
 */
export async function flushState(
  state: QueueState,
  store: Store,
  logged: Promise<void> | undefined,
): Promise<number> {
  // `rows` comes last, because other parts save their changes in it.
  const parts: Flushable[] = [
    new StateFlush(state),
    state.keyCache,
    state.dedup,
    state.completed,
    state.jobIndex,
    state.producers,
    state.rows,
  ];
  const transaction: Transaction = { changes: [], rows: [] };
  const { index } = state;
  for (const part of parts) part.beginFlush(transaction);
  try {
    if (logged !== undefined) await logged;
    await store.write(transaction.changes, concatenated(transaction.rows)).flushed;
  } catch (error) {
    for (const part of parts) part.rollBackFlush?.();
    throw error;
  }
  for (const part of parts) part.commitFlush?.();
  state.dirty.flushedThrough = index;
  return index;
}

function* concatenated(lists: readonly Iterable<RowChange>[]): Generator<RowChange> {
  for (const list of lists) yield* list;
}

const partsOf = ({ live, leases, settlements }: Topic): Flushable[] => [live, leases, settlements];

/** Flushes the changed topics, the progress of a restore, and the meta record. */
class StateFlush implements Flushable {
  readonly #state: QueueState;
  #topics: readonly Topic[] = [];
  #hasRestore = false;

  constructor(state: QueueState) {
    this.#state = state;
  }

  beginFlush(transaction: Transaction): void {
    const state = this.#state;
    const { changes } = transaction;
    this.#hasRestore = state.dirty.restore;
    this.#topics = [...state.dirty.takeTopics()];
    for (const change of deletions(state)) changes.push(change);
    for (const topic of this.#topics) {
      for (const part of partsOf(topic)) part.beginFlush(transaction);
      changes.push(encodeTopic(state.restore?.topics.get(topic.slot)?.record ?? recordOf(topic)));
    }
    if (this.#hasRestore) changes.push(restoreChange(state));
    changes.push(metaChange(state));
  }

  commitFlush(): void {
    for (const part of this.#topics.flatMap(partsOf)) part.commitFlush?.();
  }

  rollBackFlush(): void {
    const { dirty, discardedThrough, deletedTopics } = this.#state;
    const remaining = this.#topics.filter(
      ({ slot }) => slot > discardedThrough && !deletedTopics.has(slot),
    );
    for (const part of remaining.flatMap(partsOf)) part.rollBackFlush?.();
    dirty.putBack(remaining);
    dirty.restore ||= this.#hasRestore;
  }
}

function restoreChange({ restore }: QueueState): Change {
  return restore === undefined
    ? { key: RESTORE_KEY, value: undefined }
    : encodeRestore(restore.progress);
}

function metaChange(state: QueueState): Change {
  const { index, at, hash, gapMs, secret, topicsCreated, slotsUsed, discardedThrough, requests } =
    state;
  const { publishes } = state.producers;
  const counters = { topicsCreated, slotsUsed, discardedThrough, publishes, gapMs };
  const { isUnused, required, size: tokens, lastOrder } = state.tokens;
  const { allLeases, aheadMs, pastOffsets, dueByClock } = state;
  const steppedMs = allLeases.first === undefined ? 0 : state.steppedMs;
  return encodeMeta({
    index,
    at,
    hash: hash.value,
    secret,
    requests,
    access: isUnused ? undefined : { required, tokens, lastOrder },
    clocks: { steppedMs, aheadMs, pastOffsets, hasRows: dueByClock.first !== undefined },
    version: state.version,
    budgetLimits: state.budgetLimits,
    schedules: state.schedules.size,
    flows: state.flows.record,
    counting: state.counting,
    ...counters,
  });
}

/**
 * Yields the changes that remove the topic records of deleted topics. These changes are committed together with the
 * deletion markers.
 */
function* deletions({ dirty, deletedTopics }: QueueState): Generator<Change> {
  for (const [slot, deletedBy] of deletedTopics) {
    if (deletedBy <= dirty.flushedThrough) continue;
    yield { key: slotKey(KeyKind.topic, slot), value: undefined };
  }
}
