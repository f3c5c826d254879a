import { accessSync, constants, mkdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { Activity } from '../cluster/activity.ts';
import {
  leaderFirst,
  type Members,
  outputOf,
  ServerProcess,
  type ServerSettings,
} from '../cluster/server-process.ts';
import type { ClientTarget, Publisher } from '../load/queue-client.ts';
import type { Run } from '../run.ts';
import { poll } from '../waiting.ts';

/** A running cluster or single server under test. */
export interface System {
  readonly version: string;
  /** Waits until all members are up and caught up, and returns them with the leader of `topic` first. */
  readonly members: (topic: string) => Promise<Members>;
  /** Starts counting, and returns a function that reports each member's activity since then (RRMQ only). */
  readonly watchActivity?: () => Promise<() => Promise<Activity[]>>;
  /** Opens a publisher that follows leader changes. Present only for systems that support failover. */
  readonly openPublisher?: (target: ClientTarget) => Promise<Publisher>;
}

/** Thrown when a system is missing from this machine or cannot run on it. */
export class NotInstalled extends Error {}

/** Names of the topics, queues or streams that each system creates at startup. */
export const TOPICS = {
  put: 'put',
  flow: 'flow',
  jobs: 'jobs',
  keyed: 'keyed',
  history: 'history',
  real: 'real',
  idle: 'idle',
} as const;

/** Number of members in each cluster. */
export const MEMBERS = 3;

/** Starts a cluster's members concurrently, each with its own directory, and waits until all of them accept connections. */
export async function startMembers(
  run: Run,
  directory: string,
  settings: readonly (Omit<ServerSettings, 'directory' | 'env'> & { env?: NodeJS.ProcessEnv })[],
): Promise<ServerProcess[]> {
  // Omit all other environment variables, because the user may have set some to configure their own servers.
  const { PATH, LANG } = process.env;
  const members = settings.map((each) => {
    mkdirSync(join(directory, each.name));
    return new ServerProcess(run, { ...each, directory, env: { PATH, LANG, ...each.env } });
  });
  await Promise.all(members.map((member) => member.start(20)));
  return members;
}

/** Retries `attempt` while it rejects or returns `undefined`, which is expected while a cluster is forming. */
export function retryUntilReady<Found>(what: string, attempt: () => Promise<Found | undefined>) {
  return poll(what, () => attempt().catch(() => undefined), { everyMs: 50 });
}

/** Waits until `getLeaderName` returns a member's name, and returns the members with that leader first. */
export function waitForLeader(
  members: ServerProcess[],
  getLeaderName: () => Promise<string | undefined>,
) {
  return retryUntilReady('a leader', async () => {
    const leaderName = await getLeaderName();
    const leader = members.find(({ name }) => name === leaderName);
    return leader && leaderFirst(members, leader);
  });
}

/**
 * Returns the path of a program, searching `folders` first and then PATH.
 * @throws {NotInstalled} If the program is not found.
 */
export function findProgram(name: string, folders: readonly string[] = []): string {
  const all = [...folders, ...(process.env['PATH'] ?? '').split(delimiter)];
  const path = all.map((folder) => join(folder, name)).find(isExecutable);
  if (path === undefined) throw new NotInstalled(`The program "${name}" was not found on PATH.`);
  return path;
}

export async function readVersion(program: string, env = process.env): Promise<string> {
  return parseVersion(await outputOf(program, ['--version'], env));
}

/** Extracts the first version number from output such as `etcd Version: 3.6.1`. */
export function parseVersion(text: string): string {
  return /\d+\.\d+[-\w.]*/.exec(text)?.[0] ?? 'unknown';
}

/** Returns whether `version` is at least `major.minor`. */
export function isAtLeast(version: string, major: number, minor: number): boolean {
  const [ownMajor = 0, ownMinor = 0] = version.split('.').map(Number);
  return ownMajor > major || (ownMajor === major && ownMinor >= minor);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
