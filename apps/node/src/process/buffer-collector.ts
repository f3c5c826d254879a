// V8 lets 64 MiB of buffers become garbage before it starts a collection, and more while that
// collection runs. No flag changes this, so a node with a small budget collects them itself.
import { getHeapStatistics } from 'node:v8';
import { runInNewContext } from 'node:vm';

const CHECK_MS = 25;

/** The rest of the budget is for native memory, and for the buffers allocated between two checks. */
const BUDGET_SHARE = 0.55;

/** Buffers that are still in use must not cause one collection after another. */
const GROWTH_BYTES_MIN = 16 * 2 ** 20;

/** Collects garbage whenever new buffers bring the process close to its budget. Needs `--expose-gc`. */
export function startCollectingBuffers(memoryBytes: number): void {
  let collect = globalThis.gc;
  let lowestBytes = Infinity;
  setInterval(() => {
    const { external_memory: bufferBytes, total_heap_size: heapBytes } = getHeapStatistics();
    lowestBytes = Math.min(lowestBytes, bufferBytes);
    if (bufferBytes - lowestBytes < GROWTH_BYTES_MIN) return;
    if (heapBytes + bufferBytes < BUDGET_SHARE * memoryBytes) return;
    // If the flag was set after startup, only a new context has the function.
    collect ??= runInNewContext('gc') as NodeJS.GCFunction;
    collect();
    // V8 frees the buffers in the background, but finishes that before the next minor collection.
    collect({ type: 'minor' });
    lowestBytes = getHeapStatistics().external_memory;
  }, CHECK_MS).unref();
}
