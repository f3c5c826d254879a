import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { mkdtemp, readFile, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { RrmqError } from '@rrmq/client';
import {
  encodeBackupChunkHead,
  encodeBackupStart,
  encodeBackupTrailer,
} from '@rrmq/contract/internal';
import { describeError } from '../src/hints.ts';
import { countingBytes } from '../src/terminal/progress.ts';
import { noColors } from '../src/terminal/text.ts';
import { formatBytes } from '../src/units.ts';
import { FakeNode } from './support/fake-node.ts';
import { runUntilRefused } from './support/refusals.ts';
import { ClosedPipe, type RunResult, type RunOptions, rrmq } from './support/shell.ts';

let node: FakeNode;
let folder: string;

beforeEach(async () => {
  node = await FakeNode.start();
  folder = await mkdtemp(join(tmpdir(), 'rrmq-cli-'));
});

afterEach(async () => {
  await node.close();
  await rm(folder, { recursive: true });
});

function onNode(args: string[], around: RunOptions = {}): Promise<RunResult> {
  return rrmq(args, { url: node.url, ...around });
}

const createdAt = '2026-01-01T00:00:00.000Z';
const backup = encodeBackup(Buffer.alloc(3 * 1024, 'x'));
const restored = { status: 200, body: { topics: 2, messages: 5 } };

function encodeBackup(chunk: Buffer): Buffer {
  const about = { clusterId: 'c0ffee', index: 7, at: 1, createdAt, version: '1' };
  const start = encodeBackupStart({ format: 1, ...about });
  const before = Buffer.concat([start, encodeBackupChunkHead(chunk), chunk]);
  const sha256 = createHash('sha256').update(before).digest('hex');
  return Buffer.concat([before, encodeBackupTrailer({ chunks: 1, bytes: chunk.length, sha256 })]);
}

describe('rrmq backup save', () => {
  beforeEach(() => {
    node.v1 = () => backup;
  });

  it('writes a complete file that only its owner can read', async () => {
    const file = join(folder, 'a.backup');
    const ran = await onNode(['backup', 'save', file]);
    expect(ran).toEqual({ code: 0, out: `c0ffee\t7\t${createdAt}\t3.0 KiB\n`, err: '' });
    expect(await readFile(file)).toEqual(backup);
    expect((await stat(file)).mode & 0o077).toBe(0);
    expect(await readdir(folder)).toEqual(['a.backup']);
  });

  it('overwrites a file only with --force', async () => {
    const file = join(folder, 'a.backup');
    await writeFile(file, 'old');
    const refused = await onNode(['backup', 'save', file]);
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining('--force') });
    expect(await readFile(file, 'utf8')).toBe('old');
    expect(node.v1Requests).toEqual([]);
    expect(await onNode(['backup', 'save', file, '--force'])).toMatchObject({ code: 0 });
    expect(await readFile(file)).toEqual(backup);
  });

  it('does not overwrite a file that was created during the download', async () => {
    const file = join(folder, 'a.backup');
    node.v1 = () => {
      writeFileSync(file, 'other');
      return backup;
    };
    expect(await onNode(['backup', 'save', file])).toMatchObject({ code: 1, out: '' });
    expect(await readFile(file, 'utf8')).toBe('other');
    expect(await readdir(folder)).toEqual(['a.backup']);
  });

  it.each([
    ['is truncated', backup.subarray(0, -1)],
    ['is corrupt', Buffer.from(backup).fill('y', 1000, 1001)],
  ])('leaves no file when the backup %s', async (_, bytes) => {
    node.v1 = () => bytes;
    const ran = await onNode(['backup', 'save', join(folder, 'a.backup')]);
    expect(ran).toMatchObject({ code: 1, out: '' });
    expect(ran.err).toContain('[backup-malformed]\nnext: ');
    expect(await readdir(folder)).toEqual([]);
  });

  it('names the path that it cannot write', async () => {
    const file = join(folder, 'no', 'a.backup');
    const missing = await onNode(['backup', 'save', file]);
    expect(missing).toMatchObject({ code: 1 });
    const what = `Cannot write "${file}" because directory "${join(folder, 'no')}" does not exist.`;
    expect(missing.err).toBe(
      `error: ${what}\nnext: Create the directory, or choose another path.\n`,
    );
    await writeFile(join(folder, 'file'), '');
    const ran = await onNode(['backup', 'save', join(folder, 'file', 'a.backup')]);
    expect(ran.err).toContain(`${join('file', 'a.backup')}": not a directory (ENOTDIR).\n`);
    expect(ran.err).not.toContain('.partial');
  });

  it('reports no-leader like other commands when there is no leader', async () => {
    node.role = 'Follower';
    node.v1 = () => 'backup-unavailable';
    const args = ['backup', 'save', join(folder, 'a.backup'), '--timeout', '200ms'];
    const ran = await runUntilRefused(() => onNode(args));
    expect(ran).toMatchObject({ code: 4, out: '' });
    expect(ran.err).toContain('The node is not the leader and does not know of one.');
    expect(ran.err).toContain('[no-leader]\nnext: Try again shortly.');
  });

  it('writes to standard output, but fails for a terminal or a closed pipe', async () => {
    expect(await onNode(['backup', 'save', '-'])).toMatchObject({ code: 0, err: '' });
    expect(await onNode(['backup', 'save', '-'], { isTerminal: true })).toMatchObject({ code: 2 });
    const ran = await onNode(['backup', 'save', '-'], { stdout: new ClosedPipe(0) });
    expect(ran).toMatchObject({
      code: 1,
      err: expect.stringContaining('Cannot write the complete backup'),
    });
  });
});

describe('rrmq backup verify', () => {
  // The only chunk of an empty store: its header, and the end marker for zero records.
  const chunk = Buffer.from(
    '0201000000000000120000008871473b00000c000000000000000000000000000000',
    'hex',
  );
  const empty = encodeBackup(chunk);

  it('rejects a file with valid checksums that a restore would reject', async () => {
    const ran = await rrmq(['backup', 'verify', '-'], { stdin: [backup] });
    expect(ran).toMatchObject({
      code: 1,
      out: '',
      err: expect.stringContaining('A restore would reject'),
    });
  });

  it.each(['json', 'jsonl'])('prints the metadata of a backup as %s', async (format) => {
    const file = join(folder, 'a.backup');
    await writeFile(file, empty);
    const ran = await rrmq(['backup', 'verify', file, '-o', format]);
    expect(ran).toMatchObject({ code: 0, err: '' });
    expect(JSON.parse(ran.out)).toEqual({
      file,
      format: 1,
      clusterId: 'c0ffee',
      index: 7,
      at: 1,
      createdAt,
      version: '1',
      chunks: 1,
      bytes: chunk.length,
    });
  });

  it('reads standard input', async () => {
    const stdin = [empty.subarray(0, 100), empty.subarray(100)];
    expect(await rrmq(['backup', 'verify', '-'], { stdin })).toMatchObject({ code: 0 });
  });

  it.each([
    ['is truncated', backup.subarray(0, -1), 'has no trailer'],
    ['is corrupt', Buffer.from(backup).fill('y', 1000, 1001), 'a chunk checksum does not match'],
    ['is not a backup', Buffer.from('something else'), 'it is not an RRMQ backup'],
    ['is empty', Buffer.alloc(0), 'has no trailer'],
  ])('exits with 1 when the input %s', async (_, bytes, text) => {
    const ran = await rrmq(['backup', 'verify', '-'], { stdin: [bytes] });
    expect(ran).toMatchObject({ code: 1, out: '', err: expect.stringContaining(text) });
  });

  it('reports a file that cannot be read', async () => {
    const ran = await rrmq(['backup', 'verify', join(folder, 'none')]);
    expect(ran).toMatchObject({ code: 1, err: expect.stringContaining('Cannot read file') });
  });
});

describe('rrmq backup restore', () => {
  beforeEach(() => {
    node.v1 = () => restored;
  });

  it('sends a file, with the admin token', async () => {
    const file = join(folder, 'a.backup');
    await writeFile(file, backup);
    const env = { RRMQ_URL: node.url, RRMQ_ADMIN_TOKEN: 'secret' };
    const ran = await rrmq(['backup', 'restore', file], { env });
    expect(ran).toEqual({ code: 0, out: '2\t5\n', err: '' });
    expect(node.v1Requests).toEqual([
      {
        call: 'POST /v1/backup?paused=true',
        authorization: 'Bearer secret',
        body: backup.toString('latin1'),
      },
    ]);
  });

  it('does not upload a corrupt file', async () => {
    const file = join(folder, 'a.backup');
    await writeFile(file, backup.subarray(0, -1));
    expect(await onNode(['backup', 'restore', file])).toMatchObject({ code: 1 });
    expect(node.v1Requests).toEqual([]);
  });

  it('sends standard input', async () => {
    const stdin = [backup.subarray(0, 100), backup.subarray(100)];
    const ran = await onNode(['backup', 'restore', '-', '-o', 'json'], { stdin });
    expect(JSON.parse(ran.out)).toEqual({ topics: 2, messages: 5 });
  });

  it.each([
    ['not-empty', 1, 'Start a new cluster'],
    ['not-committed-in-time', 5, 'Check whether the request took effect'],
    ['no-leader', 4, 'Try again shortly.'],
  ] as const)('on the error %s, exits with %i and a hint', async (problem, code, next) => {
    node.v1 = () => problem;
    const ran = await onNode(['backup', 'restore', '-'], { stdin: [backup] });
    expect(ran.code).toBe(code);
    expect(ran.err).toContain(next);
  });

  it('drops a sentence of an error together with the advice that it refers to', () => {
    const text =
      'This node lost leadership during the restore. Upload the backup again. Until then, the cluster accepts no other writes.';
    const error = new RrmqError(text, { code: 'no-leader', outcome: 'none', retryable: true });
    expect(describeError(error)).toBe('This node lost leadership during the restore.');
  });

  it('exits with 130 or 5 when interrupted', async () => {
    const stop = new AbortController();
    node.v1 = () => {
      stop.abort();
      return restored;
    };
    const ran = await onNode(['backup', 'restore', '-'], { stdin: [backup], stop: stop.signal });
    expect([5, 130]).toContain(ran.code); // The upload may have finished, which makes the outcome unknown.
  });
});

describe('progress', () => {
  it('shows bytes, rate and, if the total is known, a percentage', () => {
    const saved = countingBytes('saved', undefined)({ count: 3 << 20, seconds: 2 }, noColors);
    expect(saved).toBe('saved 3.0 MiB  1.5 MiB/s');
    const half = countingBytes('restored', 100);
    expect(half({ count: 50, seconds: 5 }, noColors)).toBe(
      'restored ━━━━━━━━━━━━──────────── 50%  50 B  10 B/s  5s left',
    );
    expect(countingBytes('restored', 0)({ count: 0, seconds: 1 }, noColors)).toContain('100%');
  });

  it.each([
    [0, '0 B'],
    [1023, '1023 B'],
    [1536, '1.5 KiB'],
    [5 * 2 ** 40, '5.0 TiB'],
  ])('%i bytes are %s', (bytes, text) => expect(formatBytes(bytes)).toBe(text));
});
