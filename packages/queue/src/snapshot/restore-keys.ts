import { has } from '@rrmq/contract/features';
import type { Sliced } from '../lifecycle/slices.ts';
import type { MessageMeta } from '../message/message.ts';
import { type TrackedJob, awaitsHold } from '../state/keys/key-holds.ts';
import {
  type KeyRecord,
  type KeyRow,
  type KeyedEntry,
  type TurnEntry,
  newKeyRecord,
} from '../state/keys/key-rows.ts';
import type { KeyRate } from '../state/limits/key-rates.ts';
import type { StoreRecord } from '../state/persistence/records.ts';
import type { QueueState, RestoredTopic } from '../state/queue-state.ts';
import { DueKind } from '../state/timers.ts';
import type { TopicRecord } from '../state/topics/topic-record.ts';
import { type Topic, stateOf } from '../state/topics/topic.ts';
import { type ParsedKey, parseKey } from '../store/keys.ts';
import type { ReadMeter } from '../store/read-meter.ts';
import { ensure } from '../store/store-map.ts';
import { Balance, type RestoreLedger } from './restore-ledger.ts';

/** Checks and restores the records of message keys. There is one method per row kind. See `restoreRecords`. */
export class KeyRestorer {
  readonly #ledger: RestoreLedger;
  readonly #state: QueueState;

  constructor(ledger: RestoreLedger, state: QueueState) {
    this.#ledger = ledger;
    this.#state = state;
  }

  /**
   * Marks a message's key as blocked by that message. Messages arrive before the key's own row, so the key record is
   * created early. This makes it easy to detect a second message that blocks the same key. The record gets a new key
   * number, because the original number cannot be verified for a key that has no ready messages.
   */
  block({ topic, record }: RestoredTopic, { key }: MessageMeta, numbersTaken: number): void {
    if (key === undefined) return;
    const known = topic.ready.keys.find(key);
    ensure(
      known === undefined || topic.limiting !== undefined,
      'several messages block the same key',
    );
    const number = backupKeyNumbers(record) + numbersTaken + this.#ledger.section.count;
    const held = known ?? newKeyRecord(number);
    topic.ready.keys.restore(key, { ...held, holders: held.holders + 1, blocked: true });
    if (known === undefined) this.#ledger.expect(1);
  }

  key({ topic, record }: RestoredTopic, name: string, key: KeyRow): void {
    const { slot, ready } = topic;
    ensure(key.ends.entries.length === 0, PACKED_ROW);
    const blocker = ready.keys.find(name);
    const isPaused = topic.pausedKeys.find(name) !== undefined;
    ensure(key.blocked || !isPaused, 'a key is paused but not blocked');
    ensure(key.keyNumber <= backupKeyNumbers(record), 'a key number is out of range');
    ensure(key.holders === (blocker?.holders ?? 0), 'a key has the wrong number of holders');
    this.#ledger.section.count += key.count - 1;
    if (key.turn > 0) this.#ledger.addToBalance(slot, Balance.waitingKeys, 1);
    if (key.blocked) {
      this.#ledger.addToBalance(slot, Balance.blockedBytes, key.bytes);
      this.#ledger.section.bytes += key.count;
    }
    // A blocked key with no blocking message, hold or pause must have hit its rate limit. Without a rate limit row, the key would
    // never unblock, so expect that row.
    if (key.holders > 0) this.#ledger.expect(-1);
    else if (awaitsRate(topic, name, key)) this.#ledger.expect(1);
    const { keyNumber } = key.count === 0 ? (blocker ?? key) : key;
    ready.keys.restore(name, { ...key, keyNumber });
  }

  keyRate(topic: Topic, name: string, { waits, dueAt, sequence }: KeyRate): void {
    const { slot, ready, jobs } = topic;
    const key = ready.keys.find(name);
    // The row that marks a free resume arrives later. A false claim costs only one extra delivery.
    const mayResume = jobs?.hasSteps === true && has(this.#state, 'freeResumes');
    ensure(
      !waits || key?.blocked !== false || mayResume,
      'a key has reached its rate limit but is not blocked',
    );
    if (waits && key !== undefined && awaitsRate(topic, name, key)) this.#ledger.expect(-1);
    const item = { at: dueAt, slot, sequence, kind: DueKind.keyRate };
    ensure(!this.#state.due.has(item), 'two key rates refer to the same message');
    this.#state.due.add(item, name);
  }

  keyed(topic: Topic, { number, sequence }: ParsedKey, page: readonly KeyedEntry[]): void {
    const { priority, bytes } = onlyOf(page);
    const { previous, section } = this.#ledger;
    const meta = topic.live.get(sequence).readHead();
    const key = meta.key === undefined ? undefined : topic.ready.keys.find(meta.key);
    ensure(key?.keyNumber === number, 'a message is stored under the wrong key number');
    const isNext =
      previous === undefined
        ? key.first === sequence && key.priority === priority
        : topic.live.get(parseKey(previous).sequence).readHead().key === meta.key;
    ensure(isNext, 'the rows under a key number do not match the messages of that key');
    ensure(priority === meta.priority && bytes === meta.bytes, 'a row contradicts its message');
    ensure(stateOf(topic, sequence) === 'ready', 'a message is not in exactly one state');
    section.bytes += bytes;
  }

  turn({ ready }: Topic, { number, priority }: ParsedKey, page: readonly TurnEntry[]): void {
    const key = ready.keys.find(onlyOf(page).key);
    ensure(key?.turn === number && key.priority === priority, 'a turn does not match its key');
  }
}

/** Returns whether only its rate limit can explain why a key is blocked. */
const awaitsRate = ({ pausedKeys }: Topic, name: string, key: Readonly<KeyRecord>): boolean =>
  key.blocked && key.holders === 0 && !awaitsHold(key) && pausedKeys.find(name) === undefined;

/** Checks the messages that the row of a key lists. One row can list a thousand. */
export function* checkHolders(
  topic: Topic,
  { key: { name }, value }: StoreRecord<'key'>,
  reads: ReadMeter,
): Sliced<void> {
  for (const sequence of value.batch ?? []) {
    if (reads.endsSlice()) yield;
    const isHolder =
      topic.live.find(sequence)?.readHead().key === name && stateOf(topic, sequence) !== 'ready';
    ensure(isHolder, 'a batch contains a message that is not a holder');
  }
  for (const job of value.holds?.jobs ?? []) {
    if (reads.endsSlice()) yield;
    ensure(matchesMessage(topic, name, job), 'a hold on a key contradicts its job');
  }
}

function matchesMessage(
  topic: Topic,
  key: string,
  { sequence, isReady, isCounted }: TrackedJob,
): boolean {
  const state = stateOf(topic, sequence);
  return (
    topic.live.find(sequence)?.readHead().key === key &&
    isReady === (state === 'ready') &&
    isCounted === (state === 'leased' || topic.delayed.find(sequence)?.blocks === true)
  );
}

/** Returns how many key numbers the backup itself uses, excluding those reserved by the restore. */
const backupKeyNumbers = ({ ready, leases, delayed }: TopicRecord): number =>
  ready.keys.keyNumbers - leases - delayed;

const PACKED_ROW = 'a backup must not contain packed rows';

function onlyOf<Entry>([entry, other]: readonly Entry[]): Entry {
  ensure(entry !== undefined && other === undefined, PACKED_ROW);
  return entry;
}
