// Builds a sound store, which needs no log, from a damaged store and a damaged log.
import { randomUUID } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { logIndex, logTime } from '@rrmq/raft';
import {
  type DamagedLog,
  PRIVATE_DIRECTORY_MODE,
  requireSameDirectory,
  codeOf,
} from '@rrmq/raft/internal';
import { encodeCommand } from '../commands/command.ts';
import { QueueMachine } from '../queue-machine.ts';
import { StoreFileReader } from '../store/node-file-reader.ts';
import { NodeStoreHost } from '../store/node-store-host.ts';
import { StoreCorrupt, VersionUnsupported, ensure } from '../store/store-map.ts';
import type { Store, StoreHost } from '../store/store.ts';
import { type StoreReport, walkStore } from '../verify/store-walk.ts';
import { type LostJob, Placeholders } from './placeholders.ts';
import { copyRecords } from './readable-records.ts';

interface SalvageOptions {
  /** Path of the damaged store, which may be missing. */
  readonly file: string;
  readonly log: DamagedLog;
  /** An empty directory for the new store. */
  readonly workDirectory: string;
  /** Commands to apply after the last readable entry. */
  readonly commands: readonly Buffer[];
}

export interface SalvagedStore {
  readonly file: string;
  readonly report: StoreReport;
  /** The last entry of the old log that the store includes. */
  readonly through: number;
  readonly lostJobs: readonly LostJob[];
  /** Descriptions of the records in which a flipped bit was corrected. */
  readonly corrected: readonly string[];
}

/** The state from which the log is replayed. LMDB keeps its last two transactions. */
type Base = 'current' | 'previous' | 'empty';

/** A running node flushes at the same size. */
const DIRTY_BYTES_MAX = 8_388_608;

/** Removing a job can copy a dependent placeholder to a dead-letter topic. Such chains are short. */
const REMOVAL_ROUNDS_MAX = 8;

/** Returns the state that loses the least. Rejects with `StoreCorrupt` if none is consistent. */
export async function salvageStore(options: SalvageOptions): Promise<SalvagedStore> {
  let best: SalvagedStore | undefined;
  let problem: string | undefined;
  for (const base of ['current', 'previous', 'empty'] as const) {
    const directory = join(options.workDirectory, base);
    requireSameDirectory(directory);
    await mkdir(directory, PRIVATE_DIRECTORY_MODE);
    const next = await rebuild(options, base, directory).catch((error: unknown) => {
      // Damaged bytes can cause any error, except for a system error such as a full disk.
      const isSystemError = /^E[A-Z]+$/.test(String(codeOf(error)));
      if (isSystemError || error instanceof VersionUnsupported) throw error;
      problem ??= error instanceof Error ? error.message : String(error);
    });
    requireSameDirectory(directory);
    if (next !== undefined && (best === undefined || losesLess(next, best))) {
      if (best !== undefined) await rm(dirname(best.file), { recursive: true });
      best = next;
    } else await rm(directory, { recursive: true });
    if (best?.lostJobs.length === 0 && best.through >= options.log.last) break;
  }
  if (best === undefined) throw new StoreCorrupt(problem);
  return best;
}

const losesLess = (a: SalvagedStore, b: SalvagedStore): boolean =>
  a.through === b.through ? a.lostJobs.length < b.lostJobs.length : a.through > b.through;

async function rebuild(
  options: SalvageOptions,
  base: Base,
  directory: string,
): Promise<SalvagedStore> {
  const { log, commands } = options;
  const host = new NodeStoreHost(directory);
  const placeholders = new Placeholders(`application/x-lost-${randomUUID()}`);
  let corrected: string[] = [];
  if (base !== 'empty') {
    const file = new StoreFileReader(options.file, base);
    corrected = await withStore(host, async (store) =>
      copyRecords({ file, log, placeholders }, store),
    ).finally(() => file.close());
    await verify(host);
  }
  const through = await withMachine(host, async (machine) => {
    let index: number = machine.appliedIndex;
    for (; log.apply(logIndex(index + 1), machine); index += 1) await flushIfFull(machine);
    ensure(index > 0, 'the store is empty, and the log no longer has its first entry');
    for (const [offset, command] of commands.entries())
      machine.apply(command, logTime(machine.time), logIndex(index + 1 + offset));
    return index;
  });
  const lostJobs = placeholders.isUsed ? await removePlaceholders(host, placeholders) : [];
  return {
    file: join(directory, 'state-1.mdb'),
    report: await verify(host),
    through,
    lostJobs,
    corrected,
  };
}

/** Removes the lost jobs with ordinary commands, so that their keys and flows follow the rules. */
async function removePlaceholders(host: StoreHost, placeholders: Placeholders): Promise<LostJob[]> {
  const lost: LostJob[] = [];
  for (let round = 0; round < REMOVAL_ROUNDS_MAX; round += 1) {
    const messages = await withStore(host, async (store) => {
      const found = placeholders.find(store);
      await store.write(found.requests).flushed;
      return found.messages;
    });
    if (messages.length === 0) return lost;
    await withMachine(host, async (machine) => {
      for (const { job, topicNumber, sequence } of messages) {
        const target = {
          kind: 'remove',
          topic: job.topic,
          topicNumber,
          sequences: [sequence],
        } as const;
        // The application must be able to publish a job again unless its work is done.
        const command = encodeCommand(
          job.state === 'completed'
            ? { ...target, state: 'completed' }
            : { ...target, state: 'all', freeDedupId: true },
        );
        machine.apply(command, logTime(machine.time), logIndex(machine.appliedIndex + 1));
        lost.push(job);
        await flushIfFull(machine);
      }
    });
  }
  throw new StoreCorrupt('the jobs with damaged bodies cannot be removed');
}

async function verify(host: StoreHost): Promise<StoreReport> {
  const report = await withStore(host, async (store) => walkStore(store, async () => host.turn()));
  if (report.problem !== undefined) throw new StoreCorrupt(report.problem);
  return report;
}

async function flushIfFull(machine: QueueMachine): Promise<void> {
  if (machine.dirtyBytes >= DIRTY_BYTES_MAX) await machine.flush();
}

async function withStore<T>(host: StoreHost, use: (store: Store) => Promise<T>): Promise<T> {
  const store = await host.open(1);
  try {
    return await use(store);
  } finally {
    await store.close();
  }
}

async function withMachine<T>(
  host: StoreHost,
  use: (machine: QueueMachine) => Promise<T>,
): Promise<T> {
  const machine = new QueueMachine({ host });
  try {
    await machine.open(1);
    const result = await use(machine);
    await machine.flush();
    return result;
  } finally {
    await machine.close();
  }
}
