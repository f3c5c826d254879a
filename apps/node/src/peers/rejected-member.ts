// Handles the rejection of this node by the cluster. A node is rejected if it was removed while offline or has lost its
// disk.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { DirectoryLocked, NodeDisk, type NodeEvent } from '@rrmq/raft';
import { SUPERSEDED_FILE } from '@rrmq/raft/internal';
import type { Logger } from 'pino';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { namesIn, writeJsonAtomically } from '../storage/data-directory.ts';

/** Marker file in the data directory that makes the next run join as a new member. */
const REJECTED_MARKER_FILE = 'refused.json';

/** Subdirectory that receives the rejected member's old data. If it is taken, a number is appended to the name. */
const FORMER_FOLDER = 'former';

/** Matches the files that hold a member's state. Other files are left in place. */
const MEMBER_FILES = /^(?:\d+\.log|state-.*|spare.*|ballast.*|joined\.json|founded\.json)$/;

const HOLDS_WRITES =
  'It holds the only copy of any writes that the second cluster accepted. See "A second cluster" in docs/operate/troubleshooting.md.';

export const isMarkedRejected = (directory: string): boolean =>
  namesIn(directory).includes(REJECTED_MARKER_FILE);

export const markRejected = (
  directory: string,
  reason: { readonly code: string; readonly text: string },
): Promise<void> => writeJsonAtomically(join(directory, REJECTED_MARKER_FILE), reason);

/**
 * Returns an event listener that shuts down the node if the node is rejected by a peer during startup. A node that is
 * removed while running does not rejoin, because that removal was deliberate, unless
 * `--drop-after-ms` removed it.
 */
export function exitWhenRejected(
  directory: string,
  end: (error: unknown) => void,
): (event: NodeEvent) => void {
  let hasHadLeader = false;
  let isExiting = false;
  return (event) => {
    if (event.kind === 'role-changed' && event.leader !== 0) hasHadLeader = true;
    if (event.kind !== 'excluded' || isExiting) return;
    const { code, text } = event;
    if (hasHadLeader && code !== 'dropped') return;
    isExiting = true;
    const message = `The cluster rejected this member: ${text}.`;
    const hint =
      'Restart the node with the same options. The node will move its old data aside and join as a new member.';
    const failure = new NodeFailure(message, ExitCode.notJoined, hint);
    markRejected(directory, { code, text }).then(() => end(failure), end);
  };
}

/**
 * Moves the member's data to a new subdirectory. Earlier data is never replaced, because it may be the only copy of the
 * writes that a second cluster accepted. The marker file is deleted last, so the next run finishes an interrupted move.
 */
export async function setAside(directory: string, logger: Logger): Promise<void> {
  const disk = new NodeDisk();
  const lock = await disk.lock(directory);
  if (lock === undefined) throw new DirectoryLocked(directory);
  try {
    const names = readdirSync(directory);
    const former = join(directory, unusedFolder(names));
    const moving = join(directory, `${FORMER_FOLDER}.tmp`);
    const files = names.filter((name) => MEMBER_FILES.test(name));
    // Move this marker last, so that an interrupted move cannot leave the data unmarked.
    const isSuperseded = names.includes(SUPERSEDED_FILE);
    if (isSuperseded) files.push(SUPERSEDED_FILE);
    if (files.length > 0) await disk.makeDirectory(moving);
    for (const name of files) await disk.rename(join(directory, name), join(moving, name));
    if (existsSync(moving)) await disk.rename(moving, former);
    await disk.syncParents(former);
    await disk.unlink(join(directory, REJECTED_MARKER_FILE));
    const text = `Joining as a new member. The old data was moved to ${former}. ${isSuperseded ? HOLDS_WRITES : 'Keep it until this node is a voter again. Delete it when you no longer need it.'}`;
    logger.warn({ event: 'set-aside', directory: former }, text);
  } finally {
    await lock.release();
  }
}

/** Returns the disk space of the files that `setAside` would keep. */
export function measureMemberFiles(directory: string): number {
  return namesIn(directory)
    .filter((name) => MEMBER_FILES.test(name))
    .map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0)
    .reduce((bytes, blocks) => bytes + blocks * 512, 0);
}

function unusedFolder(names: readonly string[]): string {
  let name = FORMER_FOLDER;
  for (let number = 2; names.includes(name); number += 1) name = `${FORMER_FOLDER}-${number}`;
  return name;
}
