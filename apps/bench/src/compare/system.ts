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
import type { Run } from '../run.ts';
import { poll } from '../waiting.ts';

/** A running cluster or single server under test. */
export interface System {
  readonly version: string;
  /** Waits until all members are up and caught up, and returns them with the leader of `topic` first. */
  readonly members: (topic: string) => Promise<Members>;
  /** Starts counting, and returns a function that reports each member's activity since then (RRMQ only). */
  readonly watchActivity?: () => Promise<() => Promise<Activity[]>>;
}

/** Thrown when a system is missing from this machine or cannot run on it. */
export class NotInstalled extends Error {}

/** Names of the topics, queues or streams that each system creates at startup. */
export const TOPICS = {
  put: 'put',
  flow: 'flow',
  jobs: 'jobs',
  guide: 'guide',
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
  settings: readonly Omit<ServerSettings, 'directory' | 'env'>[],
): Promise<ServerProcess[]> {
  // Omit all other environment variables, because the user may have set some to configure their own servers.
  const { PATH, LANG } = process.env;
  const members = settings.map((each) => {
    mkdirSync(join(directory, each.name));
    return new ServerProcess(run, { ...each, directory, env: { PATH, LANG } });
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

/** Extracts the version number from output such as `nats-server: v2.11.4`. */
export async function readVersion(program: string): Promise<string> {
  return /\d+\.\d+[-\w.]*/.exec(await outputOf(program, ['--version']))?.[0] ?? 'unknown';
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
