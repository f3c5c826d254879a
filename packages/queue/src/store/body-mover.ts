import { NotInLog } from '@rrmq/raft';
import { codeOf } from '@rrmq/raft/internal';
import { SLOT_KEY_BYTES, messageKey, slotKey, readU64 } from './keys.ts';
import { BLOCK_MESSAGES, blockOf } from './message-block.ts';
import { Page, isPageKey, pageKeyOf } from './message-page.ts';
import type { MessageRun } from './message-run.ts';
import { ensureComplete, openValue, sealed } from './sealing.ts';
import { type Change, type StoreReader, type WriteLevels, entriesIn } from './store-map.ts';
import type { AnyChange, BodyMove } from './store.ts';

/** Maximum bytes moved per transaction. This bounds how long a flush can be delayed by a move. */
const STEP_BYTES = 2_097_152;

/** Estimated overhead per message, in addition to its body. */
const MESSAGE_BYTES = 128;

/** Maximum number of topics examined per transaction. Examining this many takes a few milliseconds. */
const TOPICS_PER_STEP_MAX = 256;

/** Number of pauses to wait after a move fails because the disk is full. They add up to about one second. */
const DISK_FULL_PAUSES = 20;

const ONE_ENTRY = { entries: 1, bytes: 1 };

interface BodyMoverOptions {
  /** The underlying store, in which a page is a single entry. */
  readonly store: StoreReader;
  readonly references: LogReferences;
  /** Queues a write. `make` is called after all earlier writes have finished, so no other write can intervene. */
  readonly write: (make: () => Batch) => WriteLevels;
  /** Resolves after a short pause that leaves the disk free for other writes. */
  readonly rest: () => Promise<void>;
}

/** The changes of one transaction. */
export interface Batch {
  readonly changes: readonly AnyChange[];
  /** The changed log references by slot. `undefined` means that the slot has no more bodies in the log. */
  readonly references: ReadonlyMap<number, Reference | undefined>;
}

/**
 * Copies message bodies from the log into the store before the log is compacted. The mover works through one topic at a
 * time, oldest message first. It uses small transactions with pauses between them. A topic's messages are in the same
 * order as their log entries, so each topic is scanned only once.
 */
export class BodyMover {
  readonly #options: BodyMoverOptions;
  #target = 0;
  /** All bodies in log entries up to this index have been moved. */
  #through = 0;
  #moving: Promise<void> | undefined;
  #stopped = false;
  /** Whether more entries were released while a move was running. If so, the mover skips its pauses to catch up. */
  #isBehind = false;
  #failure: unknown;

  constructor(options: BodyMoverOptions) {
    this.#options = options;
  }

  /** Starts moving bodies (see `Store.release`), or resumes a move that failed because the disk was full. */
  release(through: number): void {
    if (this.#stopped || through <= this.#through) return;
    if (this.#moving !== undefined && through > this.#target) this.#isBehind = true;
    this.#target = Math.max(this.#target, through);
    this.#moving ??= this.#move().finally(() => {
      this.#moving = undefined;
    });
  }

  /** Rethrows the error of a failed move, which indicates a problem with the store or the log. */
  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Stops the mover after the current transaction. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#moving;
  }

  async #move(): Promise<void> {
    const { references, rest } = this.#options;
    try {
      while (!this.#stopped && this.#through < this.#target) {
        const through = this.#target;
        await this.#moveThrough(through);
        if (this.#stopped) return;
        references.recomputeFirst();
        this.#through = through;
      }
      this.#isBehind = false;
    } catch (error) {
      if (codeOf(error) === 'ENOSPC') {
        // The failed write had no effect, and the log still has the bodies. Wait for a flush or another process to free
        // space.
        for (let pauses = 0; pauses < DISK_FULL_PAUSES && !this.#stopped; pauses += 1) await rest();
        return;
      }
      this.#stopped = true;
      // `NotInLog` is expected when a snapshot is about to replace the state or the node is stopping.
      if (!(error instanceof NotInLog)) this.#failure = error;
    }
  }

  /** Moves the bodies in log entries up to index `through`. */
  async #moveThrough(through: number): Promise<void> {
    const { references, write, rest } = this.#options;
    const left = references.through(through);
    while (left.length > 0 && !this.#stopped) {
      await write(() => this.#nextBatch(left, through)).flushed;
      if (left.length > 0 && !this.#isBehind) await rest();
    }
  }

  /**
   * Builds the next transaction. `left` lists the topics that still have bodies to move. Topics are taken from the end
   * of the list, and are put back if they do not fit in the transaction.
   */
  #nextBatch(left: SlotReference[], through: number): Batch {
    const step: Step = { moves: [], bytes: 0 };
    const references = new Map<number, Reference | undefined>();
    for (let topics = 0; topics < TOPICS_PER_STEP_MAX && step.bytes < STEP_BYTES; topics += 1) {
      const [slot, { sequence }] = left.pop() ?? [0, { sequence: 0 }];
      if (slot === 0) break;
      const next = this.#moveOf(slot, sequence, through, step);
      references.set(slot, next);
      if (next !== undefined && next.entry <= through) left.push([slot, next]);
    }
    return { changes: step.moves, references };
  }

  /** Adds a topic's body moves to `step`. Returns a reference to the first body that will still be in the log afterward. */
  #moveOf(slot: number, from: number, through: number, step: Step): Reference | undefined {
    for (const run of this.#loggedRuns(slot, from)) {
      const { sequence, entry } = run;
      if (entry > through || step.bytes >= STEP_BYTES) return { sequence, entry };
      // A batch can have 64 bodies of any size, so it may have to be split across transactions.
      let next = sequence;
      for (; next <= run.last && step.bytes < STEP_BYTES; next += 1) {
        step.bytes += MESSAGE_BYTES + run.within(next).bodyBytes;
      }
      step.moves.push({ kind: 'move', place: slot, from: sequence, through: next - 1 });
      if (next <= run.last) return { sequence: next, entry };
    }
    return undefined;
  }

  /** Yields the topic's batches whose bodies are in the log, starting at sequence `from`. */
  *#loggedRuns(slot: number, from: number): Generator<MessageRun> {
    for (const page of pagesFrom(this.#options.store, slot, from)) {
      for (const run of page.runs()) {
        if (run.last >= from && run.isLogged) yield run.within(from, run.last);
      }
    }
  }
}

/** Yields a topic's pages, starting at the block of message `from`. Skips the messages between them, which can be large. */
function* pagesFrom(store: StoreReader, slot: number, from: number): Generator<Page> {
  const end = messageKey(slot + 1, 0);
  for (let start = blockOf(from); ; start += BLOCK_MESSAGES) {
    const [entry] = store.range(pageKeyOf({ slot, start }), end, ONE_ENTRY);
    if (entry === undefined) return;
    start = blockOf(readU64(entry.key, SLOT_KEY_BYTES));
    // The first message of a block sorts before the block's page.
    const page = isPageKey(entry.key) ? new Page(store, entry) : Page.find(store, { slot, start });
    if (page !== undefined) yield page;
  }
}

/** The moves of one transaction. */
interface Step {
  readonly moves: BodyMove[];
  bytes: number;
}

/**
 * Reference records list the topics that have bodies in the log. The keys of these records sort after all state keys,
 * and readers of the state do not see the records.
 *
 *     key       | u8 240 | u64 slot |
 *     value     | u8 version = 1 | u64 sequence | u64 entry | u32 crc32 |
 */
const KEY_KIND = 240;
/** A key that sorts after all state keys. */
export const REFERENCES_KEY = Buffer.from([KEY_KIND]);
const VERSION = 1;

/**
 * Identifies a topic's oldest message that still has its body in the log. `entry` is the index of the log entry that
 * holds the body.
 */
export interface Reference {
  readonly sequence: number;
  readonly entry: number;
}

type SlotReference = readonly [slot: number, reference: Reference];

/** Tracks, for each topic, the oldest message whose body is still in the log. */
export class LogReferences {
  readonly #slots = new Map<number, Reference>();
  #first: number | undefined;

  constructor(store: StoreReader) {
    for (const entry of entriesIn(store, REFERENCES_KEY, Buffer.of(KEY_KIND + 1))) {
      const { reader } = openValue(entry, [VERSION]);
      this.#slots.set(readU64(entry.key, 1), { sequence: reader.u64(), entry: reader.u64() });
      ensureComplete(reader, entry.key);
    }
    this.recomputeFirst();
  }

  /** Index of the earliest log entry that any topic refers to. */
  get first(): number | undefined {
    return this.#first;
  }

  has(slot: number): boolean {
    return this.#slots.has(slot);
  }

  /** Returns the references to log entries up to index `entry`. */
  through(entry: number): SlotReference[] {
    return [...this.#slots].filter(([, reference]) => reference.entry <= entry);
  }

  /**
   * Updates a topic's reference once the new reference is durable. Pass `undefined` if the topic has no bodies in the
   * log.
   */
  note(slot: number, reference: Reference | undefined): void {
    if (reference === undefined) this.#slots.delete(slot);
    else this.#slots.set(slot, reference);
    if (reference && reference.entry < (this.#first ?? Infinity)) this.#first = reference.entry;
  }

  /** Recomputes `first` after references have advanced. */
  recomputeFirst(): void {
    this.#first = undefined;
    for (const { entry } of this.#slots.values()) {
      if (this.#first === undefined || entry < this.#first) this.#first = entry;
    }
  }
}

/** Returns the change that stores a reference, or that deletes the stored reference if `reference` is `undefined`. */
export function referenceChange(slot: number, reference: Reference | undefined): Change {
  const key = slotKey(KEY_KIND, slot);
  if (reference === undefined) return { key, value: undefined };
  const { sequence, entry } = reference;
  return sealed(key, VERSION, (to) => to.u64(sequence).u64(entry));
}
