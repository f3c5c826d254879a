import type { StepUpdateBody } from '@rrmq/contract/internal';
import type { Action, Actor } from './actor.ts';
import { receive, settleOne } from './consuming.ts';
import { touchMessage } from './inspecting.ts';
import { type Delivery, type KnownMessage, jobIdOf } from './ledger.ts';
import { emit } from './output.ts';
import { newJob, someContent, someOptions } from './publishing.ts';

const SIGNALS = ['approved', 'paid'] as const;
const QUEUE = 'chat';

/** Returns steps with recurring names and new values. Every wait has a short timeout, so that the topics can be drained. */
function someSteps(actor: Actor, job: string, jobTopic: string): StepUpdateBody[] {
  const { random, era } = actor;
  const [topic, name] = [actor.topic(), `call-${random.between(1, 2)}`];
  const child = newJob(actor, topic);
  era.ledger.steps.offerChild(job, `${name} in ${jobTopic}`, child.tag);
  const outcome = random.chance(0.8)
    ? { result: actor.unique('value') }
    : { error: { message: 'timeout' }, caught: random.chance(0.5) };
  // All children with a key share it, because two jobs that hold each other's keys would deadlock.
  const options = someOptions(actor, child);
  const key = 'key' in options && { key: 'ada' };
  const steps: StepUpdateBody[] = [
    { name: `run-${random.between(1, 2)}`, kind: 'run', ...outcome },
    {
      name,
      kind: 'call',
      message: { topic, ...someContent(actor, child), ...options, ...key },
    },
    { name: random.pick(SIGNALS), kind: 'signal', timeoutMs: random.pick([0, 100, 1_000]) },
    { name: 'pause', kind: 'sleep', sleepMs: random.pick([0, 200]) },
  ];
  return steps.filter(() => random.chance(0.6));
}

async function checkSteps(actor: Actor, message: KnownMessage): Promise<void> {
  const { topic, id } = message;
  if (actor.random.chance(0.3))
    await actor.call('getStepChanges', {
      params: { topic },
      body: { jobs: [{ id, afterRevision: 0 }] },
    });
  const { body, sentAt } = await actor.call('listSteps', { params: { topic, id } });
  if (body === undefined) return;
  actor.era.ledger.steps.listed(jobIdOf(message), body.steps, sentAt);
  actor.era.ledger.signals.listed(jobIdOf(message), body, sentAt);
}

/** Records some steps, and returns whether the job is suspended. */
async function record(actor: Actor, delivery: Delivery, suspend: boolean): Promise<boolean> {
  const { topic, token } = delivery;
  const job = jobIdOf(delivery);
  const steps = someSteps(actor, job, topic);
  const request = { params: { topic }, body: { token, steps, suspend }, isRepeatable: true };
  const batch = { ...request, body: { jobs: [request.body, request.body] } };
  const body = actor.random.chance(0.3)
    ? (await actor.call('recordStepBatch', batch)).body?.jobs[0]?.recorded
    : (await actor.call('recordSteps', request)).body;
  if (body === undefined) return false;
  for (const { name, kind } of steps) actor.era.ledger.steps.recorded(job, name, kind);
  await checkSteps(actor, delivery);
  return body.suspended;
}

async function signal(actor: Actor, message = actor.oneOf(actor.era.messages)): Promise<void> {
  if (message === undefined) return;
  const { topic, id } = message;
  const [name, payload] = [actor.random.pick(SIGNALS), actor.unique('payload')];
  const { body } = await actor.call('sendSignal', {
    params: { topic, id },
    body: { name, payload },
  });
  if (body?.duplicate === false) actor.era.ledger.steps.signalled(jobIdOf(message), name, payload);
  await checkSteps(actor, message);
}

/** Appends a signal, sometimes twice. Either a dedup ID or an idempotency key makes that safe. */
async function append(actor: Actor, message = actor.oneOf(actor.era.held)): Promise<void> {
  if (message === undefined) return;
  const { api, ledger } = actor.era;
  const { topic, id } = message;
  const payload = actor.unique('payload');
  const dedup = actor.maybe(0.5, { dedupId: payload });
  const request = {
    params: { topic, id },
    headers: dedup ? {} : { 'idempotency-key': payload },
    body: { name: QUEUE, payload, append: true, ...dedup },
    isRepeatable: true,
  };
  const confirm = ledger.signals.sending(jobIdOf(message), payload);
  const outcomes = await Promise.all(actor.times(1, 2, () => api.call('sendSignal', request)));
  const isAccepted = outcomes.some(({ body }) => body !== undefined);
  if (isAccepted || outcomes.every(({ isUncertain }) => !isUncertain)) confirm(isAccepted);
}

/** Reads a signal queue while signals are appended to it, until the job is suspended. */
async function converse(actor: Actor): Promise<void> {
  const { random } = actor;
  const [delivery] = await receive(actor, actor.topic(), { body: { max: 1, leaseMs: 2_000 } });
  if (delivery === undefined) return;
  const { topic, token } = delivery;
  for (let left = random.between(0, 2); left > 0; left--) await append(actor, delivery);
  let isSuspended = false;
  for (let left = random.between(1, 3); left > 0 && !isSuspended; left--) {
    const timeoutMs = random.pick([0, 100, 1_000]);
    const steps = [{ name: actor.unique(QUEUE), kind: 'signal', queue: QUEUE, timeoutMs }];
    const [{ body }] = await Promise.all([
      actor.call('recordSteps', {
        params: { topic },
        body: { token, steps, suspend: random.chance(0.3) },
        isRepeatable: true,
      }),
      random.chance(0.6) ? append(actor, delivery) : undefined,
    ]);
    isSuspended = body?.suspended === true;
  }
  await checkSteps(actor, delivery);
  if (!isSuspended) await settleOne(actor, delivery);
}

/** Takes a job back, as a worker that crashes right afterward would. */
async function resume(actor: Actor, { topic, token }: Delivery): Promise<void> {
  await actor.call('resumeJob', { params: { topic }, body: { token, leaseMs: 1_000 } });
}

/** Runs jobs as a durable handler would, while their signals race with the suspension. */
async function workDurably(actor: Actor): Promise<void> {
  const { random } = actor;
  for (const delivery of await receive(actor, actor.topic(), {
    body: { max: 2, leaseMs: 2_000 },
  })) {
    if (random.chance(0.5)) await emit(actor, delivery);
    await record(actor, delivery, false);
    const [isSuspended] = await Promise.all([
      record(actor, delivery, random.chance(0.6)),
      random.chance(0.4) ? signal(actor, delivery) : undefined,
    ]);
    if (!isSuspended) await settleOne(actor, delivery);
    else if (random.chance(0.3)) await touchMessage(actor, delivery);
    else if (random.chance(0.5)) await resume(actor, delivery);
  }
}

/** Records steps for a delivery that may have expired or been settled. */
async function recordLate(actor: Actor): Promise<void> {
  const delivery = actor.oneOf(actor.era.held);
  if (delivery === undefined) return;
  await record(actor, delivery, actor.random.chance(0.5));
  await resume(actor, delivery);
}

export const STEPS: readonly Action[] = [
  { weight: 14, run: workDurably },
  { weight: 4, run: recordLate },
  { weight: 6, run: (actor) => signal(actor) },
  { weight: 7, run: converse },
  { weight: 4, run: (actor) => append(actor) },
];
