import { MESSAGES_PER_CALL_MAX } from '@rrmq/contract';
import { tokenOfPart } from '@rrmq/contract/internal';
import type { Settlement } from '../../messages/message-codec.ts';
import type { SettleItem } from '../jobs/job-record.ts';

/**
 * Maximum size of the reasons, results and follow-up messages in a request with several settlements. Even with 1,000
 * progress reports of 4 KiB, such a request stays below the limit of 8 MiB.
 */
const BYTES_MAX = 1536 * 1024;

/** JSON can need six bytes for a character. */
const BYTES_PER_CHAR_MAX = 6;

/**
 * Maximum number of follow-up messages in a request with several acks. Even with the maximum number of subscribers, the
 * acks then exceed the fan-out limit together only if their messages have large attributes.
 */
const FOLLOW_UPS_MAX = 100;

/** Receives the result of a settlement. */
export interface SettleWaiter {
  settled(settlement: Settlement, item: SettleItem): void;
  failed(error: unknown, item: SettleItem): void;
}

/** The order in which a node applies settlements and returns their results. */
const KINDS = ['progress', 'costs', 'ack', 'nack', 'release', 'reject', 'extend'] as const;

type Kind = SettleItem['kind'];
type Ack = Extract<SettleItem, { readonly kind: 'ack' }>;

const listsByKind = <Item>(): Record<Kind, Item[]> => ({
  progress: [],
  costs: [],
  ack: [],
  nack: [],
  release: [],
  reject: [],
  extend: [],
});

/** Serializes an item of the `ack` list. `members` holds the result and the follow-up messages, if any. */
function encodeAck(token: string, runMs: number | undefined, members = ''): string {
  if (runMs === undefined && members === '') return `"${token}"`;
  return `{"token":"${token}"${runMs === undefined ? '' : `,"runMs":${runMs}`}${members}}`;
}

/**
 * Serializes acks. Consecutive deliveries from one batch are merged into a single token for the range, if they have no
 * payload and the same `runMs`.
 */
class AckList {
  readonly #texts: string[] = [];
  /** Lease token of the batch that the current range belongs to. */
  #run: string | undefined;
  #first = 0;
  #last = 0;
  #runMs: number | undefined;

  add({ item: token, at, runMs, payload }: Ack): void {
    if (at === undefined || payload !== undefined) {
      this.#end();
      this.#texts.push(encodeAck(token, runMs, payload?.members));
    } else if (at.run === this.#run && at.position === this.#last + 1 && runMs === this.#runMs) {
      this.#last = at.position;
    } else {
      this.#end();
      [this.#run, this.#first, this.#last, this.#runMs] = [at.run, at.position, at.position, runMs];
    }
  }

  get text(): string {
    this.#end();
    return `[${this.#texts.join(',')}]`;
  }

  #end(): void {
    const [run, first, last] = [this.#run, this.#first, this.#last];
    if (run !== undefined)
      this.#texts.push(encodeAck(tokenOfPart(run, { first, last }), this.#runMs));
    this.#run = undefined;
  }
}

function bytesOf(item: SettleItem): number {
  if (item.kind === 'ack') return item.payload?.bytes ?? 0;
  const hasReason = item.kind === 'nack' || item.kind === 'reject';
  return hasReason ? (item.item.reason?.length ?? 0) * BYTES_PER_CHAR_MAX : 0;
}

/** The settlements sent in one request. */
export class SettleBatch {
  readonly #items = listsByKind<SettleItem>();
  readonly #waiters = listsByKind<SettleWaiter>();
  readonly #acks = new AckList();
  #bytes = 0;
  #followUps = 0;
  size = 0;

  /** Adds a settlement and returns `true`, unless the request would become too large. An empty batch takes any. */
  add(item: SettleItem, waiter: SettleWaiter): boolean {
    const { kind } = item;
    const bytes = this.#bytes + bytesOf(item);
    const followUps = this.#followUps + (kind === 'ack' ? (item.payload?.topics.length ?? 0) : 0);
    const fits =
      this.size < MESSAGES_PER_CALL_MAX && bytes <= BYTES_MAX && followUps <= FOLLOW_UPS_MAX;
    if (!fits && this.size > 0) return false;
    this.#bytes = bytes;
    this.#followUps = followUps;
    this.#items[kind].push(item);
    this.#waiters[kind].push(waiter);
    if (kind === 'ack') this.#acks.add(item);
    this.size++;
    return true;
  }

  /** The JSON body of the settle request. */
  get text(): string {
    const filled = KINDS.filter((kind) => this.#items[kind].length > 0);
    return `{${filled.map((kind) => `"${kind}":${this.#listText(kind)}`).join(',')}}`;
  }

  /** Divides the settlements between two batches. */
  halves(): [SettleBatch, SettleBatch] {
    const halves: [SettleBatch, SettleBatch] = [new SettleBatch(), new SettleBatch()];
    let next = 0;
    this.#forEach((item, waiter) => halves[next++ < this.size / 2 ? 0 : 1].add(item, waiter));
    return halves;
  }

  /** Passes each result to its waiter. The results must be in the same order as the settlements in the request. */
  settle(settlements: readonly Settlement[]): void {
    let next = 0;
    this.#forEach((item, waiter) => {
      const settlement = settlements[next++];
      if (settlement !== undefined) waiter.settled(settlement, item);
    });
  }

  /** Like `settle`, but returns a batch of its own for each settlement that failed with `code` among others. */
  settleOrIsolate(settlements: readonly Settlement[], code: string): SettleBatch[] {
    const isolated: SettleBatch[] = [];
    let next = 0;
    this.#forEach((item, waiter) => {
      const settlement = settlements[next++];
      if (settlement?.ok === false && settlement.code === code && this.size > 1) {
        const batch = new SettleBatch();
        batch.add(item, waiter);
        isolated.push(batch);
      } else if (settlement !== undefined) waiter.settled(settlement, item);
    });
    return isolated;
  }

  fail(error: unknown): void {
    this.#forEach((item, waiter) => waiter.failed(error, item));
  }

  #listText(kind: Kind): string {
    if (kind === 'ack') return this.#acks.text;
    const items = this.#items[kind];
    if (kind !== 'progress' && kind !== 'costs')
      return JSON.stringify(items.map(({ item }) => item));
    const field = kind === 'costs' ? 'cost' : kind;
    const reports = items.flatMap((each) =>
      'read' in each ? `{"token":"${each.item}","${field}":${each.read()}}` : [],
    );
    return `[${reports.join(',')}]`;
  }

  #forEach(visit: (item: SettleItem, waiter: SettleWaiter) => unknown): void {
    for (const kind of KINDS) {
      const [items, waiters] = [this.#items[kind], this.#waiters[kind]];
      // An index loop is faster than `entries()` on this hot path.
      for (let index = 0; index < items.length; index++) {
        const item = items[index];
        const waiter = waiters[index];
        if (item !== undefined && waiter !== undefined) visit(item, waiter);
      }
    }
  }
}
