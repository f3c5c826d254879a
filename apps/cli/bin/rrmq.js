#!/usr/bin/env node
import module from 'node:module';
import { fileURLToPath } from 'node:url';

// Node.js 22.8 and later keep what they compiled, which shortens later starts; where the folder cannot be written they do without.
const cache = fileURLToPath(new URL('../dist/main.js.compiled', import.meta.url));
/** @type {{ enableCompileCache?: (folder: string) => unknown }} */ (module).enableCompileCache?.(
  cache,
);
await import('../dist/main.js');
