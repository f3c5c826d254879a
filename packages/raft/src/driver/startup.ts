// Node startup: opens the log and the store, checks that they match, and builds the core from their contents.
import { isDeepStrictEqual } from 'node:util';
import {
  type Member,
  type NodeAddress,
  allVoters,
  decodeConfiguration,
  encodeConfiguration,
} from '../core/configuration.ts';
import { type LogIndex, type NodeId, logIndex } from '../core/numbers.ts';
import { Raft } from '../core/raft.ts';
import { DEFAULT_SETTINGS, type Settings } from '../core/settings.ts';
import { requireNotSuperseded } from '../founding/guard.ts';
import type { FoundLog, LogOptions, NewDirectory, Recovered } from '../log/log-options.ts';
import { DurableLog } from '../log/log.ts';
import type { LoggedCommands, Random, StateMachine } from '../ports.ts';
import type { NodeEvent } from './group.ts';
import {
  type JoiningNode,
  type NewNode,
  type RaftNodeOptions,
  StoreMismatch,
  WrongDirectory,
} from './options.ts';

/** A node runs a single Raft group, but every record and RPC carries a group ID. */
export const GROUP_ID = 1;

/** The epoch of a new cluster. `forceNewCluster` increments it. */
const FIRST_CLUSTER_EPOCH = 1;

/** The callbacks that the running node provides to its log. */
type LogHost = Pick<
  LogOptions,
  'onFailure' | 'onCompacted' | 'onSlowWrite' | 'keepFrom' | 'freeBytes' | 'lacksRoom'
>;

/**
 * Opens the log, then opens the store at the generation recorded in the log. If the two do not match, closes both and
 * throws.
 */
export async function openLogAndStore<Result>(
  options: RaftNodeOptions<Result>,
  host: LogHost,
): Promise<DurableLog> {
  const { directory, machine } = options;
  const log = await DurableLog.open({ ...logOptionsOf(options), ...host });
  try {
    if (options.guardsFounding) await requireNotSuperseded(options.ports.disk, directory);
    const commands: LoggedCommands = {
      needsNoStore: log.recovered.mark === undefined,
      read: (index, part) => log.readCommand(index, part),
    };
    await machine.open(log.recovered.mark?.generation ?? 1, commands);
    requireStoreMatchesLog(directory, log, machine);
    return log;
  } catch (error) {
    await machine.close().catch(() => undefined);
    await log.close({ clean: false });
    throw error;
  }
}

/** Builds the core's settings from the node options and the defaults. */
export function settingsOf(options: RaftNodeOptions<unknown>, log: DurableLog): Settings {
  // Entry 1 lists the initial members, and only a leader appends further entries.
  const isNewCluster = log.recovered.last <= 1 && 'members' in (options.create ?? {});
  return {
    ...DEFAULT_SETTINGS,
    ...options.timing,
    ...options.limits,
    knowsClockSteps: options.machine.aheadMs !== undefined,
    offer: {
      supported: options.machine.supportedVersion ?? DEFAULT_SETTINGS.offer.supported,
      held: options.exemptsNewCluster && isNewCluster ? undefined : options.heldVersion,
    },
    foundingId: options.guardsFounding ? newInstanceId(options.ports.random) : undefined,
    id: log.recovered.identity.nodeId,
    groupId: GROUP_ID,
  };
}

/** Builds the core from the recovered log. Entries included in the store count as committed and applied. */
export function newCore(
  { ports, machine }: RaftNodeOptions<unknown>,
  log: DurableLog,
  settings: Settings,
): Raft {
  const { recovered } = log;
  return new Raft({
    settings,
    random: ports.random,
    hardState: recovered.hardState,
    log: recovered,
    configurations: recovered.configurations.map(({ index, payload }) => ({
      index,
      configuration: decodeConfiguration(payload),
    })),
    instances: new Map([
      ...recovered.peers,
      [recovered.identity.nodeId, recovered.identity.instanceId],
    ]),
    applied: logIndex(Math.max(machine.flushedIndex, recovered.mark?.index ?? 0)),
    now: { monotonicMs: ports.clock.monotonicMs(), wallMs: ports.clock.wallMs() },
  });
}

export function openedEvent(recovered: Recovered, flushed: LogIndex): NodeEvent {
  const { identity, hardState, incarnation, last, clean, tornBytes } = recovered;
  const [id, term] = [identity.nodeId, hardState.term];
  return { kind: 'opened', id, incarnation, last, term, flushed, clean, tornBytes };
}

function logOptionsOf<Result>(options: RaftNodeOptions<Result>): Omit<LogOptions, keyof LogHost> {
  const { ports, directory, create, machine } = options;
  return {
    disk: ports.disk,
    directory,
    groupId: GROUP_ID,
    create: create === undefined ? undefined : newDirectory(create, ports.random),
    segmentBytes: options.segmentBytes,
    keepBytes: options.keepLogBytes,
    keepBytesMax: options.keepLogBytesMax,
    ballastBytes: options.ballastBytes,
    neededFrom: () => machine.neededFrom,
    inspect: (found) => {
      if (create === undefined || belongsTo(found, create)) return;
      throw new WrongDirectory(directory, found.identity);
    },
    pace: {
      nowMs: () => ports.clock.monotonicMs(),
      sleep: (ms) => new Promise((resolve) => void ports.timers.after(ms, resolve)),
    },
    newSalt: () => Math.floor(ports.random.next() * 0x1_0000_0000),
  };
}

/**
 * Checks that the log continues where the store ends, and that the log has every entry that the store needs. Throws
 * `StoreMismatch` otherwise.
 */
function requireStoreMatchesLog(
  directory: string,
  { compacted, recovered: { mark, last } }: DurableLog,
  { flushedIndex, neededFrom }: StateMachine<unknown>,
): void {
  if (mark !== undefined && flushedIndex < mark.index) {
    const reason = `the store ends at entry ${flushedIndex}, but the log expects it to include entry ${mark.index}`;
    throw new StoreMismatch(directory, reason);
  }
  if (flushedIndex > last) {
    const reason = `the store includes entry ${flushedIndex}, but the log ends at entry ${last}, so the newest log file is missing or has lost its end`;
    throw new StoreMismatch(directory, reason);
  }
  if (neededFrom !== undefined && neededFrom <= compacted) {
    const reason = `the store needs entry ${neededFrom}, but the log starts at entry ${compacted + 1}`;
    throw new StoreMismatch(directory, reason);
  }
}

/** Generates an instance ID of 32 random hex digits. */
export function newInstanceId(random: Random): string {
  const digits = Array.from({ length: 32 }, () => Math.floor(random.next() * 16).toString(16));
  return digits.join('');
}

/** Returns the initial contents of an empty data directory. A founding node gets a new instance ID on every call. */
function newDirectory(start: NewNode | JoiningNode, random: Random): NewDirectory {
  if ('configuration' in start) {
    const { nodeId: id, clusterId, clusterEpoch, instanceId, configuration } = start;
    return {
      identity: { clusterId, clusterEpoch, instanceId, nodeId: id },
      joining: encodeConfiguration(configuration),
    };
  }
  const { nodeId: id, clusterId, members } = start;
  return {
    identity: {
      clusterId,
      clusterEpoch: FIRST_CLUSTER_EPOCH,
      instanceId: newInstanceId(random),
      nodeId: id,
    },
    firstConfiguration: encodeConfiguration(allVoters(members)),
  };
}

/** Checks whether an existing log belongs to the node being started. */
function belongsTo(found: FoundLog, start: NewNode | JoiningNode): boolean {
  const { identity, configurations } = found;
  if (identity.nodeId !== start.nodeId) return false;
  if (identity.clusterId === start.clusterId) return true;
  if ('configuration' in start) return false;
  const { members, storedWins } = start;
  const newest = configurations.at(-1);
  if (!storedWins || newest === undefined) return false;
  const stored = decodeConfiguration(newest.payload).members;
  return isDeepStrictEqual(addressOf(start.nodeId, stored), addressOf(start.nodeId, members));
}

const addressOf = (id: NodeId, members: readonly Member[]): NodeAddress | undefined =>
  members.find((member) => member.id === id)?.address;
