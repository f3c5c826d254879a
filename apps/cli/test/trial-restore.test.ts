// Runs `rrmq backup verify` as a real process, to observe the child process that restores the backup.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import {
  encodeBackupChunkHead,
  encodeBackupStart,
  encodeBackupTrailer,
} from '@rrmq/contract/internal';
import { until } from '@rrmq/test-support/until';

const PROGRAM = fileURLToPath(new URL('../bin/rrmq.js', import.meta.url));

/** The only chunk of an empty store: its header, and the end marker for zero records. */
const chunk = Buffer.from(
  '0201000000000000120000008871473b00000c000000000000000000000000000000',
  'hex',
);
const createdAt = '2026-01-01T00:00:00.000Z';
const header = {
  format: 1,
  clusterId: 'c0ffee',
  index: 7,
  at: 1,
  createdAt,
  version: '1',
} as const;
const content = Buffer.concat([encodeBackupStart(header), encodeBackupChunkHead(chunk), chunk]);
const sha256 = createHash('sha256').update(content).digest('hex');
const trailer = encodeBackupTrailer({ chunks: 1, bytes: chunk.length, sha256 });
const summary = { file: '-', ...header, chunks: 1, bytes: chunk.length };

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'rrmq-cli-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

/** Starts the command, which waits for the backup's trailer until `finish` is called. */
function startVerifying(variables: NodeJS.ProcessEnv = {}) {
  const command = spawn(process.execPath, [PROGRAM, 'backup', 'verify', '-', '-o', 'json'], {
    cwd: folder,
    env: { TMPDIR: folder, ...variables },
  });
  const ended = Promise.all([text(command.stdout), text(command.stderr), once(command, 'close')]);
  command.stdin.write(content);
  return {
    pid: command.pid,
    /** Resolves to the ID of the child process once it has opened its store. */
    async findChild(): Promise<number> {
      const hasStore = (): boolean =>
        readdirSync(folder, { recursive: true }).some((name) => String(name).endsWith('.mdb'));
      await until('the trial restore has a store', hasStore);
      return Number(readProc(command.pid, `task/${command.pid}/children`));
    },
    async finish() {
      command.stdin.end(trailer);
      const [out, err] = await ended;
      return { code: command.exitCode, out: JSON.parse(out) as unknown, err };
    },
    [Symbol.dispose]: () => void command.kill(),
  };
}

const readProc = (pid: number | undefined, name: string): string =>
  readFileSync(`/proc/${pid}/${name}`, 'utf8');

it("ignores the server's variables, even invalid ones", async () => {
  using verifying = startVerifying({
    RRMQ_REQUIRE_TOKENS: 'true',
    RRMQ_BACKUP_TO: join(folder, 'backups'),
    RRMQ_BACKUP_KEEP_DAYS: 'many',
    RRMQ_RESTORE_FROM: join(folder, 'missing.backup'),
    RRMQ_DATA_DIR: join(folder, 'data'),
    RRMQ_MEMORY_BYTES: '1',
  });
  expect(await verifying.finish()).toEqual({ code: 0, out: summary, err: '' });
  expect(readdirSync(folder)).toEqual([]);
});

const isLinux = process.platform === 'linux';

(isLinux ? describe : describe.skip)('on Linux', () => {
  it("makes only the trial restore the kernel's first choice to kill", async () => {
    using verifying = startVerifying();
    expect(readProc(await verifying.findChild(), 'oom_score_adj')).toBe('1000\n');
    expect(readProc(verifying.pid, 'oom_score_adj')).toBe(readProc(process.pid, 'oom_score_adj'));
    expect(await verifying.finish()).toEqual({ code: 0, out: summary, err: '' });
  });

  it('says that the trial restore was killed, and removes its files', async () => {
    using verifying = startVerifying();
    process.kill(await verifying.findChild(), 'SIGKILL');
    const ran = await verifying.finish();
    expect(ran).toMatchObject({ code: 0, out: summary });
    expect(ran.err).toContain('the records were not checked, because the trial restore was killed');
    expect(ran.err).toContain('This does not mean that the backup is damaged.');
    expect(readdirSync(folder)).toEqual([]);
  });
});

// A process can restart itself with other flags from Node.js 22.15 on.
(isLinux && 'execve' in process ? describe : describe.skip)('the trial restore', () => {
  it('uses the heap settings of a small server', async () => {
    using verifying = startVerifying({ RRMQ_MEMORY_BYTES: String(2 ** 33) });
    const child = await verifying.findChild();
    expect(readProc(child, 'cmdline')).toContain('--max-semi-space-size=');
    expect(readProc(child, 'environ')).toContain('MALLOC_ARENA_MAX=1');
    expect(await verifying.finish()).toEqual({ code: 0, out: summary, err: '' });
  });
});
