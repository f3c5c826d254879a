import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { attempt } from '../deploy/support/commands.ts';
import { TestNames, canNameNodes } from '../support/test-names.ts';

const program = fileURLToPath(new URL('../../bin/rrmq-node.js', import.meta.url));

/** An address outside the cluster's subnet, like that of a public interface. */
const PUBLIC = '192.0.2.1';
const ADDRESSES = ['10.0.0.1', '10.0.0.2', '10.0.0.3', PUBLIC];
const SET_UP = ['ip link set lo up', ...ADDRESSES.map((ip) => `ip address add ${ip}/24 dev lo`)];

const hasNamespaces = spawnSync('unshare', ['--net', 'sh', '-ec', SET_UP.join(';')]).status === 0;
if (!hasNamespaces)
  process.stderr.write('Loopback names are not tested without root, unshare and ip.\n');

/**
 * Machines in a private network namespace. Machine N has the name mqN.test, the address 10.0.0.N and the port 700N. As
 * on Debian, each machine resolves its own name to 127.0.1.1.
 */
class Machines {
  readonly folder = new TempFolder();
  readonly names = new Map([1, 2, 3].map((id) => [id, new TestNames()]));
  readonly #outputs = new Map<number, string>();
  readonly #holder = spawn('unshare', [
    '--net',
    'sh',
    '-ec',
    [...SET_UP, 'echo', 'exec cat'].join(';'),
  ]);
  readonly #enter = `--net=/proc/${this.#holder.pid}/ns/net`;
  readonly #children: ChildProcess[] = [this.#holder];
  readonly ready = once(this.#holder.stdout, 'data');

  constructor() {
    for (const [own, names] of this.names) {
      for (const id of this.names.keys())
        names.set(`mq${id}.test`, id === own ? '127.0.1.1' : `10.0.0.${id}`);
    }
  }

  start(id: number, ...args: string[]): void {
    const command = [process.execPath, program, ...args, '--data-dir', this.folder.file(`${id}`)];
    const env = {
      PATH: process.env['PATH'],
      RRMQ_ADMIN_TOKEN: 'the-admin-token-of-this-test',
      RRMQ_CLUSTER_SECRET: 'the-cluster-secret-of-this-test',
      ...this.names.get(id)?.env,
    };
    const child = spawn('nsenter', [this.#enter, ...command], {
      env,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    child.stdout.on('data', (bytes: Buffer) =>
      this.#outputs.set(id, (this.#outputs.get(id) ?? '') + bytes.toString()),
    );
    this.#children.push(child);
  }

  async logged(id: number, text: string): Promise<void> {
    await until(`mq${id} logs "${text}"`, () => this.#outputs.get(id)?.includes(text) === true);
  }

  /** Returns the status of a GET request, or 0 if the connection fails. */
  async status(target: string): Promise<number> {
    const curl = [
      'curl',
      '--noproxy',
      '*',
      '-s',
      '-o',
      '/dev/null',
      '-w',
      '%{http_code}',
      `http://${target}`,
    ];
    return Number((await attempt(['nsenter', this.#enter, ...curl])).stdout);
  }

  async serve(...ids: number[]): Promise<void> {
    for (const id of ids) {
      const target = `10.0.0.${id}:700${id}/readyz?for=rollout`;
      await until(`${target} is ready`, async () => (await this.status(target)) === 200);
    }
  }

  async stop(): Promise<void> {
    const running = this.#children.filter((child) => child.kill('SIGKILL'));
    await Promise.all(running.map(async (child) => once(child, 'exit')));
    for (const each of [this.folder, ...this.names.values()]) each[Symbol.dispose]();
  }
}

const PEERS = ['--peers', 'mq1.test:7001,mq2.test:7002,mq3.test:7003'];
const advertise = (id: number): string[] => ['--advertise', `mq${id}.test:700${id}`];

(hasNamespaces && canNameNodes() ? describe : describe.skip)(
  'a node whose own name is 127.0.1.1',
  () => {
    let machines: Machines;
    beforeEach(async () => {
      machines = new Machines();
      await machines.ready;
    });
    afterEach(async () => machines.stop());

    it("forms a cluster with --peers, and listens only in the peers' subnet", async () => {
      for (const id of [1, 2, 3]) machines.start(id, ...PEERS, ...advertise(id));
      await machines.serve(1, 2, 3);
      await machines.logged(1, 'also listens on 10.0.0.1');
      expect(await machines.status(`${PUBLIC}:7001/livez`)).toBe(0);
      expect(await machines.status('10.0.0.1:7001/v1/tokens')).toBe(401);
    });

    it('is reachable while it waits and as a member, with a DNS name for all nodes', async () => {
      machines.names.get(1)?.set('all.test', '10.0.0.1');
      machines.start(1, '--peers', 'all.test', '--expect', '1', ...advertise(1));
      await machines.serve(1);
      expect(await machines.status(`${PUBLIC}:7001/livez`)).toBe(0);
    });

    it('forms a cluster with a config file once a peer resolves, and admits a node with --join', async () => {
      const addresses = [1, 2].map((id) => ({
        ip: `mq${id}.test`,
        port: 7000 + id,
        internal_port: 7100 + id,
      }));
      const config = machines.folder.file('config.json');
      writeFileSync(config, JSON.stringify({ addresses }));
      machines.names.get(1)?.set('mq2.test', undefined);
      machines.start(1, config, '0');
      await machines.logged(1, 'listens only on loopback');
      expect(await machines.status('10.0.0.1:7001/livez')).toBe(0);

      machines.names.get(1)?.set('mq2.test', '10.0.0.2');
      machines.start(2, config, '1');
      await machines.serve(1, 2);
      machines.start(3, '--join', 'http://mq1.test:7001', ...advertise(3));
      await machines.serve(3);
      expect(await machines.status('10.0.0.3:7103/metrics')).toBe(401);
    });

    it.each([
      ['its peers are on loopback', { peer: '127.0.0.2' }, 'listens only on loopback'],
      ['--listen says so', { flags: ['--listen', '127.0.1.1'] }, 'Waiting for the cluster'],
      ['it advertises localhost', { own: 'localhost' }, 'advertises the loopback address'],
      ['it advertises 127.0.0.1', { own: '127.0.0.1' }, 'advertises the loopback address'],
    ])('stays on loopback if %s', async (_, changes, text) => {
      const { own, peer, flags } = { own: 'mq1.test', peer: '10.0.0.2', flags: [], ...changes };
      machines.names.get(1)?.set('mq2.test', peer);
      machines.start(1, '--peers', `${own}:7001,mq2.test:7002`, '--advertise', own, ...flags);
      await machines.logged(1, text);
      for (const ip of ADDRESSES) expect(await machines.status(`${ip}:7001/livez`)).toBe(0);
    });
  },
);
