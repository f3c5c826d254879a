import { NotInLog } from '@rrmq/raft';
import { messageKey, slotKey, readU64 } from './keys.ts';
import { blockOf } from './message-block.ts';
import { Page, isPageKey, pageKeyOf } from './message-page.ts';
import type { MessageRun } from './message-run.ts';
import { ensureComplete, openValue, sealed } from './sealing.ts';
import { type Change, type StoreReader, type WriteLevels, codeOf, entriesIn } from './store-map.ts';
import type { AnyChange, BodyMove } from './store.ts';

/** What one transaction moves: the next flush waits for no more than that. */
const STEP_BYTES = 2_097_152;

/** What a message is counted as beside its body. */
const MESSAGE_BYTES = 128;

/** Topics that one transaction looks at: a few ms. */
const LOOKS_MAX = 256;

/** Rests after a move for which there was no room: a second or so. */
const RESTS_WITHOUT_ROOM = 20;

/** What one read looks at. */
const PORTION = { entries: 32, bytes: 65_536 };

interface BodyMoverOptions {
  /** The store as it lies below the pages. */
  readonly store: StoreReader;
  readonly references: LogReferences;
  /** Writes what is made when all earlier writes are over: nothing comes between. */
  readonly write: (make: () => Batch) => WriteLevels;
  /** Resolves after a while in which the disk was left to others. */
  readonly rest: () => Promise<void>;
}

/** What is written together. */
export interface Batch {
  readonly changes: readonly AnyChange[];
  /** The references that change, by slot; `undefined`: the slot has no body in the log. */
  readonly references: ReadonlyMap<number, Reference | undefined>;
}

/**
 * Copies bodies from the log into the store before their part of the log goes: topic by topic, each from its oldest message
 * on, in small transactions with rests. A topic's messages came in the order of the log, so that nothing is read twice.
 */
export class BodyMover {
  readonly #options: BodyMoverOptions;
  #target = 0;
  /** All bodies in entries through this one were moved. */
  #through = 0;
  #moving: Promise<void> | undefined;
  #stopped = false;
  /** More was released during a move: there is no time for pauses. */
  #hurries = false;
  #failure: unknown;

  constructor(options: BodyMoverOptions) {
    this.#options = options;
  }

  /** See `Store.release`. Goes on from where it was when a former try found no room. */
  release(through: number): void {
    if (this.#stopped || through <= this.#through) return;
    if (this.#moving !== undefined && through > this.#target) this.#hurries = true;
    this.#target = Math.max(this.#target, through);
    this.#moving ??= this.#move().finally(() => {
      this.#moving = undefined;
    });
  }

  /** Throws what a move failed with: the store, or the log, is not what it should be. */
  ensureSound(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Ends it after the move that is under way. */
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
        references.settle();
        this.#through = through;
      }
      this.#hurries = false;
    } catch (error) {
      if (codeOf(error) === 'ENOSPC') {
        // Nothing has changed, and the log keeps what it has. Others may make room, or a flush does.
        for (let rests = 0; rests < RESTS_WITHOUT_ROOM && !this.#stopped; rests += 1) await rest();
        return;
      }
      this.#stopped = true;
      // A snapshot is about to replace the state, or the node stops: the log has nothing for it.
      if (!(error instanceof NotInLog)) this.#failure = error;
    }
  }

  /** Moves what lies in the entries through this one. */
  async #moveThrough(through: number): Promise<void> {
    const { references, write, rest } = this.#options;
    const left = references.through(through);
    while (left.length > 0 && !this.#stopped) {
      await write(() => this.#nextBatch(left, through)).flushed;
      if (left.length > 0 && !this.#hurries) await rest();
    }
  }

  /** What one transaction moves, from the last of these topics on; those that are done are taken out. */
  #nextBatch(left: SlotReference[], through: number): Batch {
    const step: Step = { moves: [], bytes: 0 };
    const references = new Map<number, Reference | undefined>();
    for (let looks = 0; looks < LOOKS_MAX && step.bytes < STEP_BYTES; looks += 1) {
      const [slot, { sequence }] = left.pop() ?? [0, { sequence: 0 }];
      if (slot === 0) break;
      const next = this.#moveOf(slot, sequence, through, step);
      references.set(slot, next);
      if (next !== undefined && next.entry <= through) left.push([slot, next]);
    }
    return { changes: step.moves, references };
  }

  /** Adds the moves of a topic to a step. Returns its first body that stays in the log. */
  #moveOf(slot: number, from: number, through: number, step: Step): Reference | undefined {
    for (const run of this.#loggedRuns(slot, from)) {
      const { sequence, entry } = run;
      if (entry > through || step.bytes >= STEP_BYTES) return { sequence, entry };
      // A run may have 64 bodies of any size.
      let next = sequence;
      for (; next <= run.last && step.bytes < STEP_BYTES; next += 1) {
        step.bytes += MESSAGE_BYTES + run.within(next).bodyBytes;
      }
      step.moves.push({ kind: 'move', place: slot, from: sequence, through: next - 1 });
      if (next <= run.last) return { sequence: next, entry };
    }
    return undefined;
  }

  /** The runs of a topic from this message on whose bodies lie in the log. */
  *#loggedRuns(slot: number, from: number): Generator<MessageRun> {
    const { store } = this.#options;
    const start = pageKeyOf({ slot, start: blockOf(from) });
    for (const entry of entriesIn(store, start, messageKey(slot + 1, 0), PORTION)) {
      for (const run of isPageKey(entry.key) ? new Page(store, entry).runs() : []) {
        if (run.last >= from && run.isLogged) yield run.within(from, run.last);
      }
    }
  }
}

/** What one transaction moves. */
interface Step {
  readonly moves: BodyMove[];
  bytes: number;
}

/**
 * Which topics have bodies in the log. No other keys stand behind these, and who reads a state does not see them:
 *
 *     key       | u8 240 | u64 slot |
 *     value     | u8 version = 1 | u64 sequence | u64 entry | u32 crc32 |
 */
const KEY_KIND = 240;
/** Behind all that a state is made of. */
export const REFERENCES_KEY = Buffer.from([KEY_KIND]);
const VERSION = 1;

/** No message before `sequence` has its body in the log, and none in an entry before `entry`. */
export interface Reference {
  readonly sequence: number;
  readonly entry: number;
}

type SlotReference = readonly [slot: number, reference: Reference];

/** The references of all slots to the log. */
export class LogReferences {
  readonly #slots = new Map<number, Reference>();
  #first: number | undefined;

  constructor(store: StoreReader) {
    for (const entry of entriesIn(store, REFERENCES_KEY, Buffer.of(KEY_KIND + 1))) {
      const { reader } = openValue(entry, [VERSION]);
      this.#slots.set(readU64(entry.key, 1), { sequence: reader.u64(), entry: reader.u64() });
      ensureComplete(reader, entry.key);
    }
    this.settle();
  }

  /** The earliest entry that a topic refers to. */
  get first(): number | undefined {
    return this.#first;
  }

  has(slot: number): boolean {
    return this.#slots.has(slot);
  }

  /** The references to entries up to this one. */
  through(entry: number): SlotReference[] {
    return [...this.#slots].filter(([, reference]) => reference.entry <= entry);
  }

  /** Notes a reference that is durable; `undefined`: the topic has no body in the log. */
  note(slot: number, reference: Reference | undefined): void {
    if (reference === undefined) this.#slots.delete(slot);
    else this.#slots.set(slot, reference);
    if (reference && reference.entry < (this.#first ?? Infinity)) this.#first = reference.entry;
  }

  /** Recomputes `first` after references were moved on. */
  settle(): void {
    this.#first = undefined;
    for (const { entry } of this.#slots.values()) {
      if (this.#first === undefined || entry < this.#first) this.#first = entry;
    }
  }
}

/** The change that stores a reference, or removes it. */
export function referenceChange(slot: number, reference: Reference | undefined): Change {
  const key = slotKey(KEY_KIND, slot);
  if (reference === undefined) return { key, value: undefined };
  const { sequence, entry } = reference;
  return sealed(key, VERSION, (to) => to.u64(sequence).u64(entry));
}
