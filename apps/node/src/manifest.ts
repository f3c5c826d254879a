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

/** Reads `package.json`, which is one level above both `src` and `dist`. */
export function readManifest(): Manifest {
  const manifest = readFileSync(new URL('../package.json', import.meta.url), 'utf8');
  return JSON.parse(manifest) as Manifest;
}
