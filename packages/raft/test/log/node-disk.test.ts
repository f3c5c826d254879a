import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { logIndex } from '../../src/core/numbers.ts';
import { DirectoryLocked } from '../../src/log/errors.ts';
import { NodeDisk } from '../../src/log/node-disk.ts';
import { verifyDirectory } from '../../src/log/verify.ts';
import { appendSingly, caught, contentsOf, mark, markOf, openLog } from './support/log-kit.ts';

let directory = '';

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rrmq-log-'));
});

afterEach(async () => {
  await rm(directory, { recursive: true, force: true });
});

/** Starts a process that runs until its stdin is closed. */
function otherProcess() {
  return spawn(process.execPath, ['-e', 'process.stdin.resume()'], {
    stdio: ['pipe', 'ignore', 'ignore'],
  });
}

/** Creates a zombie process, which is not reaped while `parent` runs. */
async function zombie() {
  const script = '"$0" -e "" & echo $!; exec "$0" -e "process.stdin.resume()"';
  const parent = spawn('sh', ['-c', script, process.execPath], {
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  const [line] = (await once(parent.stdout, 'data')) as [Buffer];
  const pid = Number(line.toString());
  // Its first thread may be dead before the others are.
  while (!/^State:\s+Z[^]*^Threads:\s+1$/m.test(await readFile(`/proc/${pid}/status`, 'utf8'))) {
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
  }
  return { pid, parent };
}

/** Writes a lock as the given process would have, by the fields of `/proc/<pid>/stat`. */
async function lockedBy(pid: number, startedAt?: string): Promise<void> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8');
  const bootId = await readFile('/proc/sys/kernel/random/boot_id', 'utf8');
  const ofProcess = stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19];
  const holder = { pid, startedAt: startedAt ?? ofProcess, bootId: bootId.trim() };
  await writeFile(join(directory, 'lock-7'), JSON.stringify(holder));
}

async function editLock(locked: string, changes: object, number = 1): Promise<void> {
  const file = join(locked, `lock-${number}`);
  const holder = JSON.parse(await readFile(file, 'utf8')) as object;
  await writeFile(file, JSON.stringify({ ...holder, ...changes }));
}

describe('the log on a real disk', () => {
  it('is written, closed, opened, read and verified', async () => {
    const disk = new NodeDisk();
    const deep = join(directory, 'a', 'b');
    const log = await openLog(disk, { directory: deep });
    await appendSingly(log, 40, 700);
    const text = await contentsOf(log);
    await log.close({ clean: true });
    const again = await openLog(disk, { directory: deep });
    expect([again.recovered.clean, again.recovered.incarnation]).toEqual([true, 2]);
    expect(await contentsOf(again)).toBe(text);
    expect(await caught(verifyDirectory(disk, deep))).toBeInstanceOf(DirectoryLocked);
    await again.close({ clean: false });
    expect(await verifyDirectory(disk, deep)).toMatchObject({ last: 41, problem: undefined });
  });

  it('reports the free space', async () => {
    const free = await new NodeDisk().freeBytes(directory);
    expect(Number.isInteger(free)).toBe(true);
    expect(free).toBeGreaterThan(0);
  });

  it('is compacted, and uses segments again', async () => {
    const disk = new NodeDisk();
    const log = await openLog(disk, { directory, segmentBytes: { first: 4096, later: 8192 } });
    for (let round = 0; round < 20; round += 1) {
      await appendSingly(log, 5, 1000);
      await mark(log, markOf(log.durable));
    }
    await log.close({ clean: true });
    expect(log.compacted).toBeGreaterThan(80);
    const files = (await readdir(directory)).filter((name) => /log$|spare|ballast/.test(name));
    expect(files.length).toBeLessThanOrEqual(6);
    const report = await verifyDirectory(disk, directory);
    expect(report).toMatchObject({ last: 101, compacted: log.compacted, problem: undefined });
  });

  it('reads recent writes synchronously', async () => {
    const log = await openLog(new NodeDisk(), { directory });
    await appendSingly(log, 3, 200_000);
    const texts = [2, 3, 4].map((index) => log.readCommand(logIndex(index)).toString());
    expect(texts).toEqual([2, 3, 4].map((index) => `${index}:`.padEnd(200_000, 'x')));
    await log.close({ clean: true });
  });

  it('reports errors with their codes', async () => {
    const error = await caught(new NodeDisk().open(join(directory, 'none'), 'read'));
    expect(error).toMatchObject({ code: 'ENOENT' });
  });
});

describe('the lock of a directory (W11)', () => {
  it('cannot be acquired twice by one process, and is free after release', async () => {
    const disk = new NodeDisk();
    const lock = await disk.lock(directory);
    expect(await disk.lock(directory)).toBeUndefined();
    await lock?.release();
    const next = await disk.lock(directory);
    expect(next).toBeDefined();
    await next?.release();
  });

  it('refuses while another process holds it, and is free when that one is dead', async () => {
    const other = otherProcess();
    await once(other, 'spawn');
    await lockedBy(other.pid ?? 0);
    expect(await caught(openLog(new NodeDisk(), { directory }))).toBeInstanceOf(DirectoryLocked);
    other.kill('SIGKILL');
    await once(other, 'exit');
    const log = await openLog(new NodeDisk(), { directory });
    await log.close({ clean: true });
  });

  it('is free when the process that held it is a zombie', async () => {
    const { pid, parent } = await zombie();
    try {
      await lockedBy(pid);
      expect(await new NodeDisk().lock(directory)).toBeDefined();
    } finally {
      parent.kill('SIGKILL');
    }
  });

  it('is free when its holder’s PID has been reused', async () => {
    await lockedBy(process.pid, '1');
    expect(await new NodeDisk().lock(directory)).toBeDefined();
  });

  it('is acquired by exactly one of many contenders for a dead holder’s lock', async () => {
    await lockedBy(process.pid, '1');
    const disk = new NodeDisk();
    const locks = await Promise.all(Array.from({ length: 20 }, () => disk.lock(directory)));
    expect(locks.filter((lock) => lock !== undefined)).toHaveLength(1);
    const files = (await readdir(directory)).map((name) => name.replace(/.*\.sock$/, 'socket'));
    expect(files.toSorted()).toEqual(['lock-8', 'socket']);
  });

  it.each([
    ['a short path', ''],
    ['a path that is too long for a socket address', 'long-'.repeat(40)],
  ])('is held by a process whose PID is not visible, in %s', async (_title, subdirectory) => {
    const locked = join(directory, subdirectory);
    await mkdir(locked, { recursive: true });
    const lock = await new NodeDisk().lock(locked);
    // From another container, the holder's PID appears to belong to a different process.
    await editLock(locked, { startedAt: '1' });
    expect(await new NodeDisk().lock(locked)).toBeUndefined();
    await lock?.release();
    expect(await readdir(locked)).toEqual(['lock-1']);
    expect(await new NodeDisk().lock(locked)).toBeDefined();
  });

  it('is held while the holder is stalled, and is free as soon as the holder is killed', async () => {
    const socket = 'lock-0123456789ab.sock';
    const script = 'net.createServer().listen(process.argv[1], () => console.log())';
    const holder = spawn(process.execPath, ['-e', script, join(directory, socket)]);
    try {
      await once(holder.stdout, 'data');
      // On a system without /proc, an unrelated process has the recorded PID.
      await lockedBy(process.pid, '');
      await editLock(directory, { socket }, 7);
      holder.kill('SIGSTOP');
      expect(await new NodeDisk().lock(directory)).toBeUndefined();
    } finally {
      holder.kill('SIGKILL');
    }
    await once(holder, 'exit');
    expect(await new NodeDisk().lock(directory)).toBeDefined();
    expect(await readdir(directory)).not.toContain(socket);
  });

  it('stays held if the socket of a running holder is deleted', async () => {
    await new NodeDisk().lock(directory);
    const sockets = (await readdir(directory)).filter((name) => name.endsWith('.sock'));
    await rm(join(directory, sockets.join()));
    expect(await new NodeDisk().lock(directory)).toBeUndefined();
  });
});
