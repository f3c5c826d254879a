import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { RrmqError, connect } from '@rrmq/client';
import { freePorts } from '@rrmq/test-support/free-ports';
import { Program } from '@rrmq/test-support/program';
import { pop } from '@rrmq/test-support/root-api-calls';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { receive, v1 } from '../support/v1-calls.ts';

/** Enough space for two segments, the ballast, the store and the reserve. */
const DISK_MIB = 400;
const MIB = 2 ** 20;

/** A small tmpfs mount. Disposing of it unmounts it. */
class SmallDisk {
  readonly folder = new TempFolder();
  readonly path = this.folder.file('disk');

  constructor(sizeMib = DISK_MIB) {
    mkdirSync(this.path);
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${sizeMib}m`, 'tmpfs', this.path]);
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.path);
    return bavail * bsize;
  }

  [Symbol.dispose](): void {
    execFileSync('umount', [this.path]);
    this.folder[Symbol.dispose]();
  }
}

function canMount(): boolean {
  try {
    new SmallDisk()[Symbol.dispose]();
    return true;
  } catch {
    return false;
  }
}

const isPossible = canMount();
if (!isPossible) process.stderr.write('disk-full.test: no tmpfs can be mounted here: skipped\n');

(isPossible ? describe : describe.skip)('a disk that fills up', () => {
  it('W06 is detected early: publishes are rejected, pops still work, and no acked message is lost', async () => {
    using disk = new SmallDisk();
    const [port = 0, internal = 0] = await freePorts(2);
    const config = disk.folder.file('config.json');
    const address = { ip: '127.0.0.1', port, internal_port: internal };
    writeFileSync(config, JSON.stringify({ addresses: [address] }));
    const url = `http://127.0.0.1:${port}`;
    const args = [config, '0', '--data-dir', join(disk.path, 'data'), '--log-format', 'json'];
    await using node = new Program(args, { cwd: disk.folder.path });
    await node.logged('listening');
    await using client = connect([url]);
    await client.topics.create('t');
    const acked = Array.from({ length: 40 }, (_, i) => `m${i}`);
    for (const message of acked) await client.topic('t').publish(message);

    const filler = join(disk.path, 'filler');
    const leaveFree = (bytes: number): Promise<true> =>
      until('a filled disk', () => {
        rmSync(filler, { force: true });
        const size = Math.max(0, disk.freeBytes - bytes);
        try {
          execFileSync('fallocate', ['-l', String(size), filler], { stdio: 'ignore' });
          return true;
        } catch {
          // The node used some of the space in the meantime.
          return undefined;
        }
      });
    const full = await until('a refusal for the full disk', async () => {
      // Refill each time, because the log frees its reserved space when the disk gets full.
      if (disk.freeBytes > 32 * MIB) await leaveFree(32 * MIB);
      // Use the SDK, because a plain publish that gets no response has an unknown outcome.
      const refusal = await client
        .topic('t')
        .publish('more')
        .then(
          () => undefined,
          (error: unknown) => error,
        );
      if (refusal === undefined) acked.push('more');
      return refusal;
    });
    expect(node.log.find(({ event }) => event === 'room-changed')).toBeDefined();
    expect(full).toBeInstanceOf(RrmqError);
    expect(full).toMatchObject({ code: 'disk-full', outcome: 'none' });

    // Operations that shrink the state still work on a completely full disk.
    await leaveFree(0);
    const lower = { retention: { maxBytes: 1000 }, deadRetention: { maxMessages: 1 } };
    for (const method of ['PUT', 'PATCH'])
      expect((await v1(url, method, 'topics/t', lower)).body).toMatchObject({ settings: lower });
    const popped: unknown[] = [];
    for (let i = 0; i < 20; i += 1) popped.push((await pop(url, 't')).body['message']);
    expect(node.isRunning).toBe(true);

    rmSync(filler);
    await until('a publish that works again', async () => {
      const receipt = await client
        .topic('t')
        .publish('late')
        .catch(() => undefined);
      return receipt && true;
    });
    acked.push('late');
    for (;;) {
      const { status, body } = await pop(url, 't');
      if (status === 404) break;
      popped.push(body['message']);
    }
    expect(popped).toEqual(acked);
  });

  it('makes the leader purge the oldest completed messages before a publish is rejected', async () => {
    using disk = new SmallDisk(600);
    await using cluster = await TestCluster.plan(1);
    const node = cluster.spawn(0, ['--data-dir', join(disk.path, 'data')]);
    await node.logged('listening');
    const call = async (method: string, path: string, body?: object) => {
      const answer = await v1(cluster.url(0), method, `topics/t${path}`, body);
      expect(answer.body['code']).toBeUndefined();
      return answer.body;
    };
    await call('PUT', '', { retention: { completedMs: 86_400_000 } });
    const messages = Array.from({ length: 20 }, () => ({ body: 'x'.repeat(100_000) }));
    for (let round = 0; round < 25; round += 1) {
      await call('POST', '/messages', { messages });
      for (let left = messages.length; left > 0;) {
        const tokens = (await receive(cluster.url(0), 't', { max: left })).map(
          ({ token }) => token,
        );
        await call('POST', '/ack', { tokens });
        left -= tokens.length;
      }
    }
    // The purge starts 128 MiB above the reserve of 64 MiB.
    const size = disk.freeBytes - 184 * MIB;
    execFileSync('fallocate', ['-l', String(size), join(disk.path, 'filler')]);
    await node.logged('history-purged');
    await until('the oldest message is gone', async () => {
      const { status } = await v1(cluster.url(0), 'GET', 'topics/t/messages/1-1');
      return status === 404;
    });
    expect(await call('GET', '/messages/1-500')).toMatchObject({ state: 'completed' });
    await call('POST', '/messages', { messages });
  });
});
