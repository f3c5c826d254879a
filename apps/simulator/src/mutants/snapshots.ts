import type { Mutant } from './mutant.ts';
import {
  ACCEPT_INCOMPLETE_SNAPSHOT,
  ACCEPT_INCONSISTENT_SNAPSHOT,
  ACCEPT_REPEATED_ENTRY,
  SKIP_SNAPSHOT_CHECKSUM,
} from './queue-patches.ts';

const RECEIVER = 'raft/src/driver/snapshot-receiver.ts';
const RAFT_NODE = 'raft/src/driver/raft-node.ts';
const STATE = 'raft/src/core/state.ts';

/** Bugs in the contents and installation of snapshots (§7). */
export const SNAPSHOT_MUTANTS: readonly Mutant[] = [
  {
    name: 'snapshot-of-uncommitted-configuration',
    what: 'a snapshot carries the latest configuration instead of the one in effect at its index',
    patches: [
      {
        file: STATE,
        find: 'const { index: configurationIndex, configuration } = this.#configurations.at(index);',
        replace:
          'const { index: configurationIndex, configuration } = this.#configurations.newest;',
      },
    ],
  },
  {
    name: 'snapshot-without-its-configuration',
    what: 'a node keeps its old configuration after installing a snapshot',
    patches: [
      {
        file: STATE,
        find: 'this.#configurations.replace(indexed, mark.index, keepsSuffix);',
        replace: '',
      },
    ],
  },
  {
    name: 'snapshot-keeps-conflicting-suffix',
    what: 'entries after a snapshot are kept although the log conflicts with the snapshot’s last entry (figure 13, step 6)',
    families: ['installs', 'usurpation', 'partitions', 'transfers'],
    patches: [
      {
        file: STATE,
        find: 'const keepsSuffix = this.log.termAt(mark.index) === mark.term;',
        replace: 'const keepsSuffix = this.log.last > mark.index;',
      },
    ],
  },
  {
    name: 'snapshot-goes-back',
    what: 'a snapshot older than the commit index is installed',
    families: ['installs'],
    patches: [
      {
        file: 'raft/src/core/snapshots.ts',
        find: "if (mark.index <= core.committed || core.role.kind === 'leader') return false;",
        replace: "if (core.role.kind === 'leader') return false;",
      },
      {
        file: RECEIVER,
        find: 'if (rpc.snapshot.index <= core.committed) {',
        replace: 'if (false) {',
      },
      {
        file: STATE,
        find: "assert(mark.index > this.#committed, 'a snapshot must be ahead of the commit index');",
        replace: '',
      },
    ],
  },
  {
    name: 'snapshot-in-force-before-its-record',
    what: 'a received snapshot replaces the state before its mark is durable in the log',
    patches: [
      {
        file: RAFT_NODE,
        find: 'this.#log.append(write, () => this.#persisted(write));',
        replace:
          'if (write.install !== undefined) this.#snapshots.adopt(write.install.mark);\n    this.#log.append(write, () => this.#persisted(write));',
      },
      {
        file: RAFT_NODE,
        find: 'if (install !== undefined) this.#snapshots.adopt(install.mark);',
        replace: '',
      },
    ],
  },
  {
    name: 'snapshot-acknowledged-when-complete',
    what: 'a snapshot is acknowledged when its last chunk arrives instead of when it is installed',
    patches: [
      {
        file: RECEIVER,
        find: 'if (core.restore(mark)) {\n      this.#incoming = undefined;',
        replace:
          "if (core.restore(mark)) {\n      this.#incoming = undefined;\n      this.#completing = undefined;\n      this.#reply(rpc, 'installed', rpc.chunk + 1);",
      },
      {
        file: 'raft/src/core/snapshots.ts',
        find: "if (result.status === 'installed') core.outbox.sendWhenDurable(reply);\n  else core.outbox.sendWhenTermDurable(reply);",
        replace: 'core.outbox.sendWhenTermDurable(reply);',
      },
    ],
  },
  {
    name: 'snapshot-confirmed-before-sync',
    what: 'a follower that does not need a snapshot acknowledges it before its own copies of those entries are durable',
    patches: [
      {
        file: 'raft/src/core/snapshots.ts',
        find: "if (result.status === 'installed') core.outbox.sendWhenDurable(reply);\n  else core.outbox.sendWhenTermDurable(reply);",
        replace: 'core.outbox.sendWhenTermDurable(reply);',
      },
    ],
  },
  {
    name: 'append-acknowledged-while-installing',
    what: 'during snapshot installation, appends are acknowledged before anything is durable',
    patches: [
      {
        file: 'raft/src/core/follower.ts',
        find: 'core.outbox.sendWhenDurable(reply);',
        replace:
          'if (core.installing === undefined) core.outbox.sendWhenDurable(reply);\n  else core.outbox.send(reply);',
      },
    ],
  },
  {
    name: 'append-waits-for-term-while-installing',
    what: 'during snapshot installation, append replies wait only for the term to be durable, not the entries',
    patches: [
      {
        file: 'raft/src/core/follower.ts',
        find: 'core.outbox.sendWhenDurable(reply);',
        replace:
          'if (core.installing === undefined) core.outbox.sendWhenDurable(reply);\n  else core.outbox.sendWhenTermDurable(reply);',
      },
    ],
  },
  {
    name: 'snapshot-adopted-before-whole',
    what: 'a snapshot is installed after its second chunk, even if it is incomplete',
    patches: [
      {
        file: RECEIVER,
        find: 'if (rpc.last) {',
        replace: 'if (rpc.last || rpc.chunk > 0) {',
      },
      ACCEPT_INCOMPLETE_SNAPSHOT,
      ACCEPT_INCONSISTENT_SNAPSHOT,
    ],
  },
  {
    name: 'snapshot-of-two-transfers',
    what: 'chunks of two different snapshots are combined',
    patches: [
      {
        file: RECEIVER,
        find: 'from === sender && incarnation === senderIncarnation && snapshot.id === metadata.id;',
        replace: 'true;',
      },
      {
        file: RECEIVER,
        find: 'if (index !== metadata.index || at !== metadata.at) {',
        replace: 'if (false) {',
      },
      SKIP_SNAPSHOT_CHECKSUM,
      ACCEPT_INCONSISTENT_SNAPSHOT,
    ],
  },
  {
    name: 'mark-of-replaced-state',
    what: 'a flush that started before a snapshot was installed writes a mark for the new generation',
    families: ['installs', 'slow-disks', 'snapshots'],
    patches: [
      {
        file: 'raft/src/driver/flusher.ts',
        find: 'if (core.installing !== undefined || generation() !== ofGeneration) return;',
        replace: '',
      },
      {
        file: 'raft/src/driver/flusher.ts',
        find: 'at, generation: ofGeneration };',
        replace: 'at, generation: generation() };',
      },
    ],
  },
  {
    name: 'flush-ahead-of-own-log',
    what: 'the state is flushed before its entries are durable in the local log',
    patches: [
      {
        file: 'raft/src/driver/flusher.ts',
        find: 'if (this.#options.core.durable >= index) return Promise.resolve();',
        replace: 'if (index > 0) return Promise.resolve();',
      },
    ],
  },
  {
    name: 'executed-twice-after-restart',
    what: 'a restart replays all entries after the last mark, even those that the store already includes',
    patches: [
      {
        file: 'raft/src/driver/startup.ts',
        find: 'applied: logIndex(Math.max(machine.flushedIndex, recovered.mark?.index ?? 0)),',
        replace: 'applied: logIndex(recovered.mark?.index ?? 0),',
      },
      ACCEPT_REPEATED_ENTRY,
    ],
  },
];
