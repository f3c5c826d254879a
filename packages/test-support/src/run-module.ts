import { spawn } from 'node:child_process';
import { dirname } from 'node:path';

/** Longer than any snippet needs on an overloaded machine. */
const MODULE_MS_MAX = 60_000;

/** Runs a JavaScript module in its directory and returns its output and exit code. The code is `null` on timeout. */
export async function runModule(
  file: string,
  flags: readonly string[] = [],
): Promise<{ code: number | null; output: string }> {
  const child = spawn(process.execPath, [...flags, file], {
    cwd: dirname(file),
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: MODULE_MS_MAX,
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  }
  return new Promise((resolve) => {
    child.on('close', (code) => resolve({ code, output }));
  });
}
