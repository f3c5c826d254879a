import { createHash } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import os from 'node:os';
import { Readable } from 'node:stream';
import { describe, expect, it, jest } from '@jest/globals';
import { BackupVerifier, connect, type RrmqClient } from '@rrmq/client';
import { BACKUP_MEDIA_TYPE, type ProblemCode } from '@rrmq/contract';
import {
  encodeBackupChunkHead,
  encodeBackupStart,
  encodeBackupTrailer,
} from '@rrmq/contract/internal';
import { testCertificate, testKey } from '@rrmq/test-support/test-certificate';
import { timeOutInBackoff } from './support/deadlines.ts';
import { errorOf, until } from './support/fixture.ts';
import { json, problem, type Script, V1Node, viewOf } from './support/v1-node.ts';

const quick = { retryDelayMs: 1, retryDelayMsMax: 5, adminToken: 'secret' };
const backup = encodeBackup([Buffer.from('one'), Buffer.alloc(100_000, 'x')]);

function encodeBackup(chunks: readonly Buffer[]): Buffer {
  const about = { clusterId: 'c', index: 7, at: 1, createdAt: '2026-01-01', version: '1' };
  const parts: Uint8Array[] = [encodeBackupStart({ format: 1, ...about })];
  for (const chunk of chunks) parts.push(encodeBackupChunkHead(chunk), chunk);
  const before = Buffer.concat(parts);
  const sha256 = createHash('sha256').update(before).digest('hex');
  const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  return Buffer.concat([before, encodeBackupTrailer({ chunks: chunks.length, bytes, sha256 })]);
}

function sendBackup(response: ServerResponse, bytes: Buffer): void {
  response.writeHead(200, { 'content-type': BACKUP_MEDIA_TYPE });
  response.end(bytes);
}

async function saved(client: RrmqClient): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const part of client.backup.save()) parts.push(part);
  return Buffer.concat(parts);
}

/** Responds as a leader and passes uploads to `then`. */
const leading =
  (node: () => V1Node, then: Script): Script =>
  (seen, response) => {
    if (seen.call === 'GET /v1/cluster') json(response, 200, viewOf([node().url], 1, 1));
    else then(seen, response);
  };

describe('saving a backup', () => {
  it('yields the bytes that the node sent', async () => {
    await using node = await V1Node.start((_, response) => sendBackup(response, backup));
    await using client = connect(node.url, quick);
    expect(await saved(client)).toEqual(backup);
    expect(node.seen[0]).toMatchObject({
      call: 'GET /v1/backup',
      headers: { authorization: 'Bearer secret', 'user-agent': 'rrmq-client/5' },
    });
  });

  it('works over https', async () => {
    const tls = { cert: testCertificate, key: testKey };
    await using node = await V1Node.start((_, response) => sendBackup(response, backup), tls);
    await using client = connect(node.url, { ...quick, ca: testCertificate });
    expect(await saved(client)).toEqual(backup);
  });

  it('is retried when the node cannot start a backup', async () => {
    let calls = 0;
    await using node = await V1Node.start((_, response) => {
      if (++calls === 1) problem(response, 'unconfirmed');
      else sendBackup(response, backup);
    });
    await using client = connect(node.url, quick);
    expect(await saved(client)).toEqual(backup);
  });

  it('fails on a permanent error or when no node is available', async () => {
    await using node = await V1Node.start((_, response) => problem(response, 'unauthorized'));
    await using client = connect(node.url, quick);
    expect(await errorOf(saved(client))).toMatchObject({ code: 'unauthorized', status: 401 });
    using _ = timeOutInBackoff();
    await using lost = connect('http://127.0.0.1:1', quick);
    expect(await errorOf(saved(lost))).toMatchObject({ code: 'unreachable', outcome: 'none' });
  });

  it.each([
    [null, 'no-leader', 'The node is not the leader and does not know of one.'],
    [1, 'backup-unavailable', 'the read was refused'],
  ])(
    'reports why no node can start a backup when the leader is %p: %s',
    async (leader, code, text) => {
      await using node: V1Node = await V1Node.start(({ call }, response) => {
        if (call === 'GET /v1/cluster') json(response, 200, viewOf([node.url], 1, leader));
        else problem(response, 'backup-unavailable', 'the read was refused');
      });
      using _ = timeOutInBackoff();
      await using client = connect(node.url, quick);
      const error = await errorOf(saved(client));
      expect(error).toMatchObject({ code, outcome: 'none', retryable: true, url: node.url });
      expect(error.message).toContain(text);
    },
  );

  it.each([
    [
      'breaks off',
      (response: ServerResponse) =>
        response.write(backup.subarray(0, 2000), () => response.destroy()),
      'connection-lost',
    ],
    [
      'ends early',
      (response: ServerResponse) => response.end(backup.subarray(0, 2000)),
      'backup-malformed',
    ],
    [
      'is damaged',
      (response: ServerResponse) => response.end(Buffer.from(backup).fill(1, 500, 501)),
      'backup-malformed',
    ],
  ])('fails when the stream %s', async (_, finish, code) => {
    await using node = await V1Node.start((_seen, response) => {
      response.writeHead(200, { 'content-type': BACKUP_MEDIA_TYPE });
      finish(response);
    });
    await using client = connect(node.url, quick);
    expect(await errorOf(saved(client))).toMatchObject({ code, outcome: 'none' });
  });

  it('ends when the reader stops or aborts', async () => {
    let closed = 0;
    await using node = await V1Node.start((_, response) => {
      response.writeHead(200, { 'content-type': BACKUP_MEDIA_TYPE });
      response.write(backup.subarray(0, 2000));
      response.on('close', () => closed++);
    });
    await using client = connect(node.url, quick);
    for await (const part of client.backup.save()) {
      expect(part.length).toBeGreaterThan(0);
      break;
    }
    const controller = new AbortController();
    const reading = (async () => {
      for await (const part of client.backup.save({ signal: controller.signal })) {
        expect(part.length).toBeGreaterThan(0);
        controller.abort();
      }
    })();
    expect(await errorOf(reading)).toMatchObject({ code: 'aborted' });
    await until(() => closed === 2);
  });
});

describe('restoring a backup', () => {
  it('uploads it to the leader unchanged', async () => {
    const restored = { topics: 2, messages: 5 };
    await using node: V1Node = await V1Node.start(
      leading(
        () => node,
        (_, response) => json(response, 200, restored),
      ),
    );
    await using client = connect(node.url, quick);
    const pieces = [backup.subarray(0, 1000), backup.subarray(1000)];
    expect(await client.backup.restore(pieces)).toEqual(restored);
    expect(node.seen[1]).toMatchObject({
      call: 'POST /v1/backup?paused=true',
      body: backup.toString('latin1'),
      headers: { authorization: 'Bearer secret', 'content-type': BACKUP_MEDIA_TYPE },
    });
  });

  it.each([
    ['not-empty', 'none'],
    ['backup-malformed', 'none'],
    ['restore-conflict', 'none'],
  ] as const)('is not retried after %s', async (code, outcome) => {
    await using node: V1Node = await V1Node.start(
      leading(
        () => node,
        (_, response) => problem(response, code),
      ),
    );
    await using client = connect(node.url, quick);
    expect(await errorOf(client.backup.restore([backup]))).toMatchObject({ code, outcome });
    expect(node.seen.filter(({ call }) => call.startsWith('POST'))).toHaveLength(1);
  });

  const pieces = [backup.subarray(0, 1000), backup.subarray(1000, 70_000), backup.subarray(70_000)];

  /** Starts a leader that fails one upload with each of the codes, and accepts the next one. */
  async function failingWith(...codes: ProblemCode[]): Promise<V1Node> {
    const node: V1Node = await V1Node.start(
      leading(
        () => node,
        (_, response) => {
          const code = codes.shift();
          if (code === undefined) json(response, 200, { topics: 1, messages: 0 });
          else problem(response, code);
        },
      ),
    );
    return node;
  }

  const uploadsTo = ({ seen }: V1Node) => seen.filter(({ call }) => call.startsWith('POST'));

  it.each([
    ['an array', () => pieces],
    ['a function', () => () => Readable.from(pieces)],
    ['a stream', () => Readable.from(pieces)],
  ])('sends %s again after each leader change', async (_, source) => {
    await using node = await failingWith('no-leader', 'restore-conflict', 'not-committed-in-time');
    await using client = connect(node.url, quick);
    expect(await client.backup.restore(source())).toEqual({ topics: 1, messages: 0 });
    const isWhole = uploadsTo(node).map(({ body }) => body === backup.toString('latin1'));
    expect(isWhole).toEqual([true, true, true, true]);
  });

  it('sends a stream once if no temporary file can be created', async () => {
    await using node = await failingWith('no-leader');
    await using client = connect(node.url, quick);
    const noDirectory = jest.spyOn(os, 'tmpdir').mockReturnValue('/nonexistent');
    try {
      const error = await errorOf(client.backup.restore(Readable.from(pieces)));
      expect(error).toMatchObject({ code: 'no-leader', outcome: 'none' });
      expect(uploadsTo(node)).toHaveLength(1);
      await client.backup.restore(Readable.from(pieces));
      expect(uploadsTo(node)[1]?.body).toBe(backup.toString('latin1'));
    } finally {
      noDirectory.mockRestore();
    }
  });

  it('gives up when the uploads make no progress', async () => {
    await using node = await failingWith(...Array.from({ length: 50 }, () => 'no-leader' as const));
    await using client = connect(node.url, quick);
    const error = await errorOf(client.backup.restore(pieces));
    expect(error).toMatchObject({ code: 'no-leader', outcome: 'none' });
    expect(uploadsTo(node)).toHaveLength(13);
  });

  it('does not report a failure if a lost response may have been a success', async () => {
    await using node = await failingWith('not-committed-in-time', 'not-empty');
    await using client = connect(node.url, quick);
    const error = await errorOf(client.backup.restore(pieces));
    expect(error).toMatchObject({ outcome: 'unknown', retryable: false });
    expect(error.message).toContain('has probably completed');
  });

  it('has an unknown outcome when the connection is lost after the upload', async () => {
    await using node: V1Node = await V1Node.start(
      leading(
        () => node,
        (_, response) => response.destroy(),
      ),
    );
    await using client = connect(node.url, quick);
    const error = await errorOf(client.backup.restore([backup]));
    expect(error).toMatchObject({ code: 'connection-lost', outcome: 'unknown' });
  });

  it("rejects with the source's error when the source cannot be read", async () => {
    await using node: V1Node = await V1Node.start(
      leading(
        () => node,
        (_, response) => json(response, 200, { topics: 0, messages: 0 }),
      ),
    );
    await using client = connect(node.url, quick);
    const source = (function* broken() {
      yield backup.subarray(0, 100);
      throw new RangeError('cannot read');
    })();
    await expect(client.backup.restore(source)).rejects.toThrow('cannot read');
  });
});

describe('verifying a backup offline', () => {
  it('returns its summary', () => {
    const verifier = new BackupVerifier();
    verifier.push(backup);
    expect(verifier.end()).toMatchObject({ clusterId: 'c', index: 7, chunks: 2, bytes: 100_003 });
  });
});
