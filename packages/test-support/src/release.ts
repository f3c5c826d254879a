import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

/** The root directory of this checkout. */
export const THIS_RELEASE = fileURLToPath(new URL('../../../', import.meta.url));

/** Returns whether the commit is available. A shallow clone or an archive lacks earlier commits. */
export const hasCommit = (commit: string): boolean =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: THIS_RELEASE }).status === 0;

/** Returns the environment without the variables that would point a nested pnpm at this workspace. */
export const environmentForPnpm = (): NodeJS.ProcessEnv =>
  Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(?:npm_(?!config_reg)|pnpm_)/.test(name)),
  );

/** Builds a commit of this repository in an empty directory, as that commit's `npm start` would. */
export async function buildRelease(commit: string, folder: string): Promise<void> {
  // The build runs ten compilers at once, which would otherwise starve the nodes of other tests.
  const script = 'git -C "$1" archive "$2" | tar -x && nice npm run prestart';
  const options = { cwd: folder, env: environmentForPnpm(), maxBuffer: 2 ** 26 };
  await promisify(execFile)('sh', ['-ec', script, 'sh', THIS_RELEASE, commit], options);
}

/** An `rrmq-node` process from the release in a given directory. */
export class ReleaseNode {
  readonly #child: ChildProcess;
  /** Resolves to the exit code. */
  readonly exited: Promise<unknown>;
  output = '';

  constructor(release: string, args: readonly string[], cwd: string) {
    const file = join(release, 'apps/node/bin/rrmq-node.js');
    this.#child = spawn(process.execPath, [file, ...args], { cwd, env: {} });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', (text: Buffer) => (this.output += text.toString()));
    }
    this.exited = once(this.#child, 'close').then(([code]: unknown[]) => code);
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Resolves to the exit code. */
  end(signal: NodeJS.Signals): Promise<unknown> {
    this.#child.kill(signal);
    return this.exited;
  }
}
