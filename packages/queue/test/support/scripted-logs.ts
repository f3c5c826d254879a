// Stores the scripted logs of former rules. Each has its own file, so that adding a log never replaces a recording.
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import type { RecordedEntry } from '../checks/recorded-logs.ts';
import { applyEntry, hashSnapshot, hashText } from './replays/log-trace.ts';
import type { QueueBuild } from './replays/queue-build.ts';

const FOLDER = new URL('../recorded-logs/scripted/', import.meta.url);

interface ScriptedOutcome {
  readonly stateHash: number;
  /** A hash of the time at which work is next due, after each entry. */
  readonly timersHash: number;
  /** A hash of the final snapshot, because many former rules show only in the stored state. */
  readonly snapshotHash: number;
}

export interface ScriptedLog extends ScriptedOutcome {
  readonly name: string;
  /** The cluster version with which the log starts. */
  readonly version: number;
  /** The commit of the release that computed the outcome. */
  readonly release: string;
  readonly entries: readonly RecordedEntry[];
}

/** Replays a log. It uses none of the views of messages and flows, because they differ between releases. */
export async function computeOutcome(
  { QueueMachine, MemoryStoreHost }: QueueBuild,
  entries: readonly RecordedEntry[],
): Promise<ScriptedOutcome> {
  const machine = new QueueMachine({ host: new MemoryStoreHost() });
  await machine.open(1);
  let timersHash = 0;
  for (const [position, entry] of entries.entries()) {
    applyEntry(machine, entry, position);
    timersHash = hashText(`${machine.nextDue()} `, timersHash);
  }
  await machine.flush();
  const snapshotHash = await hashSnapshot(machine);
  const { stateHash } = machine;
  await machine.close();
  return { stateHash, timersHash, snapshotHash };
}

const toPrefix = (version: number): string => `version-${version}-`;

/** Reads the scripted logs of one version, or of all versions. */
export const readScriptedLogs = (version?: number): (ScriptedLog & { readonly title: string })[] =>
  readdirSync(FOLDER)
    .filter((file) => version === undefined || file.startsWith(toPrefix(version)))
    .toSorted()
    .map((file) => brotliDecompressSync(readFileSync(new URL(file, FOLDER))).toString())
    .map((text) => JSON.parse(text) as ScriptedLog)
    .map((log) => ({ ...log, title: `version ${log.version}: ${log.name}` }));

/** Writes a new log. Throws if the log has been recorded before. */
export function writeScriptedLog(log: ScriptedLog): void {
  const file = `${toPrefix(log.version)}${log.name.toLowerCase().replaceAll(/\W+/g, '-')}.json.br`;
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  const bytes = brotliCompressSync(JSON.stringify(log), { params });
  writeFileSync(new URL(file, FOLDER), bytes, { flag: 'wx' });
}
