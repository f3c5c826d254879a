import { fileURLToPath } from 'node:url';
import { CompiledProgram } from './compiled-program.ts';
import type { runProgram } from './commands/program.ts';

/** Loads the bundled program, reusing the V8 code cache if an earlier run saved a cache. */
const program = new CompiledProgram(fileURLToPath(new URL('program.cjs', import.meta.url)));
const { runProgram: run } = program.exports as { readonly runProgram: typeof runProgram };
void run(() => program.saveCache());
