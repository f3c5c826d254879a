import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { BACKUP_MEDIA_TYPE } from '@rrmq/contract';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { rrmq } from '../support/rrmq.ts';
import { v1 } from '../support/v1-calls.ts';

const CLI = join(THIS_RELEASE, 'apps/cli/bin/rrmq.js');
const MESSAGES = 60;
const bodies = Array.from({ length: MESSAGES }, () => randomBytes(75_000).toString('base64'));

let folder: TempFolder;
let backup: Buffer;
let tokenId: string;

async function save(client: RrmqClient): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const part of client.backup.save()) parts.push(part);
  return Buffer.concat(parts);
}

beforeAll(async () => {
  folder = new TempFolder();
  await using source = await TestCluster.start(1);
  await using client = connect(source.urls);
  await client.topics.create('orders');
  for (const body of bodies) await client.topic('orders').publish(body);
  ({ id: tokenId } = await client.tokens.create({ name: 'old', scopes: ['receive:orders'] }));
  backup = await save(client);
  writeFileSync(folder.file('backup'), backup);
});

afterAll(() => folder[Symbol.dispose]());

/** Returns the index of the last entry that a node has committed. */
async function committedOn(url: string): Promise<number> {
  // The SDK would give one node only 1.5 seconds to report its status.
  const { body } = await v1(url, 'GET', 'cluster');
  return (body['indexes'] as { readonly committed: number }).committed;
}

/** Yields the backup, and calls `interrupt` once the leader has committed a chunk of the first half. */
async function* interrupted(url: string, interrupt: () => Promise<unknown>) {
  const before = await committedOn(url);
  yield backup.subarray(0, backup.length >> 1);
  // A new cluster commits up to four entries of its own, and the first half has about ten chunks.
  await until('a chunk is restored', async () => (await committedOn(url)) > before + 6);
  await interrupt();
  yield backup.subarray(backup.length >> 1);
}

async function expectRestored(client: RrmqClient): Promise<void> {
  const found = [];
  for await (const { body } of client.topic('orders').peek()) found.push(body);
  expect(found.map((body, index) => body === bodies[index])).toEqual(bodies.map(() => true));
}

const upload = (url: string, body: Buffer | AsyncIterable<Buffer>): Promise<Response> =>
  fetch(`${url}/v1/backup`, {
    method: 'POST',
    headers: { 'content-type': BACKUP_MEDIA_TYPE },
    body,
    duplex: 'half',
  });

async function transfer(cluster: TestCluster, index: number): Promise<void> {
  await using client = connect(cluster.urls, { timeoutMs: PATIENCE_MS });
  await client.cluster.transferLeadership({ to: (index % 3) + 1 });
}

describe('a restore', () => {
  it.each<[string, readonly string[], (cluster: TestCluster, leader: number) => Promise<unknown>]>([
    ['transfers leadership', STEADY_LEADER, (cluster, leader) => transfer(cluster, leader + 1)],
    ['is killed', STEADY_LEADER, (cluster, leader) => cluster.node(leader).kill()],
    ['hangs', [], (cluster, leader) => Promise.resolve(cluster.node(leader).signal('SIGSTOP'))],
  ])('from a stream finishes although the leader %s', async (_, flags, fault) => {
    await using cluster = await TestCluster.start(3, flags);
    const { index } = await cluster.leader();
    const retries: string[] = [];
    await using client = connect(cluster.url(index), { onRetry: ({ call }) => retries.push(call) });
    const source = interrupted(cluster.url(index), () => fault(cluster, index));
    const restored = await client.backup.restore(source, {
      onTokensRestored: () => undefined,
      paused: false,
    });
    expect(restored).toMatchObject({ messages: MESSAGES, tokens: { restored: [{ id: tokenId }] } });
    expect(retries).toContain('restoreBackup');
    await expectRestored(client);
  });

  it('continues within one request if the leader is elected again', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    const { index, term } = await cluster.leader();
    const url = cluster.url(index);
    // The first part ends before any large chunk, so no command is in flight while another node leads.
    async function* source() {
      yield backup.subarray(0, 10_000);
      await until('the restore has started', async () => {
        const flow = { messages: [{ name: 'probe', topic: 'nowhere', body: 1 }] };
        return (await v1(url, 'POST', 'flows', flow)).body['code'] === 'restoring';
      });
      for (const next of [index + 1, index]) await transfer(cluster, next);
      yield backup.subarray(10_000);
    }
    expect((await upload(url, source())).status).toBe(200);
    expect((await cluster.leader()).term).toBeGreaterThan(term);
    await using client = connect(cluster.urls);
    await expectRestored(client);
  });

  it('skips the restored chunks when the request is repeated on the new leader', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    const { index } = await cluster.leader();
    const source = interrupted(cluster.url(index), () => transfer(cluster, index + 1));
    const first = await upload(cluster.url(index), source);
    expect(await first.json()).toMatchObject({ code: 'no-leader', retryable: true });

    const next = cluster.url((await cluster.leader()).index);
    const before = await committedOn(next);
    expect((await upload(next, backup)).status).toBe(200);
    const { stdout } = await rrmq([], ['backup', 'verify', folder.file('backup'), '-o', 'json']);
    const { chunks } = JSON.parse(stdout) as { chunks: number };
    expect((await committedOn(next)) - before).toBeLessThanOrEqual(chunks);
    await using client = connect(cluster.urls);
    await expectRestored(client);
  });

  it('with the CLI finishes after the leader is killed, and names the tokens', async () => {
    await using cluster = await TestCluster.start(3);
    const { index } = await cluster.leader();
    const others = cluster.indexes.filter((each) => each !== index);
    const cli = spawn(process.execPath, [CLI, 'backup', 'restore', '-', '--timeout', '60s'], {
      env: { RRMQ_URL: cluster.urls.join() },
    });
    const source = interrupted(cluster.url(index), () => cluster.node(index).kill());
    const [stdout, stderr] = await Promise.all([
      text(cli.stdout),
      text(cli.stderr),
      pipeline(source, cli.stdin),
    ]);
    expect(stderr).toContain(`Token ${tokenId} ("old", receive:orders) is now valid.`);
    expect(stderr).toContain('`rrmq token rm ID`');
    expect(stderr).not.toContain('RRMQ_TOKENS_RESTORED');
    expect(stdout).toBe(`1\t${MESSAGES}\n`);
    await using client = connect(others.map((each) => cluster.url(each)));
    await expectRestored(client);
  });

  it('reports only the tokens that it made valid', async () => {
    await using cluster = await TestCluster.start(1);
    await using anyone = connect(cluster.urls);
    const { token } = await anyone.tokens.create({ name: 'kept', scopes: ['admin'] });
    await using client = connect(cluster.urls, { token });
    const revoked = await client.tokens.create({ name: 'revoked', scopes: ['publish:*'] });
    const expired = await client.tokens.create({ name: 'expired', scopes: ['admin'], ttlMs: 1 });
    const saved = await save(client);
    for (const { id } of [revoked, expired]) await client.tokens.delete(id);

    const reported: unknown[] = [];
    const onTokensRestored = (tokens: unknown): void => void reported.push(tokens);
    const { tokens } = await client.backup.restore([saved], { onTokensRestored });
    expect(tokens).toEqual({
      restored: [{ id: revoked.id, name: 'revoked', scopes: ['publish:*'] }],
      nowRequired: false,
      warning: expect.stringContaining('DELETE /v1/tokens/{id}'),
    });
    expect(reported).toEqual([tokens]);
    expect((await client.backup.restore([saved])).tokens).toBeUndefined();
  });
});
