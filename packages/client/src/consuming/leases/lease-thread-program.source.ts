/**
 * Provides the lease thread's program as text. The build replaces this file with the bundled text
 * (see `sourceFiles`), so the code below runs only in tests, which import the SDK's sources.
 */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import type * as esbuild from 'esbuild';

let source: string | undefined;

/** Returns `lease-thread-program.ts` and its imports as one CommonJS module. */
export function readSource(): string {
  const { buildSync } = createRequire(import.meta.url)('esbuild') as typeof esbuild;
  const entryPoints = [fileURLToPath(import.meta.url.replace('.source.ts', '.ts'))];
  source ??= buildSync({ entryPoints, bundle: true, platform: 'node', write: false })
    .outputFiles.map(({ text }) => text)
    .join('');
  return source;
}
