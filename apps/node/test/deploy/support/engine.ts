import { randomBytes } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { type Outcome, run } from './commands.ts';
import { Container, type ContainerSpec, type Mount, rootfs } from './container.ts';
import { GATEWAY, type Host, type Network, forward } from './network.ts';

/** A service in the output of `docker-compose config`. */
interface Service {
  readonly entrypoint?: readonly string[] | null;
  readonly command?: readonly string[] | null;
  readonly environment?: Readonly<Record<string, string>>;
  readonly restart?: string;
  readonly depends_on?: Readonly<Record<string, unknown>>;
  readonly ports?: readonly { host_ip: string; published: string; target: number }[];
  readonly volumes: readonly { source: string; target: string; read_only?: boolean }[];
}

interface Running {
  container: Container;
  readonly host: Host;
  readonly ports: readonly Disposable[];
}

export const RESOLV_CONF = `nameserver ${GATEWAY}\n`;
const STOP_MS_MAX = 10_000;

const FLAG = { type: 'boolean' } as const;
const TEXT = { type: 'string' } as const;
/** The `docker` options that the documentation uses. Any other option is rejected. */
const OPTIONS = {
  detach: FLAG,
  wait: FLAG,
  'no-deps': FLAG,
  'no-recreate': FLAG,
  stop: FLAG,
  force: FLAG,
  rm: FLAG,
  'read-only': FLAG,
  name: TEXT,
  volume: TEXT,
  publish: TEXT,
  env: { ...TEXT, multiple: true } as const,
  file: TEXT,
  tag: TEXT,
};

const parse = (args: readonly string[]) =>
  parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });

/** Simulates the `docker` commands in docs/operate/docker.md, using the prebuilt image. */
export class Engine {
  /** Exit codes of all containers that have exited, including those that were stopped. */
  readonly exitCodes: (number | null)[] = [];
  readonly #running = new Map<string, Running>();
  readonly #volumes = new TempFolder();
  readonly #network: Network;

  constructor(network: Network) {
    this.#network = network;
    network.resolve = (name, clientAddress) => {
      const host = this.#running.get(name)?.host;
      // As in Docker, container names resolve only inside containers.
      return host === undefined || clientAddress === GATEWAY ? [] : [host.address];
    };
  }

  container(name: string): Container {
    const running = this.#running.get(name);
    if (running === undefined) throw new Error(`no container ${name}`);
    return running.container;
  }

  async docker(...args: string[]): Promise<Outcome> {
    const isCompose = args[0] === 'compose';
    const [verb, ...rest] = args.slice(isCompose ? 1 : 0);
    if (verb === 'exec') {
      const [name = '', ...command] = rest.slice(rest[0] === '-T' ? 1 : 0);
      return this.container(name).exec(command);
    }
    const { values, positionals: names } = parse(rest);
    if (verb === 'run') return this.#run(rest);
    if (verb === 'up') await this.#up(names, values);
    else if (verb === 'down') await this.#stop([...this.#running.keys()]);
    else if (verb === 'rm' || verb === 'stop') await this.#stop(names);
    else if (verb === 'volume') rmSync(this.#volumes.file(names[1] ?? ''), { recursive: true });
    else if (verb !== 'build') throw new Error(`unsupported command: docker ${args.join(' ')}`);
    return { code: 0, stdout: '', stderr: '' };
  }

  async untilHealthy(name: string): Promise<void> {
    await until(`${name} is healthy`, async () => {
      return (await this.container(name).checkHealth()).code === 0;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop([...this.#running.keys()]);
    this.#volumes[Symbol.dispose]();
  }

  /** Starts services. Explicitly named services are recreated, as they would be after a build. */
  async #up(names: readonly string[], flags: ReturnType<typeof parse>['values']): Promise<void> {
    const config = ['docker-compose', '--file', 'deploy/compose.yaml', 'config', '--format=json'];
    // Compose prints dollar signs in their escaped form.
    const text = (await run(config)).replaceAll('$$', () => '$');
    const project = JSON.parse(text) as { name: string; services: Record<string, Service> };
    const chosen = Object.entries(project.services)
      .filter(([name]) => names.length === 0 || names.includes(name))
      .map(([name, service]) => {
        const volumes = service.volumes.map((each) => ({
          ...each,
          source: `${project.name}_${each.source}`,
        }));
        return { name, service: { ...service, volumes } };
      });
    const first = chosen.flatMap(({ service }) => Object.keys(service.depends_on ?? {}));
    await this.#stop(names);
    for (const { name, service } of chosen.filter((each) => first.includes(each.name))) {
      const { code, stdout } = await this.#runToEnd(name, service);
      if (code !== 0) throw new Error(`${name}: ${stdout}`);
    }
    const longRunning = chosen.filter(({ name }) => !first.includes(name));
    for (const { name, service } of longRunning) {
      const isKept = flags['no-recreate'] === true && this.#running.has(name);
      if (!isKept) await this.#start(name, service);
    }
    if (flags.wait === true) for (const { name } of longRunning) await this.untilHealthy(name);
  }

  async #run(args: readonly string[]): Promise<Outcome> {
    const { values, positionals } = parse(args);
    const [source = '', target = ''] = values.volume?.split(':') ?? [];
    const [address = '', published = '', port] = values.publish?.split(':') ?? [];
    const variables = values.env?.map((each) => each.split('=') as [string, string]) ?? [];
    const service: Service = {
      command: positionals.slice(1),
      environment: Object.fromEntries(variables),
      volumes: [{ source, target }],
      ports: port === undefined ? [] : [{ host_ip: address, published, target: Number(port) }],
    };
    if (values.detach !== true) return this.#runToEnd('once', service);
    await this.#start(values.name ?? '', service);
    return { code: 0, stdout: '', stderr: '' };
  }

  async #runToEnd(name: string, service: Service): Promise<Outcome> {
    const { container } = await this.#start(name, service);
    const code = await container.exited;
    await this.#stop([name]);
    return { code, stdout: container.output, stderr: '' };
  }

  async #start(name: string, service: Service): Promise<Running> {
    const host = await this.#network.addHost();
    const spec: ContainerSpec = {
      host,
      // Docker uses the container ID as the host name, not the service name.
      names: [`${name}-${randomBytes(6).toString('hex')}`],
      resolvConf: RESOLV_CONF,
      env: service.environment ?? {},
      entrypoint: service.entrypoint ?? undefined,
      args: service.command ?? undefined,
      mounts: await Promise.all(service.volumes.map(async (each) => this.#mount(each))),
    };
    const ports = await Promise.all(
      (service.ports ?? []).map(async ({ host_ip: address, published, target }) =>
        forward({ host: address, port: Number(published) }, () => ({
          host: host.address,
          port: target,
        })),
      ),
    );
    const running = { container: new Container(spec), host, ports };
    this.#running.set(name, running);
    if (service.restart === 'unless-stopped') void this.#keepRunning(name, running, spec);
    return running;
  }

  async #keepRunning(name: string, running: Running, spec: ContainerSpec): Promise<void> {
    for (;;) {
      const code = await running.container.exited;
      if (this.#running.get(name) !== running) return;
      this.exitCodes.push(code);
      running.container = new Container(spec);
    }
  }

  /** Returns the mount for a volume. A new volume is a copy of the image's directory, with the same owner. */
  async #mount({ source, target, read_only }: Service['volumes'][number]): Promise<Mount> {
    const folder = this.#volumes.file(source);
    if (!existsSync(folder)) await run(['cp', '-a', join(rootfs, target), folder]);
    return { source: folder, target, readOnly: read_only === true };
  }

  async #stop(names: readonly string[]): Promise<void> {
    await Promise.all(
      names.map(async (name) => {
        const running = this.#running.get(name);
        if (running === undefined) return;
        this.#running.delete(name);
        this.exitCodes.push(await running.container.terminate(STOP_MS_MAX));
        for (const port of running.ports) port[Symbol.dispose]();
        await this.#network.removeHost(running.host);
      }),
    );
  }
}
