import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect } from '@jest/globals';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';

const examples = fileURLToPath(new URL('../../../../examples', import.meta.url));

/** Returns the arguments that make Node.js run this code before the program. */
export const preload = (code: string): string[] => [
  '--import',
  `data:text/javascript,${encodeURIComponent(code)}`,
];

/** Makes an example's server send a keep-alive every 20 ms instead of every 15 seconds. */
export const FAST_KEEP_ALIVES = preload(`
const start = setInterval;
globalThis.setInterval = (tick, ms, ...args) => start(tick, ms === 15_000 ? 20 : ms, ...args);
`);

/** Checks that nginx, with its default settings, would neither buffer an event stream nor close it while it is quiet. */
export async function expectProxyableStream(url: string): Promise<void> {
  const { headers, body } = await fetch(url, { signal: AbortSignal.timeout(PATIENCE_MS) });
  expect(headers.get('X-Accel-Buffering')).toBe('no');
  let text = '';
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? [])
    if (/^:/m.test((text += chunk))) return;
  throw new Error(`The stream ended without a keep-alive: ${text}`);
}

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
        return stdout.split(text).length > times;
      });
    },
    hasExited: () => child.exitCode !== null || child.signalCode !== null,
    write: (text: string) => void child.stdin.write(text),
    async stop(signal: NodeJS.Signals = 'SIGTERM') {
      child.kill(signal);
      await closed;
      return { exit: child.exitCode ?? child.signalCode, stderr };
    },
    [Symbol.dispose]: () => void child.kill('SIGKILL'),
  };
}
