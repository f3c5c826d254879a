import { has } from '@rrmq/contract/features';
import { ByteReader } from '../bytes/byte-reader.ts';
import { bufferOf } from '../bytes/byte-writer.ts';
import {
  BOOLEAN,
  FIELD,
  type Layout,
  U32,
  U64,
  flagged,
  listOf,
  oneOf,
  optional,
  struct,
  textWithin,
  u32Within,
  u64Within,
  where,
} from '../bytes/layout.ts';
import { saveFirstDelivery } from '../lifecycle/extend-lease.ts';
import { heldLease } from '../lifecycle/held-lease.ts';
import { finishStep } from '../lifecycle/job-outcomes.ts';
import { admitSteps, createOwnFlow, newDurableStep } from '../lifecycle/new-steps.ts';
import { inheritSchedule } from '../lifecycle/scheduled-jobs.ts';
import { changeStep } from '../lifecycle/step-changes.ts';
import { startTimer } from '../lifecycle/step-timers.ts';
import {
  addMessage,
  delayMessage,
  leaveState,
  waitOf,
  watchExpiry,
} from '../lifecycle/transitions.ts';
import { DELAY_MS_MAX, JOB_STEPS_MAX, REASON_BYTES_MAX, RECORDED_STEPS_MAX } from '../limits.ts';
import { type IncomingMessage, decodedOf, incomingOf } from '../message/incoming-message.ts';
import { STEP_NAME } from '../message/job-fields.ts';
import { TOKEN_BYTES, TokenSigner, readToken } from '../message/lease-token.ts';
import { readNewMessage, writeNewMessage } from '../message/message-encoding.ts';
import { type NewMessage, PLAIN } from '../message/message.ts';
import { type QueueResult, type Refused, messageId, refused } from '../results/result.ts';
import { TOPIC_NAME } from '../settings/topic-settings.ts';
import { RESULT } from '../state/jobs/attempts.ts';
import { type FlowRow, STEP_ERROR, type StepRow, pendingStepsOf } from '../state/jobs/flow-rows.ts';
import { type StepId, nameDigest } from '../state/jobs/flows.ts';
import type { Lease } from '../state/leases/lease-run.ts';
import { type DeliveryId, SettledAs } from '../state/leases/settlements.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import type { StepKind } from '../views/job-view.ts';
import { type CommandDefinition, defineCommand, onTopic } from './definition.ts';
import { deduplicate } from './publish.ts';
import type { FollowUp } from './settlement.ts';

/** Atomically records durable steps of a leased job, and can suspend the job. Repeating the command changes nothing. */
export interface RecordSteps<Message = NewMessage> {
  readonly kind: 'record-steps';
  readonly topic: string;
  readonly token: Buffer;
  /** The position of the delivery, if the token covers a batch. */
  readonly part?: number;
  /** At most `RECORDED_STEPS_MAX` steps with distinct names. */
  readonly steps: readonly StepUpdate<Message>[];
  /** Makes the job wait, unless it has no unfinished step or a listed call, signal or sleep has finished. */
  readonly suspend?: true;
  /** The `Flow.lastOrder` that the worker has seen. If a step has finished since, the job is not suspended. */
  readonly lastOrder?: number;
}

export interface StepUpdate<Message = NewMessage> {
  readonly name: string;
  readonly kind: Exclude<StepKind, 'job'>;
  /** The result of a `run` as JSON text. */
  readonly result?: Buffer;
  /** Reports that a `run` has failed, or how the handler has dealt with a failed `call`. */
  readonly failure?: {
    readonly error: string;
    readonly reason: string;
    readonly isCaught: boolean;
  };
  /** How long a `run` took, how long a `sleep` lasts, or the timeout of a `signal`. */
  readonly durationMs?: number;
  /** The message of a `call`. It is ignored if the step exists. */
  readonly child?: FollowUp<Message>;
}

type Decoded = RecordSteps<IncomingMessage>;
type Update = StepUpdate<IncomingMessage>;

const MESSAGE: Layout<IncomingMessage> = {
  write: (to, message) => writeNewMessage(to, decodedOf(message)),
  read: (from) => readNewMessage(from, false),
};

const UPDATE = flagged<Update>({
  name: STEP_NAME,
  kind: oneOf(['run', 'call', 'signal', 'sleep']),
  result: optional(1, RESULT),
  failure: optional(
    2,
    struct({ error: STEP_ERROR, reason: textWithin(0, REASON_BYTES_MAX), isCaught: BOOLEAN }),
  ),
  durationMs: optional(4, u64Within(0, DELAY_MS_MAX)),
  child: optional(8, struct({ topic: TOPIC_NAME, message: MESSAGE })),
});

function isValidUpdate({ kind, result, failure, durationMs, child }: Update): boolean {
  if (kind === 'run') return child === undefined && (result === undefined || failure === undefined);
  if (kind === 'call')
    return (result ?? durationMs) === undefined && (child === undefined || failure === undefined);
  return (
    (result ?? failure ?? child) === undefined && (kind === 'signal' || durationMs !== undefined)
  );
}

const DEFINITION = defineCommand<Decoded>({
  kind: 'record-steps',
  number: 41,
  feature: () => 'durableSteps',
  effect: 'grows',
  fields: {
    topic: TOPIC_NAME,
    token: where(FIELD, ({ length }) => length === TOKEN_BYTES),
    steps: listOf(u32Within(0, RECORDED_STEPS_MAX), where(UPDATE, isValidUpdate)),
    part: optional(1, U32),
    suspend: optional(2, oneOf([true])),
    lastOrder: optional(4, U64),
  },
  isValid: ({ steps }) =>
    new Set(steps.map(({ kind, name }) => `${kind === 'signal'}${name}`)).size === steps.length,
  apply: onTopic(recordSteps),
});

export const RECORD_STEPS: CommandDefinition<RecordSteps, Decoded> = {
  ...DEFINITION,
  encode: (command) => DEFINITION.encode({ ...command, steps: command.steps.map(toUpdate) }),
};

function toUpdate({ child, ...update }: StepUpdate): Update {
  if (child === undefined) return update;
  const message = incomingOf({ ...PLAIN, ...child.message, body: bufferOf(child.message.body) });
  return { ...update, child: { ...child, message } };
}

/** An update, and the step that it refers to if that step exists. */
interface Planned extends Update {
  readonly digest: Buffer;
  readonly known: { readonly id: StepId; readonly step: StepRow } | undefined;
  /** For a new call that publishes nothing, the sequence of the message that has its dedup ID. */
  duplicateOf?: number;
}

/** The job whose steps are being recorded. */
interface Owner {
  readonly topic: Topic;
  readonly sequence: number;
  readonly flow: number;
}

function recordSteps(state: QueueState, topic: Topic, command: Decoded): QueueResult {
  const delivery = openToken(state, topic, command);
  if (delivery === undefined) return refused('lease-lost');
  const { sequence } = delivery;
  const { ownFlow } = state.attempts.find(topic, sequence) ?? {};
  const planned = command.steps.map((update) => plan(state, ownFlow, update));
  const lease = heldLease(state, topic, delivery);
  if (lease === undefined) {
    const how = topic.settlements.find(delivery);
    const positions = planned.flatMap(({ known }) => known?.id.position ?? []);
    const isRepeat =
      command.suspend && how === SettledAs.release && positions.length === planned.length;
    if (isRepeat && ownFlow !== undefined) return recorded(ownFlow, positions, true);
    return refused(how === SettledAs.cancelled ? 'cancelled' : 'lease-lost');
  }
  const before = ownFlow === undefined ? undefined : state.flows.find(ownFlow);
  const calls = planned.filter(({ known, child }) => known === undefined && child !== undefined);
  const refusal = checkPlan(planned, before) ?? admitChildren(state, calls);
  if (refusal !== undefined) return refusal;
  const owner = { topic, sequence, flow: ownFlow ?? createOwnFlow(state, topic, sequence) };
  // Making room can evict an earlier child, so this is read afterward.
  const lastOrder = command.suspend && state.flows.find(owner.flow)?.job?.lastOrder;
  state.flows.addTopics(
    owner.flow,
    calls.flatMap(({ child }) => child?.topic ?? []),
  );
  const ids = planned.map((update) => applyUpdate(state, owner, update));
  state.dirty.touched(topic);
  state.outcomes?.changed?.(0, owner.flow);

  const resetsFailures = lease.history.failures > 0 && planned.some(isProgress);
  const held = resetsFailures ? { ...lease, history: { ...lease.history, failures: 0 } } : lease;
  if (resetsFailures) topic.leases.set(held);
  const isPending = (id: StepId, at: number): boolean =>
    planned[at]?.kind === 'run' ||
    planned[at]?.failure !== undefined ||
    state.flows.step(id)?.durable?.order === 0;
  const mayWait =
    command.suspend === true &&
    (command.lastOrder ?? lastOrder) === lastOrder &&
    ids.every(isPending);
  return recorded(
    owner.flow,
    ids.map(({ position }) => position),
    mayWait && suspend(state, owner, held),
  );
}

const recorded = (flow: number, positions: readonly number[], suspended: boolean): QueueResult => ({
  ok: true,
  kind: 'steps-recorded',
  flow,
  positions,
  suspended,
});

function openToken(
  { secret }: QueueState,
  topic: Topic,
  { token, part }: Decoded,
): DeliveryId | undefined {
  const parts = secret && new TokenSigner(secret).open(readToken(new ByteReader(token)));
  if (parts?.topicNumber !== topic.number) return undefined;
  const { sequence, delivery, count } = parts;
  const fits = part === undefined ? count === undefined : part < (count ?? 0);
  return fits ? { sequence: sequence + (part ?? 0), delivery } : undefined;
}

function plan({ flows }: QueueState, flow: number | undefined, update: Update): Planned {
  const digest = nameDigest(update.kind, update.name);
  const position = flow === undefined ? undefined : flows.positionOf(flow, digest);
  const id = flow === undefined || position === undefined ? undefined : { flow, position };
  const step = id && flows.step(id);
  return { digest, known: id && step && { id, step }, ...update };
}

/** Returns whether an update takes the job further than any earlier attempt has. */
const isProgress = ({ kind, known, failure }: Planned): boolean =>
  failure === undefined && (known === undefined || (kind === 'run' && mayRunAgain(known.step)));

const mayRunAgain = ({ status, durable }: StepRow): boolean =>
  status === 'removed' && durable?.isCaught === false;

function checkPlan(planned: readonly Planned[], flow: FlowRow | undefined): Refused | undefined {
  const conflict = planned.find(({ kind, known, child }) =>
    known === undefined
      ? kind === 'call' && child === undefined
      : known.step.durable?.kind !== kind,
  );
  if (conflict !== undefined) return { ...refused('step-conflict'), step: conflict.name };
  const added = planned.filter(({ known }) => known === undefined).length;
  return (flow?.size ?? 1) - 1 + added > JOB_STEPS_MAX ? refused('too-many-steps') : undefined;
}

function admitChildren(state: QueueState, calls: readonly Planned[]): Refused | undefined {
  if (calls.length === 0) return undefined;
  if (has(state, 'duplicateChildren')) markDuplicates(state, calls);
  return admitSteps(
    state,
    calls.flatMap(({ duplicateOf, child }) => (duplicateOf === undefined && child) || []),
  );
}

/** Finds the duplicates before any message is evicted, as a publish does. */
function markDuplicates(state: QueueState, calls: readonly Planned[]): void {
  const byTopic = new Map<Topic, Planned[]>();
  for (const call of calls) {
    const target = call.child && state.topics.get(call.child.topic);
    if (target && byTopic.get(target)?.push(call) === undefined) byTopic.set(target, [call]);
  }
  for (const [target, inTarget] of byTopic) {
    const messages = inTarget.flatMap(({ child }) => child?.message ?? []);
    for (const { position, sequence } of deduplicate(state, target, messages).repeated) {
      const call = inTarget[position];
      if (call !== undefined) call.duplicateOf = sequence;
    }
  }
}

function applyUpdate(state: QueueState, owner: Owner, update: Planned): StepId {
  const { kind, known, result, failure, durationMs = 0 } = update;
  const { id, step, reservedIn } = openStep(state, owner, update);
  if (step?.durable === undefined || (kind === 'run' && step.status === 'completed')) return id;
  const isCaught = failure?.isCaught === true;
  const durable = {
    ...step.durable,
    isCaught,
    error: kind === 'run' || isCaught ? failure?.error : undefined,
  };
  // An update that only says whether a failure was caught keeps the times and the order of the step.
  const hasRun = kind === 'run' && (known === undefined || (mayRunAgain(step) && !isCaught));
  if (!hasRun) {
    if (failure !== undefined) changeStep(state, id, { before: step, after: { ...step, durable } });
    return id;
  }
  const live: StepRow = {
    ...step,
    status: 'live',
    durable: { ...durable, startedAt: Math.max(state.at - durationMs, 0) },
  };
  if (known !== undefined) changeStep(state, id, { before: step, after: live });
  if (result !== undefined) state.flows.addResult(id, result);
  const end = {
    status: failure ? 'removed' : 'completed',
    reason: failure?.reason,
    reservedIn,
  } as const;
  finishStep(state, id, { ...live, hasResult: result !== undefined }, end);
  return id;
}

/** Finds or adds a step, and returns its row if the update can change it. A new `run` is stored only once it has finished. */
function openStep(
  state: QueueState,
  owner: Owner,
  update: Planned,
): { readonly id: StepId; readonly step: StepRow | undefined; readonly reservedIn?: FlowRow } {
  const { name, kind, digest, known, failure } = update;
  if (kind === 'run' && known === undefined) {
    const { id, row } = state.flows.reserve(owner.flow, digest);
    const step = newDurableStep(name, owner.topic, owner.sequence, { kind, startedAt: state.at });
    return { id, step, reservedIn: row };
  }
  const id = known?.id ?? addStep(state, owner, update);
  return { id, step: kind === 'run' || failure !== undefined ? state.flows.step(id) : undefined };
}

function addStep(state: QueueState, owner: Owner, update: Planned): StepId {
  const { flows, at } = state;
  const { name, kind, digest, durationMs, child } = update;
  const target = child && state.topics.get(child.topic);
  if (child !== undefined && target !== undefined)
    return addChild(state, owner, update, { target, ...child });
  const until = durationMs === undefined ? undefined : at + durationMs;
  const step = newDurableStep(name, owner.topic, owner.sequence, { kind, startedAt: at, until });
  const id = flows.append(owner.flow, step, digest);
  startTimer(state, id, step);
  return id;
}

/** Publishes the message of a call. The call fails if its dedup ID belongs to another job, whose result it may not read. */
function addChild(
  state: QueueState,
  owner: Owner,
  { name, digest, duplicateOf }: Planned,
  { target, message }: { readonly target: Topic; readonly message: IncomingMessage },
): StepId {
  const duplicate = has(state, 'duplicateChildren')
    ? duplicateOf
    : deduplicate(state, target, [message]).repeated[0]?.sequence;
  const sequence = duplicate ?? target.lastSequence + 1;
  const step = newDurableStep(name, target, sequence, { kind: 'call', startedAt: state.at });
  const id = state.flows.append(owner.flow, step, digest);
  if (duplicate === undefined) {
    const inherit = inheritSchedule(state, owner.topic, owner.sequence);
    addMessage(
      state,
      target,
      inherit({ ...message, job: { ...message.job, step: { ...id, name } } }),
    );
  } else {
    const reason = `The dedup ID belongs to message ${messageId(target.number, sequence)}, so nothing was published.`;
    finishStep(state, id, step, { status: 'removed', reason });
  }
  return id;
}

/** Ends the lease and makes the job wait, if it has anything to wait for. Returns whether it did. */
function suspend(state: QueueState, { topic, sequence, flow }: Owner, lease: Lease): boolean {
  const row = state.flows.find(flow);
  if (row?.job === undefined || pendingStepsOf(row) === 0) return false;
  const { meta, history } = lease;
  state.flows.update(flow, row, { ...row, job: { ...row.job, isSuspended: true } });
  saveFirstDelivery(state, topic, lease);
  topic.settlements.add({ sequence, delivery: history.deliveries }, SettledAs.release);
  leaveState(state, topic, meta);
  watchExpiry(state, topic, meta);
  delayMessage(state, topic, sequence, { ...waitOf({}), blocks: false, history });
  return true;
}
