// What a suspension means for the key of a job. See `docs/internals/queue-rules.md#rates-and-held-keys`.
import { has } from '@rrmq/contract/features';
import { reviewSuspension } from './deadlocks.ts';
import { ownStepOf, suspensionOf } from './flow-steps.ts';
import { holdsDuringCalls } from './held-keys.ts';
import { reviewInUse } from './key-review.ts';
import type { ModelMessage } from './model-message.ts';
import { limitsOf } from './rate-limits.ts';
import type { ModelFlow, ModelStep, ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

interface Job {
  readonly topic: ReferenceTopic;
  readonly held: ModelMessage;
}

const listLive = ({ job }: ModelFlow, kind: 'call' | 'signal') =>
  job?.calls.filter(({ status, durable }) => status === 'live' && durable.kind === kind) ?? [];

/** Returns the live children of the `calls` steps that a job waits for. */
const listLiveChildren = ({ steps }: ModelFlow): ModelStep[] =>
  steps
    .flatMap(({ status, call }) => (status === 'live' && call?.children) || [])
    .filter(({ status }) => status === 'live');

const isRetrying = ({ job }: ModelFlow): boolean =>
  job?.calls.some(({ durable }) => durable.phase === 'retrying') === true;

/** Makes a leased job wait for its steps. */
export function suspend(state: ReferenceState, { topic, held }: Job, flow: ModelFlow): void {
  if (!has(state, 'orderedKeys')) return topic.move(held, suspensionOf(flow));
  const { key } = held.message;
  const children = [...listLive(flow, 'call'), ...listLiveChildren(flow)];
  const isCalling = children.length > 0 || flow.job?.room !== undefined;
  const isOrdered = key !== undefined && limitsOf(topic.settings, key).concurrency === 1;
  const blocks = isOrdered && isRetrying(flow) && !isCalling;
  if (holdsDuringCalls(topic, key)) topic.heldKeys.set(held, flow, isCalling ? 1 : null);
  topic.move(held, suspensionOf(flow, {}, blocks));
  if (blocks) reviewInUse(state, topic, key);
  if (has(state, 'completeSearches')) return reviewSuspension(state, flow, isRetrying(flow));
  const awaited = listAwaitedHolders(state, { topic, held }, new Set());
  for (const claim of flow.claims ?? []) {
    const holder = awaited.find((each) => each.held.ownFlow === claim.flow.number);
    if (holder !== undefined && !holder.topic.settings.keys?.holdWhileWaiting)
      holder.topic.heldKeys.set(holder.held, claim.flow, null);
  }
}

/** Returns every job whose hold must end before a job can finish. This serves the versions without `completeSearches`. */
function listAwaitedHolders(
  state: ReferenceState,
  { topic, held }: Job,
  seen: Set<ModelMessage>,
): Job[] {
  if (seen.has(held) || held.status.state === 'leased' || !state.topics.includes(topic)) return [];
  seen.add(held);
  const own = ownStepOf(state, held)?.flow;
  const flow = own?.job?.isSuspended === true ? own : undefined;
  const needsLaterJob = flow && listLive(flow, 'signal').length > 0 && !isRetrying(flow);
  const holders = topic.heldKeys
    .listHolders(held, !needsLaterJob)
    .map((each) => ({ topic, held: each }));
  const children = flow ? [...listLive(flow, 'call'), ...listLiveChildren(flow)] : [];
  const next = [...holders, ...children.filter(({ awaitsKey }) => !awaitsKey)];
  return [...holders, ...next.flatMap((each) => listAwaitedHolders(state, each, seen))];
}
