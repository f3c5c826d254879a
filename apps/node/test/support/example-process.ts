import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { until } from './until.ts';

const examples = fileURLToPath(new URL('../../../../examples', import.meta.url));

/** Starts a program in the `examples` folder. */
export function startExample(command: string, args: readonly string[], env: NodeJS.ProcessEnv) {
  const child = spawn(command, args, { cwd: examples, env: { PATH: process.env['PATH'], ...env } });
  const closed = once(child, 'close');
  let [stdout, stderr] = ['', ''];
  child.stdout.on('data', (chunk) => (stdout += String(chunk)));
  child.stderr.on('data', (chunk) => (stderr += String(chunk)));
  return {
    async prints(text: string, times = 1) {
      await until(`${args.join(' ')} prints "${text}"`, () => {
        if (child.exitCode !== null) throw new Error(`The example exited: ${stdout}${stderr}`);
        return stdout.split(text).length > times || undefined;
      });
    },
    write: (text: string) => void child.stdin.write(text),
    async stop(signal: NodeJS.Signals = 'SIGTERM') {
      child.kill(signal);
      await closed;
      return { exit: child.exitCode ?? child.signalCode, stderr };
    },
    [Symbol.dispose]: () => void child.kill('SIGKILL'),
  };
}
