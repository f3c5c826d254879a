import { createHash } from 'node:crypto';
import { readFileSync, readdirSync } from 'node:fs';
import {
  encodeBackupChunkHead,
  encodeBackupStart,
  encodeBackupTrailer,
} from '@rrmq/contract/internal';

/** The only chunk of an empty store: its header, and the end marker for zero records. */
const EMPTY_CHUNK = Buffer.from(
  '0201000000000000120000008871473b00000c000000000000000000000000000000',
  'hex',
);

/** Returns a backup with valid checksums. By default, it is that of an empty server. */
export function encodeBackup(chunk = EMPTY_CHUNK): Buffer {
  const about = { clusterId: 'c0ffee', index: 7, at: 1, createdAt: '2026-01-01T00:00:00.000Z' };
  const start = encodeBackupStart({ format: 1, ...about, version: '1' });
  const before = Buffer.concat([start, encodeBackupChunkHead(chunk), chunk]);
  const sha256 = createHash('sha256').update(before).digest('hex');
  return Buffer.concat([before, encodeBackupTrailer({ chunks: 1, bytes: chunk.length, sha256 })]);
}

/** Reads a file of a Linux process. It is empty once the process has exited. */
export function readProcessFile(pid: number | string, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

/** Returns the Linux processes whose command line contains `text`. */
export const findProcesses = (text: string): number[] =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && readProcessFile(name, 'cmdline').includes(text))
    .map(Number);
