// Rewrites the membership of a stopped node: turns the node into a single-node cluster, or changes its address.
import { isDeepStrictEqual } from 'node:util';
import { assert } from '../core/assert.ts';
import {
  type Configuration,
  type Member,
  type NodeAddress,
  allVoters,
  decodeConfiguration,
  encodeConfiguration,
} from '../core/configuration.ts';
import { EntryBatch, EntryType } from '../core/entries.ts';
import {
  type LogIndex,
  type LogTime,
  NO_NODE,
  type NodeId,
  logIndex,
  term,
} from '../core/numbers.ts';
import { EMPTY_WRITE } from '../core/ready.ts';
import { LogDirectory } from '../log/directory.ts';
import { DirectoryLocked, NoLog, codeOf } from '../log/errors.ts';
import type { FoundLog, LogOptions } from '../log/log-options.ts';
import { readRuns } from '../log/log-reader.ts';
import { DurableLog } from '../log/log.ts';
import { lockUsingBallast } from '../log/open-log.ts';
import { Recovery } from '../log/recovery.ts';
import type { Disk, Random } from '../ports.ts';
import { NotMember } from './options.ts';
import { GROUP_ID } from './startup.ts';

interface ForceOptions {
  readonly disk: Disk;
  readonly random: Random;
  /** The data directory of a stopped node. */
  readonly directory: string;
}

/** The result of `forceNewCluster`. */
export interface ForcedCluster {
  readonly nodeId: NodeId;
  readonly clusterEpoch: number;
  /** Index of the last entry kept from the old cluster. */
  readonly last: LogIndex;
  /** Log time of that entry, or 0 if the log holds no entry with a time. */
  readonly lastAt: LogTime;
  /** The members that were removed. */
  readonly removed: readonly NodeId[];
}

interface LogEnd extends Pick<ForcedCluster, 'nodeId' | 'last' | 'lastAt'> {
  readonly configuration: Configuration;
}

/**
 * Makes a stopped node the only member of a new cluster, after a majority of the old cluster is permanently lost. All
 * entries in the node's log are kept and count as committed. Acknowledged entries that this node never received are
 * lost.
 *
 * The cluster epoch is durably incremented first, so that nodes of the old cluster are rejected if they return. Rejects
 * with `NoLog`, `DirectoryLocked`, `LogCorrupt`, `NotMember` or a file system error.
 */
export async function forceNewCluster(
  options: ForceOptions & {
    /** Commands that the new cluster applies after the old entries and before any new proposal. */
    readonly commands?: readonly Buffer[];
    /** The node's new address. By default, the address stays the same. */
    readonly address?: NodeAddress | undefined;
    /** Called with the end of the log before anything is changed. Throw to abort. */
    readonly confirm?: ((end: LogEnd) => void) | undefined;
  },
): Promise<ForcedCluster> {
  if (options.confirm !== undefined) options.confirm(await readLogEnd(options));
  const ownMember = (found: FoundLog): Member => {
    const { nodeId } = found.identity;
    const { members, nextId } = newestConfiguration(found);
    const self = members.find(({ id }) => id === nodeId);
    if (self === undefined) throw new NotMember(options.directory, nodeId, nodeId >= nextId);
    return self;
  };
  // Inspect the log first, so that a rejected node keeps its epoch and can still follow the old cluster.
  return withLog(options, { raisesEpoch: true, inspect: ownMember }, async (log) => {
    const { identity, last, lastAt } = log.recovered;
    const old = newestConfiguration(log.recovered);
    const self = ownMember(log.recovered);
    await appendConfiguration(
      log,
      {
        ...allVoters([{ ...self, address: options.address ?? self.address }]),
        nextId: old.nextId,
        founding: old.founding,
      },
      options.commands,
    );
    return {
      nodeId: self.id,
      clusterEpoch: identity.clusterEpoch,
      last,
      lastAt,
      removed: old.members.map(({ id }) => id).filter((id) => id !== self.id),
    };
  });
}

/** Reads a stopped node's last entry and latest configuration without modifying the log. */
export async function readLogEnd({
  disk,
  directory,
}: Omit<ForceOptions, 'random'>): Promise<LogEnd> {
  const files = new LogDirectory(disk, directory);
  // Check for a log before locking, so that no lock file is created in an unrelated directory.
  const { segments } = await files.contents().catch((error: unknown) => {
    throw ['ENOENT', 'ENOTDIR'].includes(String(codeOf(error))) ? new NoLog(directory) : error;
  });
  if (segments.length === 0) throw new NoLog(directory);
  const lock = await lockUsingBallast(disk, directory);
  if (lock === undefined) throw new DirectoryLocked(directory);
  try {
    const found = await new Recovery(files, 0).run();
    if (found === undefined) throw new NoLog(directory);
    const { index, last, compacted } = found.image;
    const { identity } = found.header;
    const configuration = newestConfiguration({ ...found.image.summary(), identity });
    const end = { nodeId: identity.nodeId, configuration, last };
    if (last === compacted.index) return { ...end, lastAt: compacted.at };
    const [batch] = await readRuns(files, index.runs(last, last, 1), 1);
    return { ...end, lastAt: batch?.atOf(last) ?? compacted.at };
  } finally {
    await lock.release();
  }
}

/**
 * Changes the address of a stopped node that is the only member of its cluster. This is safe because no other node
 * needs to agree. Resolves to false, and leaves the log unchanged, if the cluster has another member. Rejects with
 * `NoLog`, `DirectoryLocked`, `LogCorrupt` or a file system error.
 */
export async function moveSoleMember(
  options: ForceOptions,
  address: NodeAddress,
): Promise<boolean> {
  const inspect = (found: FoundLog): void => {
    const [member, ...others] = newestConfiguration(found).members;
    if (member?.id !== found.identity.nodeId || others.length > 0) throw new NoMove(false);
    if (isDeepStrictEqual(member.address, address)) throw new NoMove(true);
  };
  try {
    await withLog(options, { inspect }, async (log) => {
      const old = newestConfiguration(log.recovered);
      const members = old.members.map((member) => ({ ...member, address }));
      await appendConfiguration(log, { ...old, members });
    });
    return true;
  } catch (error) {
    if (error instanceof NoMove) return error.isSoleMember;
    throw error;
  }
}

/** Aborts the opening of a log before anything is written. */
class NoMove extends Error {
  readonly isSoleMember: boolean;

  constructor(isSoleMember: boolean) {
    super('The address stays unchanged.');
    this.isSoleMember = isSoleMember;
  }
}

/** Opens the log of a stopped node, passes the log to `change`, and closes the log afterward. */
async function withLog<Result>(
  { disk, random, directory }: ForceOptions,
  opening: Pick<LogOptions, 'raisesEpoch' | 'inspect'>,
  change: (log: DurableLog) => Promise<Result>,
): Promise<Result> {
  let fail: (error: Error) => void = () => undefined;
  const failed = new Promise<never>((_, reject) => (fail = reject));
  failed.catch(() => undefined);
  const log = await DurableLog.open({
    ...opening,
    disk,
    directory,
    groupId: GROUP_ID,
    create: undefined,
    // The store is not open, so assume that the store needs every entry.
    neededFrom: () => logIndex(1),
    newSalt: () => Math.floor(random.next() * 0x1_0000_0000),
    onFailure: (error) => fail(error),
  });
  try {
    const result = await Promise.race([change(log), failed]);
    await log.close({ clean: true });
    return result;
  } catch (error) {
    await log.close({ clean: false });
    throw error;
  }
}

function newestConfiguration({ configurations }: FoundLog): Configuration {
  const newest = configurations.at(-1);
  assert(newest !== undefined, 'the log must contain a configuration');
  return decodeConfiguration(newest.payload);
}

/**
 * Appends the commands and then a configuration, so that a crash cannot keep the configuration without the commands.
 * The entries use a new term, so that an old leader cannot append entries after them.
 */
async function appendConfiguration(
  log: DurableLog,
  configuration: Configuration,
  commands: readonly Buffer[] = [],
): Promise<void> {
  const { hardState, last, lastAt } = log.recovered;
  const newTerm = term(hardState.term + 1);
  const entries = [
    ...commands.map((payload) => ({ type: EntryType.command, payload })),
    { type: EntryType.configuration, payload: encodeConfiguration(configuration) },
  ];
  const batches = entries.map(({ type, payload }, offset) => {
    const first = logIndex(last + 1 + offset);
    return EntryBatch.encode({ groupId: GROUP_ID, first, term: newTerm, at: lastAt, type }, [
      payload,
    ]);
  });
  await new Promise<void>((resolve) => {
    log.append({ ...EMPTY_WRITE, hardState: { term: newTerm, vote: NO_NODE }, batches }, resolve);
  });
}
