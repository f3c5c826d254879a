import type { Mutant } from './mutant.ts';

const ADVANCE = 'queue/src/commands/advance.ts';
const COMPLETION = 'queue/src/lifecycle/completion.ts';
const FOLLOW_UPS = 'queue/src/commands/follow-ups.ts';
const REPLAY = 'queue/src/commands/replay.ts';
const RETENTION = 'queue/src/state/jobs/retention.ts';
const RETRY = 'queue/src/lifecycle/retry.ts';
const SCHEDULES = 'queue/src/commands/schedules.ts';
const SETTLE = 'queue/src/commands/settle.ts';

const BUGS: readonly Mutant[] = [
  {
    name: 'result-not-retained',
    what: 'a completed message loses its result',
    patches: [
      {
        file: COMPLETION,
        find: '{ at: state.at, startedAt, worker, result }',
        replace: '{ at: state.at, startedAt, worker, result: undefined }',
      },
    ],
  },
  {
    name: 'run-time-ignored',
    what: 'a completion ignores the run time that the worker reported',
    patches: [{ file: COMPLETION, find: 'runMs === undefined ?', replace: 'true ?' }],
  },
  {
    name: 'extension-moves-start',
    what: 'extending a lease changes the start time of the completion',
    patches: [
      {
        file: 'queue/src/lifecycle/extend-lease.ts',
        within: 'extendLease',
        find: 'saveStart(state, topic, lease);',
        replace: '',
      },
    ],
  },
  {
    name: 'pop-not-retained',
    what: 'a pop neither retains its message nor completes its step',
    patches: [
      {
        file: 'queue/src/commands/pop.ts',
        find: 'recordCompletion(state, topic, { sequence: meta.sequence, history }, ack);',
        replace: '',
      },
    ],
  },
  {
    name: 'retention-keeps-one-too-many',
    what: 'a topic keeps one more completed message than its limit',
    patches: [
      {
        file: RETENTION,
        find: 'jobs.completed <= maxMessages',
        replace: 'jobs.completed <= maxMessages + 1',
      },
    ],
  },
  {
    name: 'result-size-not-counted',
    what: 'results do not count toward the size limit of completed messages',
    patches: [
      {
        file: 'queue/src/state/jobs/completed-page.ts',
        find: 'bytes: u32At(record, 16),',
        replace: 'bytes: readCompleted(new ByteReader(record)).message.body.length,',
      },
    ],
  },
  {
    name: 'completed-expires-early',
    what: 'a completed message expires after half of its retention',
    patches: [
      {
        file: RETENTION,
        find: '(fits ? completedMs : 0)',
        replace: '(fits ? completedMs / 2 : 0)',
      },
    ],
  },
  {
    name: 'retention-timer-ignored',
    what: 'the leader does not wake up when a completed message expires',
    patches: [{ file: ADVANCE, find: ', state.retentionTimers.first?.at);', replace: ');' }],
  },
  {
    name: 'history-outlives-retention',
    what: 'removing the retention setting keeps the completed messages',
    patches: [
      {
        file: RETENTION,
        find: 'if (retention === undefined) return jobs.oldestAt;',
        replace: 'if (retention === undefined) return Infinity;',
      },
    ],
  },
  {
    name: 'retention-timer-lost-in-restart',
    what: 'a restarted node does not expire completed messages',
    patches: [
      {
        file: 'queue/src/state/queue-state.ts',
        within: 'registerTopic',
        find: 'state.retentionTimers.update(topic);',
        replace: '',
      },
    ],
  },
  {
    name: 'completed-page-not-flushed',
    what: 'a flush omits the newest completed messages',
    patches: [
      {
        file: 'queue/src/state/jobs/completed-messages.ts',
        find: 'for (const page of this.#open.takeAll()) this.#save(page);',
        replace: '',
      },
    ],
  },
  {
    name: 'deferred-ack-dead-lettered',
    what: 'below version 11, an ack that exceeds the budget of its entry ends as a dead letter',
    needsRecordedLogs: true,
    patches: [
      {
        file: 'queue/src/compat/deferred-settlements.ts',
        find: 'ack ?? ',
        replace: '',
      },
    ],
  },
  {
    name: 'confirmed-ack-deferred',
    what: 'an entry confirms the acks that exceed its budget, and leaves their messages leased (decision 0034)',
    patches: [
      {
        file: 'queue/src/commands/settle.ts',
        find: "has(version, 'finalOutcomes') && !hasBytes(budget, budget.overflowBytes)",
        replace: 'false',
      },
      {
        file: 'queue/src/compat/deferred-settlements.ts',
        find: "!has(state, 'finalOutcomes') && ",
        replace: '',
      },
    ],
  },
  {
    name: 'purge-sees-pending-dependents',
    what: 'a purge or a redrive runs before the dependents of a finished step are updated (decision 0034)',
    patches: [
      {
        file: 'queue/src/commands/definition.ts',
        find: 'scope && !finishFlowTasks(state, scope)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'copied-results-are-free',
    what: 'the result and the failure history that are copied with a message do not count toward the budget (decision 0034)',
    patches: [
      {
        file: 'queue/src/lifecycle/budget.ts',
        find: 'charges.bytes += extraBytes + ',
        replace: 'charges.bytes += ',
      },
    ],
  },
  {
    name: 'purge-ignores-completion-time',
    what: 'a purge of completed messages ignores `olderThanMs`',
    patches: [
      {
        file: 'queue/src/commands/purge.ts',
        find: ' || oldest.at > task.publishedBy',
        replace: '',
      },
    ],
  },
  {
    name: 'jobs-not-in-snapshot',
    what: 'a snapshot omits progress, completed messages and flows',
    patches: [
      {
        file: 'queue/src/snapshot/snapshot-transfer.ts',
        find: '[Buffer.of(RowKind.attempt), Buffer.of(DedupKind.dedupPage)]',
        replace: '[Buffer.of(RowKind.attempt), Buffer.of(RowKind.attempt)]',
      },
    ],
  },
  {
    name: 'replay-stays-in-flow',
    what: 'a replayed message still belongs to the flow of its original',
    patches: [
      {
        file: 'queue/src/commands/replay.ts',
        find: 'job: replayedFields(state, withoutUniqueness(message.job)),',
        replace: 'job: message.job,',
      },
    ],
  },
  {
    name: 'replay-keeps-dedup-id',
    what: 'a replayed message keeps the dedup ID of its original',
    patches: [{ file: REPLAY, find: 'dedupId: undefined,', replace: '' }],
  },
  {
    name: 'progress-lost-in-retry',
    what: 'a retry discards the progress of a message',
    patches: [
      {
        file: RETRY,
        find: 'if (history.failures >= (',
        replace: 'state.attempts.take(topic, sequence);\n  if (history.failures >= (',
      },
    ],
  },
  {
    name: 'progress-extends-lease',
    what: 'reporting progress extends the lease',
    patches: [
      {
        file: SETTLE,
        find: "if (action === 'progress') return",
        replace:
          "if (action === 'progress') extendLease(state, topic, lease, item);\n  if (action === 'progress') return",
      },
    ],
  },
  {
    name: 'release-ignores-delay',
    what: 'a release with a delay makes the message ready immediately',
    patches: [
      {
        file: SETTLE,
        within: 'settleOne',
        find: 'requeue(state, topic, lease, isPaused ? 0 : delayMs);',
        replace: 'requeue(state, topic, lease, 0);',
      },
    ],
  },
  {
    name: 'own-failure-limit-ignored',
    what: "a message's own `maxFailures` is ignored",
    patches: [{ file: RETRY, find: 'own?.maxFailures ?? ', replace: '' }],
  },
  {
    name: 'own-backoff-ignored',
    what: "a message's own backoff is ignored",
    patches: [
      {
        file: RETRY,
        find: 'backoffMs(state, topic, lease, own)',
        replace: 'backoffMs(state, topic, lease)',
      },
    ],
  },
  {
    name: 'jitter-lengthens-delay',
    what: 'jitter makes a delay longer than the backoff',
    patches: [{ file: RETRY, find: 'delayMs - Math.round(', replace: 'delayMs + Math.round(' }],
  },
  {
    name: 'redrive-drops-overrides',
    what: 'a redriven message loses its own retry policy',
    patches: [
      {
        file: 'queue/src/lifecycle/reruns.ts',
        find: 'withLinks(message.job, { original,',
        replace: 'withLinks(message.job?.step && message.job, { original,',
      },
    ],
  },
  {
    name: 'late-ack-publishes',
    what: 'an ack publishes its follow-ups although its job has been delivered again or is gone',
    patches: [
      {
        file: SETTLE,
        find: 'settled.push(lateOutcomeOf(how, item.action));',
        replace:
          'if (item.publish && how === undefined) yield* new FollowUps(state).publish(topic, one.sequence, item.publish);\n        settled.push(lateOutcomeOf(how, item.action));',
      },
    ],
  },
  {
    name: 'repeated-ack-publishes',
    what: 'a repeated ack publishes its follow-ups again',
    patches: [
      {
        file: SETTLE,
        find: 'settled.push(lateOutcomeOf(how, item.action));',
        replace:
          'if (item.publish && how === SettledAs.ack) yield* new FollowUps(state).publish(topic, one.sequence, item.publish);\n        settled.push(lateOutcomeOf(how, item.action));',
      },
    ],
  },
  {
    name: 'first-ack-drops-follow-ups',
    what: 'the fast path for first deliveries acks without publishing',
    patches: [{ file: SETTLE, find: ' && item.publish === undefined', replace: '' }],
  },
  {
    name: 'ack-survives-refused-follow-ups',
    what: 'an ack succeeds although its follow-ups were rejected',
    patches: [
      { file: FOLLOW_UPS, find: 'return refusedWith(refusal);', replace: 'return undefined;' },
    ],
  },
  {
    name: 'follow-ups-published-in-part',
    what: 'a rejected ack keeps the follow-ups for its first topic',
    patches: [
      {
        file: FOLLOW_UPS,
        find: 'if (refusal !== undefined) return refusedWith(refusal);\n    this.#copies = copies;',
        replace:
          'if (refusal !== undefined) {\n yield* addAllWithCopies(state, allRoutes.slice(0, 1));\n return refusedWith(refusal);\n }',
      },
    ],
  },
  {
    name: 'follow-ups-not-deduplicated',
    what: 'a follow-up ignores its dedup ID',
    patches: [
      {
        file: FOLLOW_UPS,
        find: 'deduplicate(state, topic, messages,',
        replace:
          'deduplicate(state, topic, messages.map((each) => ({ ...each, dedupId: undefined })),',
      },
    ],
  },
  {
    name: 'overlapping-run-published',
    what: 'a schedule that must not overlap runs while its previous message is unfinished',
    patches: [{ file: SCHEDULES, find: "schedule.overlap !== 'skip'", replace: 'true' }],
  },
  {
    name: 'skipped-run-forgets-message',
    what: 'after one skipped run, a schedule forgets which message is unfinished',
    patches: [
      {
        file: 'queue/src/commands/schedules.ts',
        find: 'findUnfinished(state, schedule);',
        replace:
          "schedule.runs.at(-1)?.outcome === 'skipped' ? undefined : findUnfinished(state, schedule);",
      },
    ],
  },
  {
    name: 'follow-up-forgets-schedule',
    what: 'a schedule overlaps with a follow-up of its previous run',
    patches: [
      { file: 'queue/src/commands/follow-ups.ts', find: 'inherit(message)', replace: 'message' },
    ],
  },
  {
    name: 'dedup-id-not-freed',
    what: 'a removal with `freeDedupId` keeps the dedup ID',
    patches: [
      {
        file: 'queue/src/lifecycle/freed-dedup-ids.ts',
        find: 'state.dedup.free(home.slot, identity);',
        replace: '',
      },
    ],
  },
];

/** Bugs in retention, progress, retry control, follow-ups and overlapping schedules. */
export const JOB_MUTANTS: readonly Mutant[] = BUGS.map((bug) => ({
  ...bug,
  needsWorkflows: true,
  needsJobs: true,
}));
