import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

export const repository = fileURLToPath(new URL('../../../../../', import.meta.url));

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CommandOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** Defaults to the repository root. */
  readonly cwd?: string;
}

/** Runs a command to completion. It must not block, because this process is also the DNS server and the client. */
export async function attempt(
  [command = '', ...args]: readonly string[],
  { env, cwd = repository }: CommandOptions = {},
): Promise<Outcome> {
  const child = spawn(command, args, {
    cwd,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let [stdout, stderr] = ['', ''];
  child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, stdout, stderr };
}

/** Runs a command and returns its standard output. Rejects if the command fails. */
export async function run(words: readonly string[], options?: CommandOptions): Promise<string> {
  const { code, stdout, stderr } = await attempt(words, options);
  if (code !== 0) throw new Error(`exit code ${code}: ${words.join(' ')}\n${stdout}${stderr}`);
  return stdout;
}

/** Prints a measurement for the person running the tests. */
export function report(line: string): void {
  process.stdout.write(`${line}\n`);
}
