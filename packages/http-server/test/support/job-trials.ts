import {
  JOB_STEPS_MAX,
  type ProblemCode,
  RECORDED_STEPS_MAX,
  type V1EndpointName,
} from '@rrmq/contract';
import type { Command } from '@rrmq/queue';
import { CALL, JOB, JobCalls, RUN, SIGNAL } from './job-calls.ts';
import type { NodeUnderTest } from './node-under-test.ts';
import { LARGEST_RESULT, fillResults } from './step-calls.ts';
import type { Trial } from './trial.ts';
import { TopicCalls } from './v1-topic-calls.ts';

/** A well-formed lease token that matches no delivery. */
const token = `${'x'.repeat(37)}A`;
const flow = { messages: [{ name: 'orders', topic: 'orders', body: 'long' }] };
const params = { id: 'flow-1' };

const withFlow = (node: NodeUnderTest) => node.call('POST', '/v1/flows', flow);

const patched = (settings: object) => (node: NodeUnderTest) =>
  node.call('PATCH', '/v1/topics/orders', settings);

async function completeAll(node: NodeUnderTest): Promise<void> {
  const calls = new TopicCalls(node, 'orders');
  await patched({ retention: { maxMessages: 10 } })(node);
  const { messages } = await calls.receive();
  await calls.settle({ ack: messages.map((each) => each.token) });
}

async function withCompleted(node: NodeUnderTest): Promise<void> {
  await new TopicCalls(node, 'orders').publish({ body: 'long' });
  await completeAll(node);
}

const job = { id: '1-1' };
const child = { ...CALL, message: { topic: 'orders', body: 'long' } };
const page = { token, name: 'all', topic: 'orders', from: 0, messages: [{ body: 'long' }] };
const withJob = (node: NodeUnderTest) => new JobCalls(node).publish();

async function leaseJob(node: NodeUnderTest): Promise<string> {
  await withJob(node);
  return new JobCalls(node).lease();
}

async function withSteps(node: NodeUnderTest): Promise<string> {
  const lease = await leaseJob(node);
  await new JobCalls(node).record(lease, [RUN, SIGNAL]);
  return lease;
}

async function suspendJob(node: NodeUnderTest): Promise<string> {
  const lease = await leaseJob(node);
  await new JobCalls(node).record(lease, [SIGNAL], { suspend: true });
  return lease;
}

async function withCalls(node: NodeUnderTest): Promise<string> {
  const lease = await leaseJob(node);
  const calls = { name: 'all', kind: 'calls', children: { topic: 'orders', total: 1 } };
  await new JobCalls(node).record(lease, [calls]);
  return lease;
}

async function withDeadLetter(node: NodeUnderTest): Promise<void> {
  await withJob(node);
  await new JobCalls(node).fail();
}

async function withMostSteps(node: NodeUnderTest): Promise<string> {
  const lease = await leaseJob(node);
  const steps = Array.from({ length: JOB_STEPS_MAX }, (_, at) => ({ ...RUN, name: `step-${at}` }));
  while (steps.length > 0)
    await new JobCalls(node).record(lease, steps.splice(0, RECORDED_STEPS_MAX));
  return lease;
}

async function withMostResults(node: NodeUnderTest): Promise<string> {
  const lease = await leaseJob(node);
  await fillResults(new JobCalls(node), lease);
  return lease;
}

/** A successful sample request for each endpoint of jobs and flows. */
export const jobSamples = {
  progress: { body: { tokens: [token], progress: 1 } },
  updateJob: { body: { token, body: 'a longer body' }, lease: leaseJob },
  replayMessage: { params: { id: '1-1' }, body: {}, prepare: withCompleted },
  publishFlow: { body: flow },
  publishFlowBatch: { body: { flows: [flow] } },
  listFlows: { prepare: withFlow },
  getFlow: { params, prepare: withFlow },
  getFlowStep: { params, prepare: withFlow },
  getDependencies: { params: { id: '1-1' }, prepare: withFlow },
  cancelFlow: { params, prepare: withFlow },
  recordSteps: { body: { token, steps: [RUN, child] }, lease: withSteps },
  recordStepBatch: { body: { jobs: [{ token, steps: [RUN] }] } },
  getStepChanges: { body: { jobs: [{ ...job, afterRevision: 0 }] }, prepare: withSteps },
  resumeJob: { body: { token }, lease: suspendJob },
  listSteps: { params: job, prepare: withSteps },
  addChildren: {
    body: page,
    lease: withCalls,
  },
  listChildren: { params: job, query: 'step=all', prepare: withCalls },
  sendSignal: { params: job, body: { name: 'approved' }, prepare: withJob },
  watchJob: { params: job, prepare: withCompleted },
  watchFlow: { params, prepare: (node) => withFlow(node).then(() => completeAll(node)) },
  waitForMany: { body: { waits: [{ topic: 'orders', ...job }] }, prepare: withCompleted },
  getResults: { body: { ids: [job.id] }, prepare: withCompleted },
  appendOutput: { body: { jobs: [{ token, offset: 0, events: [{ value: 1 }] }] } },
  readOutput: { params: job, prepare: withCompleted },
  getOutputChecksums: { params: job, prepare: withSteps },
} satisfies Partial<Record<V1EndpointName, Trial>>;

/** Publishes a job to `orders`, makes it a dead letter, and lets its deduplication window end. */
export const withDeadDuplicate =
  (publish: Command) =>
  async ({ group }: NodeUnderTest): Promise<void> => {
    await group.run(publish);
    const sequences = Array.from({ length: 20 }, (_, at) => at + 1);
    await group.run({
      kind: 'remove',
      topic: 'orders',
      topicNumber: 1,
      sequences,
      state: 'all',
      rejectedFor: '',
    });
    group.nowMs += 600_000;
  };

type Trials = Readonly<Partial<Record<ProblemCode, Trial>>>;

const outdated = (body: object): Trials => ({
  'member-outdated': { body, prepare: ({ group }) => group.awaitUpgrade({ supported: 3 }) },
});

/** The errors of a topic that cannot take a message. `first` runs before the topic changes. */
function refusals(request: Trial = {}, first?: Trial['prepare']): Trials {
  const after = (change: NonNullable<Trial['prepare']>): Trial => ({
    ...request,
    prepare: async (node) => {
      await first?.(node);
      await change(node);
    },
  });
  return {
    paused: after((node) =>
      node.call('POST', '/v1/topics/orders/pause', { publishing: true, receiving: true }),
    ),
    'message-too-large': after(patched({ limits: { maxMessageBytes: 1 } })),
    'topic-full': after(patched({ limits: { maxBytes: 1 } })),
  };
}

const followUp = { publish: [{ topic: 'orders', body: 1 }] };

const diskFull = (body: object): Trials => ({
  'disk-full': { body, prepare: ({ group }) => (group.behaviour = 'disk-full') },
});

const rerun = { ids: [job.id], fromStep: 'unknown' };

const unknownFlow: Trials = { 'unknown-flow': { params: { id: 'flow-2' } } };
const unknownMessage: Trials = { 'unknown-message': { params: { id: '1-99' } } };

/** Ways to trigger the errors that jobs and flows add to each endpoint. */
export const jobTrials: Readonly<Partial<Record<V1EndpointName, Trials>>> = {
  purgeTopic: outdated({ state: 'completed' }),
  publishMessages: outdated({ body: 1, maxFailures: 1 }),
  receive: outdated({ settle: { ack: [{ token, result: 1 }] } }),
  settle: {
    ...outdated({ ack: [{ token, runMs: 1 }] }),
    ...diskFull({ ack: [{ token, ...followUp }] }),
  },
  ack: {
    ...outdated({ tokens: [token], ...followUp }),
    ...diskFull({ tokens: [token], ...followUp }),
  },
  release: outdated({ tokens: [token], delayMs: 1 }),
  getMessage: { 'no-retention': { query: 'waitMs=1' } },
  redrive: {
    'member-outdated': {
      headers: { 'Idempotency-Key': 'k' },
      prepare: ({ group }) => group.awaitUpgrade({ supported: 3 }),
    },
    'unknown-step': { body: rerun, prepare: withDeadLetter },
  },
  changeMessages: {
    ...refusals({ body: { action: 'replay', state: 'completed' } }, withCompleted),
    'unknown-step': {
      body: { action: 'redrive', state: 'dead', ...rerun },
      prepare: withDeadLetter,
    },
  },
  updateJob: {
    ...refusals(),
    'lease-lost': { prepare: (node) => new JobCalls(node).advance(30_000) },
    cancelled: { prepare: (node) => new JobCalls(node).ok('DELETE', JOB) },
  },
  replayMessage: {
    ...refusals(),
    ...unknownMessage,
    'unknown-target': { body: { to: 'unknown' } },
    'not-completed': {
      params: { id: '1-2' },
      prepare: (node) => new TopicCalls(node, 'orders').publish({ body: 1 }),
    },
  },
  publishFlow: {
    ...refusals(),
    'duplicate-of-dead-letter': {
      prepare: withDeadDuplicate({
        kind: 'publish-flow',
        steps: [
          {
            name: 'a',
            topic: 'orders',
            after: [],
            runAnyway: false,
            message: { contentType: '', body: '' },
          },
        ],
        retentionMs: 0,
        identity: { dedupId: 'dead' },
      }),
      body: { messages: [{ name: 'a', topic: 'orders', body: 1 }], dedupId: 'dead' },
    },
    'unknown-topic': { body: { messages: [{ name: 'a', topic: 'unknown', body: 1 }] } },
  },
  getFlow: unknownFlow,
  getFlowStep: { ...unknownFlow, 'unknown-step': { params: { step: 'unknown' } } },
  getDependencies: {
    ...unknownMessage,
    'unknown-flow': {
      prepare: async (node) => {
        await completeAll(node);
        node.group.nowMs += 86_400_000;
        await node.group.run({ kind: 'advance' });
      },
    },
  },
  cancelFlow: unknownFlow,
  recordSteps: {
    ...refusals(),
    'unknown-target': { body: { steps: [CALL] } },
    'lease-lost': { prepare: (node) => new JobCalls(node).advance(30_000) },
    cancelled: { prepare: (node) => new JobCalls(node).ok('DELETE', JOB) },
    'step-conflict': { body: { steps: [{ ...child, name: RUN.name }] } },
    'too-many-steps': { lease: withMostSteps },
    'results-too-large': {
      lease: withMostResults,
      body: { steps: [{ ...RUN, result: LARGEST_RESULT }] },
    },
  },
  listSteps: unknownMessage,
  addChildren: {
    ...refusals(),
    'unknown-target': { body: { ...page, topic: 'mails' } },
    'lease-lost': { prepare: (node) => new JobCalls(node).advance(30_000) },
    cancelled: { prepare: (node) => new JobCalls(node).ok('DELETE', JOB) },
    'step-conflict': { body: { ...page, from: 1 } },
  },
  listChildren: { ...unknownMessage, 'unknown-step': { query: 'step=other' } },
  sendSignal: {
    ...unknownMessage,
    'signal-too-late': { prepare: completeAll },
    'step-conflict': {
      body: { name: SIGNAL.name, append: true },
      prepare: withSteps,
    },
    'too-many-steps': { prepare: withMostSteps },
  },
  watchJob: unknownMessage,
  readOutput: { ...unknownMessage, 'stale-cursor': { query: 'after=00000000-1-0-1' } },
  getOutputChecksums: unknownMessage,
  watchFlow: unknownFlow,
  getResults: { 'no-retention': { prepare: patched({ retention: null }) } },
};
