// The commands that add steps to a durable job, and that resume it.
import { has } from '@rrmq/contract/features';
import type { RecordSteps } from '../../src/commands/record-steps.ts';
import type { ResumeJob } from '../../src/commands/resume-job.ts';
import type { NewChildren, StepKey, StepUpdate } from '../../src/commands/step-update.ts';
import { JOB_STEPS_MAX, STEP_NAME_BYTES_MAX } from '../../src/limits.ts';
import { type TokenParts, TokenSigner, tokenWords } from '../../src/message/lease-token.ts';
import { type QueueResult, type Refused, messageId, refused } from '../../src/results/result.ts';
import type { DurableStep } from '../../src/views/job-view.ts';
import type { CallDigests } from '../../src/views/job-view.ts';
import { startRoomWait } from './awaited-room.ts';
import { charge } from './budget.ts';
import { freeAncestors } from './deadlocks.ts';
import { endTtl } from './expiry.ts';
import {
  NEW_STEP,
  awaitsCancellation,
  countAwaited,
  exceedsTotal,
  failStep,
  followChildren,
  isCallStep,
  giveOutcome,
  ownStepOf,
  setStatus,
} from './flow-steps.ts';
import { wake } from './flows.ts';
import { createClaims } from './held-keys.ts';
import { reviewInUse, stepOfReview } from './key-review.ts';
import { saveFirstDelivery } from './lease-starts.ts';
import { type ModelMessage, leaseEnd, originalOf, shortened } from './model-message.ts';
import { addNew, admitSteps, scheduleIn } from './publishing.ts';
import { grant } from './receiving.ts';
import { inheritSchedule, noteReached } from './scheduled-jobs.ts';
import { leaseOf, oneByOne, rememberSettlement } from './settling.ts';
import { checkWaits, readQueue } from './signal-queues.ts';
import type { DurableModelStep, ModelCall, ModelFlow, ReferenceState } from './state.ts';
import {
  canRun,
  enterPhase,
  rejectPayload,
  reportChild,
  reportRun,
  setClosed,
} from './step-phases.ts';
import { suspend } from './suspending.ts';
import type { ReferenceTopic } from './topic.ts';
import { deduplicate, findHolder } from './unique-jobs.ts';

interface Job {
  readonly topic: ReferenceTopic;
  readonly held: ModelMessage;
}

/** A job's steps as the handler of one topic sees them. */
interface Handler {
  readonly topic: ReferenceTopic;
  readonly flow: ModelFlow | undefined;
}

export const findStep = (
  { topic, flow }: Handler,
  { kind, name }: StepKey,
): DurableModelStep | undefined =>
  flow?.job?.calls.find(({ durable, name: known }) => {
    if (known !== name) return false;
    if (kind === 'signal' || durable.kind === 'signal') return kind === durable.kind;
    return [undefined, topic.name].includes(durable.recordedIn);
  });

export function openToken(
  state: ReferenceState,
  topic: ReferenceTopic,
  { token, part }: Pick<RecordSteps, 'token' | 'part'>,
): TokenParts | undefined {
  const [one] = oneByOne(state, {
    action: 'ack',
    token,
    ...(part !== undefined && { part: { first: part, last: part } }),
  });
  const parts =
    one && state.secret && new TokenSigner(state.secret).open(tokenWords(Buffer.from(one.token)));
  return parts?.topicNumber === topic.number ? parts : undefined;
}

export function recordSteps(
  state: ReferenceState,
  topic: ReferenceTopic,
  command: RecordSteps,
): QueueResult {
  const { steps } = command;
  const parts = openToken(state, topic, command);
  if (parts === undefined) return refused('lease-lost');
  const held = topic.find(parts.sequence);
  const lease = held?.deliveries === parts.delivery ? leaseOf(state, held) : undefined;
  const before = { topic, flow: held && ownStepOf(state, held)?.flow };
  if (held === undefined || lease === undefined) {
    const how = topic.settlements.get(`${parts.sequence}/${parts.delivery}`);
    const isRepeat = command.suspend && steps.every((each) => findStep(before, each));
    if (before.flow && isRepeat && how === 'release')
      return recorded({ topic, flow: before.flow }, steps, true);
    return refused(how === 'cancelled' ? how : 'lease-lost');
  }
  const updates = withDuplicates(state, before, steps);
  const refusal = admit(state, before, updates);
  if (refusal !== undefined) return refusal;
  const flow = before.flow ?? createFlow(state, { topic, held });
  const job = { topic, held, flow };
  if (steps.length === 0 || steps.some(({ thrownAfter }) => thrownAfter === undefined))
    flow.output?.confirm(job);
  topic.heldKeys.update(held, flow);
  const isCurrent = command.lastOrder === undefined || command.lastOrder === flow.job?.lastOrder;
  if (command.resetFailures ?? steps.some((each) => isProgress(job, each))) {
    held.failures = 0;
    delete held.crashes;
  }
  const sorted = inOrderOfArrival(job, updates);
  for (const { durable } of command.ordered ? [] : (flow.job?.calls ?? []))
    if (durable.phase === 'kept') [durable.phase, durable.optional] = ['completed', true];
  for (const update of sorted) applyUpdate(state, job, update);
  for (const { closed, ...key } of steps) {
    const step = findStep(job, key);
    if (step !== undefined && closed !== undefined) setClosed(state, step, closed);
  }
  for (const { rank, behind, ...key } of steps) {
    const { durable } = findStep(job, key) ?? {};
    if (rank === undefined || durable === undefined) continue;
    durable.rank = durable.order === 0 ? { call: rank.call } : rank;
    delete durable.optional;
    if (behind) durable.behind = true;
    else delete durable.behind;
  }
  for (const { description, ...key } of steps) {
    const step = findStep(job, key);
    if (step === undefined || description === undefined) continue;
    step.description ??= description;
    step.durable.descriptionBytes = Buffer.byteLength(step.description);
  }
  for (const { thrownAfter, answered, ...key } of steps) {
    const { durable } = findStep(job, key) ?? {};
    if (thrownAfter !== undefined && durable !== undefined) durable.thrownAfter = thrownAfter;
    if (answered && durable !== undefined) durable.answered = true;
  }
  for (const { after, ...key } of command.required ?? []) {
    const { durable } = findStep(job, key) ?? {};
    if (durable?.kind !== key.kind || !durable.optional) continue;
    delete durable.optional;
    durable.after = after;
  }
  for (const key of command.optional ?? []) {
    const { durable } = findStep(job, key) ?? {};
    if (durable?.kind === key.kind && durable.phase !== 'kept') durable.optional = true;
  }
  for (const { difference, ...key } of command.differences ?? []) {
    const { durable } = findStep(job, key) ?? {};
    if (durable?.kind === key.kind && durable.phase !== 'kept') durable.difference = difference;
  }
  endTtl(state, topic, held);
  const suspends = command.suspend === true && isCurrent && mustWait(job, command);
  if (suspends && flow.job) {
    flow.job.isSuspended = true;
    saveFirstDelivery(state, { topic, held, lease });
    rememberSettlement(topic, held, 'release');
    const { awaitRoom } = command;
    if (awaitRoom !== undefined) startRoomWait(state, flow, awaitRoom);
    suspend(state, job, flow);
  }
  return recorded(job, steps, suspends);
}

type WithFlow<Base> = Base & { readonly flow: ModelFlow };

function isProgress(handler: Handler, update: StepUpdate): boolean {
  const known = findStep(handler, update);
  return !update.failure && !update.started && (!known || canRun(known));
}

/** Exchanges the updates of kept signals with each other, so that the signal that arrived first is claimed first. */
function inOrderOfArrival(handler: Handler, updates: readonly Update[]): Update[] {
  const kept = handler.flow?.job?.calls.filter(({ durable }) => durable.phase === 'kept') ?? [];
  const claims = kept.flatMap((step) => updates.filter((each) => findStep(handler, each) === step));
  const sorted = [...claims];
  return updates.map((update) => (claims.includes(update) && sorted.shift()) || update);
}

/** Returns whether a job has something to wait for, and has seen the outcome of every listed step that has finished. */
const mustWait = (handler: WithFlow<Handler>, { steps, awaitRoom }: RecordSteps): boolean =>
  (countAwaited(handler.flow) > 0 || awaitRoom !== undefined) &&
  steps.every(
    (each) =>
      each.kind === 'run' || each.failure !== undefined || isAwaited(findStep(handler, each)),
  );

const isAwaited = (step: DurableModelStep | undefined): boolean =>
  step?.durable.order === 0 && step.call?.needsHandler !== true;

function recorded(
  handler: WithFlow<Handler>,
  updates: readonly StepKey[],
  suspended: boolean,
): QueueResult {
  const { steps, number } = handler.flow;
  const positions = updates
    .flatMap((each) => findStep(handler, each) ?? [])
    .map((step) => steps.indexOf(step));
  return { ok: true, kind: 'steps-recorded', flow: number, positions, suspended };
}

export function resumeJob(
  state: ReferenceState,
  topic: ReferenceTopic,
  command: ResumeJob,
): QueueResult {
  const [parts, result] = [
    openToken(state, topic, command),
    { ok: true, kind: 'job-resumed' } as const,
  ];
  const held = parts && topic.find(parts.sequence);
  const own = held && ownStepOf(state, held);
  const { job } = own?.flow ?? {};
  if (!parts || !held || !own || !job || !state.secret) return { ...result, lease: undefined };
  const delivery = parts.delivery + 1;
  if (held.status.state !== 'leased' && held.status.state !== 'dead') charge(state, topic, held);
  if (held.deliveries === parts.delivery) {
    wake(state, own);
    const mayLease = !awaitsCancellation(state, held);
    if (held.status.state === 'ready' && mayLease && isDeliverable(state, { topic, held })) {
      if (state.topics.every((each) => each.leased().length === 0)) state.steppedMs = 0;
      const { leaseMs = topic.settings.leaseMs } = command;
      grant(state, topic, held, { leaseMs, prefetched: command.prefetch === true });
      stepOfReview(topic, state.at, 1);
      job.resumed = { held, delivery };
    }
  }
  const isOwn = job.resumed?.held === held && job.resumed.delivery === delivery;
  const lease = isOwn && held.deliveries === delivery ? leaseOf(state, held) : undefined;
  const token = new TokenSigner(state.secret).sign({ ...parts, delivery, count: undefined });
  return {
    ...result,
    lease: lease && { token, deliveries: delivery, leaseExpiresAt: leaseEnd(lease, state.gaps) },
  };
}

/** Returns whether enough receives would deliver a ready message now, before any other message of its key. */
function isDeliverable(state: ReferenceState, { topic, held }: Job): boolean {
  const { key, expiresAt = Infinity } = held.message;
  if (topic.paused.receiving || expiresAt <= state.at || topic.leasable(state.at) <= 0)
    return false;
  if (['all', 'ready'].includes(topic.purging?.state ?? '')) return false;
  reviewInUse(state, topic, key);
  return (key === undefined || topic.nextOfKey(key) === held) && topic.mayStart(held);
}

type Update = StepUpdate & { readonly duplicateOf?: number | undefined };

/** Marks each new call whose message a publish of all children to the same topic would drop. */
function withDuplicates(
  state: ReferenceState,
  handler: Handler,
  updates: readonly StepUpdate[],
): Update[] {
  return updates.map((update) => {
    const target = state.topics.find(({ name }) => name === update.child?.topic);
    if (target === undefined || !has(state, 'duplicateChildren')) return update;
    const calls = updates.filter(
      (each) => each.child?.topic === target.name && !findStep(handler, each),
    );
    const { repeated } = deduplicate(
      state,
      target,
      calls.flatMap(({ child }) => child?.message ?? []),
    );
    return {
      ...update,
      duplicateOf: repeated.find(({ position }) => calls[position] === update)?.sequence,
    };
  });
}

function admit(
  state: ReferenceState,
  handler: Handler,
  updates: readonly Update[],
): Refused | undefined {
  for (const { kind, name, child, children } of updates) {
    const known = findStep(handler, { kind, name });
    const isOther =
      known?.durable.kind !== kind || (children && children.total !== known.call?.total);
    if (known ? isOther : (kind === 'call' && !child) || (kind === 'calls' && !children))
      return { ...refused('step-conflict'), step: name };
    const [stored, given] = [known?.call?.digests, children?.digests];
    if (stored && given && !given.replace && !areDigestsEqual(stored, given))
      return { ...refused('step-conflict'), step: name };
  }
  const added = updates.filter((each) => !findStep(handler, each));
  if ((handler.flow?.job?.calls.length ?? 0) + added.length > JOB_STEPS_MAX)
    return refused('too-many-steps');
  const refusal = checkWaits(handler.flow, updates);
  if (refusal !== undefined) return refusal;
  const stored = updates.filter((each) => isProgress(handler, each));
  if (exceedsTotal(handler.flow, stored)) return refused('results-too-large');
  const tooLarge = checkCalls(state, added);
  if (tooLarge !== undefined) return tooLarge;
  const children = admitSteps(
    state,
    added.flatMap(({ child, duplicateOf }) => (child && !duplicateOf ? child : [])),
  );
  return 'code' in children ? children : undefined;
}

const areDigestsEqual = (a: CallDigests, b: CallDigests): boolean =>
  a.ordered === b.ordered && a.unordered === b.unordered;

const newCall = ({ topic, total, settle, digests }: NewChildren): ModelCall => ({
  digests,
  topic,
  total,
  settle,
  children: [],
  dead: [],
  settled: new Map(),
  keptReasons: new Map(),
  redrivenAt: 0,
  hasEscaped: false,
  needsHandler: false,
  isAdmitting: false,
  awaitingFrom: 0,
});

/** Refuses a new `calls` step whose topic is missing, or could never accept its largest body. */
function checkCalls(state: ReferenceState, added: readonly StepUpdate[]): Refused | undefined {
  for (const { topic, largestBytes } of added.flatMap(({ children }) => children ?? [])) {
    const { limits } = state.topics.find(({ name }) => name === topic)?.settings ?? {};
    if (limits === undefined) return { ...refused('unknown-topic'), topic };
    if ([limits.maxMessageBytes, limits.maxBytes].some((max = Infinity) => largestBytes > max))
      return { ...refused('message-too-large'), topic };
  }
  return undefined;
}

export function applyUpdate(state: ReferenceState, job: WithFlow<Job>, update: Update): void {
  const { kind, failure, durationMs, after, within, started, invalid } = update;
  const known = findStep(job, update);
  if (known && started && !(has(state, 'jobOutput') && known.durable.phase === 'running')) return;
  const step = known ?? startStep(state, job, update);
  const { durable } = step;
  const { phase, order } = durable;
  const deadline = durationMs === undefined ? undefined : state.at + durationMs;
  const isFirst = !known || phase === 'kept';
  if (isFirst || (after !== undefined && durable.after === undefined)) {
    if (update.behind) durable.behind = true;
    if (update.strict) durable.strict = true;
    if (update.guarded) durable.guarded = update.guarded;
  }
  if (phase === 'kept' && job.flow.job?.generation) durable.generation = job.flow.job.generation;
  if (after !== undefined) durable.after ??= after;
  if (within !== undefined) durable.within ??= within;
  if (known && started) return;
  const { digests } = update.children ?? {};
  if (digests && step.call?.digests && !areDigestsEqual(step.call.digests, digests))
    step.call.digests = digests;
  if (has(state, 'stepProtocol') && isFirst) durable.recordedIn = job.topic.name;
  if (phase === 'kept' && job.flow.job) {
    job.flow.job.calls = [...job.flow.job.calls.filter((each) => each !== step), step];
    for (const each of job.flow.job.calls) each.closedAfter?.delete(step);
    [durable.startedAt, durable.until] = [state.at, deadline];
    giveOutcome(state, step, 'completed');
  }
  if (started) enterPhase(state, step, 'running');
  else if (kind === 'run')
    reportRun(state, step, { ...job.held, topicNumber: job.topic.number }, update);
  else if (failure) reportChild(state, step, failure);
  else if (step.result !== undefined && invalid?.order === order) {
    if (durable.recordedIn === undefined) durable.until ??= deadline;
    rejectPayload(state, step, invalid.reason);
  }
  readQueue(state, step);
  const beginsWait =
    kind === 'signal' && durable.phase === 'pending' && (!known || phase !== 'pending');
  if (beginsWait && has(state, 'descendantSignals')) freeAncestors(state, job.flow);
}

export function startStep(
  state: ReferenceState,
  job: WithFlow<Job>,
  { name, kind, durationMs, child, children, duplicateOf, queue }: Update,
): DurableModelStep {
  const { flow } = job;
  const until = kind === 'run' || durationMs === undefined ? undefined : state.at + durationMs;
  const step = append(job, name, { kind, startedAt: state.at, until });
  step.queue = queue;
  if (flow.job?.generation) step.durable.generation = flow.job.generation;
  flow.job?.calls.push(step);
  if (until !== undefined) enterPhase(state, step, 'pending');
  if (flow.job && (child ?? children) && has(state, 'wideCalls')) flow.job.countsChildren = true;
  if (children !== undefined) {
    step.call = newCall(children);
    flow.topics.add(children.topic);
  }
  if (isCallStep(step)) followChildren(state, step);
  const target = state.topics.find((topic) => topic.name === child?.topic);
  if (child === undefined || target === undefined) return step;
  step.topic = target;
  flow.topics.add(target.name);
  const duplicate = duplicateOf ?? findHolder(state, target, child.message).sequence;
  if (duplicate === undefined) {
    const message = inheritSchedule(state, job.topic, job.held, child.message);
    const fields = {
      ...message.job,
      step: { flow: flow.number, position: flow.steps.indexOf(step), name },
    };
    step.held = addNew(state, target, { ...message, job: fields });
    noteReached(state, target, scheduleIn(message));
  } else {
    step.duplicateOf = duplicate;
    step.reason = `The dedup ID belongs to message ${messageId(target.number, duplicate)}, so nothing was published.`;
    setStatus(state, step, 'removed');
  }
  return step;
}

/** Adds a step at the first position that is free. */
function append(
  job: WithFlow<Job>,
  name: string,
  start: Pick<DurableStep, 'kind' | 'startedAt' | 'until'>,
): DurableModelStep {
  const unfinished = {
    phase: 'pending',
    finishedAt: undefined,
    order: 0,
    error: undefined,
  } as const;
  const graph = { after: [], awaited: new Set<number>(), runAnyway: false };
  const step = { ...NEW_STEP, ...job, ...graph, name, durable: { ...start, ...unfinished } };
  const { steps } = job.flow;
  const free = steps.findIndex(({ isForgotten }) => isForgotten);
  steps[free === -1 ? steps.length : free] = step;
  return step;
}

export function createFlow(state: ReferenceState, { topic, held }: Job): ModelFlow {
  const { key, attributes, publishedAt, job } = held.message;
  const { dedupId } = originalOf(topic.number, held.message);
  charge(state, topic, held);
  state.flowsCreated += 1;
  const flow: ModelFlow = {
    number: state.flowsCreated,
    name: shortened(topic.name, STEP_NAME_BYTES_MAX),
    createdAt: state.at,
    retentionMs: 0,
    reservedUntil: 0,
    identity: {
      ...(key !== undefined && { key }),
      ...(dedupId !== undefined && { dedupId }),
      ...(attributes.length > 0 && { attributes }),
    },
    topics: new Set([topic.name]),
    steps: [],
    job: {
      state: 'running',
      lastOrder: 0,
      isSuspended: false,
      isRetained: false,
      calls: [],
      queues: [],
      signalIds: [],
    },
  };
  flow.claims = createClaims(state, topic, held, flow);
  state.flows.set(flow.number, flow);
  [held.ownFlow, topic.usesJobs, topic.hasSteps] = [flow.number, true, true];
  const own = append({ topic, held, flow }, '(job)', {
    kind: 'job',
    startedAt: publishedAt,
    until: undefined,
  });
  own.original = job?.links?.original;
  if (held.status.state === 'dead')
    failStep(state, own, `The message became a dead letter (${held.status.death.reason}).`);
  return flow;
}
