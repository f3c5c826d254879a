import { describe, expect, it } from '@jest/globals';
import { VERSION_MAX } from '@rrmq/queue';
import type { VersionOffer } from '@rrmq/raft/internal';
import { startNode, until } from './support/node-under-test.ts';
import { json } from './support/v1-topic-calls.ts';

describe('the cluster version', () => {
  it.each<[VersionOffer | undefined, number, string, string]>([
    [{ supported: 3 }, 3, 'upgrading', 'Upgrade node 2 '],
    [{ supported: VERSION_MAX, held: 5 }, 5, 'held', 'rrmq cluster finalize'],
    [undefined, 3, 'upgrading', 'Start or remove node 2.'],
  ])('with a peer that offers %j is %d and %s', async (offer, current, state, advice) => {
    await using node = await startNode();
    node.group.awaitUpgrade(offer);
    const { clusterVersion } = json((await node.call('GET', '/v1/cluster')).text);
    const detail: unknown = expect.stringContaining(advice);
    expect(clusterVersion).toEqual({ current, newest: VERSION_MAX, state, detail });
    const { text } = await node.call('GET', '/metrics');
    expect(text).toContain(`\nrrmq_cluster_version ${current}\n`);
    expect(text).toContain(`\nrrmq_cluster_version_newest ${VERSION_MAX}\n`);
  });

  it.each([
    ['catches up', 'unknown-topic'],
    ['has no leader', 'no-leader'],
    ['is up to date', 'member-outdated'],
  ])('is confirmed before a node that %s rejects a request', async (state, code) => {
    await using node = await startNode();
    const { group } = node;
    group.awaitUpgrade(undefined);
    group.behaviour = state === 'has no leader' ? 'not-leader' : 'hang';
    const response = node.call(
      'POST',
      '/v1/topics/none/messages',
      { body: 1 },
      { 'RRMQ-Max-Crashes': '1' },
    );
    await until(() => group.reads > 0 && (group.held > 0 || group.behaviour !== 'hang'));
    if (state === 'catches up') Reflect.deleteProperty(group.machine, 'version');
    group.behaviour = 'commit';
    group.release();
    expect(json((await response).text)['code']).toBe(code);
  });

  it('is raised by finalizing, and finalizing again writes nothing', async () => {
    await using node = await startNode();
    const finalize = async () => (await node.call('POST', '/v1/cluster/finalize')).status;
    expect([await finalize(), node.group.batches]).toEqual([200, []]);
    node.group.awaitUpgrade({ supported: VERSION_MAX, held: 5 });
    expect(await finalize()).toBe(200);
    expect(node.group.batches).toEqual([[{ kind: 'raise-version', version: VERSION_MAX }]]);
  });

  it.each([
    ['not JSON', 'application/json', 'malformed-json'],
    ['version=6', 'application/x-www-form-urlencoded', 'unsupported-media-type'],
    ['{"version":6}', 'application/json', 'invalid-body'],
  ])('is not raised by a request with the body %s', async (body, type, code) => {
    await using node = await startNode();
    node.group.awaitUpgrade({ supported: VERSION_MAX, held: 5 });
    const headers = { 'Content-Type': type };
    const { text } = await node.call('POST', '/v1/cluster/finalize', body, headers);
    expect([json(text)['code'], node.group.batches]).toEqual([code, []]);
  });
});
