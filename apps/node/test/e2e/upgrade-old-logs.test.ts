// Starts this release on logs that earlier builds have written below the lowest served version.
import assert from 'node:assert/strict';
import { cpSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { ClusterView } from '@rrmq/client';
import { VERSION_MIN } from '@rrmq/contract/features';
import { Program, THIS_RELEASE } from '@rrmq/test-support/program';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { JoinedNode } from '../support/joined-node.ts';
import {
  RELEASE,
  describeUpgrade,
  provideBuild,
  readinessOf,
  removeBuilds,
  untilReady,
} from '../support/releases.ts';
import { rrmq } from '../support/rrmq.ts';
import { type Delivered, receive, v1 } from '../support/v1-calls.ts';

/** The lowest version at which the latest release serves. */
const RELEASE_VERSION_MIN = 27;

/** The last build that can serve below version 24. The tests use it only to write such logs. */
const OLD_LOG_WRITER = '94fefd5a';

const HOLD = ['--hold-version', 'current'];

/** The directory of the latest release's build. */
let earlier = '';

/** The directory of a build of `OLD_LOG_WRITER`. */
let oldLogWriter = '';

/** Starts a node whose data directory is the same for every release, and which retains little of its log. */
function startNode(cluster: TestCluster, index: number, release: string, flags: string[] = []) {
  const data = ['--data-dir', cluster.dataDirectory(index), '--keep-log-bytes', '0'];
  const args = [cluster.configFile, String(index), ...data, ...STEADY_LEADER, ...flags];
  return cluster.spawnWith(index, args, release);
}

const viewOf = async (url: string): Promise<ClusterView> =>
  (await (await fetch(`${url}/v1/cluster`)).json()) as ClusterView;

/** Sends a request without the SDK, which needs a newer cluster version and would hide a failure by retrying. */
async function expectSuccess(...request: Parameters<typeof v1>): Promise<void> {
  const { status, body } = await v1(...request);
  expect(status < 300 ? 'success' : body).toBe('success');
}

/** Starts every node at an old version, and creates the topic `t`. Resolves to the leader's index. */
async function startAt(cluster: TestCluster, version: number): Promise<number> {
  const release = version < RELEASE_VERSION_MIN ? oldLogWriter : earlier;
  for (const index of cluster.indexes)
    startNode(cluster, index, release, ['--hold-version', String(version)]);
  await Promise.all(cluster.urls.map(untilReady));
  const { index } = await cluster.leader();
  await expectSuccess(cluster.url(index), 'PUT', 'topics/t', {});
  expect((await viewOf(cluster.url(index))).clusterVersion?.current).toBe(version);
  return index;
}

/** Publishes and acks jobs of the topic `t`, and knows which jobs must remain. */
function createLedger() {
  const remaining = new Set<unknown>();
  let next = 0;
  const ack = async (url: string, { token, body }: Delivered): Promise<void> => {
    const { body: response } = await v1(url, 'POST', 'topics/t/ack', { tokens: [token] });
    expect(response['settled']).toMatchObject([{ ok: true }]);
    remaining.delete(body);
  };
  return {
    ack,
    /** Publishes 20 jobs with keys, and acks two jobs. */
    async work(url: string): Promise<void> {
      const bodies = Array.from({ length: 20 }, () => next++);
      const messages = bodies.map((body) => ({ body, key: `k${body % 7}` }));
      await expectSuccess(url, 'POST', 'topics/t/messages', { messages });
      for (const body of bodies) remaining.add(body);
      await ack(url, await lease(url));
      await ack(url, await lease(url));
    },
    /** Checks that the node's own state has exactly the remaining jobs. */
    async expectJobsOn(url: string): Promise<void> {
      await untilReady(url);
      const path = 'topics/t/messages?state=ready&limit=100&consistency=local';
      const messages = (await v1(url, 'GET', path)).body['messages'] as Delivered[];
      const bodies = messages.map(({ body }) => Number(body));
      expect(bodies.toSorted((a, b) => a - b)).toEqual([...remaining]);
    },
  };
}

async function lease(url: string): Promise<Delivered> {
  const [delivery] = await receive(url, 't', { waitMs: 30_000, leaseMs: 600_000 });
  assert(delivery !== undefined, 'a job must be delivered');
  return delivery;
}

/** Writes large jobs until the node at `follower` has deleted the entry after `index` from its log. */
async function compactPast(index: number, leader: string, follower: string): Promise<void> {
  await expectSuccess(leader, 'PUT', 'topics/large', {});
  const messages = [{ body: '.'.repeat(900_000) }];
  while ((await viewOf(follower)).indexes.compacted <= index) {
    await expectSuccess(leader, 'POST', 'topics/large/messages', { messages });
    await expectSuccess(leader, 'POST', 'topics/large/purge', {});
  }
}

/** Makes a leader without a majority store a publish that it cannot commit, and kills that leader. */
async function killWithUncommittedTail(cluster: TestCluster, leader: number): Promise<void> {
  const url = cluster.url(leader);
  const { last } = (await viewOf(url)).indexes;
  const publish = v1(url, 'POST', 'topics/t/messages', { body: -1 }).catch(() => undefined);
  await until('an uncommitted entry', async () => (await viewOf(url)).indexes.durable > last);
  await cluster.node(leader).kill();
  await publish;
}

const eventsOf = ({ log }: Program): unknown[] => log.map(({ event }) => event);

describeUpgrade('a cluster below the lowest served version', () => {
  beforeAll(async () => {
    earlier = await provideBuild(RELEASE.commit);
    oldLogWriter = await provideBuild(OLD_LOG_WRITER);
  });
  afterAll(removeBuilds);

  it.each([
    [3, 'the log'],
    [9, 'a snapshot'],
    [21, 'the log'],
    [27, 'the log'],
  ])(
    'starts from three different log tails at version %i, and its shortest node catches up from %s',
    async (version, source) => {
      await using cluster = await TestCluster.plan(3);
      const longest = await startAt(cluster, version);
      const shortest = (longest + 1) % 3;
      const middle = (longest + 2) % 3;
      const ledger = createLedger();
      await ledger.work(cluster.url(longest));
      await cluster.node(shortest).kill();
      const { last } = (await viewOf(cluster.url(longest))).indexes;
      if (source === 'a snapshot')
        await compactPast(last, cluster.url(longest), cluster.url(middle));
      await ledger.work(cluster.url(longest));
      const leased = await lease(cluster.url(longest));
      await cluster.node(middle).kill();
      await killWithUncommittedTail(cluster, longest);

      // Neither the silent former leader nor the holds may keep the cluster at its version.
      const pair = [shortest, middle].map((index) => startNode(cluster, index, THIS_RELEASE, HOLD));
      await Promise.all(pair.map((node) => node.logged('listening')));
      await cluster.leader();
      const newSettings = { alerts: { maxUnattendedMs: 120_000 } };
      await expectSuccess(cluster.url(shortest), 'PUT', 'topics/new', newSettings);
      expect((await viewOf(cluster.url(middle))).clusterVersion?.current).toBe(VERSION_MIN);
      const warning = await cluster.node(middle).logged('hold-overridden');
      expect(warning).toMatchObject({ level: 'warn', version: VERSION_MIN });
      await ledger.ack(cluster.url(shortest), leased);
      await ledger.work(cluster.url(shortest));

      startNode(cluster, longest, THIS_RELEASE);
      await using joined = new JoinedNode(cluster.folder, 'joined');
      await joined.join(cluster.url(middle), STEADY_LEADER);
      for (const url of [...cluster.urls, joined.url]) await ledger.expectJobsOn(url);
      const hasSnapshot = eventsOf(cluster.node(shortest)).includes('snapshot-installed');
      expect(hasSnapshot).toBe(source === 'a snapshot');
      expect(cluster.indexes.flatMap((index) => eventsOf(cluster.node(index)))).not.toContain(
        'states-differ',
      );
    },
  );

  it('an upgraded follower tells probes and clients to make it the leader, serves afterward, and can be rolled back', async () => {
    await using cluster = await TestCluster.plan(3);
    const follower = ((await startAt(cluster, RELEASE_VERSION_MIN)) + 1) % 3;
    const url = cluster.url(follower);
    const advice = '"rrmq cluster transfer --to ID"';
    await cluster.node(follower).kill();
    startNode(cluster, follower, THIS_RELEASE, HOLD);
    await until('the advice', async () => (await readinessOf(url)).reason?.includes(advice));
    expect((await v1(url, 'GET', 'topics/t')).body).toMatchObject({
      code: 'member-outdated',
      detail: expect.stringContaining(advice),
    });

    const transfer = ['cluster', 'transfer', '--to', String(follower + 1)];
    expect(await rrmq([url], transfer)).toMatchObject({ code: 0 });
    await untilReady(url);
    await expectSuccess(url, 'GET', 'topics/t');

    await cluster.node(follower).kill();
    startNode(cluster, follower, earlier, HOLD);
    await untilReady(url);
    await expectSuccess(url, 'GET', 'topics/t');
    expect((await viewOf(url)).clusterVersion?.current).toBe(RELEASE.version);
  });

  it('a topic keeps the ten attempts that it has stored, although its configuration file omits them', async () => {
    await using cluster = await TestCluster.plan(1);
    const url = cluster.url(await startAt(cluster, RELEASE_VERSION_MIN));
    await cluster.node(0).kill();
    startNode(cluster, 0, THIS_RELEASE);
    await untilReady(url);
    const file = cluster.folder.file('topics.json');
    const apply = (settings: object) => {
      writeFileSync(file, JSON.stringify({ topics: { t: settings } }));
      return rrmq([url], ['apply', '-f', file]);
    };
    expect(await apply({})).toMatchObject({ code: 0, stdout: '' });
    expect(await apply({ leaseMs: 5000 })).toMatchObject({ code: 0 });
    expect(await apply({ leaseMs: 5000 })).toMatchObject({ code: 0, stdout: '' });
    await expectSuccess(url, 'POST', 'topics/t/receive', { tasks: true, waitMs: 0 });
    const { stdout } = await rrmq([url], ['export', '-o', 'json']);
    expect(JSON.parse(stdout)).toMatchObject({ topics: { t: { leaseMs: 5000, maxFailures: 10 } } });
  });

  it('force-new-cluster keeps the ID and the lease token of a lost job from other jobs', async () => {
    await using cluster = await TestCluster.plan(1);
    const url = cluster.url(await startAt(cluster, 5));
    const deliver = async (body: string): Promise<Delivered> => {
      await untilReady(url);
      await expectSuccess(url, 'POST', 'topics/t/messages', { body });
      return lease(url);
    };
    const ledger = createLedger();
    await ledger.ack(url, await deliver('first'));
    await cluster.node(0).kill();
    const copy = cluster.folder.file('copy');
    // Node.js 20 refuses to copy the socket with which the killed node had locked its directory.
    cpSync(cluster.dataDirectory(0), copy, {
      recursive: true,
      filter: (path) => !path.endsWith('.sock'),
    });
    startNode(cluster, 0, oldLogWriter, ['--hold-version', '5']);
    const lost = await deliver('lost');
    await cluster.node(0).kill();

    const confirm = ['--confirm', 'I accept that acknowledged messages may be lost'];
    await using forced = new Program(['force-new-cluster', copy, ...confirm], { cwd: '.' });
    expect(await forced.exited).toMatchObject({ code: 0 });
    cluster.spawn(0, ['--data-dir', copy]);
    const delivery = await deliver('new');
    expect(delivery.id).not.toBe(lost.id);
    const { body } = await v1(url, 'POST', 'topics/t/ack', { tokens: [lost.token] });
    expect(body['settled']).toMatchObject([{ ok: false, code: 'invalid-token' }]);
    await ledger.ack(url, delivery);
  });
});
