// `rrmq-node` uses this check too. It is in this folder because the embedded queue's declarations are built separately.

/** Names the runtime if it only imitates Node.js. The server depends on details of Node.js that these runtimes lack. */
export function findUnsupportedRuntime(): 'Bun' | 'Deno' | undefined {
  if ('bun' in process.versions) return 'Bun';
  return 'deno' in process.versions ? 'Deno' : undefined;
}

/** The values of `process.arch` on which LMDB writes another file format than the one that RRMQ checks. */
const ARCHITECTURES_32_BIT: ReadonlySet<string> = new Set([
  'arm',
  'ia32',
  'mips',
  'mipsel',
  'ppc',
  's390',
]);

/** Explains why this build of Node.js cannot use a data directory. Returns `undefined` if it can. */
export function describeUnsupportedArchitecture(): string | undefined {
  if (!ARCHITECTURES_32_BIT.has(process.arch)) return undefined;
  return `32-bit platforms are not supported, and this Node.js was built for ${process.arch}. Use a 64-bit operating system and a 64-bit build of Node.js. No data was modified.`;
}
