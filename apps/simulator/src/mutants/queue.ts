import type { Mutant, Patch } from './mutant.ts';

const PUBLISHING = 'queue/src/commands/publish.ts';
const FLUSH = 'queue/src/state/persistence/flush.ts';
const PRODUCERS = 'queue/src/state/dedup/producers.ts';
const SNAPSHOT = 'queue/src/snapshot/snapshot-transfer.ts';

/** Adds the import that some of the flush patches need. */
const IMPORT_ROW_KIND: Patch = {
  file: FLUSH,
  find: 'import { KeyKind,',
  replace: 'import { KeyKind, RowKind,',
};

/**
 * Bugs in how the log, the queue and the store interact. These bugs cause a change to be applied twice, lost, or
 * applied differently on different nodes.
 */
export const QUEUE_MUTANTS: readonly Mutant[] = [
  {
    name: 'marked-before-sync',
    what: 'a flush is reported as durable before the store has synced it',
    patches: [
      {
        file: FLUSH,
        find: 'concatenated(transaction.rows)).flushed;',
        replace: 'concatenated(transaction.rows)).committed;',
      },
    ],
  },
  {
    name: 'applied-index-apart-from-state',
    what: 'the state and its applied index are written in separate transactions',
    patches: [
      {
        file: FLUSH,
        find: 'await store.write(transaction.changes, concatenated(transaction.rows)).flushed;',
        replace: `const isMeta = (change) => change.key?.[0] === KeyKind.meta;
          const others = transaction.changes.filter((change) => !isMeta(change));
          await store.write(others, concatenated(transaction.rows)).flushed;
          await store.write(transaction.changes.filter(isMeta)).flushed;`,
      },
    ],
  },
  {
    name: 'failed-flush-forgotten',
    what: 'the changes of a failed flush are not retried',
    patches: [
      {
        file: FLUSH,
        find: 'dirty.putBack(remaining);',
        replace: '',
      },
      {
        file: PRODUCERS,
        find: 'this.#dirty = new Map([...this.#flushing, ...this.#dirty]);',
        replace: '',
      },
    ],
  },
  {
    name: 'pop-depends-on-the-node',
    what: 'the result of a pop depends on how much this node has flushed',
    families: ['processes', 'snapshots'],
    patches: [
      {
        file: 'queue/src/commands/pop.ts',
        find: 'for (let touched = 0; touched < MESSAGES_PER_COMMAND_MAX; touched += 1) {',
        replace:
          'for (let touched = state.rows.dirtyBytes > 2_000 ? 1000 : 0; touched < 1000; touched += 1) {',
      },
    ],
  },
  {
    name: 'retry-executed-again',
    what: 'a retried publish is applied again',
    patches: [
      {
        file: PUBLISHING,
        find: "if (decision.kind === 'duplicate') {",
        replace: 'if (false) {',
      },
    ],
  },
  {
    name: 'producers-not-flushed',
    what: 'producer state is not flushed, so a restart loses it',
    patches: [
      { file: PRODUCERS, find: 'else changes.push(encodeProducer(producer));', replace: '' },
    ],
  },
  {
    name: 'producers-not-in-snapshot',
    what: 'a snapshot omits producer state',
    patches: [
      {
        file: SNAPSHOT,
        find: 'slots.has(readU64(key, 1))) return undefined;',
        replace:
          'slots.has(readU64(key, 1))) return key[0] === KeyKind.producer ? readU64(key, 1) : undefined;',
      },
    ],
  },
  {
    name: 'read-ahead-kept-after-flush',
    what: 'read-ahead messages are still visible after a flush has removed them from the store',
    patches: [
      {
        file: 'queue/src/state/messages/live-messages.ts',
        find: 'if ((this.#removing?.size ?? 0) + this.#changing.length > 0) this.#stored.forget(this.#slot);',
        replace: '',
      },
    ],
  },
  {
    name: 'due-of-deleted-topics-not-in-snapshot',
    what: 'a snapshot omits the timer entries of deleted topics, so an advance command has different effects on different nodes',
    patches: [
      {
        file: SNAPSHOT,
        find: 'yield* unpackedDedupRows(view, rows, slots);',
        replace: `for (const row of unpackedDedupRows(view, rows, slots)) {
          if (row === undefined) continue;
          const key = Buffer.from(row.key, 'latin1');
          const isDue = key[0] === RowKind.due;
          if (!isDue || slots.has(parseKey(key).slot)) yield row;
        }`,
      },
    ],
  },
  {
    name: 'swept-before-flushed',
    what: 'the data of a deleted topic is removed from the store before the deletion is flushed',
    families: ['processes', 'slow-disks'],
    patches: [
      {
        file: 'queue/src/state/persistence/sweeper.ts',
        find: 'index !== undefined && index <= dirty.flushedThrough;',
        replace: 'index !== undefined;',
      },
    ],
  },
  {
    name: 'dedup-not-in-snapshot',
    what: 'a snapshot omits dedup IDs',
    patches: [
      {
        file: SNAPSHOT,
        find: 'yield* unpackedDedupRows(view, rows, slots);',
        replace:
          'for (const row of unpackedDedupRows(view, rows, slots)) if (row && Buffer.from(row.key, "latin1")[0] !== RowKind.dedup) yield row;',
      },
    ],
  },
  {
    name: 'dedup-not-flushed',
    what: 'dedup IDs are not flushed, so a restart loses them',
    patches: [
      {
        file: FLUSH,
        find: 'yield* list;',
        replace: 'for (const row of list) if (row.key.charCodeAt(0) !== RowKind.dedup) yield row;',
      },
      IMPORT_ROW_KIND,
    ],
  },
  {
    name: 'requests-not-flushed',
    what: 'results of idempotent requests are not flushed, so a request is applied twice after a restart',
    patches: [
      {
        file: FLUSH,
        find: 'yield* list;',
        replace:
          'for (const row of list) if (row.key.charCodeAt(0) !== RowKind.request) yield row;',
      },
      IMPORT_ROW_KIND,
    ],
  },
  {
    name: 'leases-not-flushed',
    what: 'leases are not flushed, so a restart loses them',
    patches: [
      {
        file: 'queue/src/state/leases/leases.ts',
        find: 'transaction.rows.push(changes);',
        replace: '',
      },
    ],
  },
  {
    name: 'settlements-not-flushed',
    what: 'settlements are not flushed, so a retried settlement is rejected after a restart',
    patches: [{ file: FLUSH, find: '[live, leases, settlements]', replace: '[live, leases]' }],
  },
  {
    name: 'journal-dropped-before-its-rows-are-moved',
    what: 'journal entries are deleted before all their rows have been written to their own keys',
    patches: [
      {
        file: 'queue/src/store/row-journal.ts',
        find: 'if (keys.length < count) return',
        replace: 'if (keys.length <= count) return',
      },
    ],
  },
  {
    name: 'gone-from-page-is-there-again',
    what: 'messages removed from a page reappear after a restart unless the page was rewritten',
    patches: [
      {
        file: 'queue/src/store/message-page.ts',
        find: 'if (value === undefined) return undefined;',
        replace: 'if (key.length > 0) return undefined;',
      },
    ],
  },
  {
    name: 'body-not-moved',
    what: 'message bodies are marked as copied to the store while they exist only in the log',
    patches: [
      {
        file: 'queue/src/store/body-mover.ts',
        find: "step.moves.push({ kind: 'move', place: slot, from: sequence, through: next - 1 });",
        replace:
          "if (slot === 0) step.moves.push({ kind: 'move', place: slot, from: sequence, through: next - 1 });",
      },
    ],
  },
  {
    name: 'reference-kept-after-move',
    what: 'read-ahead messages still point to the log after their bodies have been moved to the store',
    patches: [
      {
        file: 'queue/src/state/messages/live-messages.ts',
        find: 'if (this.#moves === this.#store.moves) return;',
        replace: 'if (this.#moves <= this.#store.moves) return;',
      },
    ],
  },
  {
    name: 'snapshot-adopted-before-rename',
    what: 'the log refers to a received snapshot before its file has been renamed',
    patches: [
      {
        file: SNAPSHOT,
        find: 'await this.#receiving.keep();',
        replace: 'void this.#receiving.keep();',
      },
    ],
  },
];
