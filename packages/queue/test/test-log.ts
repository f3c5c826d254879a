import type { CommandPart } from '@rrmq/raft';
import { MemoryStoreHost, type QueueMachine, type StoreHost } from '@rrmq/queue';

/** A log of commands for machines that keep their state in memory: it outlives them, as a node's does. */
export class TestLog {
  #commands = new Map<number, Buffer>();
  /** Whole messages are read from it. */
  reads = 0;
  /** Bytes that were read. */
  bytes = 0;
  /** What is read is damaged. */
  isDamaged = false;

  read(index: number, part?: CommandPart): Buffer {
    const command = this.#commands.get(index);
    if (command === undefined) throw new Error(`the log does not hold entry ${index}`);
    this.reads += 1;
    const read = Buffer.from(command.subarray(part?.from, part?.to));
    this.bytes += read.length;
    return this.isDamaged ? read.fill(1) : read;
  }

  append(index: number, command: Buffer): void {
    this.#commands.set(index, Buffer.from(command));
  }

  /** Entries before this one go. */
  dropBefore(first: number): void {
    for (const index of this.#commands.keys()) if (index < first) this.#commands.delete(index);
  }

  get size(): number {
    return this.#commands.size;
  }
}

const logs = new WeakMap<StoreHost, TestLog>();

/** The log beside these stores; `undefined` for those on disk, which tests open by other hosts. */
export function logOf(host: StoreHost): TestLog | undefined {
  if (!(host instanceof MemoryStoreHost)) return undefined;
  const log = logs.get(host) ?? new TestLog();
  logs.set(host, log);
  return log;
}

/**
 * Opens a machine that finds in the log what it applies. After each third flush the log drops what it can: so all
 * that is tested is tested with bodies in either place.
 */
export async function openLogged(
  machine: QueueMachine,
  log: TestLog | undefined,
  generation = 1,
): Promise<void> {
  await machine.open(generation, log);
  if (log === undefined) return;
  const apply = machine.apply.bind(machine);
  machine.apply = (command, at, index) => {
    log.append(index, command);
    return apply(command, at, index);
  };
  const flush = machine.flush.bind(machine);
  let flushes = 0;
  machine.flush = async (logged) => {
    const index = await flush(logged);
    flushes += 1;
    if (flushes % 3 !== 0) return index;
    machine.release(index);
    log.dropBefore(Math.min(machine.neededFrom ?? Infinity, index + 1));
    return index;
  };
}
