import { mkdirSync, readFileSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { NodeDisk } from '@rrmq/raft';
import {
  LOG_FILES,
  PRIVATE_DIRECTORY_MODE,
  PRIVATE_FILE_MODE,
  hideFromGit,
  makePrivate,
  requireSameDirectory,
} from '@rrmq/raft/internal';
import type { Logger } from 'pino';
import type * as z from 'zod';
import { warnOperator } from '../process/logger.ts';
import { systemErrorCode } from '../process/node-failure.ts';

/** The JSON files that a node may write. */
const RECORDS = [
  'backup-disk',
  'embedded',
  'empty-start',
  'founded',
  'joined',
  'last-backup',
  'pending-restore',
  'refused',
  'rejoin',
  'repairs',
  'secret-files',
  'superseded',
  'told',
];

/** Patterns for the files that a node writes next to its log. */
const NODE_FILES: readonly string[] = [
  'state-[0-9]*.mdb*',
  'former/',
  'former-[0-9]*/',
  'former.tmp/',
  'damaged-[0-9]*/',
  'salvage.tmp/',
  ...RECORDS.flatMap((name) => [`${name}.json`, `${name}.json.tmp`]),
];

/** Restricts a node's existing files to their owner. Returns `false` if all users can still read some. */
export const makeDataPrivate = (directory: string): boolean =>
  makePrivate(directory, [...LOG_FILES, ...NODE_FILES]);

/** Creates a node's data directory if it is missing, and hides the node's files from Git and from other users. */
export function createDataDirectory(directory: string, logger: Logger): void {
  hideFromGit(directory, NODE_FILES);
  if (makeDataPrivate(directory)) return;
  const text = `All users of this machine can read the data in ${directory}, and the node cannot change its permissions. Make the node's user the owner of the files, or restrict the volume with its mount options.`;
  const fields = { event: 'open-data', directory };
  warnOperator(logger, fields, text);
}

/** Atomically writes a JSON file, then syncs it and its parent directories to disk. */
export async function writeJsonAtomically(file: string, value: object): Promise<void> {
  requireSameDirectory(file);
  mkdirSync(dirname(file), { recursive: true, mode: PRIVATE_DIRECTORY_MODE });
  const temp = `${file}.tmp`;
  requireSameDirectory(temp);
  writeFileSync(temp, `${JSON.stringify(value, undefined, 2)}\n`, {
    flush: true,
    mode: PRIVATE_FILE_MODE,
  });
  requireSameDirectory(file);
  renameSync(temp, file);
  await new NodeDisk().syncParents(file);
}

/** Returns whether an error proves that a path does not exist. Any other error leaves that open. */
export const isMissing = (error: unknown): boolean =>
  ['ENOENT', 'ENOTDIR'].includes(systemErrorCode(error) ?? '');

/** Runs a read that the caller can do without. Returns `undefined` after a system error. */
export function ifReadable<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    if (systemErrorCode(error) === undefined) throw error;
    return undefined;
  }
}

/** Reads a JSON file. Returns `undefined` if it is missing or invalid, and throws if it is unreadable. */
export function readJsonFile<Value>(file: string, schema: z.ZodType<Value>): Value | undefined {
  try {
    return schema.parse(JSON.parse(readFileSync(file, 'utf8')));
  } catch (error) {
    if (systemErrorCode(error) === undefined || isMissing(error)) return undefined;
    throw error;
  }
}

/** Returns whether the directory contains a Raft log. */
export function holdsLog(directory: string): boolean {
  return logFilesIn(directory).length > 0;
}

export function logFilesIn(directory: string): string[] {
  return namesIn(directory).filter((name) => /^\d+\.log$/.test(name));
}

/** Lists a directory. Returns an empty array if it is missing, and throws if it is unreadable. */
export function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

/** Linux magic numbers of network file systems (see `man 2 statfs`). */
const NETWORK_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xff534d42, 'SMB'],
  [0xfe534d42, 'SMB'],
  [0x01021997, '9P'],
  [0x5346414f, 'AFS'],
  [0x00c36400, 'Ceph'],
  [0x0bd00bd0, 'Lustre'],
]);

/**
 * Warns if the directory is on a network file system. The LMDB documentation says: "Do not use LMDB databases on remote
 * filesystems".
 */
export async function warnOfRemoteDisk(logger: Logger, directory: string): Promise<void> {
  if (process.platform !== 'linux') return;
  const stats = await statfs(directory).catch(() => undefined);
  const name = remoteName(stats?.type ?? 0);
  if (name === undefined) return;
  const text = `Data directory ${directory} is on a network file system (${name}), which can corrupt the store. Stop the node, move the directory to a local disk, and set --data-dir to the new path.`;
  const fields = { event: 'remote-disk', directory };
  warnOperator(logger, fields, text);
}

/**
 * Returns the name of the network file system with the given magic number, or `undefined` for a local file system. Some
 * kernels sign-extend the number, so it is converted to an unsigned value first.
 */
export const remoteName = (type: number): string | undefined =>
  NETWORK_FILE_SYSTEMS.get(type >>> 0);
