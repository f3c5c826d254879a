import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { StoreCorrupt, VersionUnsupported } from '@rrmq/queue';
import { salvageStore } from '@rrmq/queue/internal';
import { type Configuration, DirectoryLocked, NodeDisk } from '@rrmq/raft';
import {
  PRIVATE_DIRECTORY_MODE,
  guardDataDirectory,
  requireSameDirectory,
} from '@rrmq/raft/internal';
import { ExitCode, NodeFailure } from '../process/node-failure.ts';
import { findOwner } from '../salvage/directory-owner.ts';
import { describeSalvage } from '../salvage/salvage-report.ts';
import { installStore, keepOriginals } from '../salvage/salvaged-files.ts';
import { makeDataPrivate } from '../storage/data-directory.ts';
import {
  checkDirectory,
  findGeneration,
  requireDataDirectory,
  toStoreFile,
} from '../storage/directory-check.ts';
import { explainFailure } from '../storage/explain-failure.ts';
import { WHEN_LOCKED, createRecoveryCommands } from './force-new-cluster.ts';
import { exitWith } from './run-node.ts';

/** The exact phrase that `--confirm` requires. */
const CONFIRMATION = 'The other members are permanently lost';

const WORK_DIRECTORY = 'salvage.tmp';

/** A lost segment can affect many thousands of jobs. The saved report lists all of them. */
const PRINTED_LINES_MAX = 200;

/** Rebuilds a stopped node's damaged directory, prints a report and resolves to the exit code. */
export async function salvageCommand(
  directory: string,
  { confirm }: { confirm?: string },
): Promise<ExitCode> {
  guardDataDirectory(directory);
  try {
    requireDataDirectory(directory);
    const lock = await new NodeDisk().lock(directory);
    if (lock === undefined) throw new DirectoryLocked(directory);
    try {
      const lines = await salvage(directory, confirm === CONFIRMATION);
      process.stdout.write(`${lines.join('\n')}\n`);
    } finally {
      requireSameDirectory(directory);
      await rm(join(directory, WORK_DIRECTORY), { recursive: true, force: true });
      await lock.release();
    }
    return ExitCode.done;
  } catch (error) {
    const isHopeless = error instanceof StoreCorrupt && !(error instanceof VersionUnsupported);
    if (isHopeless) return exitWith(pointToBackups(directory, error.message));
    return exitWith(explainFailure(error, { directory, whenLocked: WHEN_LOCKED }));
  }
}

async function salvage(directory: string, areOthersLost: boolean): Promise<string[]> {
  const check = await checkDirectory(directory);
  const log = check.remains;
  if (log === undefined)
    return [`The log and the store in ${directory} are intact, so they were not changed.`];
  if (log.unsupported !== undefined) throw new VersionUnsupported(log.unsupported);
  const owner = findOwner(directory, log);
  if (owner === undefined)
    throw pointToBackups(directory, 'no readable log file identifies the node');
  const { configuration } = log;
  const isAlone = configuration?.members.length === 1;
  if (!isAlone && !areOthersLost) throw askForConfirmation(directory, configuration);

  makeDataPrivate(directory);
  const workDirectory = join(directory, WORK_DIRECTORY);
  requireSameDirectory(directory);
  await rm(workDirectory, { recursive: true, force: true });
  requireSameDirectory(directory);
  await mkdir(workDirectory, PRIVATE_DIRECTORY_MODE);
  const file = toStoreFile(directory, findGeneration(directory, log));
  const salvaged = await salvageStore({
    file,
    log,
    workDirectory,
    commands: createRecoveryCommands(),
  });
  const report = describeSalvage(check, log, salvaged);
  log.close();
  const aside = await keepOriginals(directory, `${report.join('\n')}\n`);
  await installStore(directory, log, owner, salvaged);

  const omitted = report.length - PRINTED_LINES_MAX;
  return [
    ...report.slice(0, PRINTED_LINES_MAX),
    ...(omitted > 0 ? [`            and ${omitted} more lines in report.txt`] : []),
    `originals   ${aside} has the original files and report.txt`,
    ...(isAlone
      ? []
      : [
          'removed     all other members, and any writes that only they had (never restart them with their old data)',
        ]),
    'next step   Check the disk, start this node as usual, and save a backup.',
  ];
}

function askForConfirmation(
  directory: string,
  configuration: Configuration | undefined,
): NodeFailure {
  const message = [
    configuration === undefined
      ? `The member list in ${directory} is unreadable, so the node may belong to a larger cluster.`
      : `${directory} belongs to a cluster of ${configuration.members.length} members, so it may not be the last copy of the data.`,
    'If a majority is healthy, replace this node instead. If only a minority or a standby is intact,',
    'use force-new-cluster there. Salvaging makes this node the only member, and loses any writes',
    'that only the other members have.',
  ].join('\n');
  const hint = `To continue, stop all nodes and add: --confirm "${CONFIRMATION}"`;
  return new NodeFailure(message, ExitCode.usage, hint);
}

function pointToBackups(directory: string, problem: string): NodeFailure {
  const message = `Cannot rebuild a consistent state from ${directory}: ${problem}. The log and the store were not changed.`;
  const hint =
    'Keep the directory. Start a node with an empty one, and restore your latest backup with "rrmq backup restore <file>".';
  return new NodeFailure(message, ExitCode.corruptLog, hint);
}
