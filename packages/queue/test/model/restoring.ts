import { has } from '@rrmq/contract/features';
import type { ResumeRestored } from '../../src/commands/resume-restored.ts';
import type { SkipIds } from '../../src/commands/skip-ids.ts';
import type { QueueResult } from '../../src/results/result.ts';
import { releaseTimers } from './flows.ts';
import { leaseEnd } from './model-message.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Drops or rebuilds the state that a restore does not preserve. */
export function restoreOwnBackup(state: ReferenceState, isPaused: boolean): void {
  if (isPaused) pauseAll(state);
  state.requests = [];
  state.leftovers = [];
  state.tokens = state.tokens.map((token, at) => ({ ...token, order: at + 1 }));
  state.lastOrder = state.tokens.length;
  if (has(state, 'secretRenewal')) state.secret = undefined;
  for (const topic of state.topics) {
    rebuildDedupTimers(topic);
    for (const held of topic.held) {
      if (held.status.state !== 'leased') continue;
      const { lease } = held.status;
      held.status = {
        state: 'leased',
        lease: { ...lease, registeredAt: leaseEnd(lease, state.gaps) },
      };
    }
  }
}

export function skipIds(state: ReferenceState, { skip: { floor, gap } }: SkipIds): QueueResult {
  const skipped = (used: number): number => (used >= floor ? gap : floor - used);
  state.topicsCreated += skipped(state.topicsCreated);
  state.flowsCreated += skipped(state.flowsCreated);
  for (const topic of state.topics) topic.lastSequence += skipped(topic.lastSequence);
  return { ok: true, kind: 'changed', created: false };
}

function pauseAll({ topics, schedules, version }: ReferenceState): void {
  for (const topic of has(version, 'lastingTimerHolds') ? topics : [])
    if (topic.hasSteps && topic.paused.receiving && !topic.paused.byRestore)
      topic.paused = { ...topic.paused, holdsTimers: true };
  for (const topic of topics.filter(({ paused }) => !paused.receiving))
    topic.paused = { ...topic.paused, receiving: true, byRestore: true };
  for (const known of [...schedules.values()].filter(({ schedule }) => !schedule.paused))
    known.schedule = { ...known.schedule, paused: true, pausedByRestore: true };
}

export function resumeRestored(state: ReferenceState, command: ResumeRestored): QueueResult {
  const topics = state.topics.filter(
    ({ name, paused }) => paused.byRestore && command.topics.includes(name),
  );
  releaseTimers(state, topics);
  for (const topic of topics)
    topic.paused = { publishing: topic.paused.publishing, receiving: false };
  let steps = topics.length;
  for (const known of state.schedules.values()) {
    const { pausedByRestore, ...schedule } = known.schedule;
    const listed = command.schedules.find(
      ({ name, version }) => name === schedule.name && version === schedule.version,
    );
    if (!pausedByRestore || listed === undefined) continue;
    known.schedule = {
      ...schedule,
      paused: false,
      nextAt: listed.nextAt,
      version: schedule.version + 1,
    };
    steps += 1;
  }
  return { ok: true, kind: 'advanced', steps };
}

/** Gives each stored dedup ID one timer entry. */
function rebuildDedupTimers(topic: ReferenceTopic): void {
  topic.remembered = topic.remembered
    .filter(({ isDropped }) => isDropped === undefined)
    .map((each) => ({ ...each, isDue: true }));
}
