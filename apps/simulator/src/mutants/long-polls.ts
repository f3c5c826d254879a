import type { Mutant, Patch } from './mutant.ts';

const patch = (find: string, replace: string): Patch => ({
  file: 'queue/src/leader/waiting-receives.ts',
  find,
  replace,
});

const mutants: readonly Mutant[] = [
  {
    name: 'empty-without-confirmation',
    what: 'a long poll returns an empty response without confirming leadership (§8)',
    families: ['usurpation', 'partitions', 'pauses'],
    patches: [
      patch(
        'this.#options.group.read((outcome) => {',
        "(isRefused ? this.#options.group : { read: (done) => done({ kind: 'ready' }) }).read((outcome) => {",
      ),
    ],
  },
  {
    name: 'earlier-round-confirms-passive-read',
    what: 'a heartbeat round that was sent before a passive read confirms that read (§8)',
    patches: [
      {
        file: 'raft/src/core/role.ts',
        find: 'this.#inRound.push({ ...read, round });',
        replace: 'this.#inRound.push({ ...read, round: read.isPassive ? round - 1 : round });',
      },
    ],
  },
  {
    name: 'empty-although-available',
    what: 'a long poll that has timed out returns an empty response while messages are available',
    patches: [
      patch(
        'if (this.#renews(waiter) || this.#mayHaveMessages(waiter)) return;',
        'if (this.#renews(waiter)) return;',
      ),
    ],
  },
  {
    name: 'waiter-not-woken',
    what: 'a waiting request is not served when an entry makes messages available',
    patches: [patch('      this.#serve(waitList);\n      for (', '      for (')],
  },
  {
    name: 'waiter-stays-on-former-leader',
    what: 'a request keeps waiting on a node that has lost leadership',
    patches: [patch('this.#endWaiting(MOVED);', '')],
  },
  {
    name: 'renewed-wait-never-ends',
    what: 'a held request gets no timer for its next wait',
    patches: [patch('this.#startTimer(waiter, waitMs);\n    return true;', 'return true;')],
  },
  {
    name: 'cancelled-poll-keeps-leases',
    what: 'messages that were leased for a disconnected client are not released',
    patches: [
      patch(
        'return this.release(waiter.waitList.topic, leased?.handles() ?? result.deliveries);',
        'return;',
      ),
    ],
  },
  {
    name: 'settled-poll-reported-as-moved',
    what: 'a long poll whose settlements were applied reports that it had no effect',
    patches: [
      patch(
        'if (settled.length === 0) return this.#finish(waiter, outcome);',
        'return this.#finish(waiter, outcome);',
      ),
    ],
  },
  {
    name: 'refused-read-abandons-command',
    what: 'a refused read ends a long poll whose command is in flight, so its messages stay leased',
    families: ['transfers', 'usurpation', 'links'],
    patches: [
      patch(
        "if (waiter.state !== 'waiting') return;\n      if (outcome.kind === 'refused')",
        "if (waiter.state === 'over') return;\n      if (outcome.kind === 'refused')",
      ),
    ],
  },
  {
    name: 'empty-before-settlements',
    what: 'a long poll whose command was refused returns an empty response without applying its settlements',
    families: ['transfers', 'partitions', 'links'],
    patches: [patch('waiter.confirming || waiter.settled === undefined', 'waiter.confirming')],
  },
];

/** Bugs in the long polls that the leader serves, and in the reads that confirm their empty responses. */
export const LONG_POLL_MUTANTS: readonly Mutant[] = mutants.map((mutant) => ({
  ...mutant,
  needsLongPolls: true,
}));
