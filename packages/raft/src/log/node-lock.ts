import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import * as path from 'node:path';
import type { DirectoryLock } from '../ports.ts';
import { codeOf } from './errors.ts';
import { SOCKET_NAME, isListening, openLockSocket } from './node-lock-socket.ts';
import { PRIVATE_FILE_MODE } from './node-private-files.ts';

/**
 * Lock files are named `lock-1`, `lock-2` and so on, and the highest-numbered file identifies the current holder. If
 * that holder is dead, a process takes over by creating the next-numbered file as a hard link, which only one process
 * can do. The new holder then deletes the lower-numbered files.
 *
 * When a lock is released, the file is emptied rather than deleted, so numbers never decrease. A slower competing process
 * therefore either finds that its number is taken or sees a higher number after linking, and gives up.
 */
const LOCK_NAME = /^lock-(\d+)$/;

/** Identifies the process that holds a lock. The PID alone is not enough, because PIDs are reused. */
interface Holder {
  readonly pid: number;
  /** Process start time in clock ticks since system boot. Empty if the operating system does not provide it. */
  readonly startedAt: string;
  /** The kernel's boot ID. Empty if the operating system does not provide it. */
  readonly bootId: string;
  /** Name of the socket that the holder listens on. Absent on file systems without sockets, and in old lock files. */
  readonly socket?: string | undefined;
}

/**
 * Locks a directory for this process. Returns `undefined` if any live process, including this one,
 * holds the lock. `check` runs before each change, and throws if the directory has been replaced.
 */
export async function lockDirectory(
  directory: string,
  check: () => void,
): Promise<DirectoryLock | undefined> {
  const highest = await highestLock(directory);
  if (highest > 0 && (await isHeld(directory, highest))) return undefined;
  // Listen before creating the lock file, so that the lock never appears to be stale.
  check();
  const socket = await openLockSocket(directory, check);
  let isTaken = false;
  try {
    const holder = { ...(await thisProcess()), socket: socket?.name };
    isTaken = await take(directory, highest + 1, holder, check);
  } finally {
    if (!isTaken) await socket?.close();
  }
  if (!isTaken) return undefined;
  const release = async (): Promise<void> => {
    try {
      check();
      await fs.promises.truncate(lockFile(directory, highest + 1), 0);
    } finally {
      await socket?.close();
    }
  };
  return { release };
}

/** Checks whether a live process holds the lock, without writing to the directory. */
export async function isDirectoryLocked(directory: string): Promise<boolean> {
  const highest = await highestLock(directory);
  return highest > 0 && isHeld(directory, highest);
}

async function take(
  directory: string,
  mine: number,
  holder: Holder,
  check: () => void,
): Promise<boolean> {
  // The name is random because processes in different containers can have the same PID.
  const temp = path.join(directory, `lock-temp-${randomUUID()}`);
  try {
    check();
    await fs.promises.writeFile(temp, JSON.stringify(holder), { mode: PRIVATE_FILE_MODE });
    check();
    if (!(await linked(temp, lockFile(directory, mine)))) return false;
  } finally {
    await remove(temp, check);
  }
  if ((await highestLock(directory)) > mine) {
    await remove(lockFile(directory, mine), check);
    return false;
  }
  await removeStale(directory, mine, holder, check);
  return true;
}

const lockFile = (directory: string, number: number): string =>
  path.join(directory, `lock-${number}`);

async function lockNumbers(directory: string): Promise<number[]> {
  const names = await fs.promises.readdir(directory);
  return names.map((name) => Number(LOCK_NAME.exec(name)?.[1] ?? 0)).filter((number) => number > 0);
}

const highestLock = async (directory: string): Promise<number> =>
  Math.max(0, ...(await lockNumbers(directory)));

/** Deletes lower-numbered lock files, and the sockets of processes that have exited or lost the race for the lock. */
async function removeStale(
  directory: string,
  mine: number,
  { socket }: Holder,
  check: () => void,
): Promise<void> {
  for (const name of await fs.promises.readdir(directory)) {
    const isStale = SOCKET_NAME.test(name)
      ? name !== socket
      : Number(LOCK_NAME.exec(name)?.[1]) < mine;
    if (isStale) await remove(path.join(directory, name), check);
  }
}

async function remove(file: string, check: () => void): Promise<void> {
  check();
  await fs.promises.rm(file, { force: true });
}

async function linked(from: string, to: string): Promise<boolean> {
  try {
    await fs.promises.link(from, to);
    return true;
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false;
    throw error;
  }
}

/**
 * Checks whether a live process holds a lock. An empty lock file means that the lock was released. A missing lock file
 * means that another live process has taken over the lock and deleted the file.
 */
async function isHeld(directory: string, number: number): Promise<boolean> {
  const holder = await readHolder(lockFile(directory, number));
  if (holder === undefined) return false;
  if (holder === 'gone') return true;
  if (holder === 'other-user') return isHeldByOtherUser(directory, number);
  if (holder.socket !== undefined) {
    if (await isListening(directory, holder.socket)) return true;
    // Without a start time, a running process with the holder's PID may be an unrelated one.
    if (holder.startedAt === '') return false;
  }
  const self = await thisProcess();
  if (holder.bootId !== self.bootId || !isAlive(holder.pid)) return false;
  const { startedAt, isZombie } = await readProcess(holder.pid);
  return holder.startedAt === startedAt && !isZombie;
}

/** Checks a lock whose file is unreadable, such as the one that a command under `sudo` has left. */
async function isHeldByOtherUser(directory: string, number: number): Promise<boolean> {
  const stats = fs.statSync(lockFile(directory, number), { throwIfNoEntry: false });
  if (stats?.size === 0) return false;
  const sockets = (await fs.promises.readdir(directory)).filter((name) => SOCKET_NAME.test(name));
  const listening = await Promise.all(sockets.map(async (name) => isListening(directory, name)));
  // Only a closed socket proves that the holder has exited.
  return sockets.length === 0 || listening.includes(true);
}

async function readHolder(file: string): Promise<Holder | 'gone' | 'other-user' | undefined> {
  try {
    const text = await fs.promises.readFile(file, 'utf8');
    return parseHolder(text);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return 'gone';
    if (codeOf(error) === 'EACCES') return 'other-user';
    throw error;
  }
}

/** Parses a lock file. A file that was truncated by a system crash has no holder. */
function parseHolder(text: string): Holder | undefined {
  try {
    const holder: unknown = JSON.parse(text);
    return isHolder(holder) ? holder : undefined;
  } catch {
    return undefined;
  }
}

function isHolder(value: unknown): value is Holder {
  if (typeof value !== 'object' || value === null) return false;
  if ('socket' in value && !SOCKET_NAME.test(String(value.socket))) return false;
  const hasFields = 'pid' in value && 'startedAt' in value && 'bootId' in value;
  return hasFields && typeof value.pid === 'number' && typeof value.startedAt === 'string';
}

async function thisProcess(): Promise<Holder> {
  const bootId = await readOrEmpty('/proc/sys/kernel/random/boot_id');
  const { startedAt } = await readProcess(process.pid);
  return { pid: process.pid, startedAt, bootId: bootId.trim() };
}

/** Process information from `/proc`. */
interface SeenProcess {
  /** See `Holder`. */
  readonly startedAt: string;
  /** Whether the process has exited but has not been reaped. Its PID is still in use, but its files are closed. */
  readonly isZombie: boolean;
}

/**
 * Reads the state, thread count and start time (fields 3, 20 and 22) from `/proc/<pid>/stat`. The command name in field
 * 2 may contain spaces and parentheses. A process counts as a zombie only when all of its threads have exited, because
 * other threads can still write to files after the main thread exits.
 */
async function readProcess(pid: number): Promise<SeenProcess> {
  const stat = await readOrEmpty(`/proc/${pid}/stat`);
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state = '', threads, startedAt = ''] = [fields[0], fields[17], fields[19]];
  return { startedAt, isZombie: ['Z', 'X'].includes(state) && Number(threads) <= 1 };
}

async function readOrEmpty(file: string): Promise<string> {
  try {
    return await fs.promises.readFile(file, 'utf8');
  } catch {
    return '';
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return codeOf(error) === 'EPERM';
  }
}
