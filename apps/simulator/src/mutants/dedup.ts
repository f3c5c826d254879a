import type { Mutant } from './mutant.ts';

const DEDUP = 'queue/src/state/dedup/dedup.ts';

/** Bugs in how packed dedup IDs are stored (decision 0014). */
export const DEDUP_MUTANTS: readonly Mutant[] = [
  {
    name: 'dedup-timers-not-flushed',
    what: 'pages of dedup timer entries are stored only once they are full, so a restart loses the newest entries',
    patches: [{ file: DEDUP, find: 'this.timers.beginFlush();', replace: '' }],
  },
  {
    name: 'dedup-bitmaps-not-flushed',
    what: 'a restart forgets which dedup IDs still have their message',
    patches: [{ file: DEDUP, find: 'this.#messages.beginFlush();', replace: '' }],
  },
  {
    name: 'dedup-timers-not-in-snapshot',
    what: 'a snapshot omits the timer entries of packed dedup IDs',
    patches: [
      {
        file: 'queue/src/snapshot/unpacked-dedup.ts',
        find: 'yield* timerRowsOf(view);',
        replace: '',
      },
    ],
  },
  {
    name: 'dedup-pages-not-flushed',
    what: 'a restart forgets the paged dedup IDs',
    patches: [{ file: DEDUP, find: 'this.paged.beginFlush();', replace: '' }],
  },
  {
    name: 'dedup-pages-not-indexed',
    what: 'a node starts with an empty index of the paged dedup IDs',
    families: ['processes'],
    patches: [
      {
        file: 'queue/src/state/persistence/loading.ts',
        find: 'key.number, hashes)',
        replace: 'key.number, [])',
      },
    ],
  },
  {
    name: 'dedup-pages-not-in-snapshot',
    what: 'a snapshot omits the paged dedup IDs',
    patches: [
      {
        file: 'queue/src/snapshot/sorted-dedup-ids.ts',
        find: 'yield first;',
        replace: '',
      },
    ],
  },
];
