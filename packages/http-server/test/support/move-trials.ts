import type { ProblemCode, V1EndpointName } from '@rrmq/contract';
import type { NodeUnderTest } from './node-under-test.ts';
import type { Trial } from './trial.ts';

const withTarget = (node: NodeUnderTest) => node.call('PUT', '/v1/topics/target', {});

/** Starts a move task that keeps running, because the test group does not advance by itself. */
async function withMove(node: NodeUnderTest): Promise<void> {
  await withTarget(node);
  await node.call('POST', '/v1/topics/orders/messages', { messages: [{ body: 1 }, { body: 2 }] });
  await node.call('POST', '/v1/topics/orders/moves', { to: 'target', ratePerSecond: 1 });
}

/** A successful sample request for each endpoint of move tasks. */
export const moveSamples = {
  startMove: { body: { to: 'target' }, prepare: withTarget },
  listMoves: { prepare: withMove },
  cancelMove: { prepare: withMove },
} satisfies Partial<Record<V1EndpointName, Trial>>;

type Trials = Readonly<Partial<Record<ProblemCode, Trial>>>;

const missingTarget: Trials = {
  'unknown-target': { body: { deadLetterTo: { topic: 'unknown' } } },
};

/** Ways to trigger the errors that dead-letter topics and move tasks add to each endpoint. */
export const moveTrials: Readonly<Partial<Record<V1EndpointName, Trials>>> = {
  putTopic: missingTarget,
  patchTopic: missingTarget,
  startMove: {
    'unknown-target': { body: { to: 'unknown' } },
    'in-progress': { prepare: withMove },
  },
  cancelMove: { 'no-move': { params: { topic: 'target' } } },
};
