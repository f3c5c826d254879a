import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';

/** Returns the path of a file in `deploy/monitoring`. */
export const monitoringFile = (name: string): string =>
  fileURLToPath(new URL(`../../../../deploy/monitoring/${name}`, import.meta.url));

/** Returns whether Prometheus and promtool are installed, and prints a notice if they are not. */
export function hasPrometheus(): boolean {
  const programs = ['prometheus', 'promtool'];
  const isInstalled = programs.every((name) => spawnSync(name, ['--version']).status === 0);
  if (!isInstalled)
    process.stderr.write('Prometheus is missing, so deploy/monitoring is not tested.\n');
  return isInstalled;
}

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [at: number, value: string];
}

export interface Rule {
  readonly type: 'alerting' | 'recording';
  readonly name: string;
  readonly query: string;
  readonly health: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}

/** A real Prometheus on loopback that loads `rules.yaml` and scrapes four times per second. Disposing of it kills it. */
export class Prometheus {
  readonly #url: string;
  readonly #folder = new TempFolder();
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;
  #log = '';

  private constructor(port: number, nodes: readonly string[], token: string) {
    this.#url = `http://127.0.0.1:${port}`;
    const targets = nodes.map((url) => new URL(url).host);
    const config = {
      global: { scrape_interval: '250ms', evaluation_interval: '250ms' },
      rule_files: [monitoringFile('rules.yaml')],
      scrape_configs: [
        {
          job_name: 'queue',
          authorization: { credentials_file: 'metrics.token' },
          static_configs: [{ targets }],
        },
      ],
    };
    writeFileSync(this.#folder.file('metrics.token'), `${token}\n`);
    writeFileSync(this.#folder.file('config.yaml'), JSON.stringify(config));
    const args = [
      `--config.file=${this.#folder.file('config.yaml')}`,
      `--storage.tsdb.path=${this.#folder.file('data')}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ];
    this.#child = spawn('prometheus', args, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#child.stderr?.on('data', (text: Buffer) => (this.#log += text.toString()));
    this.#exited = once(this.#child, 'exit');
  }

  /** Starts Prometheus with one job named `queue`, and resolves once it answers queries. */
  static async start(nodes: readonly string[], token: string): Promise<Prometheus> {
    const [port = 0] = await freePorts(1);
    const prometheus = new Prometheus(port, nodes, token);
    try {
      await until('Prometheus is ready', () => prometheus.#isReady());
      return prometheus;
    } catch (error) {
      await prometheus[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Evaluates an instant query. Rejects if the query is invalid. */
  async query(query: string): Promise<Series[]> {
    const path = `query?${new URLSearchParams({ query }).toString()}`;
    return (await this.#get<{ result: Series[] }>(path)).result;
  }

  async rules(): Promise<Rule[]> {
    const { groups } = await this.#get<{ groups: { rules: Rule[] }[] }>('rules');
    return groups.flatMap(({ rules }) => rules);
  }

  async #get<Data>(path: string): Promise<Data> {
    const response = await fetch(`${this.#url}/api/v1/${path}`);
    if (!response.ok) throw new Error(`${path} failed: ${await response.text()}`);
    return ((await response.json()) as { data: Data }).data;
  }

  async #isReady(): Promise<boolean> {
    if (this.#child.exitCode !== null) throw new Error(`Prometheus exited: ${this.#log}`);
    const response = await fetch(`${this.#url}/-/ready`).catch(() => undefined);
    await response?.arrayBuffer();
    return response?.ok === true;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
    this.#folder[Symbol.dispose]();
  }
}
