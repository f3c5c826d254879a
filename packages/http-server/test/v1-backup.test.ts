import { once } from 'node:events';
import { type ClientRequest, request } from 'node:http';
import type { Socket } from 'node:net';
import { crc32 as crc32Of } from 'node:zlib';
import { describe, expect, it } from '@jest/globals';
import { BACKUP_MEDIA_TYPE, BackupDecoder, type BackupPart, problemSchema } from '@rrmq/contract';
import type { QueueResult } from '@rrmq/queue';
import { term } from '@rrmq/raft/internal';
import { type Answer, type NodeUnderTest, startNode, until } from './support/node-under-test.ts';
import { BackupRefused, leaderElsewhere } from './support/test-group.ts';

const chunks = [Buffer.from('one'), Buffer.alloc(200_000, 'x'), Buffer.from('three')];

function partsOf(backup: Buffer): BackupPart[] {
  const decoder = new BackupDecoder();
  const parts = [...decoder.push(backup)];
  decoder.end();
  return parts;
}

/** The bytes of a backup, as a node sends them. */
async function backupOf(node: NodeUnderTest): Promise<Buffer> {
  node.group.backup = chunks;
  const response = await fetch(`http://127.0.0.1:${node.port}/v1/backup`);
  return Buffer.from(await response.arrayBuffer());
}

const type = { 'Content-Type': BACKUP_MEDIA_TYPE };
const restore = (node: NodeUnderTest, backup: Buffer) =>
  node.call('POST', '/v1/backup', backup, type);

function codeOf({ status, text }: Answer): string {
  const problem = problemSchema.parse(JSON.parse(text));
  expect(problem.status).toBe(status);
  return problem.code;
}

const kinds = (node: NodeUnderTest): string[] =>
  node.group.restored.map((command) => (JSON.parse(command) as { kind: string }).kind);

/** Checks that a started restore was aborted by an empty chunk with the next expected number. */
function expectAbandoned(node: NodeUnderTest): void {
  const all = kinds(node);
  const last = JSON.parse(node.group.restored.at(-1) ?? '{"number":0,"chunk":""}') as object;
  const number = Math.max(0, all.filter((kind) => kind === 'restore-chunk').length - 1);
  expect(last).toMatchObject({ number, chunk: '' });
}

/** Yields and counts chunks forever. */
class Endless {
  taken = 0;

  *[Symbol.iterator](): Generator<Buffer, void, undefined> {
    for (;;) {
      this.taken++;
      yield Buffer.alloc(256 * 1024);
    }
  }
}

describe('GET /v1/backup', () => {
  it('streams the state between a header and a trailer', async () => {
    await using node = await startNode();
    node.group.backup = chunks;
    const response = await fetch(`http://127.0.0.1:${node.port}/v1/backup`);
    expect(response.status).toBe(200);
    expect(response.headers.get('content-type')).toBe(BACKUP_MEDIA_TYPE);
    expect(response.headers.get('content-disposition')).toContain('rrmq-42.backup');
    const parts = partsOf(Buffer.from(await response.arrayBuffer()));
    expect(parts[0]).toMatchObject({
      header: { format: 1, clusterId: 'c0ffee', index: 42, at: 1000, version: 'test' },
    });
    expect(parts.at(-1)).toMatchObject({ trailer: { chunks: 3, bytes: 200_008 } });
    await until(() => node.group.openViews === 0);
  });

  it('that cannot start right now gets a retryable error', async () => {
    await using node = await startNode();
    node.group.backup = new BackupRefused('no backup can be made now: no leader');
    const answer = await node.call('GET', '/v1/backup');
    expect([answer.status, codeOf(answer)]).toEqual([503, 'backup-unavailable']);
    expect(answer.text).toContain('no leader');
  });

  it('that cannot be opened is an internal error', async () => {
    await using node = await startNode();
    node.group.backup = new Error('disk on fire');
    const answer = await node.call('GET', '/v1/backup');
    expect([answer.status, codeOf(answer)]).toEqual([500, 'internal-error']);
    expect(answer.text).not.toContain('fire');
  });

  it('that is interrupted does not look complete', async () => {
    await using node = await startNode();
    node.group.backup = (function* broken() {
      yield Buffer.from('one');
      throw new Error('disk on fire');
    })();
    await expect(node.call('GET', '/v1/backup')).rejects.toThrow(/aborted|hang up/);
    expect(node.group.openViews).toBe(0);
  });

  it('waits for its client, and is closed when the client disconnects', async () => {
    await using node = await startNode();
    const endless = new Endless();
    node.group.backup = endless;
    const socket = node.connect();
    socket.pause();
    socket.write('GET /v1/backup HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await until(() => node.group.openViews === 1);
    let before = -1;
    // No more chunks are read once the socket buffers are full.
    await until(() => {
      const still = before === endless.taken;
      before = endless.taken;
      return still && before > 0;
    });
    expect(endless.taken).toBeLessThan(100);
    socket.destroy();
    await until(() => node.group.openViews === 0);
  });

  it('is aborted when its client stalls', async () => {
    await using node = await startNode({ streamIdleMs: 20 });
    node.group.backup = new Endless();
    const socket = node.connect();
    socket.pause();
    socket.write('GET /v1/backup HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await until(() => node.group.openViews === 1);
    await until(() => node.group.openViews === 0);
    socket.destroy();
  });

  it('is sent to a limited number of clients concurrently', async () => {
    await using node = await startNode();
    node.group.backup = new Endless();
    const sockets = Array.from({ length: 4 }, () => node.connect());
    for (const socket of sockets) {
      socket.pause();
      socket.write('GET /v1/backup HTTP/1.1\r\nHost: localhost\r\n\r\n');
    }
    await until(() => node.group.openViews === 4);
    expect(codeOf(await node.call('GET', '/v1/backup'))).toBe('overloaded');
    for (const socket of sockets) socket.destroy();
  });
});

describe('POST /v1/backup', () => {
  it('restores the chunks in order, and finishes once everything is verified', async () => {
    await using node = await startNode();
    const answer = await restore(node, await backupOf(node));
    expect([answer.status, JSON.parse(answer.text)]).toEqual([
      200,
      { topics: 0, messages: 0, paused: { topics: 0, schedules: 0 } },
    ]);
    expect(kinds(node)).toEqual([
      'restore-begin',
      'restore-chunk',
      'restore-chunk',
      'restore-chunk',
      'restore-end',
    ]);
    const commands = node.group.restored.map((text) => JSON.parse(text) as object);
    expect(commands[0]).toEqual({
      kind: 'restore-begin',
      backupId: expect.any(String),
      text: expect.stringContaining('cluster c0ffee, index 42, saved at 20'),
    });
    expect(commands[3]).toEqual({ kind: 'restore-chunk', number: 2, chunk: 'three', paused: true });
    expect(commands[4]).toEqual({
      kind: 'restore-end',
      skip: expect.anything(),
      secret: expect.anything(),
    });
    expect(new Set(node.group.effects)).toEqual(new Set(['grows']));
  });

  it('adopts the clock offset of the backup, so that no message is late', async () => {
    await using saved = await startNode();
    saved.group.beAhead(3_600_000);
    await saved.group.run({ kind: 'create-topic', topic: 't' });
    await saved.group.machine.flush();
    const backup: Buffer[] = [];
    for await (const chunk of saved.group.machine.openSnapshot().chunks()) backup.push(chunk);
    saved.group.backup = backup;
    const response = await fetch(`http://127.0.0.1:${saved.port}/v1/backup`);
    await using node = await startNode();
    const answer = await restore(node, Buffer.from(await response.arrayBuffer()));
    expect([answer.status, node.group.machine.aheadMs]).toEqual([200, 3_600_000]);
  });

  it('reports what the cluster contains afterward', async () => {
    await using node = await startNode();
    const backup = await backupOf(node);
    await node.call('PUT', '/topic', { topic: 't' });
    await node.call('PUT', '/message', { topic: 't', message: 'm' });
    expect(await node.call('POST', '/v1/backup?paused=false', backup, type)).toMatchObject({
      text: '{"topics":1,"messages":1}',
    });
  });

  it.each<[string, (backup: Buffer) => Buffer, string]>([
    ['is none', () => Buffer.from('no backup at all'), 'it is not an RRMQ backup'],
    ['is empty', () => Buffer.alloc(0), 'has no trailer'],
    ['is cut off', (backup) => backup.subarray(0, -1), 'has no trailer'],
    ['is damaged', (backup) => changed(backup, 400), 'a chunk checksum does not match'],
    ['has another SHA-256', withOtherSum, 'SHA-256'],
  ])('rejects a backup that %s, and leaves nothing of it', async (_, change, text) => {
    await using node = await startNode();
    const answer = await restore(node, change(await backupOf(node)));
    expect([answer.status, codeOf(answer)]).toEqual([400, 'backup-malformed']);
    expect(answer.text).toContain(text);
    expect(kinds(node)).not.toContain('restore-end');
    expectAbandoned(node);
  });

  it.each<[QueueResult | { ok: false; code: string }, number, string]>([
    [{ ok: false, code: 'not-empty' }, 409, 'not-empty'],
    [{ ok: false, code: 'no-restore' }, 409, 'restore-conflict'],
    [{ ok: false, code: 'malformed-command' }, 400, 'backup-malformed'],
  ])('that the queue rejects with %j gets %i %s', async (result, status, code) => {
    await using node = await startNode();
    const backup = await backupOf(node);
    node.group.restoreResults.push(result as QueueResult);
    const answer = await restore(node, backup);
    expect([answer.status, codeOf(answer)]).toEqual([status, code]);
    expect(kinds(node)).toEqual(['restore-begin']);
  });

  it.each([
    ['disk-full', 507, 'disk-full'],
    ['stopping', 503, 'shutting-down'],
    ['not-leader', 503, 'no-leader'],
    ['lose-track', 504, 'not-committed-in-time'],
  ] as const)('that the group rejects with %s gets %i %s', async (behaviour, status, code) => {
    await using node = await startNode();
    const backup = await backupOf(node);
    node.group.behaviour = behaviour;
    const answer = await restore(node, backup);
    expect([answer.status, codeOf(answer)]).toEqual([status, code]);
  });

  it('is discarded when a chunk is rejected, even if the disks are full', async () => {
    await using node = await startNode();
    const backup = await backupOf(node);
    const taken = { ok: true, kind: 'topic-created', topicNumber: 1 } as const;
    const refused = { ok: false, code: 'malformed-command' } as const;
    node.group.restoreResults.push(taken, taken, refused);
    expect(codeOf(await restore(node, backup))).toBe('backup-malformed');
    expect(kinds(node)).toHaveLength(4);
    expect(JSON.parse(node.group.restored[3] ?? '')).toMatchObject({ number: 1, chunk: '' });
    expect(node.group.effects.at(-1)).toBe('shrinks');
  });

  it('stops in a new term if the queue is no longer restoring this backup', async () => {
    await using node = await startNode();
    const backup = await backupOf(node);
    node.group.behaviour = 'hang';
    const restoring = restore(node, backup);
    await until(() => node.group.held === 1);
    node.group.overrides = { term: term(5) };
    node.group.behaviour = 'commit';
    node.group.release();
    const answer = await restoring;
    expect([answer.status, codeOf(answer)]).toEqual([503, 'no-leader']);
    expect(kinds(node)).toEqual(['restore-begin']);
  });

  it('runs one at a time', async () => {
    await using node = await startNode();
    const backup = await backupOf(node);
    node.group.behaviour = 'hang';
    const first = restore(node, backup);
    await until(() => node.group.held === 1);
    expect(codeOf(await restore(node, backup))).toBe('restore-conflict');
    node.group.behaviour = 'commit';
    node.group.release();
    expect(await first).toMatchObject({ status: 200 });
    expect(await restore(node, backup)).toMatchObject({ status: 200 });
  });

  it('retries transient errors', async () => {
    await using node = await startNode({ retryMs: 1 });
    const backup = await backupOf(node);
    node.group.behaviour = 'overloaded';
    const restoring = restore(node, backup);
    await until(() => node.group.effects.length > 2);
    node.group.behaviour = 'commit';
    expect(await restoring).toMatchObject({ status: 200 });
  });

  it('requires the backup content type, and is redirected by followers before they read it', async () => {
    await using node = await startNode();
    const backup = await backupOf(node);
    expect(codeOf(await node.call('POST', '/v1/backup', backup))).toBe('unsupported-media-type');
    node.group.overrides = { role: 'follower', leader: leaderElsewhere };
    const answer = await restore(node, backup);
    expect(answer.status).toBe(307);
    expect(answer.headers.location).toBe('http://10.0.0.2:7002/v1/backup');
    expect(node.group.restored).toEqual([]);
  });

  it('reads no faster than the group commits', async () => {
    await using node = await startNode();
    const backup = await backupOf(node);
    const connected = once(node.server.external.server, 'connection');
    node.group.behaviour = 'hang';
    const upload = uploadTo(node);
    upload.write(backup.subarray(0, 1000));
    upload.write(Buffer.alloc(64 << 20));
    const [socket] = (await connected) as [Socket];
    await until(() => node.group.held === 1);
    let before = -1;
    // Nothing more is read once the socket buffers are full.
    while (before !== socket.bytesRead) {
      before = socket.bytesRead;
      for (let turn = 0; turn < 50; turn++) {
        await new Promise((resolve) => setImmediate(resolve));
      }
    }
    expect(socket.bytesRead).toBeLessThan(16 << 20);
    expect(node.group.effects).toHaveLength(1);
    upload.destroy();
    node.group.release();
  });

  it.each(['breaks off', 'stands still'])('that %s midway leaves nothing', async (how) => {
    const streamIdleMs = 45_000;
    await using node = await startNode({ streamIdleMs });
    const backup = await backupOf(node);
    const connected = once(node.server.external.server, 'connection');
    const upload = uploadTo(node);
    upload.write(backup.subarray(0, -10));
    const [socket] = (await connected) as [Socket];
    await until(() => kinds(node).length === 4);
    // The idle timeout is shortened only now, so that it cannot end the upload earlier.
    expect(socket.timeout).toBe(streamIdleMs);
    if (how === 'breaks off') upload.destroy();
    else socket.setTimeout(1);
    await until(() => kinds(node).length === 5);
    expectAbandoned(node);
    expect(await restore(node, backup)).toMatchObject({ status: 200 });
  });
});

function uploadTo({ port }: NodeUnderTest): ClientRequest {
  const upload = request({ port, method: 'POST', path: '/v1/backup', headers: type, agent: false });
  upload.on('error', () => undefined);
  return upload;
}

function changed(backup: Buffer, at: number): Buffer {
  const copy = Buffer.from(backup);
  copy[at] = (copy[at] ?? 0) ^ 1;
  return copy;
}

/** The trailer's own checksum stays valid. */
function withOtherSum(backup: Buffer): Buffer {
  const other = Buffer.from(backup);
  const trailer = other.subarray(-52);
  trailer.fill(0xab, 20);
  trailer.writeUInt32BE(crc32Of(trailer.subarray(8)), 4);
  return other;
}
