import { Readable } from 'node:stream';
import { describe, expect, it, jest } from '@jest/globals';
import { type V1Endpoint, type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { type NodeUnderTest, startNode, until } from './support/node-under-test.ts';
import {
  backupAfter,
  sampleRequests,
  strangerHeaders,
  withToken,
} from './support/sample-requests.ts';
import { successTrials } from './support/success-trials.ts';
import { attempt } from './support/trial.ts';
import { json } from './support/v1-topic-calls.ts';

const LIMITS = { retryMs: 1 };
const ORDERS = '/v1/topics/orders';
const NDJSON = { 'Content-Type': 'application/x-ndjson' };
const NEW_OPTION = { 'RRMQ-Max-Crashes': '1' };

/**
 * Puts a node below the version floor. `raise` waits until a request has been retried, checks that
 * nothing has reached the Raft group, and then lets the node serve.
 */
function replay({ group }: NodeUnderTest): { raise(meanwhile?: () => unknown): Promise<void> } {
  const finish = group.replayOldLog();
  const waits = jest.spyOn(group, 'watchProgress');
  const listWrites = () => [group.effects.length, group.changes.length, group.transfers.length];
  const before = listWrites();
  return {
    async raise(meanwhile) {
      await until(() => waits.mock.calls.length > 3);
      expect(listWrites()).toEqual(before);
      await meanwhile?.();
      finish();
    },
  };
}

async function startWithOrders(): Promise<NodeUnderTest> {
  const node = await startNode(LIMITS);
  await node.group.run({ kind: 'create-topic', topic: 'orders' });
  await node.call('PUT', '/message', { topic: 'orders', message: 'first' });
  return node;
}

const needsLeader = ({ answeredBy, parameters = [] }: V1Endpoint): boolean =>
  answeredBy === 'leader' || parameters.includes('consistency');

const names = (Object.keys(v1Endpoints) as V1EndpointName[]).filter((name) =>
  needsLeader(v1Endpoints[name]),
);

describe('a node below the version floor', () => {
  it.each(names)('serves %s once the version has risen', async (name) => {
    // The sample for `finalizeUpgrade` has its own cluster version.
    const sample = (name === 'finalizeUpgrade' ? undefined : sampleRequests[name]) ?? {};
    let replaying: ReturnType<typeof replay> | undefined;
    const { status } = await attempt(name, sample, {
      limits: { ...sample.limits, ...LIMITS },
      prepare: (node) => (replaying = replay(node)),
      meanwhile: async (node) => {
        await replaying?.raise();
        await (sample.meanwhile ?? successTrials[name]?.[200]?.meanwhile)?.(node);
      },
    });
    expect(Object.keys(v1Endpoints[name].replies)).toContain(String(status));
  });

  it.each<[string, Parameters<NodeUnderTest['call']>]>([
    ['a root publish', ['PUT', '/message', { topic: 'orders', message: 'second' }]],
    ['a pop', ['GET', '/message/orders']],
    ['the root list of topics', ['GET', '/topic']],
    ['an option header', ['POST', `${ORDERS}/messages`, { body: 1 }, NEW_OPTION]],
    ['NDJSON', ['POST', `${ORDERS}/messages`, '{"body":1,"maxCrashes":1}', NDJSON]],
    ['a waiting receive', ['POST', `${ORDERS}/receive`, { waitMs: 20_000, sameKey: true }]],
    ['a dry run', ['PATCH', `${ORDERS}?dryRun=true`, { maxCrashes: 1 }]],
    ['a read from the leader', ['GET', `${ORDERS}?consistency=leader`]],
  ])('serves %s once the version has risen', async (_, request) => {
    await using node = await startWithOrders();
    const replaying = replay(node);
    const response = node.call(...request);
    await replaying.raise();
    expect([200, 201]).toContain((await response).status);
  });

  it('restores a backup at startup once the version has risen', async () => {
    const backup = await backupAfter((source) => source.call('PUT', ORDERS, { maxCrashes: 1 }));
    await using node = await startNode(LIMITS);
    node.group.appliesRestores = true;
    const finish = node.group.replayOldLog();
    const checks = jest.spyOn(node.group, 'status');
    const restored = node.server.restoreBackup(Readable.from([backup]));
    await until(() => checks.mock.calls.length > 3);
    expect(node.group.effects).toEqual([]);
    finish();
    await restored;
    expect(node.group.machine.topics()).toEqual(['orders']);
  });

  it('serves a local read at once', async () => {
    await using node = await startWithOrders();
    node.group.replayOldLog();
    const path = `${ORDERS}/messages/1-1/steps?consistency=local&afterRevision=0`;
    expect((await node.call('GET', path)).status).toBe(200);
  });

  it('sends a request with a new option to the leader', async () => {
    await using node = await startWithOrders();
    node.group.replayOldLog();
    node.group.follow();
    const { text } = await node.call('POST', `${ORDERS}/messages`, { body: 1 }, NEW_OPTION);
    expect(json(text)['code']).toBe('not-leader');
  });

  it.each<[string, string, unknown]>([
    ['POST', `${ORDERS}/messages`, { body: 1 }],
    ['POST', `${ORDERS}/receive`, { waitMs: 20_000 }],
    ['GET', `${ORDERS}/messages`, undefined],
    ['GET', '/message/orders', undefined],
    ['GET', '/topic', undefined],
  ])('refuses %s %s if the rest of the log requires tokens', async (method, path, body) => {
    await using node = await startWithOrders();
    await withToken(node);
    const replaying = replay(node);
    const response = node.call(method, path, body);
    await replaying.raise(() => node.group.run({ kind: 'require-tokens', required: true }));
    expect((await response).status).toBe(401);
  });

  it('asks a client to retry a token that the rest of the log creates', async () => {
    await using node = await startWithOrders();
    const finish = node.group.replayOldLog();
    const ask = () => node.call('GET', '/v1/topics', undefined, strangerHeaders);
    expect(json((await ask()).text)['code']).toBe('no-leader');
    await withToken(node);
    finish();
    expect((await ask()).status).toBe(200);
  });
});
