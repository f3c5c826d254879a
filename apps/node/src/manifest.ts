import { readFileSync } from 'node:fs';

/** The fields of `package.json` that this program uses. */
export interface Manifest {
  readonly version: string;
  /**
   * V8 flags that every launcher passes to `node`. They let the heap grow to four times the size of its live objects
   * before a full garbage collection. An RRMQ node has few live objects, so by default V8 would run several full
   * collections per second.
   */
  readonly v8Flags: readonly string[];
  /** The flags that replace `v8Flags` if the memory budget is small. */
  readonly smallV8Flags: readonly string[];
}

let manifest: Manifest | undefined;

/**
 * Reads `package.json`, which is one level above both `src` and `dist`. Only the first call, at
 * startup, opens the file, because an upgrade can remove it while the node runs.
 */
export function readManifest(): Manifest {
  const file = new URL('../package.json', import.meta.url);
  manifest ??= JSON.parse(readFileSync(file, 'utf8')) as Manifest;
  return manifest;
}
