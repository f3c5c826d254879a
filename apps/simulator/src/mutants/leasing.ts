import type { Mutant } from './mutant.ts';

const TRANSITIONS = 'queue/src/lifecycle/transitions.ts';

/**
 * Bugs in the queue's rules for leases, keys, delays, dead letters and deduplication. These bugs affect all nodes
 * equally.
 */
export const LEASING_MUTANTS: readonly Mutant[] = [
  {
    name: 'late-settlement-accepted',
    what: 'a settlement is accepted after the lease has expired, unless the message was redelivered',
    patches: [
      {
        file: 'queue/src/lifecycle/held-lease.ts',
        find: 'lease?.history.deliveries === delivery && leaseEnd(lease, gapMs) > at;',
        replace: 'lease?.history.deliveries === delivery;',
      },
    ],
  },
  {
    name: 'holder-not-told-of-cancel',
    what: 'the consumer of a canceled message gets the error lease-lost, which wrongly implies a redelivery',
    patches: [
      {
        file: 'queue/src/lifecycle/cancellation.ts',
        find: 'topic.settlements.add(holder, SettledAs.cancelled);',
        replace: ';',
      },
    ],
  },
  {
    name: 'cancel-spares-what-is-leased',
    what: 'a leased message is reported as canceled but is not removed',
    patches: [
      {
        file: 'queue/src/commands/remove.ts',
        find: 'discardOpen(state, topic, found, command.freeDedupId !== false);',
        replace:
          "found.state === 'leased' || discardOpen(state, topic, found, command.freeDedupId !== false);",
      },
    ],
  },
  {
    name: 'leases-not-put-off',
    what: 'a lease is not extended to make up for the time during which the cluster had no leader',
    patches: [
      {
        file: 'queue/src/lifecycle/extend-lease.ts',
        find: 'const end = leaseEnd(lease, gapMs);',
        replace: 'const end = lease.deadline;',
      },
    ],
  },
  {
    name: 'leases-ended-by-a-step',
    what: 'a lease expires when log time jumps past its deadline',
    patches: [
      {
        file: 'queue/src/state/queue-state.ts',
        find: 'state.steppedMs += step.steppedMs;',
        replace: '',
      },
    ],
  },
  {
    name: 'nack-unblocks-key',
    what: 'a nacked message does not block its key during the retry delay',
    patches: [
      {
        file: 'queue/src/lifecycle/retry.ts',
        find: 'retryBlocksKey(topic, meta.key);',
        replace: 'false;',
      },
    ],
  },
  {
    name: 'extend-keeps-old-deadline',
    what: 'an extension is acknowledged but the lease keeps its old deadline, so the message is leased twice',
    patches: [
      {
        file: 'queue/src/lifecycle/extend-lease.ts',
        find: 'topic.leases.set({ ...lease, deadline, lengthMs, gapMsBefore: state.gapMs, prefetched });',
        replace: '',
      },
    ],
  },
  {
    name: 'dead-letter-counted-twice',
    what: 'a dead-lettered message is counted twice',
    patches: [
      {
        file: 'queue/src/lifecycle/dead-letter.ts',
        find: 'topic.counters.deadLettered += 1;',
        replace: 'topic.counters.deadLettered += 2;',
      },
    ],
  },
  {
    name: 'full-topic-drops-though-it-rejects',
    what: 'a publish to a full topic drops the oldest messages, even if the overflow policy is reject',
    patches: [
      {
        file: 'queue/src/lifecycle/capacity.ts',
        find: "overflow !== 'reject' && ",
        replace: '',
      },
    ],
  },
  {
    name: 'delayed-message-due-twice',
    what: 'the end of a delay is scheduled twice, so the message becomes ready twice',
    patches: [
      {
        file: TRANSITIONS,
        find: '(byClock && until <= state.at ? dueByClock : due).add(item);',
        replace:
          'for (const at of [until, until + 300]) (byClock && until <= state.at ? dueByClock : due).add({ ...item, at });',
      },
      {
        file: TRANSITIONS,
        find: 'if (row === undefined) return 0;\n  if (row.byClock',
        replace:
          'if (row === undefined) {\n    const again = topic.live.find(sequence);\n    if (again !== undefined) topic.ready.putBack(again.readHead(), NEVER_DELIVERED);\n    return 0;\n  }\n  if (row.byClock',
      },
    ],
  },
  {
    name: 'leased-message-expires',
    what: 'a message expires while it is leased',
    patches: [
      {
        file: 'queue/src/lifecycle/lease.ts',
        find: 'revokeNextOfKey(state, topic, meta, history);\n  unwatchExpiry(state, topic, meta);',
        replace: 'revokeNextOfKey(state, topic, meta, history);',
      },
    ],
  },
  {
    name: 'dedup-forgotten-with-message',
    what: 'a dedup ID is deleted as soon as its message is acked',
    patches: [
      {
        file: 'queue/src/state/dedup/dedup.ts',
        find: 'if (untilMin !== undefined && untilMin > at) return;',
        replace: '',
      },
      {
        file: 'queue/src/state/dedup/dedup.ts',
        find: 'if (record.until <= at)',
        replace: 'if (at >= 0)',
      },
    ],
  },
  {
    name: 'release-counts-as-failure',
    what: 'a release counts as a failure',
    patches: [
      {
        file: 'queue/src/commands/settle.ts',
        find: 'requeue(state, topic, lease, isPaused ? 0 : delayMs);',
        replace:
          'requeue(state, topic, { ...lease, history: { ...history, failures: history.failures + 1 } }, 0);',
      },
    ],
  },
  {
    name: 'key-served-while-leased',
    what: 'two messages with the same key are leased at the same time',
    patches: [
      {
        file: 'queue/src/state/keys/keyed-messages.ts',
        find: 'if (turn === 0 && !blocked && count > 0) {',
        replace: 'if (turn === 0 && count > 0) {',
      },
    ],
  },
];
