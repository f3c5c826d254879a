import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { freePorts } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { getStatus } from '@rrmq/test-support/root-api-calls';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { Authority } from '../support/authority.ts';
import { JoinedNode } from '../support/joined-node.ts';
import { rrmq } from '../support/rrmq.ts';
import { settledWith } from '../support/settled-cluster.ts';

const SECRET = 'a secret of the whole cluster';
const OTHER_SECRET = 'another secret, of nobody here';
const TOKEN = 'token-of-the-operators';

describe('the cluster secret', () => {
  it('rejects nodes with a different or missing secret, and is never logged', async () => {
    await using cluster = await TestCluster.plan(3);
    using keys = new TempFolder();
    const secretFlags = (text: string, name: string): string[] => [
      '--log-level',
      'debug',
      '--cluster-secret-file',
      secretFile(keys, name, text),
    ];
    const right = secretFlags(SECRET, 'right');
    const nodes = [0, 1].map((index) => cluster.spawn(index, right));
    await Promise.all(nodes.map((node) => node.logged('listening')));
    await cluster.leader();
    await using client = connect(cluster.urls);
    await client.topics.create('t');
    for (const [flags, words] of [
      [secretFlags(OTHER_SECRET, 'wrong'), 'the two nodes have different cluster secrets'],
      [[], 'only one of the two nodes has a cluster secret'],
    ] as const) {
      const stranger = cluster.spawn(2, flags);
      nodes.push(stranger);
      const line = await Promise.any(
        ['welcome-refused', 'refused-by-peer', 'hello-refused'].map((event) =>
          stranger.logged(event),
        ),
      );
      expect(line).toMatchObject({ level: 'error', refusal: { code: 'unauthenticated' } });
      expect(line.msg).toContain(words);
      await client.topic('t').publish(words);
      expect((await getStatus(cluster.url(2))).body['role']).not.toBe('Leader');
      expect((await fetch(`${cluster.url(2)}/readyz`)).status).toBe(503);
      await stranger.kill();
      rmSync(join(cluster.dataDirectory(2), 'secret-files.json'), { force: true });
    }

    const admitted = cluster.spawn(2, right);
    await admitted.logged('listening');
    await settledWith(client, [1, 2, 3]);
    expect(await client.pop('t')).toBe('the two nodes have different cluster secrets');
    for (const { stdout, stderr } of [...nodes, admitted]) {
      expect(stdout + stderr).not.toContain(SECRET);
      expect(stdout + stderr).not.toContain(OTHER_SECRET);
    }
  });
});

describe('the admin token', () => {
  it('is required for cluster changes and backups, even on an open node', async () => {
    using keys = new TempFolder();
    const file = secretFile(keys, 'token', TOKEN);
    const wrongFile = secretFile(keys, 'wrong', `${TOKEN}x`);
    await using cluster = await TestCluster.start(1, [
      '--admin-token-file',
      file,
      '--no-require-tokens',
    ]);
    const { urls } = cluster;
    await using client = connect(urls);
    await client.topics.create('t');
    await client.topic('t').publish('m');
    expect(await client.pop('t')).toBe('m');

    const [port = 0, internalPort = 0] = await freePorts(2);
    const body = JSON.stringify({ address: { ip: '127.0.0.1', port, internalPort } });
    for (const authorization of [undefined, 'Bearer', `Basic ${TOKEN}`, `Bearer ${TOKEN}x`]) {
      for (const [method, path] of [
        ['POST', '/v1/cluster/members'],
        ['DELETE', '/v1/cluster/members/1'],
        ['POST', '/v1/cluster/leadership'],
        ['GET', '/v1/backup'],
        ['POST', '/v1/backup'],
      ] as const) {
        const headers = { ...(authorization && { authorization }) };
        const answer = await fetch(cluster.url(0) + path, {
          method,
          headers: { 'content-type': 'application/json', ...headers },
          ...(method === 'POST' ? { body } : {}),
        });
        expect(answer.status).toBe(401);
        expect(answer.headers.get('www-authenticate')).toBe('Bearer realm="rrmq"');
        expect(await answer.json()).toMatchObject({ code: 'unauthorized', outcome: 'none' });
      }
    }
    expect((await client.cluster.status()).members).toHaveLength(1);

    const add = ['cluster', 'add', `127.0.0.1:${port}:${internalPort}`];
    const backup = keys.file('backup');
    for (const args of [add, ['backup', 'save', backup]]) {
      for (const token of [[], ['--token-file', wrongFile]]) {
        const refused = await rrmq(urls, [...args, ...token]);
        expect(refused).toMatchObject({ code: 1, stdout: '' });
        expect(refused.stderr).toContain('[unauthorized]');
        expect(refused.stderr).toContain('--token-file');
      }
      expect(await rrmq(urls, [...args, '--token-file', file])).toMatchObject({ code: 0 });
    }
    const removed = await rrmq(urls, ['cluster', 'remove', '2'], { RRMQ_ADMIN_TOKEN: TOKEN });
    expect(removed).toMatchObject({ code: 0 });
    expect((await client.cluster.status()).members).toHaveLength(1);
    const { stdout, stderr } = cluster.node(0);
    expect(stdout + stderr).not.toContain(TOKEN);
  });

  it('is required to join', async () => {
    using keys = new TempFolder();
    const file = secretFile(keys, 'token', TOKEN);
    await using cluster = await TestCluster.start(1, ['--admin-token-file', file]);
    await using node = new JoinedNode(cluster.folder, 'joined');
    const [port, internal] = await freePorts(2);
    const ports = ['--port', String(port), '--internal-port', String(internal)];
    const joining = ['--join', cluster.url(0), ...ports];
    const refused = node.spawn(joining);
    expect((await refused.exited).code).toBe(ExitCode.notJoined);
    expect(refused.stderr).toContain('admin token');
    await node.start([...joining, '--admin-token-file', file]);
    expect(node.id).toBe(2);
  });
});

const { isPossible } = Authority;
if (!isPossible) process.stderr.write('locks.test: there is no openssl here: TLS is skipped\n');

(isPossible ? describe : describe.skip)('TLS', () => {
  /** Only two of the three nodes are running initially. */
  let cluster: TestCluster;
  let authority: Authority;

  beforeAll(async () => {
    authority = new Authority();
    cluster = await TestCluster.plan(3, authority.flags);
    await cluster.startAll([0, 1]);
  });

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
    authority[Symbol.dispose]();
  });

  it('rejects a peer whose certificate was signed by another CA', async () => {
    using other = new Authority();
    const urls = secureUrls(cluster);
    await using client = connect(urls.slice(0, 2), { ca: readFileSync(authority.caFile) });
    await client.topics.create('t');
    const stranger = cluster.spawn(2, [], other.flags);
    for (const node of [stranger, cluster.node(0)]) {
      const line = await node.logged('no-trusted-tls');
      expect(line.level).toBe('error');
      expect(line.msg).toContain('Cannot establish a trusted TLS connection to node');
      expect(line.msg).toMatch(/certificate/i);
    }
    await client.topic('t').publish('m');
    expect(await client.pop('t')).toBe('m');
    await stranger.kill();
  });

  it('is spoken by nodes, the SDK and the CLI, and clients without TLS or the CA fail fast', async () => {
    await cluster.startAll([2]);
    const urls = secureUrls(cluster);
    const ca = readFileSync(authority.caFile);
    await using client = connect(urls, { ca, timeoutMs: 30_000 });
    const { leader } = await settledWith(client, [1, 2, 3]);
    await client.topics.create('t', {}, { ifNotExists: true });
    await client.topic('t').publish('one');
    await client.topic('t').publish('two');
    expect(await client.pop('t')).toBe('one');
    await cluster.node((leader ?? 0) - 1).kill();
    expect(await client.pop('t')).toBe('two');

    const up = cluster.indexes.find((index) => index + 1 !== leader) ?? 0;
    expect((await getStatus(cluster.url(up))).status).toBe(0);
    const plain = await rrmq([cluster.url(up)], ['topic', 'ls', '--timeout', '2s']);
    expect(plain.code).not.toBe(0);

    await using wary = connect(urls[up] ?? '', { timeoutMs: 30_000 });
    const error: unknown = await wary
      .topic('t')
      .publish('x')
      .catch((reason: unknown) => reason);
    expect(error).toMatchObject({ code: 'untrusted-certificate', outcome: 'none' });
    expect(String(error)).toContain('certificate');
    const ls = ['topic', 'ls', '--timeout', '30s'];
    const untrusting = await rrmq(urls, ls);
    expect(untrusting).toMatchObject({ code: 1, stdout: '' });
    expect(untrusting.stderr).toContain('[untrusted-certificate]');
    expect(untrusting.stderr).toContain('--ca');
    const status = await rrmq([urls[up] ?? ''], ['status']);
    expect(status.code).not.toBe(0);
    expect(status.stderr).toContain('certificate');
    const listed = await rrmq(urls, [...ls, '--ca', authority.caFile]);
    expect(listed).toMatchObject({ code: 0, stdout: 't\n' });
  });

  it('reloads certificates from a new CA for client, peer and forwarded connections', async () => {
    const [running, ended] = [true, false].map((isRunning) =>
      cluster.indexes.filter((index) => cluster.node(index).isRunning === isRunning),
    );
    authority.renew();
    await Promise.all(running?.map((index) => cluster.node(index).logged('secrets-renewed')) ?? []);
    await cluster.startAll(ended);
    const ca = readFileSync(authority.caFile);
    await using client = connect(secureUrls(cluster), { ca, timeoutMs: 30_000 });
    const { leader } = await settledWith(client, [1, 2, 3]);
    for (const index of running ?? []) {
      const call = get(`${secureUrls(cluster)[index]}/v1/topics`, { ca, agent: false });
      expect(await once(call, 'response')).toMatchObject([{ statusCode: 200 }]);
    }
    expect(running).not.toEqual([(leader ?? 0) - 1]);
  });
});

(isPossible ? describe : describe.skip)(
  'a node with TLS that is started again without flags',
  () => {
    it('reuses its TLS and secret files', async () => {
      using authority = new Authority();
      using keys = new TempFolder();
      const secret = ['--cluster-secret-file', secretFile(keys, 'secret', SECRET)];
      const flags = [...authority.flags, ...secret];
      await using cluster = await TestCluster.plan(1);
      await cluster.spawn(0, flags).logged('listening');
      const url = secureUrls(cluster)[0] ?? '';
      await using joined = new JoinedNode(cluster.folder, 'joined');
      await joined.join(url, ['--as', 'learner', ...flags]);
      await joined.program.kill();
      await cluster.node(0).kill();

      await cluster.startAll();
      await joined.start();
      const line = await joined.program.logged('files-remembered');
      expect(line.msg).toContain(authority.caFile);
      await using client = connect(url, { ca: readFileSync(authority.caFile), timeoutMs: 30_000 });
      await until('node 2 is in reach', async () => {
        const { members } = await client.cluster.status();
        return members.find(({ id }) => id === 2)?.live === true;
      });
      const { stdout } = joined.program;
      expect(stdout).not.toContain(SECRET);
      expect(readFileSync(join(joined.directory, 'secret-files.json'), 'utf8')).not.toContain(
        SECRET,
      );

      rmSync(keys.file('secret'));
      await joined.program.kill();
      const incomplete = joined.spawn();
      expect((await incomplete.exited).code).toBe(ExitCode.usage);
      expect(incomplete.stderr).toContain(`${keys.file('secret')} (clusterSecretFile in `);
    });
  },
);

describe('a node that took its secret from an environment variable', () => {
  it('names the variable if it is missing on restart', async () => {
    await using cluster = await TestCluster.plan(1);
    const env = { RRMQ_CLUSTER_SECRET: SECRET };
    const args = [cluster.configFile, '0'];
    await using first = new Program(args, { cwd: cluster.folder.path, env });
    await first.logged('listening');
    await first.kill();
    await using second = new Program(args, { cwd: cluster.folder.path });
    expect((await second.exited).code).toBe(ExitCode.usage);
    expect(second.stderr).toContain('RRMQ_CLUSTER_SECRET is not set');
  });
});

function secretFile(folder: TempFolder, name: string, text: string): string {
  const file = folder.file(name);
  writeFileSync(file, `${text}\n`, { mode: 0o600 });
  return file;
}

function secureUrls(cluster: TestCluster): string[] {
  return cluster.urls.map((url) => url.replace('http:', 'https:'));
}
