import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { type Outcome, attempt } from './commands.ts';
import type { Host } from './network.ts';

/** The output directory of `build-image.sh`. Only `scripts/test-deploy.mjs` sets this variable. */
const imageFolder = process.env['RRMQ_TEST_IMAGE'] ?? '';
export const isEnabled = imageFolder !== '';
export const rootfs = join(imageFolder, 'rootfs');

interface Image {
  readonly User: string;
  readonly Env: readonly string[];
  readonly Entrypoint: readonly string[];
  readonly WorkingDir: string;
  readonly Volumes: Readonly<Record<string, unknown>>;
  readonly Healthcheck: { readonly Test: readonly string[] };
}

export function readImage(): Image {
  const text = readFileSync(join(imageFolder, 'image.json'), 'utf8');
  return (JSON.parse(text) as { Docker: { config: Image } }).Docker.config;
}

export interface Mount {
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
}

export interface ContainerSpec {
  readonly host: Host;
  /** The host name, followed by any aliases. */
  readonly names: readonly [string, ...string[]];
  readonly resolvConf: string;
  readonly env: Readonly<Record<string, string>>;
  readonly mounts: readonly Mount[];
  readonly entrypoint?: readonly string[] | undefined;
  readonly args?: readonly string[] | undefined;
  /** `uid:gid`. Defaults to the image's user. */
  readonly user?: string;
}

/** Runs the image as PID 1 in new namespaces, with a read-only root, no capabilities and no writable /tmp. */
export class Container {
  /** Resolves to the exit code, or to 128 plus the signal number if a signal killed the process. */
  readonly exited: Promise<number | null>;
  isRunning = true;
  output = '';
  readonly #image = readImage();
  readonly #folder = new TempFolder();
  readonly #spec: ContainerSpec;
  #info = '';

  constructor(spec: ContainerSpec) {
    this.#spec = spec;
    const command = [...(spec.entrypoint ?? this.#image.Entrypoint), ...(spec.args ?? [])];
    const child = spawn(
      'nsenter',
      [`--net=/run/netns/${spec.host.namespace}`, ...this.#sandbox(), ...this.#asUser(command)],
      { stdio: ['ignore', 'pipe', 'pipe', 'pipe'] },
    );
    mkdirSync(join(imageFolder, 'logs'), { recursive: true });
    const log = join(imageFolder, 'logs', `${spec.names[0]}.log`);
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (bytes: Buffer) => {
        this.output += bytes.toString();
        appendFileSync(log, bytes);
      });
    }
    child.stdio[3]?.on('data', (bytes: Buffer) => (this.#info += bytes.toString()));
    this.exited = once(child, 'close').then(([code]) => {
      this.isRunning = false;
      this.#folder[Symbol.dispose]();
      return code as number | null;
    });
  }

  async stop(signal: NodeJS.Signals): Promise<number | null> {
    const pid = await this.#pid();
    try {
      if (this.isRunning) process.kill(pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
    return this.exited;
  }

  /** Sends SIGTERM, then SIGKILL after `graceMs`. */
  async terminate(graceMs: number): Promise<number | null> {
    const timer = setTimeout(() => void this.stop('SIGKILL'), graceMs);
    return this.stop('SIGTERM').finally(() => clearTimeout(timer));
  }

  async exec(command: readonly string[]): Promise<Outcome> {
    const spaces = ['--mount', '--uts', '--net', '--pid', '--root', '--wd'];
    const target = `--target=${await this.#pid()}`;
    return attempt(['nsenter', target, ...spaces, ...this.#asUser(command)]);
  }

  async checkHealth(): Promise<Outcome> {
    return this.exec(this.#image.Healthcheck.Test.slice(1));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop('SIGKILL');
  }

  /** Returns the host PID of the container's PID 1, after bubblewrap has set up the mounts and started the program. */
  async #pid(): Promise<number> {
    const pid = await until(
      'the container is created',
      () => /"child-pid": (\d+),/.exec(this.#info)?.[1],
    );
    const program = async () => readFile(`/proc/${pid}/comm`, 'utf8').catch(() => 'ended');
    await until("the container's program starts", async () => (await program()) !== 'bwrap\n');
    return Number(pid);
  }

  #sandbox(): string[] {
    const { host, names, resolvConf, mounts } = this.#spec;
    const hosts = `127.0.0.1 localhost\n${host.address} ${names.toReversed().join(' ')}\n`;
    const etc = Object.entries({ hosts, 'resolv.conf': resolvConf }).flatMap(([name, text]) => {
      writeFileSync(this.#folder.file(name), text);
      return ['--ro-bind', this.#folder.file(name), `/etc/${name}`];
    });
    // Bind each top-level directory separately, so that mount points can be created in /run.
    const files = readdirSync(rootfs).flatMap((name) =>
      ['dev', 'proc', 'run'].includes(name) ? [] : ['--ro-bind', join(rootfs, name), `/${name}`],
    );
    return [
      ['bwrap', '--unshare-pid', '--as-pid-1', '--unshare-uts', '--hostname', names[0]],
      ['--info-fd', '3', ...files, ...etc, '--proc', '/proc', '--dev', '/dev'],
      ['--dir', '/run', '--dir', '/run/secrets'],
      mounts.flatMap((each) => [each.readOnly ? '--ro-bind' : '--bind', each.source, each.target]),
      ['--remount-ro', '/', '--chdir', this.#image.WorkingDir],
    ].flat();
  }

  #asUser(command: readonly string[]): string[] {
    const [uid, gid] = (this.#spec.user ?? this.#image.User).split(':');
    const env = Object.entries(this.#spec.env).map(([name, value]) => `${name}=${value}`);
    return [
      ['/usr/bin/setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--clear-groups', '--no-new-privs'],
      ['--inh-caps=-all', '--bounding-set=-all', '/usr/bin/env', '-i', ...this.#image.Env, ...env],
      command,
    ].flat();
  }
}
