import { has } from '@rrmq/contract/features';
import { type FlowStep, SECRET_BYTES, type StepUpdate } from '@rrmq/queue/internal';
import { DURABLE_TOPICS } from '../durable-topics.ts';
import { type Client, requireResult } from './client.ts';
import { JobMessages, repeat } from './job-client.ts';

const [PARENTS, CHILDREN] = DURABLE_TOPICS;

const THINK_MS = 15;
const CHARGE_FAILURES_MAX = 3;

/** Returns the updates that a handler sends before it waits, given the steps that it has seen. */
type Stage = (seen: readonly FlowStep[]) => StepUpdate[];

interface Run {
  readonly topic: string;
  readonly token: Buffer;
  readonly stages: readonly Stage[];
  /** Whether the worker uses `stepProtocol`. Otherwise, it records steps without their order. */
  readonly isOrdered: boolean;
}

const findStep = (seen: readonly FlowStep[], name: string): FlowStep['durable'] =>
  seen.find((step) => step.name === name)?.durable;

/** Runs a function with a retry policy, which fails half of the time. */
function charge({ random }: Client, seen: readonly FlowStep[]): StepUpdate[] {
  const { phase, failedIn } = findStep(seen, 'charge') ?? {};
  const step = { kind: 'run', name: 'charge' } as const;
  // During a backoff, the worker repeats its report, as it would after a lost response.
  const isRepeat = phase === 'retrying';
  if (!isRepeat && random.chance(0.5)) return [step];
  const attempt = (failedIn?.failures ?? 0) + (isRepeat ? 0 : 1);
  const failure = { error: '{}', reason: 'declined', isCaught: false };
  const outcome = attempt < CHARGE_FAILURES_MAX ? { inMs: 30 } : ({ exhausted: true } as const);
  return [{ ...step, failure, retry: { attempt, ...outcome } }];
}

const APPROVAL = { kind: 'signal', name: 'approved', durationMs: 250 } as const;

/** Finds some of the approvals invalid. */
function validate({ random }: Client, seen: readonly FlowStep[]): StepUpdate[] {
  const { phase, order = 0 } = findStep(seen, APPROVAL.name) ?? {};
  const isInvalid = phase === 'completed' && random.chance(0.5);
  return [{ ...APPROVAL, ...(isInvalid && { invalid: { order, reason: 'unsigned' } }) }];
}

/** Returns the stages of a handler. Every run offers new results and a new child. */
function stagesOf(
  client: Client,
  messages: JobMessages,
  { topic, isOrdered }: Omit<Run, 'token' | 'stages'>,
  isRerun: boolean,
): Stage[] {
  const message = messages.plain();
  const split = {
    kind: 'run',
    name: 'split',
    result: Buffer.from(JSON.stringify(message.body)),
  } as const;
  // The handler of the other topic uses the same name for the jobs that were redriven there, which include parents.
  if (topic !== PARENTS) return isRerun ? [() => [split]] : [];
  const call = { kind: 'call', name: 'page', child: { topic: CHILDREN, message } } as const;
  const sleep: Stage = () => [{ kind: 'sleep', name: 'cooling-off', durationMs: 50 }];
  if (!isOrdered) return [() => [split, call], () => [APPROVAL], sleep];
  return [
    () => [split, call, { kind: 'run', name: 'charge', started: true, after: 0 }],
    (seen) => charge(client, seen),
    (seen) => (findStep(seen, 'charge')?.phase === 'retrying' ? charge(client, seen) : []),
    () => [APPROVAL],
    (seen) => validate(client, seen),
    sleep,
  ];
}

/** Runs a job from the top until it is settled, or is suspended and not taken back. */
function execute(client: Client, run: Run, done: () => void): void {
  const [{ random }, { topic, token, stages, isOrdered }] = [client, run];
  const settle = (action: 'ack' | 'nack' | 'reject'): void =>
    client.retry({ kind: 'settle', topic, settle: [{ action, token }] }, done);
  const resume = (): void =>
    client.retry({ kind: 'resume-job', topic, token }, (result) => {
      requireResult('resume-job', result, []);
      const lease = 'lease' in result ? result.lease : undefined;
      return lease === undefined ? done() : execute(client, { ...run, token: lease.token }, done);
    });
  const runStage = (stage: number, seen: readonly FlowStep[]): void => {
    const steps = stages[stage]?.(seen);
    if (random.chance(0.06)) return settle('nack');
    if (steps === undefined) return settle(random.chance(0.35) ? 'reject' : 'ack');
    const options = {
      ...(isOrdered && ({ ordered: true } as const)),
      ...((!isOrdered || random.chance(0.7)) && ({ suspend: true } as const)),
    };
    return client.retry({ kind: 'record-steps', topic, token, steps, ...options }, (result) => {
      requireResult('record-steps', result, ['lease-lost', 'cancelled']);
      if (!('suspended' in result)) return done();
      if (result.suspended)
        return isOrdered && random.chance(0.5) ? client.later(resume, 10 * THINK_MS) : done();
      const recorded = client.target()?.machine.flows.snapshot(result.flow)?.steps ?? [];
      return recorded.some(({ state }) => state === 'dead')
        ? settle('reject')
        : runStage(stage + 1, recorded);
    });
  };
  runStage(0, []);
}

export function startDurableWorker(client: Client): void {
  const messages = new JobMessages(client);
  repeat(client, THINK_MS, (view, done) => {
    const topic = client.random.pick(DURABLE_TOPICS);
    if (view.available(topic) === 0) return done();
    const secret = Buffer.alloc(SECRET_BYTES, client.name);
    return client.retry({ kind: 'receive', topic, max: 1, settle: [], secret }, (result) => {
      const [delivery] = 'deliveries' in result ? result.deliveries : [];
      if (delivery === undefined) return done();
      const handler = { topic, isOrdered: has(view, 'stepProtocol') && client.random.chance(0.8) };
      const stages = stagesOf(client, messages, handler, delivery.message.job?.links !== undefined);
      return execute(client, { ...handler, token: delivery.token, stages }, done);
    });
  });
}
