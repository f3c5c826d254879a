import type { Mutant } from './mutant.ts';
import { USE_LOCAL_CLOCK } from './queue-patches.ts';

const FOLLOWER = 'raft/src/core/follower.ts';
const LEADER = 'raft/src/core/leader.ts';
const OUTBOX = 'raft/src/core/outbox.ts';
const DISPATCH = 'raft/src/core/dispatch.ts';
const COMMIT = 'raft/src/core/commit.ts';

/** Bugs in log replication and commitment (§5.3, §5.4.2). */
export const REPLICATION_MUTANTS: readonly Mutant[] = [
  {
    name: 'commit-old-term-by-count',
    what: 'entries of an earlier term are committed by counting replicas (§5.4.2, figure 8)',
    patches: [
      {
        file: COMMIT,
        find: 'if (index <= core.committed || core.log.termAt(index) !== core.term) return;',
        replace: 'if (index <= core.committed) return;',
      },
    ],
  },
  {
    name: 'no-op-left-out',
    what: 'a new leader does not append a no-op entry, so earlier entries stay uncommitted and reads miss them (§8)',
    patches: [
      {
        file: LEADER,
        find: 'core.append(encodeLeaderEntries(core, EntryType.noOp, [encodeNoOp(gapMs)]));',
        replace: '',
      },
      { file: LEADER, find: 'termStart: next,', replace: 'termStart: core.committed,' },
    ],
  },
  {
    name: 'answer-before-sync',
    what: 'vote and append replies are sent before the write is durable',
    patches: [
      {
        file: OUTBOX,
        find: 'if (this.#hasWrite()) this.#thenSend.push(rpc);',
        replace: 'if (this.#hasWrite()) this.#messages.push(rpc);',
      },
    ],
  },
  {
    name: 'ack-append-before-sync',
    what: 'a follower acknowledges entries before they are durable',
    patches: [
      {
        file: FOLLOWER,
        find: 'core.outbox.sendWhenDurable(reply);',
        replace: 'core.outbox.sendWhenTermDurable(reply);',
      },
    ],
  },
  {
    name: 'count-own-entries-before-sync',
    what: 'a leader counts itself toward the quorum before its entries are durable',
    patches: [
      {
        file: COMMIT,
        find: 'id === core.id ? core.outbox.durable : (leader.progress.get(id)?.match ?? 0),',
        replace: 'id === core.id ? core.log.last : (leader.progress.get(id)?.match ?? 0),',
      },
    ],
  },
  {
    name: 'own-write-of-replaced-entries',
    what: 'when a write completes after its entries were truncated, the entries that replaced them count as durable (scenario R10)',
    families: ['usurpation', 'partitions', 'slow-disks'],
    patches: [
      {
        file: OUTBOX,
        find: 'write.durableThrough = logIndex(Math.min(write.durableThrough, after));',
        replace: '',
      },
    ],
  },
  {
    name: 'ack-of-earlier-term',
    what: 'an acknowledgment from an earlier term is counted for different entries at the same indexes (scenario R08)',
    families: ['pauses', 'partitions', 'transfers', 'slow-disks'],
    patches: [
      {
        file: DISPATCH,
        find: 'if (rpc.term < core.term) replyToStale(core, rpc);',
        replace:
          "if (rpc.term < core.term && rpc.kind !== 'append-reply') replyToStale(core, rpc);",
      },
    ],
  },
  {
    name: 'append-of-earlier-term',
    what: 'a follower accepts entries from the leader of an earlier term (§5.1)',
    families: ['pauses', 'links', 'usurpation'],
    patches: [
      {
        file: DISPATCH,
        find: 'if (rpc.term < core.term) replyToStale(core, rpc);',
        replace:
          "if (rpc.term < core.term && (rpc.kind !== 'append-entries' || core.role.kind === 'leader')) replyToStale(core, rpc);",
      },
    ],
  },
  {
    name: 'truncate-on-stale-append',
    what: 'a delayed append truncates later entries that match the leader’s log (figure 2, step 3)',
    patches: [
      {
        file: FOLLOWER,
        find: 'if (index > batch.last) return;',
        replace:
          'if (index > batch.last) { if (batch.last < core.log.last) core.truncateAfter(batch.last); return; }',
      },
    ],
  },
  {
    name: 'keep-conflicting-entries',
    what: 'a follower keeps entries that conflict with the leader’s (figure 2, step 3)',
    patches: [
      {
        file: FOLLOWER,
        find: 'while (index <= batch.last && core.log.termAt(index) === batch.termAt(index)) {',
        replace: 'while (index <= batch.last && index <= core.log.last) {',
      },
    ],
  },
  {
    name: 'append-without-consistency-check',
    what: 'a follower appends entries without checking the term of the previous entry (§5.3)',
    patches: [
      {
        file: FOLLOWER,
        find: 'if (core.log.termAt(rpc.prevIndex) !== rpc.prevTerm) {',
        replace: 'if (rpc.prevIndex > core.log.last) {',
      },
    ],
  },
  {
    name: 'ack-the-whole-log',
    what: 'a follower acknowledges its whole log, including entries that the append did not verify',
    patches: [
      {
        file: FOLLOWER,
        find: 'const match = rpc.batches.at(-1)?.last ?? rpc.prevIndex;',
        replace: 'const match = core.log.last;',
      },
    ],
  },
  {
    name: 'commit-beyond-match',
    what: 'a follower commits up to the leader’s commit index, including unverified entries (figure 2, step 5)',
    patches: [
      {
        file: FOLLOWER,
        find: 'core.commitThrough(logIndex(Math.min(rpc.commit, match)));',
        replace: 'core.commitThrough(logIndex(Math.min(rpc.commit, core.log.last)));',
      },
    ],
  },
  {
    name: 'heartbeat-commit-not-clamped',
    what: 'the commit index in a heartbeat is not capped at the follower’s match index',
    patches: [
      {
        file: 'raft/src/core/heartbeats.ts',
        find: 'const commit = logIndex(Math.min(progress.match, core.committed));',
        replace: 'const commit = core.committed;',
      },
      {
        file: FOLLOWER,
        find: 'const missing = rpc.commit - core.log.last;',
        replace: 'const missing = 0;',
      },
      {
        file: FOLLOWER,
        find: 'core.commitThrough(rpc.commit);',
        replace: 'core.commitThrough(logIndex(Math.min(rpc.commit, core.log.last)));',
      },
    ],
  },
  {
    name: 'match-of-earlier-leadership',
    what: 'a new leader initializes matchIndex from nextIndex, assuming that followers have its whole log',
    patches: [
      {
        file: 'raft/src/core/progress.ts',
        find: 'this.next = next;\n    this.inflights = new Inflights(limits);',
        replace:
          'this.next = next;\n    this.match = next - 1;\n    this.inflights = new Inflights(limits);',
      },
    ],
  },
  {
    name: 'time-goes-back',
    what: 'entries are stamped with the leader’s wall clock, even if the last entry has a later time',
    patches: [
      {
        file: 'raft/src/core/leader-time.ts',
        find: 'const at = notBefore(core.log.lastAt, now);',
        replace: 'const at = core.now.wallMs;',
      },
    ],
  },
  {
    name: 'apply-what-was-replaced',
    what: 'entries read from disk are applied even though a pending write truncates them',
    families: ['usurpation', 'partitions', 'slow-disks', 'processes'],
    patches: [
      {
        file: 'raft/src/driver/applier.ts',
        find: 'while (last >= batch.first && core.termAt(last) !== batch.termAt(last)) {',
        replace: 'while (false) {',
      },
    ],
  },
  {
    name: 'leases-end-by-local-clock',
    what: 'lease expiry uses the local clock of each node instead of log time',
    patches: [
      {
        file: 'raft/src/driver/applier.ts',
        find: 'this.#slices ??=',
        replace:
          'Reflect.set(globalThis, "localMs", this.#options.clock.wallMs());\n      this.#slices ??=',
      },
      USE_LOCAL_CLOCK,
    ],
  },
];
