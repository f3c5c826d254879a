import { fileURLToPath } from 'node:url';
import type { runProgram } from './commands/program.ts';
import { CompiledProgram } from './compiled-program.ts';
import { describeUnsupportedArchitecture, findUnsupportedRuntime } from './embedded/runtime.ts';
import { ExitCode } from './process/node-failure.ts';

const runtime = findUnsupportedRuntime();
const unsupported = describeUnsupportedArchitecture();
if (unsupported !== undefined) {
  process.stderr.write(`rrmq-node: ${unsupported}\n`);
  process.exitCode = ExitCode.usage;
} else if (runtime === undefined) {
  // Load the bundled program, reusing the V8 code cache if an earlier run saved a cache.
  const program = new CompiledProgram(fileURLToPath(new URL('program.cjs', import.meta.url)));
  const { runProgram: run } = program.exports as { readonly runProgram: typeof runProgram };
  void run(() => program.saveCache());
} else {
  process.stderr.write(
    `rrmq-node: The server does not run on ${runtime}.\nInstall Node.js, and run the same command with it. Your application can still use the SDK on ${runtime}.\n`,
  );
  process.exitCode = ExitCode.usage;
}
