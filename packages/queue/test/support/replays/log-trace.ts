// Observes everything that a build computes and stores for a log, which is more than the hashes of a recording cover.
import { crc32 } from 'node:zlib';
import type { QueueMachine, QueueResult } from '@rrmq/queue';
import { logIndex, logTime } from '@rrmq/raft';
import type { Store } from '../../../src/store/store.ts';
import type { RecordedEntry } from '../../checks/recorded-logs.ts';
import type { QueueBuild } from './queue-build.ts';

/** On Node.js 26, optimized code can abort the process if `crc32` has to flatten a string. */
export const hashText = (text: string, before = 0): number => crc32(Buffer.from(text), before);

/** A value that two builds must agree on. */
export interface Observation {
  readonly subject: string;
  /** The index of the last applied entry. */
  readonly index: number;
  readonly value: number | string | undefined;
}

/** Applies an entry, and returns its result if it is a command. */
export function applyEntry(
  machine: QueueMachine,
  [time, content]: RecordedEntry,
  position: number,
): QueueResult | undefined {
  const at = logTime(time);
  const index = logIndex(position + 1);
  if (typeof content === 'string') return machine.apply(Buffer.from(content, 'base64'), at, index);
  if (typeof content === 'number') machine.termStart(at, content, index);
  else machine.clocksSet(at, content, index);
  return undefined;
}

/** Returns a checksum of the snapshot of a machine's flushed state. */
export async function hashSnapshot(machine: QueueMachine): Promise<number> {
  const snapshot = machine.openSnapshot();
  let hash = 0;
  // Stored values end with their own CRC-32, and the CRC-32 of such bytes does not depend on their content.
  for await (const chunk of snapshot.chunks()) hash = hashText(chunk.toString('base64'), hash);
  snapshot.close();
  return hash;
}

/** Describes a result as text. The order of fields, undefined fields and functions do not count. */
function describeValue(value: unknown): string {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  if (Array.isArray(value)) return `[${value.map(describeValue).join()}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? '';
  const fields = Object.entries(value)
    .filter(([, field]) => field !== undefined && typeof field !== 'function')
    .map(([name, field]) => `${name}:${describeValue(field)}`);
  return `{${fields.toSorted().join()}}`;
}

/** Returns a checksum of all keys and values in a store. */
function hashRows(store: Store): number {
  const everything = { entries: Infinity, bytes: Infinity };
  let hash = 0;
  for (const { key, value } of store.range(Buffer.of(0), Buffer.of(255, 255), everything))
    hash = hashText(`${key.toString('base64')} ${value.toString('base64')} `, hash);
  return hash;
}

/**
 * Replays a log. The state is flushed and read up to `checkpoints` times, at even distances and after the last entry.
 * An error ends the trace.
 */
export async function traceLog(
  build: QueueBuild,
  entries: readonly RecordedEntry[],
  checkpoints: number,
): Promise<Observation[]> {
  const trace: Observation[] = [];
  let index = 0;
  const observe = (subject: string, value: Observation['value']): void =>
    void trace.push({ subject, index, value });
  const host = new build.MemoryStoreHost().mount();
  const store = await host.open(1);
  const machine = new build.QueueMachine({ host: { ...host, open: async () => store } });
  await machine.open(1);
  const distance = Math.ceil(entries.length / checkpoints);
  try {
    for (const [position, entry] of entries.entries()) {
      index = position + 1;
      observe('the result', hashText(describeValue(applyEntry(machine, entry, position))));
      observe('the state hash', machine.stateHash);
      observe('the next timer', machine.nextDue());
      if ((entries.length - index) % distance !== 0) continue;
      await machine.flush();
      observe('the stored data', hashRows(store));
    }
    observe('the snapshot', await hashSnapshot(machine));
    await machine.close();
  } catch (error) {
    observe('an error', String(error));
  }
  return trace;
}

/** Describes the first difference between two traces. An error counts as a difference even if both builds throw it. */
export function findDifference(
  base: readonly Observation[],
  changed: readonly Observation[],
): string | undefined {
  for (const [position, expected] of base.entries()) {
    const { subject, index, value } = changed[position] ?? expected;
    if (expected.subject === 'an error')
      return `the base build throws at entry ${expected.index}: ${expected.value}`;
    if (subject === 'an error') return `the changed build throws at entry ${index}: ${value}`;
    if (value !== expected.value) return `${subject} differs after entry ${index}`;
  }
  return undefined;
}
