import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { delimiter } from 'node:path';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';

interface ProxyProgram {
  /** File name in `deploy/proxies`. */
  readonly file: string;
  readonly versionArgument: string;
  /** Adapts the configuration to run from a temporary directory on a loopback port. */
  readonly local: (settings: string, port: number) => string;
  readonly args: (file: string, folder: string) => string[];
}

const NGINX_TEMP = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  .map((kind) => `${kind}_temp_path ${kind};`)
  .join(' ');

const PROGRAMS = {
  nginx: {
    file: 'nginx.conf',
    versionArgument: '-v',
    local: (settings, port) =>
      `daemon off; master_process off; pid pid; error_log stderr; events {}
       http { access_log off; ${NGINX_TEMP}\n${settings.replace('listen 8080', `listen 127.0.0.1:${port}`)} }`,
    args: (file, folder) => ['-e', 'stderr', '-p', folder, '-c', file],
  },
  haproxy: {
    file: 'haproxy.cfg',
    versionArgument: '-v',
    local: (settings, port) => settings.replace('bind :8080', `bind 127.0.0.1:${port}`),
    args: (file) => ['-db', '-f', file],
  },
  caddy: {
    file: 'Caddyfile',
    versionArgument: 'version',
    local: (settings, port) =>
      `{\nadmin off\n}\n${settings.replace(':8080 {', `:${port} {\nbind 127.0.0.1`)}`,
    args: (file) => ['run', '--adapter', 'caddyfile', '--config', file],
  },
} as const satisfies Record<string, ProxyProgram>;

export type ProxyName = keyof typeof PROGRAMS;

/** Debian installs servers in `/usr/sbin`, which is only on root's PATH. */
const PATH = [process.env['PATH'], '/usr/sbin'].join(delimiter);

/** Returns the installed proxies, and prints a notice for each missing one. */
export function installedProxies(): ProxyName[] {
  return (Object.keys(PROGRAMS) as ProxyName[]).filter((name) => {
    const { status } = spawnSync(name, [PROGRAMS[name].versionArgument], { env: { PATH } });
    if (status !== 0) process.stderr.write(`no ${name}: its settings are not tested\n`);
    return status === 0;
  });
}

/** A real proxy using the configuration in `deploy/proxies` with local addresses. Disposing of it kills the process. */
export class RunningProxy {
  readonly name: ProxyName;
  /** The URL without the path prefix. */
  readonly origin: string;
  readonly url: string;
  readonly #folder = new TempFolder();
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;
  #log = '';

  private constructor(name: ProxyName, port: number, nodes: readonly string[]) {
    this.name = name;
    this.origin = `http://127.0.0.1:${port}`;
    this.url = `${this.origin}/queue`;
    const { file, local, args }: ProxyProgram = PROGRAMS[name];
    const settings = readFileSync(new URL(`../../../../deploy/proxies/${file}`, import.meta.url))
      .toString()
      .replaceAll(/10\.0\.0\.(\d):7001/g, (_, id) => new URL(nodes[Number(id) - 1] ?? '').host);
    const { path } = this.#folder;
    writeFileSync(this.#folder.file(file), local(settings, port));
    this.#child = spawn(name, args(this.#folder.file(file), path), {
      env: { PATH, HOME: path },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#child.stderr?.on('data', (text: Buffer) => (this.#log += text.toString()));
    this.#exited = once(this.#child, 'exit');
  }

  /** Starts a proxy in front of three nodes, and resolves once it is serving requests. */
  static async start(name: ProxyName, nodes: readonly string[]): Promise<RunningProxy> {
    const [port = 0] = await freePorts(1);
    const proxy = new RunningProxy(name, port, nodes);
    try {
      await until(`${name} serves`, () => proxy.#serves());
      return proxy;
    } catch (error) {
      await proxy[Symbol.asyncDispose]();
      throw error;
    }
  }

  /**
   * Resolves once the proxy can route a request with a body around a stopped node. Caddy before 2.11.2 loses the body
   * when it retries a refused connection, so it must first remove the node through its health checks.
   */
  async avoids(nodeUrl: string): Promise<void> {
    if (this.name !== 'caddy') return;
    const [since, failure] = [
      this.#log.length,
      `"HTTP request failed","host":"${new URL(nodeUrl).host}"`,
    ];
    // Each of the two handlers logs its own check, so a third failure shows that a whole round has finished.
    const countFailures = (): number => this.#log.slice(since).split(failure).length - 1;
    await until(`caddy removes ${nodeUrl}`, () => countFailures() >= 3);
  }

  async #serves(): Promise<boolean> {
    if (this.#child.exitCode !== null) throw new Error(`${this.name} ended: ${this.#log}`);
    const answer = await fetch(`${this.url}/readyz`).catch(() => undefined);
    await answer?.arrayBuffer();
    return answer?.ok === true;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
    this.#folder[Symbol.dispose]();
  }
}
