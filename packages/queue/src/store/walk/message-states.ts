import type { Message } from '../../message/message.ts';
import type { DelayedRow } from '../../state/delayed.ts';
import { rangesFit } from '../../state/invariants.ts';
import type { PriorityQueueRecord } from '../../state/priority-queue.ts';
import type { TopicRecord } from '../../state/topic.ts';
import type { CheckedRow } from '../row-check.ts';
import { RowKind, placePrefix, u8Text } from '../row-keys.ts';
import type { StoreReader } from '../store-map.ts';
import { RowCursor } from './row-cursor.ts';

/** In which state a message is, by the rows and ranges of its topic. */
type StateFound =
  | { readonly kind: 'leased' | 'returned' | 'fresh' | 'keyed' }
  | { readonly kind: 'delayed'; readonly delayed: DelayedRow };

/**
 * Finds the states of the live messages of a topic, whose sequences must ascend: rows and ranges are read beside them.
 * Each message is in exactly one state. The first thing that is wrong is kept in `problem`.
 */
export class MessageStates {
  problem: string | undefined;
  readonly #leases: RowsBySequence;
  readonly #delayed: RowsBySequence;
  readonly #queues: readonly QueueStates[];

  constructor(reader: StoreReader, { place, leases, delayed, ready }: TopicRecord) {
    const report = (problem: string) => this.#report(problem);
    const rowsOf = (kind: RowKind, suffix = '') =>
      new SequenceRows(reader, placePrefix(kind, place) + suffix, report);
    this.#leases = leases === 0 ? NO_ROWS : rowsOf(RowKind.lease);
    this.#delayed = delayed === 0 ? NO_ROWS : rowsOf(RowKind.delayed);
    this.#queues = ready.queues.map((queue) => {
      const suffix = u8Text(queue.priority);
      const prefix = placePrefix(RowKind.fresh, place) + suffix;
      return {
        priority: queue.priority,
        returned: queue.returnedCount === 0 ? NO_ROWS : rowsOf(RowKind.returned, suffix),
        ranges: new Ranges(reader, { prefix, queue, report }),
        fresh: 0,
      };
    });
  }

  take(message: Message): StateFound {
    const { sequence, key } = message;
    const found: StateFound[] = [];
    if (this.#leases.at(sequence) !== undefined) found.push({ kind: 'leased' });
    const row = this.#delayed.at(sequence);
    if (row?.kind === RowKind.delayed) found.push({ kind: 'delayed', delayed: row.delayed });
    for (const queue of this.#queues) this.#takeOfQueue(queue, message, found);
    if (found.length === 0 && key !== undefined) return { kind: 'keyed' };
    if (found.length !== 1) {
      const states = found.length === 0 ? 'no state' : found.map(({ kind }) => kind).join(' and ');
      this.#report(`has message ${sequence} in ${states}`);
    }
    return found[0] ?? { kind: 'fresh' };
  }

  /** No message comes any more: what is fresh, by priority. */
  finish(): { readonly priority: number; readonly fresh: number }[] {
    this.#leases.at(Infinity);
    this.#delayed.at(Infinity);
    for (const { returned, ranges } of this.#queues) {
      returned.at(Infinity);
      ranges.covers(Infinity);
    }
    return this.#queues.map(({ priority, fresh }) => ({ priority, fresh }));
  }

  #takeOfQueue(
    queue: QueueStates,
    { sequence, key, priority }: Message,
    found: StateFound[],
  ): void {
    const isReturned = queue.returned.at(sequence) !== undefined;
    const isFresh = queue.ranges.covers(sequence);
    if (isReturned) found.push({ kind: 'returned' });
    if (isFresh) {
      found.push({ kind: 'fresh' });
      queue.fresh += 1;
    }
    const isOfQueue = key === undefined && priority === queue.priority;
    if ((isReturned || isFresh) && !isOfQueue) {
      this.#report(`has message ${sequence} in the order of others`);
    }
  }

  #report(problem: string): void {
    this.problem ??= problem;
  }
}

interface QueueStates {
  readonly priority: number;
  readonly returned: RowsBySequence;
  readonly ranges: Ranges;
  fresh: number;
}

type Report = (problem: string) => void;

/** Rows that stand for messages, in the order of their sequences: mostly for one each. */
class SequenceRows {
  readonly #rows: RowCursor;
  readonly #report: Report;
  /** Messages before this one are over. */
  #next = 0;

  constructor(reader: StoreReader, prefix: string, report: Report) {
    this.#rows = new RowCursor(reader, prefix);
    this.#report = report;
  }

  /** The row of this message; those before it were of none. */
  at(wanted: number): CheckedRow | undefined {
    for (let row = this.#rows.current; row !== undefined; row = this.#rows.current) {
      const first = 'sequence' in row ? row.sequence : 0;
      const last = row.kind === RowKind.lease ? first + row.leases.count - 1 : first;
      const next = Math.max(first, this.#next);
      if (next > wanted) return undefined;
      if (next < wanted) this.#report(`has lost message ${next}`);
      this.#next = Math.min(wanted, last) + 1;
      if (last <= wanted) this.#rows.advance();
      if (wanted <= last) return row;
    }
    return undefined;
  }
}

type RowsBySequence = Pick<SequenceRows, 'at'>;

const NO_ROWS: RowsBySequence = { at: () => undefined };

interface Range {
  readonly from: number;
  readonly to: number;
}

/** The ranges of a queue: the first one, those that have rows, and the last one. */
class Ranges {
  readonly #middle: RowCursor | undefined;
  readonly #report: Report;
  readonly #tail: Range;
  #current: Range | undefined;

  constructor(
    reader: StoreReader,
    { prefix, queue, report }: { prefix: string; queue: PriorityQueueRecord; report: Report },
  ) {
    this.#report = report;
    if (!rangesFit(queue)) report('has ranges that are not in order');
    this.#middle = queue.middleCount === 0 ? undefined : new RowCursor(reader, prefix);
    this.#tail = queue.tail;
    this.#current = queue.head;
  }

  /** Whether a range has this sequence. */
  covers(sequence: number): boolean {
    while (this.#current !== undefined && this.#current.to < sequence) this.#next(this.#current);
    return this.#current !== undefined && this.#current.from <= sequence;
  }

  #next(before: Range): void {
    const row = this.#middle?.current;
    if (row?.kind === RowKind.fresh) {
      this.#middle?.advance();
      this.#current = row;
    } else this.#current = before.from === this.#tail.from ? undefined : this.#tail;
    if (this.#current === undefined) return;
    const { from, to } = this.#current;
    if (from <= before.to || from > to) this.#report('has ranges that are not in order');
  }
}
