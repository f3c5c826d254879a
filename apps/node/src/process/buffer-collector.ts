// V8 lets 64 MiB of buffers become garbage before it starts a collection, and more while that
// collection runs. No flag changes this, so a node with a small budget collects them itself.
import { getHeapStatistics } from 'node:v8';
import { runInNewContext } from 'node:vm';

const CHECK_MS = 25;

/** The rest of the budget is for native memory, and for the buffers allocated between two checks. */
const BUDGET_SHARE = 0.45;

/** Buffers that are still in use must not cause one collection after another. */
const GROWTH_BYTES_MIN = 16 * 2 ** 20;

/** The size of the heap and the buffers at which collections begin, or `undefined` with a large budget. */
let thresholdBytes: number | undefined;
/** The lowest size of the buffers since the last full collection. */
let lowestBytes = Infinity;
let collect = globalThis.gc;

/** Collects garbage whenever new buffers bring the process close to its budget. Needs `--expose-gc`. */
export function startCollectingBuffers(memoryBytes: number): void {
  thresholdBytes = BUDGET_SHARE * memoryBytes;
  setInterval(collectBuffersIfNeeded, CHECK_MS).unref();
}

/** Code that allocates many large buffers without yielding must call this, because the timer cannot run. */
export function collectBuffersIfNeeded(): void {
  if (!needsCollection()) return;
  // If the flag was set after startup, only a new context has the function.
  collect ??= runInNewContext('gc') as NodeJS.GCFunction;
  // A minor collection is much shorter, and finds the buffers that were used only briefly. V8 frees
  // the buffers of any collection in the background, but finishes that before the next minor one.
  collect({ type: 'minor' });
  collect({ type: 'minor' });
  if (!needsCollection()) return;
  collect();
  collect({ type: 'minor' });
  lowestBytes = getHeapStatistics().external_memory;
}

function needsCollection(): boolean {
  if (thresholdBytes === undefined) return false;
  const { external_memory: bufferBytes, total_heap_size: heapBytes } = getHeapStatistics();
  lowestBytes = Math.min(lowestBytes, bufferBytes);
  return bufferBytes - lowestBytes >= GROWTH_BYTES_MIN && heapBytes + bufferBytes >= thresholdBytes;
}

/** The default size before Node.js 24.18 and 26.3, which raised it to 64 KiB. */
const POOL_BYTES_MAX = 8192;

/**
 * Limits the pool from which this thread allocates small buffers. Each long-lived one, such as the
 * body of a waiting request or the digest of a token, keeps its whole pool alive.
 */
export function limitBufferPool(): void {
  Buffer.poolSize = Math.min(Buffer.poolSize, POOL_BYTES_MAX);
}
