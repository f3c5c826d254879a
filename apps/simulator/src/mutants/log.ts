import type { Mutant } from './mutant.ts';

const COMPACTION = 'raft/src/log/compaction.ts';
const COMPACTOR = 'queue/src/store/store-compactor.ts';
const RECOVERY = 'raft/src/log/recovery.ts';
const TORN_TAIL = 'raft/src/log/torn-tail.ts';
const WRITER = 'raft/src/log/log-writer.ts';

/** Bugs in the durable log and in crash recovery. */
export const LOG_MUTANTS: readonly Mutant[] = [
  {
    name: 'failed-write-ignored',
    what: 'a failed write counts as durable',
    patches: [
      {
        file: WRITER,
        find: 'await file.write(padded, offset);',
        replace: 'await file.write(padded, offset).catch(() => undefined);',
      },
    ],
  },
  {
    name: 'write-not-awaited',
    what: 'a write counts as durable as soon as it has started',
    patches: [
      {
        file: WRITER,
        find: 'await file.write(padded, offset);',
        replace: 'void file.write(padded, offset).catch(() => undefined);',
      },
    ],
  },
  {
    name: 'rename-without-directory-sync',
    what: 'a segment is renamed without syncing the directory, so a crash can lose it',
    patches: [
      {
        file: 'raft/src/log/directory.ts',
        find: 'await this.disk.syncDirectory(this.path);',
        replace: '',
      },
    ],
  },
  {
    name: 'segment-named-before-its-head',
    what: 'a new segment is renamed into place before its header is durable',
    patches: [
      {
        file: 'raft/src/log/segment.ts',
        find: "await directory.withFile(SEGMENT_TEMP, 'append', (file) => file.write(padded, 0));\n  await directory.name(SEGMENT_TEMP, beginning.header.segment);",
        replace:
          "await directory.name(SEGMENT_TEMP, beginning.header.segment);\n  await directory.withFile(segmentName(beginning.header.segment), 'append', (file) => file.write(padded, 0));",
      },
    ],
  },
  {
    name: 'segments-removed-before-later-head',
    what: 'old segments are deleted before a later segment header records the new start of the log',
    families: ['processes', 'snapshots'],
    patches: [
      {
        file: WRITER,
        find: 'const next = await attempt(async () => this.#begin(header, bytes));\n    if (next === undefined) return;\n    this.#segment = next;\n    await file.close();\n    this.#options.compaction.execute(plan, next.bytes);',
        replace:
          'this.#options.compaction.execute(plan, 0);\n    const next = await attempt(async () => this.#begin(header, bytes));\n    if (next === undefined) return;\n    this.#segment = next;\n    await file.close();',
      },
    ],
  },
  {
    name: 'boot-removes-before-later-head',
    what: 'startup deletes old segments before the new segment header is durable',
    families: ['processes', 'elections'],
    patches: [
      {
        file: 'raft/src/log/boot-segment.ts',
        find: 'const segment = await makeSegment(directory, beginning, booting.firstBytes);\n  image.index.move',
        replace:
          'await removeObsolete(directory, header, segments);\n  const segment = await makeSegment(directory, beginning, booting.firstBytes);\n  image.index.move',
      },
    ],
  },
  {
    name: 'compaction-before-mark',
    what: 'entries are compacted although no snapshot mark covers them',
    patches: [
      {
        file: COMPACTION,
        find: 'const marked = image.mark?.index ?? 0;',
        replace: 'const marked = image.last;',
      },
      {
        file: 'raft/src/log/log-image.ts',
        find: "assert(base.index <= (this.#mark?.index ?? 0), 'compacted entries must be covered by a mark');",
        replace: '',
      },
      {
        file: RECOVERY,
        find: 'if ((image.mark?.index ?? 0) >= compacted) return;',
        replace: 'return;',
      },
      {
        file: 'raft/src/core/state.ts',
        find: "assert(index <= this.#applied, 'only applied entries can be compacted');",
        replace: 'if (index > this.#applied) return;',
      },
    ],
  },
  {
    name: 'torn-frame-accepted',
    what: 'a final frame with a torn payload is accepted as intact',
    families: ['processes', 'corruption'],
    patches: [
      {
        file: TORN_TAIL,
        find: 'if (damagedRecord(frame) !== undefined) break;',
        replace: '',
      },
      {
        file: 'raft/src/log/boot-segment.ts',
        find: 'if (frame === undefined || damagedRecord(frame) !== undefined) {',
        replace: 'if (frame === undefined) {',
      },
    ],
  },
  {
    name: 'last-frame-not-rewritten',
    what: 'after an unclean shutdown, the last frame is trusted although it may exist only in the page cache (fsyncgate)',
    patches: [
      {
        file: TORN_TAIL,
        find: 'return { carried: { ...start, to }, tornBytes };',
        replace: 'return { carried: carrying(cursor, 0), tornBytes };',
      },
    ],
  },
  {
    name: 'end-without-scan',
    what: 'recovery stops at the first damaged frame even if valid frames follow, which loses acknowledged entries',
    patches: [{ file: TORN_TAIL, find: 'if (later !== undefined) {', replace: 'if (false) {' }],
  },
  {
    name: 'head-of-an-earlier-vote',
    what: 'a new segment header copies the stale term and vote of the previous header',
    patches: [
      {
        file: WRITER,
        find: 'summary: image.summary(),',
        replace: 'summary: { ...image.summary(), hardState: oldHeader.summary.hardState },',
      },
    ],
  },
  {
    name: 'segment-dropped-while-needed',
    what: 'a segment is compacted while the store still references message bodies in it',
    patches: [
      {
        file: 'raft/src/log/compaction.ts',
        find: 'return (this.#options.neededFrom?.() ?? Infinity) - 1;',
        replace: 'return this.#options.neededFrom?.() === 0 ? 0 : Infinity;',
      },
    ],
  },
  {
    name: 'compacted-store-not-synced',
    what: 'the original store file is freed before the rename of its compacted copy is durable',
    patches: [{ file: COMPACTOR, find: 'await copy.syncDirectory();', replace: '' }],
  },
  {
    name: 'compacted-store-misses-writes',
    what: 'a compacted store lacks the changes to keys that had already been copied',
    patches: [
      { file: COMPACTOR, find: 'key.compare(progress.next) < 0', replace: 'key.length === 0' },
      { file: COMPACTOR, find: 'copy.file.entryCount === entryCount', replace: 'entryCount >= 0' },
    ],
  },
];
