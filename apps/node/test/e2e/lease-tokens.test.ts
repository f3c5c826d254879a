import assert from 'node:assert/strict';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { Program } from '@rrmq/test-support/program';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { rrmq } from '../support/rrmq.ts';
import { type Delivered, lastIndex, receive, v1 } from '../support/v1-calls.ts';

const CONFIRMATION = 'I accept that acknowledged messages may be lost';

async function leaderUrl(cluster: TestCluster): Promise<string> {
  return cluster.url((await cluster.leader()).index);
}

type Job = Delivered & { readonly ids: readonly unknown[] };

/** Publishes a message and leases it. Also publishes a message and a flow to a new topic, and returns all three IDs. */
async function deliver(url: string, body: string): Promise<Job> {
  await v1(url, 'POST', 'topics/t/messages', { body });
  const [delivery] = await receive(url, 't', { leaseMs: 600_000 });
  assert(delivery?.body === body, `"${body}" must be delivered`);
  await using client = connect(url);
  await client.topics.create('new');
  const message = await client.topic('new').publish(body);
  const flow = await v1(url, 'POST', 'flows', { messages: [{ name: 'only', topic: 'new', body }] });
  assert.equal(flow.status, 200);
  await client.topics.delete('new');
  return { ...delivery, ids: [delivery.id, message.id, flow.body['id']] };
}

async function settle(url: string, action: 'ack' | 'extend', token: string): Promise<unknown> {
  return (await v1(url, 'POST', `topics/t/${action}`, { tokens: [token] })).body['settled'];
}

/** Creates the topic `t` and consumes one message, so that the cluster has a secret for lease tokens. */
async function useTopic(url: string): Promise<void> {
  await v1(url, 'PUT', 'topics/t', {});
  await settle(url, 'ack', (await deliver(url, 'first')).token);
}

/** Delivers a message in place of a lost one, and checks that no ID repeats and that only the new token settles it. */
async function expectOnlyNewToken(url: string, old: Job): Promise<Job> {
  const delivery = await deliver(url, 'new');
  expect(delivery.ids.filter((id) => old.ids.includes(id))).toEqual([]);
  for (const action of ['extend', 'ack'] as const) {
    expect(await settle(url, action, old.token)).toMatchObject([
      { ok: false, code: 'invalid-token' },
    ]);
  }
  expect(await settle(url, 'ack', delivery.token)).toEqual([{ token: delivery.token, ok: true }]);
  return delivery;
}

describe('the ID and the lease token of a lost job', () => {
  it('refer to no other job after force-new-cluster', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    const { index: leader } = await cluster.leader();
    const [url, survivor] = [cluster.url(leader), (leader + 1) % 3];
    await useTopic(url);
    const last = await lastIndex(url);
    await until('the follower has all entries on disk', async () => {
      const { body } = await v1(cluster.url(survivor), 'GET', 'cluster');
      return (body['indexes'] as { durable: number }).durable >= last;
    });
    await cluster.node(survivor).kill();
    const lost = await deliver(url, 'lost');
    await Promise.all(cluster.indexes.map((index) => cluster.node(index).kill()));

    const args = ['force-new-cluster', cluster.dataDirectory(survivor), '--confirm', CONFIRMATION];
    await using forced = new Program(args, { cwd: '.' });
    expect(await forced.exited).toMatchObject({ code: 0 });
    await cluster.startAll([survivor]);
    await expectOnlyNewToken(await leaderUrl(cluster), lost);
  });

  it('refer to no other job after a restore, into a new cluster and again from the same backup', async () => {
    await using source = await TestCluster.start(1);
    await using target = await TestCluster.start(1);
    const file = source.folder.file('backup');
    await useTopic(source.url(0));
    expect(await rrmq(source.urls, ['backup', 'save', file])).toMatchObject({ code: 0 });
    const lost = await deliver(source.url(0), 'lost');

    expect(await rrmq(target.urls, ['backup', 'restore', file])).toMatchObject({ code: 0 });
    expect(await rrmq(target.urls, ['backup', 'resume'])).toMatchObject({ code: 0 });
    const second = await expectOnlyNewToken(target.url(0), lost);
    await fetch(`${target.url(0)}/v1/topics/t`, { method: 'DELETE' });
    expect(await rrmq(target.urls, ['backup', 'restore', file])).toMatchObject({ code: 0 });
    expect(await rrmq(target.urls, ['backup', 'resume'])).toMatchObject({ code: 0 });
    await expectOnlyNewToken(target.url(0), second);
  });
});
