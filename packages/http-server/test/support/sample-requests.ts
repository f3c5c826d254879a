import { createHash } from 'node:crypto';
import { BACKUP_MEDIA_TYPE, type V1EndpointName } from '@rrmq/contract';
import { VERSION_MAX } from '@rrmq/queue';
import { nodeId } from '@rrmq/raft';
import { jobSamples } from './job-trials.ts';
import { moveSamples } from './move-trials.ts';
import { type NodeUnderTest, startNode } from './node-under-test.ts';
import { TestGroup } from './test-group.ts';
import type { Trial } from './trial.ts';

const { configuration } = (await TestGroup.start()).status();

/** A well-formed lease token that matches no delivery. */
const tokens = [`${'x'.repeat(37)}A`];
const address = { ip: '10.0.0.3', port: 7003, internalPort: 8003 };

const changed = (node: NodeUnderTest): void => {
  node.group.membershipOutcome = { kind: 'done', id: nodeId(3), configuration };
};

const TOKEN_ID = 'shop';
const SECRET = '0'.repeat(40);

/** Headers of a client that may publish only to a topic that does not exist. */
export const strangerHeaders = { Authorization: `Bearer rrmq_${TOKEN_ID}_${SECRET}` };

export async function withToken({ group }: NodeUnderTest): Promise<void> {
  const digest = createHash('sha256').update(SECRET).digest();
  const scopes = ['publish:elsewhere'];
  await group.run({ kind: 'create-token', id: TOKEN_ID, name: 'shop', digest, scopes });
}

/** Creates `count` dead letters in the topic `orders`. */
async function deadLetters(node: NodeUnderTest, count: number): Promise<void> {
  const path = '/v1/topics/orders';
  const messages = Array.from({ length: count }, (_, body) => ({ body }));
  await node.call('POST', `${path}/messages`, { messages });
  const { text } = await node.call('POST', `${path}/receive`, { max: count, waitMs: 0 });
  const received = JSON.parse(text) as { messages: { token: string }[] };
  await node.call('POST', `${path}/reject`, {
    tokens: received.messages.map(({ token }) => token),
  });
}

/** Starts a redrive that is blocked because its target is paused. */
export async function waitingRedrive(node: NodeUnderTest): Promise<void> {
  await deadLetters(node, 1);
  await node.call('POST', '/v1/topics/orders/pause', { publishing: true });
  await node.call('POST', '/v1/topics/orders/dead/redrive', {});
}

export const tick = { topic: 'orders', everyMs: 1000, message: { body: 'tick' } };

/** The schedule `orders`. */
export const withSchedule = (node: NodeUnderTest) => node.call('PUT', '/v1/schedules/orders', tick);

const withSource = (node: NodeUnderTest) => node.call('PUT', '/v1/topics/source', {});

export async function withSubscription(node: NodeUnderTest): Promise<void> {
  await withSource(node);
  await node.call('PUT', '/v1/topics/orders/subscriptions/source', {});
}

/** A successful sample request for each endpoint. */
export const sampleRequests: Readonly<Partial<Record<V1EndpointName, Trial>>> = {
  ...jobSamples,
  ...moveSamples,
  listTopics: {},
  getTopic: {},
  putTopic: { body: { leaseMs: 5000 } },
  patchTopic: { body: { leaseMs: 5000 } },
  deleteTopic: {},
  pauseTopic: { body: {} },
  resumeTopic: { body: {} },
  purgeTopic: { body: {} },
  publishMessages: { body: { body: 1 } },
  receive: { body: { waitMs: 0 } },
  waitForTopics: { body: { topics: [{ topic: 'orders' }], waitMs: 0 } },
  streamMessages: {},
  settle: { body: { ack: tokens } },
  ack: { body: { tokens } },
  nack: { body: { tokens } },
  release: { body: { tokens } },
  reject: { body: { tokens } },
  extend: { body: { tokens } },
  checkLeases: { body: { tokens } },
  peekMessages: { query: 'state=dead', prepare: (node) => deadLetters(node, 2) },
  getMessage: { params: { id: '1-1' }, prepare: (node) => deadLetters(node, 1) },
  patchMessage: {
    params: { id: '1-1' },
    body: { body: 'longer' },
    prepare: (node) => node.call('POST', '/v1/topics/orders/messages', { body: 1 }),
  },
  cancelMessage: { params: { id: '1-1' }, prepare: (node) => deadLetters(node, 1) },
  cancelBatch: {
    body: { jobs: [{ id: '1-1', idempotencyKey: 'cancel-1' }] },
    prepare: (node) => deadLetters(node, 1),
  },
  redrive: { body: {}, prepare: (node) => deadLetters(node, 1) },
  cancelRedrive: { prepare: waitingRedrive },
  exportMessages: { query: 'state=dead', prepare: (node) => deadLetters(node, 2) },
  changeMessages: {
    body: { action: 'redrive', state: 'dead' },
    prepare: (node) => deadLetters(node, 2),
  },
  subscribe: { params: { source: 'source' }, body: {}, prepare: withSource },
  listSubscriptions: { prepare: withSubscription },
  unsubscribe: { params: { source: 'source' }, prepare: withSubscription },
  putSchedule: { body: tick },
  getSchedule: { prepare: withSchedule },
  listSchedules: { prepare: withSchedule },
  pauseSchedule: { prepare: withSchedule },
  resumeSchedule: { prepare: withSchedule },
  runSchedule: { prepare: withSchedule },
  deleteSchedule: { prepare: withSchedule },
  getCaller: {},
  getNode: {},
  listProblems: { prepare: (node) => deadLetters(node, 1) },
  listWorkers: { prepare: (node) => deadLetters(node, 1) },
  getHistory: { prepare: (node) => deadLetters(node, 1) },
  listDeadReasons: { prepare: (node) => deadLetters(node, 2) },
  searchCluster: { prepare: (node) => deadLetters(node, 2) },
  countMessages: { prepare: (node) => deadLetters(node, 2) },
  listRootCauses: { prepare: (node) => deadLetters(node, 2) },
  diagnoseTopic: { prepare: (node) => deadLetters(node, 2) },
  diagnoseMessage: { params: { id: '1-1' }, prepare: (node) => deadLetters(node, 2) },
  exportAllTopics: { query: 'state=dead', prepare: (node) => deadLetters(node, 2) },
  changeAllTopics: {
    body: { action: 'redrive', state: 'dead' },
    prepare: (node) => deadLetters(node, 2),
  },
  watchCluster: {},
  sendTestNotice: {},
  listTokens: { prepare: withToken },
  createToken: { body: { name: 'shop', scopes: ['publish:orders'] } },
  deleteToken: { params: { id: TOKEN_ID }, prepare: withToken },
  getAccess: {},
  getCluster: {},
  clusterEvents: {},
  addMember: { body: { address }, prepare: changed },
  removeMembers: { params: { ids: '2,3' }, prepare: changed },
  promoteMembers: { params: { ids: '2' }, prepare: changed },
  finalizeUpgrade: {
    prepare: ({ group }) => group.awaitUpgrade({ supported: VERSION_MAX, held: 5 }),
  },
  transferLeadership: { body: {} },
  saveBackup: {},
  restoreBackup: {
    headers: { 'Content-Type': BACKUP_MEDIA_TYPE },
    // An empty backup, downloaded from a fresh node.
    body: await backupAfter(() => undefined),
  },
  resumeRestored: {},
  getOpenApi: {},
};

export async function backupAfter(prepare: (node: NodeUnderTest) => unknown): Promise<Buffer> {
  await using node = await startNode();
  await prepare(node);
  const { machine } = node.group;
  await machine.flush();
  node.group.backup = machine.openSnapshot().chunks();
  const response = await fetch(`http://127.0.0.1:${node.port}/v1/backup`);
  return Buffer.from(await response.arrayBuffer());
}
