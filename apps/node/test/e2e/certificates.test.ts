import { writeFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { got } from 'got';
import { type Issued, issue } from '../support/certificates.ts';
import { JoinedNode } from '../support/joined-node.ts';

/** Writes a node's TLS files, and returns the flags that name them. */
function install(cluster: TestCluster, index: number, own: Issued, ca: Issued): string[] {
  return Object.entries({ ...own, ca: ca.cert }).flatMap(([name, pem]) => {
    const file = cluster.folder.file(`${name}-${index}.pem`);
    writeFileSync(file, pem, { mode: 0o600 });
    return [`--tls-${name}`, file];
  });
}

const urlOf = (cluster: TestCluster): string => cluster.url(0).replace('http:', 'https:');

it('the certificates of all nodes are reported until they are renewed', async () => {
  await using cluster = await TestCluster.plan(2);
  const ca = await issue('ca', -400, 3000);
  const old = await issue('node', -345, 20, ca);
  const nodes = cluster.indexes.map((i) => cluster.spawn(i, install(cluster, i, old, ca)));
  for (const node of nodes) expect((await node.logged('certificate-expiring')).level).toBe('warn');
  await using client = connect(urlOf(cluster), { ca: ca.cert });
  await until('a problem for each node', async () => {
    const { problems } = await client.problems();
    return problems.filter(({ kind }) => kind === 'certificate-expiring').at(1);
  });

  const options = { https: { certificateAuthority: ca.cert }, throwHttpErrors: false };
  const readChecks = () => got(`${urlOf(cluster)}/readyz?verbose`, options).text();
  expect(await readChecks()).toContain('The TLS certificate of node 1 expires at');
  install(cluster, 0, await issue('node', -1, 364, ca), ca);
  await cluster.node(0).logged('secrets-renewed');
  expect(await readChecks()).not.toContain('expires at');
});

it('an invalid key is a problem on the leader and on a follower, until it is corrected', async () => {
  await using cluster = await TestCluster.plan(2);
  const ca = await issue('ca', -400, 3000);
  const valid = await issue('node', -1, 364, ca);
  const nodes = cluster.indexes.map((i) => cluster.spawn(i, install(cluster, i, valid, ca)));
  for (const node of nodes) await node.logged('listening');
  await using client = connect(urlOf(cluster), { ca: ca.cert });
  const countProblems = async (): Promise<number> =>
    (await client.problems()).problems.filter(({ kind }) => kind === 'secret-invalid').length;

  for (const i of cluster.indexes) install(cluster, i, { ...valid, key: 'not a key' }, ca);
  await until('a problem for each node', async () => (await countProblems()) === 2);
  for (const i of cluster.indexes) install(cluster, i, valid, ca);
  await until('the problems to end', async () => (await countProblems()) === 0);
});

it('a new node says that its certificate lacks its name, until that is fixed', async () => {
  await using cluster = await TestCluster.plan(1);
  const ca = await issue('ca', -400, 3000);
  const unnamed = await issue('node', -1, 364, ca);
  await cluster.spawn(0, install(cluster, 0, unnamed, ca)).logged('listening');
  const [port, peerPort] = await freePorts(2);
  await using node = new JoinedNode(cluster.folder, 'joined');
  const address = ['--advertise', `localhost:${port}:${peerPort}`, '--listen', '127.0.0.1'];
  const tls = install(cluster, 1, unnamed, ca);
  const program = node.spawn(['--join', urlOf(cluster), ...address, ...tls]);
  const { msg } = await program.logged('certificate-mismatch');
  expect(msg).toContain('Issue a certificate with DNS:localhost');
  const options = {
    https: { certificateAuthority: ca.cert },
    throwHttpErrors: false,
    retry: { limit: 0 },
  };
  const probe = (query = '') => got(`https://127.0.0.1:${port}/readyz${query}`, options);
  expect(await probe().json()).toEqual({ ready: false, reason: msg });

  // A certificate without DNS entries covers its common name.
  install(cluster, 1, await issue('localhost', -1, 364, ca), ca);
  await until('the node to be ready', async () => (await probe()).ok);
  expect(await probe('?verbose').text()).not.toContain('does not cover');

  // A renewal can lose the name, which open connections would hide.
  install(cluster, 1, unnamed, ca);
  await until('another error', () =>
    program.log.filter(({ event }) => event === 'certificate-mismatch').at(1),
  );
  expect(await probe('?verbose').text()).toContain('does not cover');
});

it('a worker waits for an expired certificate to be renewed, and then acks its job', async () => {
  await using cluster = await TestCluster.plan(1);
  const ca = await issue('ca', -400, 3000);
  const valid = await issue('node', -1, 364, ca);
  const expired = await issue('node', -366, -1, ca);
  await cluster.spawn(0, install(cluster, 0, valid, ca)).logged('listening');
  const refused = new Set<string>();
  await using client = connect(urlOf(cluster), {
    ca: ca.cert,
    onRetry: ({ call, error }) => {
      if (error.code === 'untrusted-certificate') refused.add(call);
    },
  });
  await client.topics.create('t', { retention: { completedMs: 60_000 } });
  const topic = client.topic('t');
  const runs: unknown[] = [];
  await using worker = topic.consume(
    async ({ body }) => {
      runs.push(body);
      await until('a refused receive request', () => refused.has('receive'));
    },
    { concurrency: 2, onReceiveError: () => undefined },
  );
  const { id } = await topic.publish('before');
  await until('the job to start', () => runs[0]);

  await cluster.node(0).kill();
  cluster.spawn(0, install(cluster, 0, expired, ca));
  await until('a refused receive request', () => refused.has('receive'));
  await expect(topic.publish('during', { timeoutMs: 1500 })).rejects.toMatchObject({
    outcome: 'none',
    retryable: true,
  });

  install(cluster, 0, valid, ca);
  await topic.publishAndWait('after');
  await topic.waitFor(id);
  await worker.stop();
  expect(runs).toEqual(['before', 'after']);
});
