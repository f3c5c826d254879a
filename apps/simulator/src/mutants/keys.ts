import type { Mutant } from './mutant.ts';

const KEY_TABLE = 'queue/src/state/keys/key-table.ts';
const PAGED_LIST = 'queue/src/state/persistence/paged-list.ts';
const UNPACKED = 'queue/src/snapshot/unpacked-keys.ts';

/** Bugs in the paged queue of a key. Workflow seeds have the deepest keys. */
const DEEP_KEY_BUGS: readonly Mutant[] = [
  {
    name: 'key-tail-not-flushed',
    what: "a flush saves the head of a key's queue but not its tail",
    patches: [
      {
        file: KEY_TABLE,
        find: 'encodeKeyRow(key, ends)',
        replace: 'encodeKeyRow(key, { ...ends, entries: ends.entries.slice(0, ends.headCount) })',
      },
    ],
  },
  {
    name: 'key-tail-loaded-as-head',
    what: 'after a key is loaded, its tail is delivered before the middle of its queue',
    patches: [
      {
        file: KEY_TABLE,
        find: 'const state = { entries, headCount, storedCount, floor };',
        replace: 'const state = { entries, headCount: entries.length, storedCount, floor };',
      },
    ],
  },
  {
    name: 'key-tail-not-in-snapshot',
    what: "a snapshot omits the tail of a key's queue",
    patches: [
      {
        file: UNPACKED,
        find: 'yield [entries.slice(headCount), 0];',
        replace: '',
      },
    ],
  },
  {
    name: 'returned-message-skips-the-middle',
    what: "a message that belongs in the middle of a key's queue is put in its tail",
    patches: [{ file: PAGED_LIST, find: 'isInHead || isInTail ?', replace: 'true ?' }],
  },
  {
    name: 'urgent-message-keeps-key-priority',
    what: 'with keys.byPriority, a key does not compete with a new message of a higher priority',
    patches: [
      {
        file: 'queue/src/state/keys/keyed-messages.ts',
        find: 'return priority > key.priority;',
        replace: 'return false;',
      },
    ],
  },
  {
    name: 'priority-lists-not-flushed',
    what: 'with keys.byPriority, a flush does not save the messages that are in memory',
    patches: [{ file: KEY_TABLE, find: ' && !this.#isByPriority();', replace: ';' }],
  },
];

export const KEY_MUTANTS: readonly Mutant[] = [
  ...DEEP_KEY_BUGS.map((bug): Mutant => ({ ...bug, needsWorkflows: true })),
  {
    name: 'ring-not-flushed',
    what: 'a flush does not save the turns that are in memory',
    patches: [
      { file: KEY_TABLE, find: 'for (const ring of this.#rings) ring?.spill();', replace: '' },
    ],
  },
  {
    name: 'key-history-not-flushed',
    what: "a flush packs a returned message into its key's row, which loses the delivery history",
    patches: [
      {
        file: KEY_TABLE,
        find: "assert(ends.entries.every(KEYED_ROWS.canPack), 'a history must be in its own row');",
        replace: '',
      },
      { file: KEY_TABLE, find: 'this.#withHistory.add(key);', replace: '' },
    ],
  },
  {
    name: 'key-flushed-after-a-later-change',
    what: 'a flush writes the state that a key reached after the flush began',
    patches: [
      {
        file: KEY_TABLE,
        find: 'if (this.#flushing[at] === key) this.#encoded[at] ??= this.#encode(key);',
        replace: '',
      },
    ],
  },
  {
    name: 'evicted-key-not-loaded',
    what: 'a topic that was once empty ignores the keys that have since left the cache',
    patches: [{ file: KEY_TABLE, find: 'this.#isComplete = false;', replace: '' }],
  },
  {
    name: 'deleted-key-keeps-its-row',
    what: 'the row of a key stays in the store after its last message is gone',
    patches: [
      {
        file: KEY_TABLE,
        find: 'cache.rows.delete(key.rowKey);',
        replace: 'void 0;',
      },
    ],
  },
];
