import { ChangeJournal, EntryBuilder, type JournalEntry } from './change-journal.ts';
import { GatheredChanges, type GatheredRow } from './gathered-changes.ts';
import { RowKind } from './keys.ts';
import { PAGE_REMAINDER_KIND } from './page-remainder.ts';
import { type Arena, openRow, sealRow } from './sealing.ts';
import type {
  Change,
  RangeLimit,
  Row,
  RowChange,
  RowReader,
  StoreEntry,
  StoreMap,
  StoreReader,
  StoreView,
  WriteLevels,
} from './store-map.ts';

/** Small rows whose keys are scattered, or that come and go soon: a bit for each kind. */
const GATHERED =
  (1 << RowKind.fresh) |
  (1 << RowKind.returned) |
  (1 << RowKind.delayed) |
  (1 << RowKind.lease) |
  (1 << RowKind.key) |
  (1 << RowKind.keyed) |
  (1 << RowKind.turn) |
  (1 << RowKind.dedup) |
  (1 << RowKind.due) |
  (1 << RowKind.requestOrder) |
  (1 << RowKind.dueByClock);

function isGathered(kind: number): boolean {
  return kind === PAGE_REMAINDER_KIND || (kind < 32 && ((GATHERED >>> kind) & 1) === 1);
}

/** The journal has twice as many at most: some 15 MiB of memory, and a quarter of a second at a start. */
const CHANGES_MAX = 65_536;

/** Changes between two turns of others: 2 ms or so. */
const TURN_CHANGES = 1024;

interface JournaledOptions {
  /** Resolves after other work of this process had a turn. */
  readonly turn: () => Promise<void>;
  /** From so many changes in the journal on they are moved. */
  readonly changesMax?: number | undefined;
}

/**
 * Gathers changes of small scattered rows before they come to their places in the map below: there each of them alone would
 * cost a page or two, thirty times its message. Until then they are in memory, and in a journal that the same
 * transactions write. Who reads sees no difference.
 *
 * When there are many, each write moves some to their places, in the order of their keys: so a page that is written takes
 * several. At the end of the round, all that the journal had at its beginning is in its place, and leaves the journal.
 */
export class JournaledMap implements StoreReader, RowReader {
  readonly #inner: StoreMap;
  readonly #turn: () => Promise<void>;
  readonly #changesMax: number;
  readonly #journal: ChangeJournal;
  readonly #gathered = new GatheredChanges();
  #round: Round | undefined;
  /** What the write under way adds. */
  #adding: Adding | undefined;

  constructor(inner: StoreMap, { turn, changesMax = CHANGES_MAX }: JournaledOptions) {
    this.#inner = inner;
    this.#turn = turn;
    this.#changesMax = changesMax;
    this.#journal = new ChangeJournal(inner, (row) => this.#gathered.set(row));
  }

  get(key: Buffer): Buffer | undefined {
    return this.#gathered.get(this.#inner, key);
  }

  range(from: Buffer, to: Buffer, limit: RangeLimit): StoreEntry[] {
    return this.#gathered.range(this.#inner, from, to, limit);
  }

  row(key: string): Buffer | undefined {
    return this.#gathered.row(this.#inner, key);
  }

  rows(from: string, to: string, limit: RangeLimit): Row[] {
    const [start, end] = [Buffer.from(from, 'latin1'), Buffer.from(to, 'latin1')];
    return this.#gathered.rows(this.#inner, start, end, limit);
  }

  /** One at a time: `flushed` is over before the next one begins. `arena` holds what is made of the changes. */
  async write(
    changes: readonly Change[],
    rows: Iterable<RowChange>,
    arena: Arena,
  ): Promise<WriteLevels> {
    const all: Change[] = [];
    const adding = new Adding(this.#journal.next);
    for (const change of changes) {
      const { key, value } = change;
      // An entry of the journal may speak of the row, though it has come to its place meanwhile.
      const isAtHome = this.#journal.changes === 0 || !isGathered(key[0] ?? 0);
      if (isAtHome) all.push(change);
      else adding.add({ key: key.toString('latin1'), held: value && openRow(key, value) });
    }
    let count = 0;
    for (const row of rows) {
      if (isGathered(row.key.charCodeAt(0))) adding.add(row);
      else all.push(sealRow(row.key, row.held, arena));
      count += 1;
      if (count % TURN_CHANGES === 0) await this.#turn();
    }
    for (const entry of adding.finish()) all.push(entry);
    const move = this.#nextMove(adding.rows.length);
    for (const { key, held } of move?.rows ?? []) {
      all.push(sealRow(key, held === undefined ? undefined : Buffer.from(held, 'latin1'), arena));
      count += 1;
      if (count % TURN_CHANGES === 0) await this.#turn();
    }
    if (move?.isLast === true) all.push(...this.#journal.removalOf(move.round.before));
    this.#adding = adding;
    const { committed, flushed } = this.#inner.write(all);
    const finished = this.#finish(flushed, adding, move);
    finished.catch(() => undefined);
    return { committed, flushed: finished };
  }

  snapshot(): StoreView {
    const view = this.#inner.snapshot();
    const gathered = this.#gathered.copy();
    // The transaction may be over before anybody here hears of it.
    const [entry] = this.#adding?.entries ?? [];
    if (entry !== undefined && view.get(entry.key) !== undefined) {
      for (const row of this.#adding?.rows ?? []) gathered.set(row);
    }
    return {
      get: (key) => gathered.get(view, key),
      range: (from, to, limit) => gathered.range(view, from, to, limit),
      close: () => view.close(),
    };
  }

  async #finish(flushed: Promise<void>, adding: Adding, move: Move | undefined): Promise<void> {
    try {
      await flushed;
      let count = 0;
      for (const { key } of move?.rows ?? []) {
        this.#gathered.delete(key);
        count += 1;
        if (count % TURN_CHANGES === 0) await this.#turn();
      }
      for (const row of adding.rows) {
        this.#gathered.set(row);
        count += 1;
        if (count % TURN_CHANGES === 0) await this.#turn();
      }
    } finally {
      this.#adding = undefined;
    }
    for (const entry of adding.entries) this.#journal.added(entry);
    if (move === undefined) return;
    this.#round = move.isLast ? undefined : move.round;
    if (move.isLast) this.#journal.removed(move.round.before);
  }

  /** As many rows as are added, and some more: a round ends before the journal has twice `changesMax`. */
  #nextMove(added: number): Move | undefined {
    const { changes, next } = this.#journal;
    if (this.#round === undefined && changes < this.#changesMax) return undefined;
    // A process that ended before its rounds did leaves a larger one: that shrinks in a few writes.
    const isTooLarge = changes > 2 * this.#changesMax;
    const count = added + Math.ceil(isTooLarge ? changes / 8 : this.#changesMax / 1024);
    const { after, before } = this.#round ?? { after: '', before: next };
    const rows = this.#gathered.after(after, count);
    const last = rows.at(-1)?.key ?? after;
    return { rows, round: { after: last, before }, isLast: rows.length < count };
  }
}

/** How far it came: all up to a key was moved. At its end the journal needs no entries before this number. */
interface Round {
  readonly after: string;
  readonly before: number;
}

/** What one write moves. */
interface Move {
  readonly rows: readonly GatheredRow[];
  readonly round: Round;
  readonly isLast: boolean;
}

/** What one write adds to the journal. */
class Adding {
  readonly rows: GatheredRow[] = [];
  readonly entries: JournalEntry[] = [];
  #next: number;
  #builder = new EntryBuilder();

  constructor(next: number) {
    this.#next = next;
  }

  add(row: RowChange): void {
    this.rows.push({ key: row.key, held: row.held?.toString('latin1') });
    this.#builder.add(row);
    if (this.#builder.isFull) this.#end();
  }

  finish(): readonly JournalEntry[] {
    if (!this.#builder.isEmpty) this.#end();
    return this.entries;
  }

  #end(): void {
    this.entries.push(this.#builder.finish(this.#next));
    this.#next += 1;
    this.#builder = new EntryBuilder();
  }
}
