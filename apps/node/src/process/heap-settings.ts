// Fits the garbage collector and the allocator to the memory budget. Node.js reads most of these
// settings only when a process starts.
import { setFlagsFromString } from 'node:v8';
import { readManifest } from '../manifest.ts';
import { startCollectingBuffers } from './buffer-collector.ts';
import { isPipe } from './pipes.ts';
import { IS_WINDOWS } from './platform.ts';

/** From this budget on, the garbage of the usual settings fits. A 1 GB host reports a little more. */
const LARGE_BUDGET_BYTES = 768 * 2 ** 20;

/** Without these variables, glibc keeps the memory of freed bodies and of every compiler thread. */
const SMALL_ALLOCATOR = { MALLOC_ARENA_MAX: '1', MALLOC_MMAP_THRESHOLD_: '1048576' };

/**
 * These flags are safe to change in a running process. V8 reads them only to compute the heap's next
 * limit and to create a context.
 */
const CHANGEABLE_FLAG = /^--(?:heap-growing-percent|expose-gc)/;

/** V8 accepts one or two leading dashes, and underscores instead of the other dashes. */
const GROWTH_FLAG = /^--?heap[-_]growing[-_]percent\b/;

/** With this flag, V8 aborts the process if any flag changes. */
const FREEZE_FLAG = /^--?freeze[-_]flags[-_]after[-_]init\b/;

/** Node.js has this function from version 22.15 on. */
interface Replaceable {
  execve?(file: string, args: readonly string[], env: NodeJS.ProcessEnv): never;
}

interface HeapSettings {
  readonly v8Flags: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

/** Returns the flags and the environment with which to start a node that has this budget. */
export function chooseHeapSettings(memoryBytes: number): HeapSettings {
  const { v8Flags, smallV8Flags } = readManifest();
  if (memoryBytes >= LARGE_BUDGET_BYTES) return { v8Flags, env: process.env };
  return { v8Flags: smallV8Flags, env: { ...SMALL_ALLOCATOR, ...process.env } };
}

/**
 * Applies the settings of a small budget to this process. The call can replace the process with a
 * new one that has the same ID, so it must come before the node logs, listens or opens its data.
 * `inputs` are the files that the new process would have to read.
 */
export function applyHeapSettings(memoryBytes: number, inputs: readonly string[]): void {
  if (memoryBytes >= LARGE_BUDGET_BYTES) return;
  startCollectingBuffers(memoryBytes);
  const { v8Flags, env } = chooseHeapSettings(memoryBytes);
  const { execPath, execArgv, argv } = process;
  if (v8Flags.every((flag) => execArgv.includes(flag))) return;
  if (canRestart(inputs))
    (process as Replaceable).execve?.(
      execPath,
      [execPath, ...execArgv, ...v8Flags, ...argv.slice(1)],
      env,
    );
  setChangeableFlags(v8Flags);
}

/**
 * Applies the settings of a large budget, unless the process was started with its own. V8 counts
 * new buffers against the heap's limit, so large bodies would otherwise cause several full
 * collections per second. A changed flag makes V8 reject all cached code, including that of the
 * built-in modules, so call this after the node has loaded its modules and saved its code cache.
 */
export function applyLateHeapSettings(memoryBytes: number): void {
  if (memoryBytes < LARGE_BUDGET_BYTES) return;
  if (process.execArgv.some((flag) => GROWTH_FLAG.test(flag) || FREEZE_FLAG.test(flag))) return;
  setChangeableFlags(chooseHeapSettings(memoryBytes).v8Flags);
}

function setChangeableFlags(flags: readonly string[]): void {
  for (const flag of flags) if (CHANGEABLE_FLAG.test(flag)) setFlagsFromString(flag);
}

/** A new process would lose the channel to its parent, and inherited files such as `/dev/fd/3`. */
function canRestart(inputs: readonly string[]): boolean {
  if (IS_WINDOWS || process.channel !== undefined || 'permission' in process) return false;
  return inputs.every((path) => !/^\/(?:dev|proc)\//.test(path) && !isPipe(path));
}
