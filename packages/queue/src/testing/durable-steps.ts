// The commands that add steps to a durable job.
import { has } from '@rrmq/contract/features';
import type { RecordSteps, StepUpdate } from '../commands/record-steps.ts';
import type { Signal } from '../commands/signal.ts';
import { JOB_STEPS_MAX, STEP_NAME_BYTES_MAX } from '../limits.ts';
import { TokenSigner, tokenWords } from '../message/lease-token.ts';
import { type QueueResult, type Refused, messageId, refused } from '../results/result.ts';
import type { DurableStep } from '../views/job-view.ts';
import { charge } from './budget.ts';
import {
  NEW_STEP,
  completeStep,
  countSteps,
  failStep,
  isHeld,
  ownStepOf,
  queueTask,
  setStatus,
  suspensionOf,
} from './flow-steps.ts';
import { runFlowTasks } from './flows.ts';
import { type ModelMessage, originalOf, shortened } from './model-message.ts';
import { addNew, admitSteps, deduplicate, findDuplicate, scheduleIn } from './publishing.ts';
import { inheritSchedule, noteReached } from './scheduled-jobs.ts';
import { leaseOf, oneByOne, rememberSettlement, saveFirstDelivery } from './settling.ts';
import type { ModelFlow, ModelStep, ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

interface Job {
  readonly topic: ReferenceTopic;
  readonly held: ModelMessage;
}

type Named = Pick<StepUpdate, 'kind' | 'name'>;

const findStep = (flow: ModelFlow | undefined, { kind, name }: Named): ModelStep | undefined =>
  flow?.steps
    .slice(1)
    .find(
      (step) => step.name === name && (step.durable?.kind === 'signal') === (kind === 'signal'),
    );

const mayRunAgain = ({ status, durable }: ModelStep): boolean =>
  durable?.kind === 'run' && status === 'removed' && !durable.isCaught;

export function recordSteps(
  state: ReferenceState,
  topic: ReferenceTopic,
  command: RecordSteps,
): QueueResult {
  const { token, part, steps } = command;
  const [one] = oneByOne(state, {
    action: 'ack',
    token,
    ...(part !== undefined && { part: { first: part, last: part } }),
  });
  const parts =
    one && state.secret && new TokenSigner(state.secret).open(tokenWords(Buffer.from(one.token)));
  if (parts?.topicNumber !== topic.number) return refused('lease-lost');
  const held = topic.find(parts.sequence);
  const lease = held?.deliveries === parts.delivery ? leaseOf(state, held) : undefined;
  const before = held && ownStepOf(state, held)?.flow;
  if (held === undefined || lease === undefined) {
    const how = topic.settlements.get(`${parts.sequence}/${parts.delivery}`);
    if (
      before &&
      command.suspend &&
      how === 'release' &&
      steps.every((each) => findStep(before, each))
    )
      return recorded(before, steps, true);
    return refused(how === 'cancelled' ? how : 'lease-lost');
  }
  const updates = withDuplicates(state, before, steps);
  const refusal = admit(state, before, updates);
  if (refusal !== undefined) return refusal;
  const flow = before ?? createFlow(state, { topic, held });
  const isCurrent = command.lastOrder === undefined || command.lastOrder === flow.job?.lastOrder;
  for (const update of updates) applyUpdate(state, flow, { topic, held }, update);
  const suspends = command.suspend === true && isCurrent && mustWait(flow, steps);
  if (suspends && flow.job) {
    flow.job.isSuspended = true;
    saveFirstDelivery(state, { topic, held, lease });
    rememberSettlement(topic, held, 'release');
    topic.move(held, suspensionOf(flow));
  }
  return recorded(flow, steps, suspends);
}

/** Returns whether a job has an unfinished step, and has seen the outcome of every listed step that has finished. */
const mustWait = (flow: ModelFlow, updates: readonly StepUpdate[]): boolean =>
  countSteps(flow, 'live') > 1 &&
  updates.every(
    (each) =>
      each.kind === 'run' ||
      each.failure !== undefined ||
      findStep(flow, each)?.durable?.order === 0,
  );

function recorded(flow: ModelFlow, updates: readonly Named[], suspended: boolean): QueueResult {
  const positions = updates
    .flatMap((each) => findStep(flow, each) ?? [])
    .map((step) => flow.steps.indexOf(step));
  return { ok: true, kind: 'steps-recorded', flow: flow.number, positions, suspended };
}

type Update = StepUpdate & { readonly duplicateOf?: number | undefined };

/** Marks each new call whose message a publish of all children to the same topic would drop. */
function withDuplicates(
  state: ReferenceState,
  flow: ModelFlow | undefined,
  updates: readonly StepUpdate[],
): Update[] {
  return updates.map((update) => {
    const target = state.topics.find(({ name }) => name === update.child?.topic);
    if (target === undefined || !has(state, 'duplicateChildren')) return update;
    const calls = updates.filter(
      (each) => each.child?.topic === target.name && !findStep(flow, each),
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
  flow: ModelFlow | undefined,
  updates: readonly Update[],
): Refused | undefined {
  for (const { kind, name, child } of updates) {
    const known = findStep(flow, { kind, name });
    if (known ? known.durable?.kind !== kind : kind === 'call' && !child)
      return { ...refused('step-conflict'), step: name };
  }
  const added = updates.filter((each) => !findStep(flow, each));
  if ((flow?.steps.length ?? 1) - 1 + added.length > JOB_STEPS_MAX)
    return refused('too-many-steps');
  const children = admitSteps(
    state,
    added.flatMap(({ child, duplicateOf }) => (child && !duplicateOf ? child : [])),
  );
  return 'code' in children ? children : undefined;
}

function applyUpdate(state: ReferenceState, flow: ModelFlow, job: Job, update: Update): void {
  const { kind, result, failure, durationMs = 0 } = update;
  const known = findStep(flow, update);
  if (!failure && (!known || mayRunAgain(known))) job.held.failures = 0;
  const step = known ?? startStep(state, flow, job, update);
  const [{ durable }, isCaught] = [step, failure?.isCaught === true];
  if (durable === undefined || (kind === 'run' && step.status === 'completed')) return;
  const hasRun = known ? mayRunAgain(known) && !isCaught : kind === 'run';
  if (!hasRun && !failure) return;
  durable.isCaught = isCaught;
  durable.error = kind === 'run' || isCaught ? failure?.error : undefined;
  if (!hasRun) return setStatus(state, step, step.status);
  durable.startedAt = Math.max(state.at - durationMs, 0);
  [step.status, step.reason, step.result] = ['live', failure?.reason, result];
  setStatus(state, step, failure ? 'removed' : 'completed');
}

function startStep(
  state: ReferenceState,
  flow: ModelFlow,
  job: Job,
  { name, kind, durationMs, child, duplicateOf }: Update,
): ModelStep {
  const until = kind === 'run' || durationMs === undefined ? undefined : state.at + durationMs;
  const step = append(flow, job, name, { kind, startedAt: state.at, until });
  if (until !== undefined) queueTask(state, { at: until, kind: 'timer', step });
  const target = state.topics.find((topic) => topic.name === child?.topic);
  if (child === undefined || target === undefined) return step;
  step.topic = target;
  flow.topics.add(target.name);
  const duplicate = duplicateOf ?? findDuplicate(state, target, child.message.dedupId);
  if (duplicate === undefined) {
    const message = inheritSchedule(state, job.topic, job.held, child.message);
    const fields = {
      ...message.job,
      step: { flow: flow.number, position: flow.steps.length - 1, name },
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

function append(
  flow: ModelFlow,
  job: Job,
  name: string,
  start: Pick<DurableStep, 'kind' | 'startedAt' | 'until'>,
): ModelStep {
  const durable = { ...start, finishedAt: undefined, order: 0, error: undefined, isCaught: false };
  const graph = { after: [], awaited: new Set<number>(), runAnyway: false };
  const step = { ...NEW_STEP, ...job, ...graph, flow, name, durable };
  flow.steps.push(step);
  return step;
}

function createFlow(state: ReferenceState, { topic, held }: Job): ModelFlow {
  const { key, attributes, publishedAt, job } = held.message;
  const { dedupId } = originalOf(topic.number, held.message);
  charge(state, topic, held);
  state.flowsCreated += 1;
  const flow: ModelFlow = {
    number: state.flowsCreated,
    name: shortened(topic.name, STEP_NAME_BYTES_MAX),
    createdAt: state.at,
    retentionMs: 0,
    dedupUntil: 0,
    identity: {
      ...(key !== undefined && { key }),
      ...(dedupId !== undefined && { dedupId }),
      ...(attributes.length > 0 && { attributes }),
    },
    topics: new Set([topic.name]),
    steps: [],
    job: { state: 'running', lastOrder: 0, isSuspended: false, isRetained: false },
  };
  state.flows.set(flow.number, flow);
  [held.ownFlow, topic.usesJobs, topic.hasSteps] = [flow.number, true, true];
  const own = append(flow, { topic, held }, '(job)', {
    kind: 'job',
    startedAt: publishedAt,
    until: undefined,
  });
  own.original = job?.links?.original;
  if (held.status.state === 'dead')
    failStep(state, own, `The message became a dead letter (${held.status.death.reason}).`);
  return flow;
}

export function signal(state: ReferenceState, topic: ReferenceTopic, command: Signal): QueueResult {
  const { topicNumber, sequence, name, payload } = command;
  const held = topic.find(sequence) ?? topic.findCompleted(sequence);
  if (topic.number !== topicNumber || held === undefined) return refused('unknown-message');
  const before = ownStepOf(state, held)?.flow;
  const known = findStep(before, command);
  if (known?.result !== undefined) return { ok: true, kind: 'changed', created: false };
  if (
    'completion' in held ||
    (known && !isHeld(state, known) && (known.durable?.until ?? Infinity) <= state.at)
  )
    return refused('signal-too-late');
  const flow = before ?? createFlow(state, { topic, held });
  if (!known && flow.steps.length > JOB_STEPS_MAX) return refused('too-many-steps');
  completeStep(
    state,
    known ?? startStep(state, flow, { topic, held }, { kind: 'signal', name }),
    payload,
  );
  runFlowTasks(state);
  return { ok: true, kind: 'changed', created: true };
}
