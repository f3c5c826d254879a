import type { Mutant } from './mutant.ts';

const ELECTION = 'raft/src/core/election.ts';
const STATE = 'raft/src/core/state.ts';

/** Bugs in leader election and voting (§5.2, §5.4.1). */
export const ELECTION_MUTANTS: readonly Mutant[] = [
  {
    name: 'forget-vote-on-restart',
    what: 'the vote is not restored after a restart, which allows two leaders in one term',
    patches: [
      {
        file: 'raft/src/driver/startup.ts',
        find: 'hardState: recovered.hardState,',
        replace: 'hardState: { term: recovered.hardState.term, vote: 0 },',
      },
    ],
  },
  {
    name: 'forget-vote-on-step-down',
    what: 'a candidate that steps down forgets its own vote and votes again in the same term',
    patches: [
      {
        file: STATE,
        find: "assert(term > oldTerm || oldVote === NO_NODE || oldVote === vote, 'must vote once per term');",
        replace: '',
      },
      {
        file: STATE,
        find: 'if (term > this.term) this.setHardState(term, NO_NODE);',
        replace:
          "if (term > this.term || this.#role.kind === 'candidate') this.setHardState(term, NO_NODE);",
      },
    ],
  },
  {
    name: 'request-votes-before-sync',
    what: 'a candidate requests votes before its term and vote are durable',
    patches: [
      {
        file: ELECTION,
        find: 'else core.outbox.sendWhenDurable(rpc);',
        replace: 'else core.outbox.send(rpc);',
      },
    ],
  },
  {
    name: 'own-vote-before-sync',
    what: 'a candidate counts its own vote before the vote is durable (scenario E13)',
    patches: [
      {
        file: ELECTION,
        find: 'votes: new Map(),\n    wallClocks: [],',
        replace: 'votes: new Map([[core.id, true]]),\n    wallClocks: [],',
      },
      {
        file: ELECTION,
        find: 'else core.outbox.sendWhenDurable(rpc);',
        replace: 'else core.outbox.send(rpc);',
      },
    ],
  },
  {
    name: 'vote-reply-before-sync',
    what: 'a vote reply is sent before the vote is durable',
    patches: [
      {
        file: ELECTION,
        find: 'core.outbox.sendWhenDurable(reply);',
        replace: 'core.outbox.send(reply);',
      },
    ],
  },
  {
    name: 'up-to-date-by-length',
    what: 'the up-to-date check compares log length before the last term (§5.4.1)',
    families: ['usurpation', 'transfers', 'processes'],
    patches: [
      {
        file: 'raft/src/core/raft-log.ts',
        find: 'return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.#last);',
        replace:
          'return lastIndex > this.#last || (lastIndex === this.#last && lastTerm >= this.lastTerm);',
      },
    ],
  },
  {
    name: 'up-to-date-not-asked',
    what: 'votes are granted without the up-to-date check (§5.4.1)',
    patches: [
      {
        file: 'raft/src/core/raft-log.ts',
        find: 'return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.#last);',
        replace: 'return true;',
      },
    ],
  },
  {
    name: 'term-not-adopted-durably',
    what: 'a term learned from another node is not persisted, so a restart returns to an older term',
    patches: [
      {
        file: STATE,
        find: 'this.outbox.writeHardState(this.#hardState);',
        replace: 'if (vote !== NO_NODE) this.outbox.writeHardState(this.#hardState);',
      },
    ],
  },
];
