// Runs the commands of docs/operate/standby.md line by line. Each machine is a loopback address with its own directory.
import { type ChildProcess, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { until } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';
import { Authority } from '../support/authority.ts';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
const WORKSTATION = 'your workstation';
const VOTERS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const STANDBY = '10.1.0.1';

/** Returns the lines of each shell block on a page, with continued lines joined. */
function blocksOf(page: string): string[][] {
  const text = readFileSync(join(ROOT, 'docs/operate', page), 'utf8');
  return [...text.matchAll(/^ *```sh\n([^]*?)^ *```/gm)].map(([, code = '']) =>
    code
      .replaceAll(/\\\n */g, '')
      .trim()
      .split(/\n */),
  );
}

interface Command {
  readonly child: ChildProcess;
  readonly exited: Promise<unknown>;
  output: string;
}

/** The machines of both sites. Disposing of them kills their nodes. */
class Machines {
  readonly #folder = new TempFolder();
  /** A random part of the loopback range, in which the default ports are free. */
  readonly #network = `127.${randomInt(2, 255)}.`;
  readonly #nodes = new Map<string, Command>();
  readonly #exports: string[] = [];

  constructor() {
    for (const name of ['bin', WORKSTATION, STANDBY, ...VOTERS]) mkdirSync(this.#folder.file(name));
    symlinkSync(join(ROOT, 'apps/cli/bin/rrmq.js'), this.path('bin', 'rrmq'));
    symlinkSync(join(ROOT, 'apps/node/bin/rrmq-node.js'), this.path('bin', 'rrmq-node'));
  }

  path = (machine: string, file = ''): string => join(this.#folder.path, machine, file);

  /** Replaces the addresses of the manual with loopback addresses. */
  local = (text: string): string => text.replaceAll(/\b10\.(\d)\.0\./g, `${this.#network}$1.`);

  /** Copies files from the workstation. */
  copy(files: readonly string[], machines: readonly string[]): void {
    for (const machine of machines)
      for (const file of files) cpSync(this.path(WORKSTATION, file), this.path(machine, file));
  }

  /** Runs a block on the machines that its first line names, and returns the output of its last command. */
  async runBlock([place = '', ...lines]: readonly string[] = []): Promise<string> {
    const name = /^# On (.+)/.exec(place)?.[1];
    if (name === undefined) throw new Error(`The block does not name a machine: ${place}`);
    let outputs: string[] = [];
    for (const line of lines) {
      const machines = name === 'each voter' ? VOTERS : [name];
      outputs = await Promise.all(machines.map((machine) => this.run(machine, line)));
    }
    return outputs.join('');
  }

  /** Runs one line and checks its exit code. A line that starts a node ends when the node is listening. */
  async run(machine: string, line: string): Promise<string> {
    const filled = line.replace('<address>', machine);
    const startsNode = line.startsWith('rrmq-node --');
    const command = this.#spawn(machine, startsNode ? `exec ${filled}` : filled);
    if (startsNode) {
      this.#nodes.set(machine, command);
      return until(`the node on ${machine} listens`, () => {
        if (command.child.exitCode !== null) throw new Error(`${line}\n${command.output}`);
        return command.output.includes('"event":"listening"') ? command.output : undefined;
      });
    }
    await command.exited;
    const code = /force-new-cluster \S+$/.test(line) ? ExitCode.usage : ExitCode.done;
    if (command.child.exitCode !== code) throw new Error(`${line}\n${command.output}`);
    if (line.startsWith('export ')) this.#exports.push(line);
    return command.output;
  }

  /** Stops the nodes on these machines, and waits until they have exited. */
  async stop(machines: readonly string[]): Promise<void> {
    const nodes = machines.flatMap((machine) => this.#nodes.get(machine) ?? []);
    for (const { child } of nodes) child.kill('SIGTERM');
    await Promise.all(nodes.map(({ exited }) => exited));
  }

  #spawn(machine: string, line: string): Command {
    const script = this.local([...this.#exports, line].join('\n'));
    const env = { PATH: [this.path('bin'), process.env['PATH']].join(delimiter) };
    const child = spawn('bash', ['-ec', script], { cwd: this.path(machine), env });
    const command = { child, exited: once(child, 'close'), output: '' };
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => (command.output += String(text)));
    return command;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#nodes.values()) child.kill('SIGKILL');
    await Promise.all([...this.#nodes.values()].map(({ exited }) => exited));
    this.#folder[Symbol.dispose]();
  }
}

const blockWith = (text: string): string[] =>
  [...blocksOf('deploy.md'), ...blocksOf('security.md')].find((lines) =>
    lines.join().includes(text),
  ) ?? [];

/** Starts the voters with the command that their supervisor runs. */
const bootVoters = (machines: Machines): Promise<string> =>
  // Every loopback address belongs to this host, so a node cannot find its own entry in --peers.
  machines.runBlock(['# On each voter', `${blockWith('--tls-key')[0]} --advertise <address>`]);

/** Starts the secured cluster that the runbook assumes, with the commands of the pages that describe it. */
async function startFirstSite(machines: Machines): Promise<void> {
  await machines.runBlock([
    `# On ${WORKSTATION}`,
    ...blockWith('openssl rand'),
    ...blockWith('-keyout ca.key'),
    ...blockWith('subjectAltName').map((line) => line.replace('=IP:', `=IP:${STANDBY},IP:`)),
  ]);
  const files = ['cluster.secret', 'admin.token', 'ca.crt', 'node.key', 'node.crt'];
  machines.copy(files, [...VOTERS, STANDBY]);
  await bootVoters(machines);
}

/** Waits until the cluster has this many learners and all of them have caught up. */
const learnersCatchUp = (client: RrmqClient, count: number): Promise<true> =>
  until('the learners have caught up', async () => {
    const { members } = await client.cluster.status();
    const caughtUp = members.filter(({ role, lagMs }) => role === 'learner' && lagMs === 0);
    return caughtUp.length === count;
  });

const canRun = process.platform === 'linux' && Authority.isPossible;

(canRun ? describe : describe.skip)('the standby runbook', () => {
  it('sets up a standby, takes over, goes back and reboots, while one client keeps working', async () => {
    const [start, watch, check, takeOver, rejoin, moveVotes, ...unused] = blocksOf('standby.md');
    expect(unused).toEqual([]);
    await using machines = new Machines();
    await startFirstSite(machines);
    const urls = [...VOTERS, STANDBY].map((host) => machines.local(`https://${host}:7001`));
    const ca = readFileSync(machines.path(WORKSTATION, 'ca.crt'));
    const token = readFileSync(machines.path(WORKSTATION, 'admin.token'), 'utf8').trim();
    await using client = connect(urls, { ca, token, timeoutMs: 60_000 });
    await client.topics.create('orders');
    const orders = client.topic('orders');

    await machines.runBlock(start);
    await orders.publish('before');
    await learnersCatchUp(client, 1);
    expect(await machines.runBlock(watch)).toMatch(/^4\t.*\tlearner\t.*\t\d+\.\d$/m);

    await machines.stop([...VOTERS, STANDBY]);
    expect(await machines.runBlock(check)).toMatch(/last entry is \d+, written at 20/);
    await machines.runBlock(takeOver);
    await machines.runBlock(start);
    await orders.publish('during');

    await machines.runBlock(rejoin);
    await learnersCatchUp(client, 3);
    await machines.runBlock(moveVotes);
    await machines.stop([STANDBY]);
    rmSync(machines.path(STANDBY, 'rrmq-data'), { recursive: true });
    await machines.runBlock(start);
    await machines.stop(VOTERS);
    await bootVoters(machines);
    await orders.publish('after');
    await learnersCatchUp(client, 1);

    const { clusterEpoch, members } = await client.cluster.status();
    expect(clusterEpoch).toBe(2);
    expect(members.map(({ role }) => role)).toEqual(['voter', 'voter', 'voter', 'learner']);
    const bodies = [];
    for await (const { body } of orders.peek()) bodies.push(body);
    expect(bodies).toEqual(['before', 'during', 'after']);
  });
});
