import type { Mutant } from './mutant.ts';

const FAN_OUT = 'queue/src/lifecycle/fan-out.ts';
const LIMITS = 'queue/src/state/limits/delivery-limits.ts';
const LIVE = 'queue/src/state/messages/live-messages.ts';
const SCHEDULES = 'queue/src/commands/schedules.ts';
const TIMES = 'queue/src/leader/schedule-times.ts';

const BUGS: readonly Mutant[] = [
  {
    name: 'change-lost-at-flush',
    what: 'a flush omits a changed message, so the store keeps the old version',
    patches: [
      {
        file: LIVE,
        find: "for (const run of this.#changing) changes.push({ kind: 'replace', place: slot, run });",
        replace: '',
      },
    ],
  },
  {
    name: 'change-during-flush-lost',
    what: 'a message that is changed again during a flush loses the second change',
    patches: [{ file: LIVE, find: 'if (this.#changed.get(run.sequence) === run) ', replace: '' }],
  },
  {
    name: 'key-gets-a-holder-too-many',
    what: 'a key with a concurrency limit above 1 can exceed that limit by one message',
    patches: [
      {
        file: LIMITS,
        find: 'holders >= (concurrency ?? Infinity)',
        replace: 'holders >= (concurrency === 1 ? 1 : (concurrency ?? Infinity) + 1)',
      },
    ],
  },
  {
    name: 'topic-gets-a-holder-too-many',
    what: 'a topic can exceed its concurrency limit by one message',
    patches: [
      {
        file: LIMITS,
        find: 'Math.min(limits.maxInFlight, concurrency)',
        replace: 'Math.min(limits.maxInFlight, concurrency + 1)',
      },
    ],
  },
  {
    name: 'old-limit-used-during-recheck',
    what: 'a receive follows the old limits of a key that the recheck has not reached yet',
    patches: [
      {
        file: 'queue/src/lifecycle/lease.ts',
        find: 'reviewEarly(state, topic, meta.key)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'holders-not-stored',
    what: 'the store records whether a key is blocked, but not how many messages count toward its concurrency limit',
    patches: [
      {
        file: 'queue/src/state/keys/key-rows.ts',
        find: 'if (isPacked || holders !== Number(blocked)) to.u32(holders);',
        replace: 'if (isPacked) to.u32(Number(blocked));',
      },
    ],
  },
  {
    name: 'rate-bucket-not-stored',
    what: "a restart refills the token bucket of a topic's rate limit",
    patches: [
      {
        file: 'queue/src/state/topics/topic-record.ts',
        find: 'OPTIONAL_PARTS.write(to, topic);',
        replace:
          'OPTIONAL_PARTS.write(to, { ...topic, limiting: topic.limiting && { ...topic.limiting, bucket: undefined } });',
      },
    ],
  },
  {
    name: 'default-burst-exceeds-rate',
    what: 'a rate limit with the default burst allows that burst in addition to the limit',
    patches: [
      {
        file: 'queue/src/state/limits/rate.ts',
        find: "has(version, 'strictRates') && needsStrictRule(rate)",
        replace: 'false',
      },
    ],
  },
  {
    name: 'pop-ignores-rate-of-key',
    what: "a pop does not count toward its key's rate limit",
    patches: [
      { file: 'queue/src/commands/pop.ts', find: 'spendKeyRate(state, topic, meta);', replace: '' },
    ],
  },
  {
    name: 'run-repeated-by-new-leader',
    what: 'a schedule run that two leaders have planned is applied twice',
    patches: [
      { file: SCHEDULES, find: ' || schedule.nextAt !== dueAt) continue;', replace: ') continue;' },
      { file: SCHEDULES, find: 'dueAt > schedule.doneThrough', replace: 'true' },
    ],
  },
  {
    name: 'all-runs-of-an-outage-done',
    what: 'after an outage, a schedule performs every missed run',
    patches: [{ file: TIMES, find: 'skipsOverdueRuns ? now : dueAt', replace: 'dueAt' }],
  },
  {
    name: 'run-skipped-without-outage',
    what: 'a schedule skips the runs that were due during a failover',
    patches: [{ file: TIMES, find: 'skipsOverdueRuns ? now : dueAt', replace: 'now' }],
  },
  {
    name: 'pause-shifts-interval',
    what: 'pausing a schedule discards its next run time, so resuming it shifts its interval',
    patches: [
      { file: SCHEDULES, find: 'whilePaused(state, schedule.nextAt)', replace: 'undefined' },
    ],
  },
  {
    name: 'schedules-not-in-snapshot',
    what: 'a snapshot omits the schedules and the rate limit usage of keys',
    patches: [
      {
        file: 'queue/src/snapshot/snapshot-transfer.ts',
        find: 'yield* withoutLeftovers(view, [keyRates, schedules], slots);',
        replace: 'return;',
      },
    ],
  },
  {
    name: 'copy-not-passed-on',
    what: 'a topic that subscribes to another subscriber receives no copies',
    patches: [{ file: FAN_OUT, find: 'arrivals.push({ share, messages: added });', replace: '' }],
  },
  {
    name: 'copy-for-each-way',
    what: 'a topic that a message reaches over two paths receives two copies',
    patches: [
      {
        file: FAN_OUT,
        find: 'if (share.messages.length === all.length) return [];',
        replace: 'share.messages = [...share.messages, ...given];\n  return given;',
      },
    ],
  },
  {
    name: 'refused-publish-leaves-copies',
    what: 'when one subscriber rejects a publish, the subscribers before it keep their copies',
    patches: [
      {
        file: FAN_OUT,
        find: 'const { code, topic } = refusal;',
        replace:
          'const { code, topic } = refusal;\n    const before = shares.slice(0, shares.findIndex((each) => each.topic === topic));\n    for (const share of before.slice(1)) yield* addShare(state, share, startPublication(state, routes, run));',
      },
    ],
  },
];

/** Bugs in message editing, rate and concurrency limits, schedules and subscriptions. */
export const WORKFLOW_MUTANTS: readonly Mutant[] = BUGS.map((bug) => ({
  ...bug,
  needsWorkflows: true,
}));
