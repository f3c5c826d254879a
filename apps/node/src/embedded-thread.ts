import { fileURLToPath } from 'node:url';
import type { runEmbedded } from './bundle.ts';
import { CompiledProgram } from './compiled-program.ts';

/** Loads the same bundle and V8 code cache as `rrmq-node`, in the worker thread of an embedded queue. */
const program = new CompiledProgram(fileURLToPath(new URL('program.cjs', import.meta.url)));
const { runEmbedded: run } = program.exports as { readonly runEmbedded: typeof runEmbedded };
void run(() => program.saveCache());
