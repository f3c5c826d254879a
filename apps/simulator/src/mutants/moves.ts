import type { Mutant } from './mutant.ts';

const LATE = 'queue/src/lifecycle/late-settlement.ts';
const LEASE = 'queue/src/lifecycle/lease.ts';
const MOVES = 'queue/src/lifecycle/moves.ts';

const BUGS: readonly Mutant[] = [
  {
    name: 'moved-message-lost',
    what: 'a message is dropped if its dead-letter topic is full',
    patches: [
      {
        file: MOVES,
        find: 'if (checkAdmission(target, meta.bytes) !== undefined) return false;',
        replace: `if (checkAdmission(target, meta.bytes) !== undefined) {
          state.attempts.take(topic, meta.sequence);
          topic.counters.redriven += 1;
          removeMessage(state, topic, meta, 'acked');
          return true;
        }`,
      },
    ],
  },
  {
    name: 'redrive-takes-leased-job',
    what: 'a redrive takes a job from the consumer of a dead-letter topic',
    patches: [
      {
        file: 'queue/src/commands/redrive.ts',
        find: "if (stateOf(topic, sequence) !== 'ready') continue;",
        replace: '',
      },
    ],
  },
  {
    name: 'moved-message-duplicated',
    what: 'a message reaches its dead-letter topic twice',
    patches: [
      {
        file: 'queue/src/lifecycle/moves.ts',
        find: '  addRerun(state,',
        replace: 'for (let left = origin ? 2 : 1; left > 0; left -= 1) addRerun(state,',
      },
    ],
  },
  {
    name: 'move-drops-typed-attributes',
    what: 'a moved message loses its typed attributes',
    patches: [{ file: MOVES, find: '{ ...kept, ...(origin', replace: '{ ...(origin' }],
  },
  {
    name: 'move-tasks-not-stored',
    what: 'a restart forgets the move tasks of a topic',
    patches: [
      {
        file: 'queue/src/state/topics/topic-record.ts',
        find: 'dedupAfter > 0 || moves.length > 0',
        replace: 'dedupAfter > 0',
      },
    ],
  },
  {
    name: 'late-ack-after-redelivery',
    what: 'a late ack completes a message that has been delivered again',
    patches: [
      {
        file: LATE,
        find: 'if (!isAnyDelivery && before.deliveries !== delivery) return undefined;',
        replace: '',
      },
    ],
  },
  {
    name: 'late-flag-ignored',
    what: 'a command that asks for late acks cannot complete a message that was delivered again',
    patches: [{ file: LATE, find: "acceptsLate && action === 'ack'", replace: 'false' }],
  },
  {
    name: 'undeliverable-copy-dropped',
    what: 'a copy for a missing subscriber does not reach the dead-letter topic of its subscription',
    patches: [
      {
        file: 'queue/src/lifecycle/fan-out.ts',
        find: 'const link of orphans',
        replace: 'const link of []',
      },
    ],
  },
  {
    name: 'pattern-ignored',
    what: 'a subscription copies messages that do not match its patterns',
    patches: [
      {
        file: 'queue/src/message/pattern-matcher.ts',
        find: 'if (match === undefined) return all;',
        replace: 'return all;',
      },
    ],
  },
  {
    name: 'dotted-name-is-literal',
    what: 'a dotted name in a body pattern does not match nested objects',
    patches: [
      {
        file: 'queue/src/message/pattern-matcher.ts',
        find: 'this.#readsPaths ? nestedBody : literalBody',
        replace: 'literalBody',
      },
    ],
  },
  {
    name: 'late-extension-ignores-key',
    what: 'a late extension leases a message whose key is blocked',
    patches: [{ file: LATE, find: '!record.blocked', replace: 'true' }],
  },
  {
    name: 'same-key-always',
    what: 'every receive takes several messages of one key, even without `sameKey`',
    patches: [
      {
        file: LEASE,
        find: 'if (terms.sameKey) last',
        replace: 'if (topic.settings.dedupStrict) last',
      },
    ],
  },
  {
    name: 'strict-dedup-follows-message',
    what: 'a topic with `dedupStrict` remembers an ID for as long as its message exists',
    patches: [
      {
        file: 'queue/src/lifecycle/transitions.ts',
        find: 'const { dedupStrict, dedupMs } = topic.settings;',
        replace: 'const [dedupStrict, { dedupMs }] = [false, topic.settings];',
      },
    ],
  },
];

/** Bugs in dead-letter topics, move tasks, late acks, `sameKey` and strict deduplication. */
export const MOVE_MUTANTS = BUGS.map((bug): Mutant => ({
  ...bug,
  needsWorkflows: true,
  needsMoves: true,
}));
