import { MemoryStoreHost, type QueueMachine, type StoreHost } from '@rrmq/queue';
import type { CommandPart } from '@rrmq/raft';

/** A command log for machines with an in-memory store. Like a node's log, it outlives the machine. */
export class TestLog {
  #commands = new Map<number, Buffer>();
  /** Number of reads. */
  reads = 0;
  /** Number of bytes read. */
  bytes = 0;
  /** Whether reads return corrupt data. */
  isDamaged = false;

  read(index: number, part?: CommandPart): Buffer {
    const command = this.#commands.get(index);
    if (command === undefined) throw new Error(`the log does not hold entry ${index}`);
    this.reads += 1;
    const read = Buffer.from(
      command.subarray(part?.from, part && part.to + (part.aheadBytes ?? 0)),
    );
    this.bytes += read.length;
    return this.isDamaged ? read.fill(1) : read;
  }

  append(index: number, command: Buffer): void {
    this.#commands.set(index, Buffer.from(command));
  }

  /** Drops the entries before this index. */
  dropBefore(first: number): void {
    for (const index of this.#commands.keys()) if (index < first) this.#commands.delete(index);
  }

  get size(): number {
    return this.#commands.size;
  }
}

const logs = new WeakMap<StoreHost, TestLog>();

/** Returns the log of an in-memory host, or `undefined` for a disk host, which tests reopen through other hosts. */
export function logOf(host: StoreHost): TestLog | undefined {
  if (!(host instanceof MemoryStoreHost)) return undefined;
  const log = logs.get(host) ?? new TestLog();
  logs.set(host, log);
  return log;
}

/**
 * Opens a machine whose applied commands are in the log. The log is compacted after every third flush, so that all
 * tests cover bodies in both the log and the store.
 */
export async function openLogged(
  machine: QueueMachine,
  log: TestLog | undefined,
  generation = 1,
): Promise<void> {
  await machine.open(generation, log);
  if (log === undefined) return;
  const apply = machine.applyInSlices.bind(machine);
  machine.applyInSlices = (command, at, index, isAwaited) => {
    log.append(index, command);
    return apply(command, at, index, isAwaited);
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
