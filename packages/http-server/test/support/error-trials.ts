import { type AddressInfo, type Server, createServer } from 'node:net';
import {
  PAUSED_KEYS_MAX,
  type ProblemCode,
  type V1EndpointName,
  v1Endpoints,
} from '@rrmq/contract';
import { encodeCommand } from '@rrmq/queue';
import { CLIENT_TOKENS_MAX, SCHEDULES_MAX, SUBSCRIPTIONS_MAX } from '@rrmq/queue/internal';
import {
  type MembershipRefusal,
  type TransferOutcome,
  logIndex,
  logTime,
  nodeId,
} from '@rrmq/raft';
import { jobTrials, withDeadDuplicate } from './job-trials.ts';
import { moveTrials } from './move-trials.ts';
import { type NodeUnderTest, until } from './node-under-test.ts';
import { beginRestore, overtake } from './overtaking.ts';
import {
  backupAfter,
  strangerHeaders,
  tick,
  waitingRedrive,
  withSchedule,
  withSubscription,
  withToken,
} from './sample-requests.ts';
import { type Behaviour, BackupRefused } from './test-group.ts';
import type { Trial } from './trial.ts';

type Trials = Readonly<Partial<Record<ProblemCode, Trial>>>;

const behaves = (behaviour: Behaviour) => (node: NodeUnderTest) => {
  node.group.behaviour = behaviour;
};

const membershipRefused = (reason: MembershipRefusal): Trial => ({
  prepare: ({ group }) => {
    group.membershipOutcome = { kind: 'refused', reason, text: 'as the test wants it' };
  },
});

type TransferRefusal = Extract<TransferOutcome, { kind: 'refused' }>['reason'];

const transferRefused = (reason: TransferRefusal): Trial => ({
  prepare: ({ group }) => {
    group.transferOutcome = { kind: 'refused', reason, text: 'as the test wants it' };
  },
});

/** Makes every operation of the group throw. */
const broken: Trial = {
  prepare: ({ group }) => {
    const fail = (): never => {
      throw new Error('as the test wants it');
    };
    Object.assign(group, { read: fail, propose: fail, gauges: fail, changeMembers: fail });
    Object.assign(group, { transfer: fail, openBackup: fail });
  },
};

/** Makes the node follow a leader that drops every connection. */
async function followFaithless({ group, server }: NodeUnderTest): Promise<Server> {
  const leader = createServer((socket) => socket.once('data', () => socket.destroy()));
  server.external.server.once('close', () => leader.close());
  await new Promise<void>((resolve) => {
    leader.listen(0, '127.0.0.1', resolve);
  });
  const { port } = leader.address() as AddressInfo;
  const address = { ip: '127.0.0.1', port, internalPort: port };
  group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
  return leader;
}

/** Starts a restore directly on the queue, because the test group does not apply restore commands. */
const restoring = ({ group: { machine } }: NodeUnderTest): void => {
  const begin = encodeCommand({ kind: 'restore-begin', backupId: 'b', text: '' });
  const at = logTime(Math.max(1, machine.time));
  machine.apply(Buffer.from(begin), at, logIndex(machine.appliedIndex + 1));
};

/** Larger than the limits set by these tests and the body limit of cluster endpoints. */
const LARGE = JSON.stringify(' '.repeat(70_000));
const jsonType = { 'Content-Type': 'application/json' };

function outdated({ group }: NodeUnderTest): void {
  group.awaitUpgrade({ supported: 3 });
}

/** The default way to trigger each error code. */
const common: Trials = {
  'not-leader': { prepare: ({ group }) => group.follow() },
  'no-leader': {
    prepare: ({ group }) => {
      group.overrides = { role: 'follower', leader: undefined };
    },
  },
  'malformed-json': { body: '{', headers: jsonType },
  'invalid-body': { body: '[]', headers: jsonType },
  'invalid-parameter': { query: 'unheard=of' },
  'malformed-path': { params: { topic: '%ff', ids: '%ff', id: '%ff', name: '%ff' } },
  unauthorized: { headers: { Authorization: 'Bearer unheard-of' } },
  forbidden: { prepare: withToken, headers: strangerHeaders },
  'page-not-allowed': { headers: { Origin: 'https://elsewhere.example' } },
  'leader-unreachable': {
    prepare: async (node) => (await followFaithless(node)).close(),
    headers: { 'RRMQ-Forward': 'always', 'RRMQ-Timeout-Ms': '100' },
  },
  'admin-token-required': { headers: { Via: '1.1 proxy' } },
  'not-acceptable': { headers: { Accept: 'image/png' } },
  'body-too-large': { limits: { bodyBytesMax: 60_000 }, body: LARGE, headers: jsonType },
  'unsupported-media-type': {
    body: 'a=b',
    headers: { 'Content-Type': 'application/x-www-form-urlencoded' },
  },
  'internal-error': broken,
  'shutting-down': { prepare: behaves('stopping') },
  'not-committed-in-time': {
    prepare: behaves('hang'),
    headers: { 'RRMQ-Timeout-Ms': '20' },
  },
  'unknown-topic': { params: { topic: 'unknown' } },
  'unknown-schedule': { params: { name: 'unknown' } },
  'member-outdated': { prepare: outdated },
  'version-mismatch': { headers: { 'If-Match': '"1-7"' } },
  'disk-full': { prepare: behaves('disk-full') },
  restoring: { withoutTopic: true, prepare: restoring, headers: { 'Idempotency-Key': 'k' } },
  'request-forgotten': { headers: { 'Idempotency-Key': 'k', 'Idempotency-Age-Ms': '300000' } },
  'key-reused': {
    headers: { 'Idempotency-Key': 'k' },
    prepare: ({ group }) =>
      group.run({
        kind: 'once',
        key: 'k',
        command: { kind: 'purge', topic: 'orders', state: 'leased' },
      }),
  },
};

/** Exhausts the body budget if the endpoint has a body, and otherwise overloads the group. */
function overloaded(name: V1EndpointName): Trial {
  const hasBody = v1Endpoints[name].body !== undefined;
  if (!hasBody) return { prepare: behaves('overloaded') };
  const headers = { ...jsonType, 'Transfer-Encoding': 'chunked' };
  return { limits: { arrivingBytesMax: 1 }, headers, body: '{"body":1}' };
}

const producer = (epoch: number, sequence: number) => ({
  'Producer-Id': 'p',
  'Producer-Epoch': String(epoch),
  'Producer-Sequence': String(sequence),
});

const publishes =
  (body: object, headers: object = {}) =>
  (node: NodeUnderTest) =>
    node.call('POST', '/v1/topics/orders/messages', body, headers);

const limited = (limits: object) => (node: NodeUnderTest) =>
  node.call('PUT', '/v1/topics/orders', { limits });

const keyedBacklog: Trial = {
  prepare: publishes({ body: 1, key: 'k' }),
  body: { keys: { byPriority: true } },
};

const TOKEN_RATE = { rate: { limit: 10, periodMs: 1000, unit: 'tokens', defaultCost: 1 } };

async function shareRates(node: NodeUnderTest): Promise<void> {
  await node.call('PUT', '/v1/topics/orders', TOKEN_RATE);
  await node.call('PUT', '/v1/topics/sharer', { rateFrom: 'orders' });
}

const rateOwnerTrials: Trials = {
  'invalid-rate-owner': {
    prepare: (node) => node.call('PUT', '/v1/topics/unlimited', {}),
    body: { rateFrom: 'unlimited' },
  },
  'rate-in-use': { prepare: shareRates, body: { rate: null } },
};

const paused: Trial = {
  prepare: (node) =>
    node.call('POST', '/v1/topics/orders/pause', { publishing: true, receiving: true }),
};

const membership: Trials = {
  'unknown-member': membershipRefused('unknown-member'),
  'invalid-change': membershipRefused('invalid-change'),
  'address-taken': membershipRefused('address-taken'),
  'change-in-progress': membershipRefused('change-in-progress'),
  'would-lose-quorum': membershipRefused('would-lose-quorum'),
  'not-caught-up': membershipRefused('not-caught-up'),
  unconfirmed: membershipRefused('unconfirmed'),
  transferring: membershipRefused('transferring'),
  'shutting-down': membershipRefused('stopping'),
  overloaded: {
    limits: { forwardsMax: 0 },
    prepare: followFaithless,
    headers: { 'RRMQ-Forward': 'always' },
  },
  'not-committed-in-time': {
    headers: { 'RRMQ-Timeout-Ms': '20' },
    prepare: ({ group }) => {
      group.membershipOutcome = undefined;
    },
  },
};

/** Shortens the retries of transient errors, which last for half of `streamIdleMs`. */
const impatient = (behaviour: Behaviour): Trial => ({
  limits: { streamIdleMs: 400 },
  prepare: (node) => {
    // The same limit must not end the upload if the machine stalls during the retries.
    node.server.external.server.on('request', ({ socket }) => socket.setTimeout(0));
    node.group.behaviour = behaviour;
  },
});

const never = async function* never(): AsyncGenerator<Buffer, void, undefined> {
  await new Promise(() => undefined);
  yield Buffer.alloc(0);
};

const nowhere = { params: { topic: 'unknown' } };

/** Any node serves these endpoints, but it needs a leader to check an unknown token. */
const unjudged: Trials = {
  'no-leader': {
    headers: { Authorization: 'Bearer unheard-of' },
    prepare: behaves('unconfirmed'),
  },
};

/** Any node serves these reads, unless they ask for the leader or for an index not yet reached. */
const reads: Trials = {
  'no-leader': { ...common['no-leader'], query: 'consistency=leader' },
  'leader-unreachable': { ...common['leader-unreachable'], query: 'consistency=leader' },
  'index-not-reached': { query: 'minIndex=999999', headers: { 'RRMQ-Timeout-Ms': '20' } },
};

const onFollower = (trial: Trial = {}): Trial => ({
  ...trial,
  prepare(node) {
    node.group.follow();
    return trial.prepare?.(node);
  },
});

const conditional = { 'member-outdated': { prepare: outdated, headers: { 'If-Match': '*' } } };

const subscribersOf =
  (source: string): NonNullable<Trial['prepare']> =>
  async ({ group }) => {
    for (let n = 0; n < SUBSCRIPTIONS_MAX; n += 1) {
      const topic = `t${n}`;
      await group.run({ kind: 'create-topic', topic });
      await group.run({ kind: 'subscribe', topic, source, filter: [], whenFull: 'refuse' });
    }
  };

/** Endpoint-specific ways to trigger an error code. */
const observed: Trials = {
  forbidden: { ...common.forbidden, query: 'topic=orders' },
  'unknown-topic': { query: 'topic=unknown' },
};

const whileRestoring: Trials = {
  restoring: {
    withoutTopic: true,
    prepare(node) {
      restoring(node);
      // The request gets this far only once its topic has been restored.
      node.group.machine.has = () => true;
    },
  },
};

/** The leader serves these polls without a read barrier. */
const batchPolls: Trials = {
  'leader-unreachable': {
    headers: { 'RRMQ-Forward': 'always', 'RRMQ-Hops': '1' },
    async prepare(node) {
      node.group.behaviour = 'not-leader';
      (await followFaithless(node)).close();
    },
  },
  'index-not-reached': { ...reads['index-not-reached'] },
  ...unjudged,
  'internal-error': onFollower(broken),
  'shutting-down': onFollower(common['shutting-down']),
  'not-committed-in-time': onFollower(common['not-committed-in-time']),
};

const exports: Trials = {
  ...unjudged,
  'leader-unreachable': batchPolls['leader-unreachable'] ?? {},
};

const special: Readonly<Partial<Record<V1EndpointName, Trials>>> = {
  listTopics: reads,
  getTopic: reads,
  listProblems: {
    ...observed,
    'check-failed': {
      query: 'check=warning',
      prepare: ({ group }) => {
        group.gaugeOverrides = { freeBytes: 1 };
      },
    },
    unconfirmed: { prepare: behaves('unconfirmed'), query: 'check=critical&timeoutMs=100' },
  },
  listWorkers: observed,
  getHistory: observed,
  listDeadReasons: reads,
  searchCluster: { ...reads, ...observed },
  countMessages: { ...reads, ...observed },
  listRootCauses: { ...reads, ...observed },
  exportAllTopics: exports,
  changeAllTopics: {
    'member-outdated': { body: { action: 'delete', state: 'dead' }, prepare: outdated },
  },
  diagnoseMessage: { 'unknown-message': { params: { id: '1-99' } } },
  peekMessages: reads,
  publishFlowBatch: whileRestoring,
  listFlows: reads,
  getFlow: reads,
  getFlowStep: reads,
  getDependencies: reads,
  recordSteps: whileRestoring,
  resumeJob: whileRestoring,
  listSteps: reads,
  addChildren: whileRestoring,
  listChildren: reads,
  watchJob: reads,
  appendOutput: whileRestoring,
  readOutput: reads,
  getOutputChecksums: reads,
  watchFlow: reads,
  waitForMany: reads,
  checkLeases: {
    'internal-error': { ...broken, ...nowhere },
    'shutting-down': { ...common['shutting-down'], ...nowhere },
    'not-committed-in-time': { ...common['not-committed-in-time'], ...nowhere },
  },
  getResults: batchPolls,
  getStepChanges: batchPolls,
  updateJob: whileRestoring,
  pauseTopic: {
    'member-outdated': { prepare: outdated, body: { key: 'k' } },
    'too-many-paused-keys': {
      body: { key: 'k' },
      async prepare({ group }) {
        for (let n = 0; n < PAUSED_KEYS_MAX; n += 1)
          await group.run({ kind: 'pause-key', topic: 'orders', key: `k${n}`, paused: true });
      },
    },
  },
  resumeTopic: { 'member-outdated': { prepare: outdated, body: { key: 'k' } } },
  patchTopic: {
    'member-outdated': { prepare: outdated, body: { concurrency: 2 } },
    'keyed-backlog': keyedBacklog,
    ...rateOwnerTrials,
  },
  patchMessage: {
    'unknown-message': { params: { id: '1-99' } },
    'not-waiting': { prepare: (node) => node.call('POST', '/v1/topics/orders/receive', {}) },
    'message-too-large': { prepare: limited({ maxMessageBytes: 1 }) },
    'topic-full': { prepare: limited({ maxBytes: 1 }) },
  },
  subscribe: {
    'subscription-exists': { prepare: withSubscription, headers: { 'If-None-Match': '*' } },
    'unknown-source': { params: { source: 'unknown' } },
    'subscription-loop': { params: { source: 'orders' } },
    'too-many-subscriptions': {
      prepare: subscribersOf('source'),
    },
  },
  listMoves: reads,
  listSubscriptions: reads,
  unsubscribe: { ...conditional, 'unknown-subscription': { params: { source: 'unknown' } } },
  pauseSchedule: conditional,
  resumeSchedule: conditional,
  deleteSchedule: conditional,
  putSchedule: {
    'schedule-exists': { prepare: withSchedule, headers: { 'If-None-Match': '*' } },
    'unknown-topic': { body: { ...tick, topic: 'unknown' } },
    'too-many-schedules': {
      prepare: async ({ group }) => {
        const message = { contentType: '', body: '' };
        const rest = { topic: 'orders', timing: { at: 1 }, catchUp: true, message, nextAt: 1 };
        const names = Array.from({ length: SCHEDULES_MAX }, (_, n) => `s${n}`);
        await Promise.all(names.map((name) => group.run({ kind: 'put-schedule', name, ...rest })));
      },
    },
  },
  getSchedule: reads,
  listSchedules: reads,
  runSchedule: {
    'unknown-topic': { prepare: (node) => node.call('DELETE', '/v1/topics/orders') },
    paused,
    'message-too-large': { prepare: limited({ maxMessageBytes: 1 }) },
    'topic-full': { prepare: limited({ maxBytes: 1 }) },
  },
  putTopic: {
    'member-outdated': { prepare: outdated, body: { concurrency: 2 } },
    'topic-exists': { headers: { 'If-None-Match': '*' } },
    'keyed-backlog': keyedBacklog,
    ...rateOwnerTrials,
    'disk-full': { withoutTopic: true, prepare: behaves('disk-full') },
  },
  purgeTopic: {
    'in-progress': {
      prepare: async (node) => {
        const message = { contentType: '', body: '' };
        const messages = Array.from({ length: 1000 }, () => message);
        for (let i = 0; i < 3; i += 1) await node.group.publish('orders', messages);
        await node.group.run({ kind: 'purge', topic: 'orders', state: 'all' });
      },
    },
  },
  deleteTopic: { 'rate-in-use': { prepare: shareRates } },
  publishMessages: {
    'cost-above-limit': { prepare: shareRates, body: { body: 1, cost: { tokens: 11 } } },
    'unsupported-media-type': common['unsupported-media-type'] ?? {},
    paused,
    'producer-sequence-gap': { headers: producer(1, 2) },
    'producer-fenced': {
      prepare: publishes({ body: 1 }, producer(2, 1)),
      headers: producer(1, 1),
    },
    'duplicate-of-dead-letter': {
      prepare: withDeadDuplicate({
        kind: 'publish',
        topic: 'orders',
        producer: undefined,
        messages: [{ contentType: '', body: '', dedupId: 'dead' }],
      }),
      body: { body: 1, dedupId: 'dead' },
    },
    'too-many-copies': {
      prepare: subscribersOf('orders'),
      body: { messages: Array.from({ length: 101 }, (_, body) => ({ body })) },
    },
    'partly-published': {
      headers: { 'Content-Type': 'application/x-ndjson' },
      body: `${'{"body":1}\n'.repeat(1000)}{"unheard":"of"}\n`,
    },
    'producer-step-reused': {
      prepare: publishes({ messages: [{ body: 1 }, { body: 2 }] }, producer(1, 1)),
      headers: producer(1, 1),
    },
    'message-too-large': { prepare: limited({ maxMessageBytes: 1 }), body: { body: 'long' } },
    'topic-full': {
      prepare: async (node) => {
        await limited({ maxMessages: 1 })(node);
        await publishes({ body: 1 })(node);
      },
    },
  },
  receive: {
    paused,
    'leadership-moved': {
      body: { waitMs: 20_000 },
      meanwhile: async ({ group, server }) => {
        await until(() => server.waitingReceives === 1);
        group.follow();
      },
    },
  },
  waitForTopics: {
    'internal-error': {
      prepare: ({ group }) => {
        group.machine.available = () => {
          throw new Error('as the test wants it');
        };
      },
    },
    'shutting-down': {
      body: { topics: [{ topic: 'orders' }], waitMs: 20_000 },
      meanwhile: async ({ server }) => {
        await until(() => server.waitingReceives === 1);
        await server.stop();
      },
    },
    'not-committed-in-time': { prepare: followFaithless, headers: { 'RRMQ-Forward': 'always' } },
    'leadership-moved': {
      body: { topics: [{ topic: 'orders' }], waitMs: 20_000 },
      meanwhile: async ({ group, server }) => {
        await until(() => server.waitingReceives === 1);
        group.follow();
      },
    },
  },
  streamMessages: {
    // An open stream reports errors differently, so the stream must not open.
    'internal-error': { ...broken, ...nowhere },
    'shutting-down': { prepare: behaves('stopping'), ...nowhere },
    overloaded: { prepare: behaves('overloaded'), ...nowhere },
    'not-committed-in-time': { ...common['not-committed-in-time'], ...nowhere },
    'leadership-moved': {
      meanwhile: async ({ group, server }) => {
        await until(() => server.openStreams === 1);
        group.follow();
      },
    },
    'nothing-settled': {
      query: 'credit=1',
      prepare: publishes({ body: 1 }),
      meanwhile: async ({ group }) => {
        await until(() => group.machine.stats('orders')?.leased === 1);
        group.nowMs += 30_000;
        await group.run({ kind: 'advance' });
      },
    },
  },
  getMessage: { ...reads, 'unknown-message': { params: { id: '1-99' } } },
  redrive: {
    'unknown-target': { body: { to: 'unknown' } },
    'in-progress': { prepare: waitingRedrive },
  },
  cancelRedrive: {
    'no-redrive': {
      prepare: (node) => node.call('DELETE', '/v1/topics/orders/dead/redrive'),
    },
  },
  createToken: {
    restoring: { withoutTopic: true, prepare: restoring },
    'too-many-tokens': {
      prepare: async ({ group }) => {
        const token = { name: 'n', digest: new Uint8Array(32), scopes: ['admin'] };
        const ids = Array.from({ length: CLIENT_TOKENS_MAX }, (_, n) => `t${n}`);
        await Promise.all(ids.map((id) => group.run({ kind: 'create-token', id, ...token })));
      },
    },
  },
  deleteToken: {
    'unknown-token': { params: { id: 'unknown' } },
    restoring: {
      withoutTopic: true,
      prepare: async (node) => {
        await withToken(node);
        restoring(node);
      },
    },
  },
  getCluster: unjudged,
  clusterEvents: {
    ...unjudged,
    overloaded: {
      prepare: async ({ port }) => {
        const watch = () => fetch(`http://127.0.0.1:${port}/v1/cluster/events`);
        await Promise.all(Array.from({ length: 100 }, watch));
      },
    },
  },
  getCaller: unjudged,
  getNode: unjudged,
  watchCluster: {
    ...unjudged,
    overloaded: {
      prepare: async ({ port }) => {
        const headers = { 'RRMQ-Forward': 'never' };
        const watch = () => fetch(`http://127.0.0.1:${port}/v1/cluster/watch`, { headers });
        await Promise.all(Array.from({ length: 100 }, watch));
      },
    },
  },
  exportMessages: exports,
  cancelMessage: {
    'unknown-message': { params: { id: '1-99' } },
  },
  changeMessages: {
    'unknown-target': { body: { action: 'redrive', state: 'dead', to: 'unknown' } },
    'member-outdated': {
      body: { action: 'delete', state: 'dead' },
      prepare: outdated,
    },
  },
  getOpenApi: unjudged,
  addMember: membership,
  removeMembers: membership,
  promoteMembers: membership,
  finalizeUpgrade: {
    'member-unreachable': { prepare: ({ group }) => group.awaitUpgrade(undefined) },
  },
  transferLeadership: {
    'unknown-member': transferRefused('unknown-member'),
    'not-caught-up': transferRefused('not-caught-up'),
    'not-voter': transferRefused('not-voter'),
    'member-unreachable': transferRefused('unreachable'),
    transferring: transferRefused('transferring'),
    'shutting-down': transferRefused('stopping'),
    'not-committed-in-time': {
      prepare: followFaithless,
      headers: { 'RRMQ-Forward': 'always' },
    },
    'transfer-timeout': {
      prepare: ({ group }) => {
        group.transferOutcome = { kind: 'timeout' };
      },
    },
  },
  saveBackup: {
    ...unjudged,
    'backup-unavailable': {
      prepare: ({ group }) => {
        group.backup = new BackupRefused('as the test wants it');
      },
    },
    overloaded: {
      prepare: async (node) => {
        node.group.backup = never();
        // These requests end when the node stops.
        for (let i = 0; i < 4; i += 1) node.call('GET', '/v1/backup').catch(() => undefined);
        await until(() => node.group.openViews === 4);
      },
    },
  },
  resumeRestored: {
    restoring: {
      withoutTopic: true,
      prepare(node) {
        restoring(node);
        const topic = { paused: { byRestore: true } };
        Object.assign(node.group.machine, { topics: () => ['orders'], topic: () => topic });
      },
    },
  },
  restoreBackup: {
    'member-outdated': {
      prepare: outdated,
      body: await backupAfter((node) => node.call('PUT', '/v1/topics/t', { concurrency: 2 })),
    },
    'backup-malformed': { body: Buffer.from('nothing of the kind') },
    'not-empty': {
      prepare: ({ group }) => group.restoreResults.push({ ok: false, code: 'not-empty' }),
    },
    'restore-conflict': {
      prepare: ({ group }) => group.restoreResults.push({ ok: false, code: 'no-restore' }),
    },
    'not-committed-in-time': { prepare: behaves('lose-track') },
    unconfirmed: impatient('unconfirmed'),
    transferring: impatient('transferring'),
    overloaded: impatient('overloaded'),
  },
};

/** Returns the way to make an endpoint fail with `code`, or `undefined` if none is defined. */
export function trialOf(name: V1EndpointName, code: ProblemCode): Trial | undefined {
  const isManaging = ['control', 'manage'].includes(v1Endpoints[name].access);
  if (code === 'restoring' && isManaging)
    return { prepare: ({ group }) => overtake(group, beginRestore, 0, ['propose']) };
  const own =
    jobTrials[name]?.[code] ?? moveTrials[name]?.[code] ?? special[name]?.[code] ?? common[code];
  return own ?? (code === 'overloaded' ? overloaded(name) : undefined);
}
