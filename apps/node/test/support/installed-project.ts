import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { freePortRow } from '@rrmq/test-support/free-ports';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';

export const NPM_FLAGS = ['--prefer-offline', '--no-audit', '--no-fund'];

/** A node that runs until it is disposed of. */
export interface RunningNode extends AsyncDisposable {
  readonly url: string;
}

/** An empty npm project in a temporary directory. Disposing of it deletes the directory. */
export class InstalledProject {
  readonly folder = new TempFolder();
  /** Additional variables for the project's commands. */
  readonly env: Record<string, string> = {};

  constructor() {
    writeFileSync(this.folder.file('package.json'), '{"private":true,"type":"module"}');
  }

  /** Runs a command in the project and returns its standard output. */
  async run(command: string, ...args: readonly string[]): Promise<string> {
    return (await promisify(execFile)(command, args, this.#options)).stdout;
  }

  async install(...args: readonly string[]): Promise<void> {
    await this.run('npm', 'install', ...NPM_FLAGS, ...args);
  }

  /** Installs packages with Yarn's defaults, and returns the command that runs Yarn. */
  async installWithYarn(...packages: readonly string[]): Promise<string> {
    await this.install('--prefix', 'tools', '@yarnpkg/cli-dist@4.19.0');
    const yarn = this.folder.file('tools/node_modules/.bin/yarn');
    writeFileSync(this.folder.file('yarn.lock'), '');
    Object.assign(this.env, {
      YARN_ENABLE_TELEMETRY: '0',
      YARN_ENABLE_IMMUTABLE_INSTALLS: '0',
      YARN_GLOBAL_FOLDER: this.folder.file('yarn'),
      YARN_NPM_REGISTRY_SERVER: (await this.run('npm', 'config', 'get', 'registry')).trim(),
    });
    await this.run(yarn, 'add', ...packages);
    return yarn;
  }

  /** Runs an ES module in the project. */
  async evaluate(source: string): Promise<string> {
    return this.run(process.execPath, '--input-type=module', '--eval', source);
  }

  /** The install paths of all RRMQ packages. */
  get ownPackages(): string[] {
    const lockfile = readFileSync(this.folder.file('package-lock.json'), 'utf8');
    const { packages } = JSON.parse(lockfile) as { packages: object };
    return Object.keys(packages).filter((path) => path.includes('rrmq'));
  }

  /** Starts a single-node cluster with `<program> dev`, and resolves once it has a leader. */
  async startNode(program: string, ...before: readonly string[]): Promise<RunningNode> {
    const port = await freePortRow(1, 100);
    const url = `http://127.0.0.1:${port}`;
    const args = [...before, 'dev', '--nodes', '1', '--base-port', String(port)];
    const child = spawn(program, args, { ...this.#options, stdio: 'ignore' });
    const exited = once(child, 'exit');
    const stop = async (): Promise<void> => {
      child.kill('SIGTERM');
      await exited;
    };
    try {
      await until('a leader', async () => {
        const status = await fetch(`${url}/status`).catch(() => undefined);
        return (await status?.text())?.includes('Leader') === true;
      });
    } catch (error) {
      await stop();
      throw error;
    }
    return { url, [Symbol.asyncDispose]: stop };
  }

  /**
   * Spawn options without the variables that npm and pnpm set for this repository's scripts. Their configuration is
   * kept.
   */
  get #options(): { cwd: string; env: NodeJS.ProcessEnv } {
    const isOfRepository = /^(?:npm_package_|npm_config_local_prefix|NODE_PATH|RRMQ_)/;
    const env = Object.entries(process.env).filter(([name]) => !isOfRepository.test(name));
    return { cwd: this.folder.path, env: { ...Object.fromEntries(env), ...this.env } };
  }

  [Symbol.dispose](): void {
    this.folder[Symbol.dispose]();
  }
}
