import { LogCorrupt, type LogIndex, type MachineSnapshot, logIndex, logTime } from '@rrmq/raft';
import { codeOf } from '@rrmq/raft/internal';
import { decodeMeta } from '../state/persistence/meta-record.ts';
import { META_KEY } from '../store/keys.ts';
import { StoreCorrupt, type StoreView } from '../store/store-map.ts';
import type { Store, StoreHost } from '../store/store.ts';
import { walkStore } from '../verify/store-walk.ts';
import { encodeSnapshot } from './snapshot-transfer.ts';

/** What a node provides so that its snapshots and backups check the store before they copy it. */
export interface SnapshotChecks {
  /** Rejects with `StoreCorrupt` if the store's file is not safe to read. */
  checkFile(pause: () => Promise<void>): Promise<void>;
  /** Returns a function that one check calls after each few milliseconds of work. */
  createPause(): () => Promise<void>;
  /** Resolves when the reader needs another chunk in order not to time out. */
  whenChunkIsDue(): Promise<void>;
  /** Called when a snapshot fails because of damage. The node can keep running. */
  onDamage(error: Error): void;
}

/** Thrown instead of the next chunk if this node's data is damaged. */
export class SnapshotDamaged extends Error {
  override readonly name = 'SnapshotDamaged';
}

interface CheckedViewOptions {
  readonly checks: SnapshotChecks;
  readonly host: Pick<StoreHost, 'turn'>;
  /** The snapshot's index if the store cannot tell. Such a snapshot fails before its first chunk. */
  readonly flushedIndex: LogIndex;
  readonly payloadBytes: number | undefined;
}

/** Opens a snapshot that releases no job until the whole store has passed a check. */
export function openCheckedView(store: Store, options: CheckedViewOptions): MachineSnapshot {
  const { neededFrom } = store;
  const view = store.snapshot();
  const { index, at } = readPosition(view) ?? { index: options.flushedIndex, at: 0 };
  const closing = new AbortController();
  return {
    index: logIndex(index),
    at: logTime(at),
    neededFrom: neededFrom === undefined ? undefined : logIndex(neededFrom),
    async *chunks() {
      try {
        yield* checkedChunks(view, options, closing.signal);
      } catch (error) {
        if (!isDamage(error)) throw error;
        options.checks.onDamage(error);
        throw new SnapshotDamaged(error.message, { cause: error });
      }
    },
    close() {
      closing.abort();
      view.close();
    },
  };
}

/** The system errors come from bodies in a log file that is missing or unreadable. */
const isDamage = (error: unknown): error is Error =>
  error instanceof StoreCorrupt ||
  error instanceof LogCorrupt ||
  codeOf(error) === 'ENOENT' ||
  codeOf(error) === 'EIO';

function readPosition(view: StoreView): { index: number; at: number } | undefined {
  try {
    const meta = view.get(META_KEY);
    return meta && decodeMeta(meta);
  } catch (error) {
    if (error instanceof StoreCorrupt) return undefined;
    throw error;
  }
}

async function* checkedChunks(
  view: StoreView,
  options: CheckedViewOptions,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  let hasPassed = false;
  const check = checkView(view, options, signal).then(() => true);
  const chunks = encodeSnapshot(view, options.payloadBytes, { hasPassed: () => hasPassed });
  for (;;) {
    hasPassed ||= (await Promise.race([check, options.checks.whenChunkIsDue()])) === true;
    signal.throwIfAborted();
    const next = chunks.next();
    if (next.done === true) return;
    yield next.value;
    // A learner's window holds many chunks. A leader that built them all at once would miss its heartbeats.
    await options.host.turn();
  }
}

async function checkView(
  view: StoreView,
  { checks, flushedIndex }: CheckedViewOptions,
  signal: AbortSignal,
): Promise<void> {
  const rest = checks.createPause();
  const pause = async (): Promise<void> => {
    await rest();
    signal.throwIfAborted();
  };
  await checks.checkFile(pause);
  signal.throwIfAborted();
  const { index, problem } = await walkStore(view, pause);
  if (problem !== undefined) throw new StoreCorrupt(problem);
  // A damaged header makes LMDB show an earlier transaction, which is consistent but outdated.
  if (index < flushedIndex)
    throw new StoreCorrupt(`the store ends at entry ${index} instead of entry ${flushedIndex}`);
}
