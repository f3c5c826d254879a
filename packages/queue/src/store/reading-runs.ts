import type { LoggedCommands } from '@rrmq/raft';
import { messageKey, parseKey } from './keys.ts';
import { blockOf } from './message-block.ts';
import { blockOfPage, isPageKey } from './message-page.ts';
import { pagedValueIn } from './message-record.ts';
import { MessageRun } from './message-run.ts';
import { storedPage } from './page-remainder.ts';
import { Records } from './records.ts';
import { StoreCorrupt, type StoreEntry, type StoreReader, keyAfter } from './store-map.ts';
import type { MessageRange } from './store.ts';

/** What one read brings: more save nothing. One page more than is shown, mostly: see `RunsFound`. */
const PORTION = { entries: 9, bytes: 65_536 };

/** What `Store.runs` gives, from entries as they lie in the store. */
export function readRuns(
  store: StoreReader,
  range: MessageRange,
  log: LoggedCommands | undefined,
): MessageRun[] {
  const { place, from, through } = range;
  const found = new RunsFound(store, range, log);
  const end = messageKey(place, through + 1);
  for (let next = messageKey(place, blockOf(from)); ;) {
    const entries = store.range(next, end, PORTION);
    const last = entries.at(-1);
    if (last === undefined) return found.withRest();
    for (const entry of entries) found.add(entry);
    if (found.runs.length > 0) return found.runs;
    next = keyAfter(last.key);
  }
}

/** A message that lies alone, as if it lay on a page. */
export const pagedRun = (sequence: number, entry: StoreEntry): MessageRun =>
  new MessageRun(sequence, Records.of(pagedValueIn(entry)));

/** Messages of a page, also where one came there as an entry of its own. */
export function asPaged(place: number, run: MessageRun): MessageRun {
  const { sequence, records } = run;
  if (!records.isSealed) return run;
  const value = Buffer.from(run.valueOf(sequence));
  return pagedRun(sequence, { key: messageKey(place, sequence), value });
}

/** Messages that lie alone come among those of pages: what is on a page is shown when it is known what comes behind. */
class RunsFound {
  readonly runs: MessageRun[] = [];
  readonly #store: StoreReader;
  readonly #range: MessageRange;
  readonly #log: LoggedCommands | undefined;
  #page: { readonly entry: StoreEntry; next: number } | undefined;

  constructor(store: StoreReader, range: MessageRange, log: LoggedCommands | undefined) {
    this.#store = store;
    this.#range = range;
    this.#log = log;
  }

  add(entry: StoreEntry): void {
    if (isPageKey(entry.key)) {
      const { start } = blockOfPage(entry.key);
      this.#showPage(start);
      this.#page = { entry, next: start };
      return;
    }
    const key = parseKey(entry.key);
    if (key?.kind !== 'message') throw new StoreCorrupt('a key among those of messages is none');
    const { sequence } = key;
    this.#showPage(sequence);
    if (sequence < this.#range.from) return;
    this.runs.push(pagedRun(sequence, entry));
  }

  /** Nothing comes any more. */
  withRest(): MessageRun[] {
    this.#showPage(Infinity);
    return this.runs;
  }

  /** Shows what is on the last page before this sequence. */
  #showPage(before: number): void {
    const page = this.#page;
    if (page === undefined) return;
    const from = Math.max(this.#range.from, page.next);
    const through = Math.min(this.#range.through, before - 1);
    page.next = before;
    if (from > through) return;
    for (const run of storedPage(this.#store, page.entry, this.#log)) {
      if (run.last < from || run.sequence > through) continue;
      this.runs.push(asPaged(this.#range.place, run.within(from, through)));
    }
  }
}
