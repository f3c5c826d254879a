import { randomUUID } from 'node:crypto';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { connect, type RrmqClient } from '@rrmq/client';
import { hasSeaweed, S3Server } from '@rrmq/test-support/s3-server';
import { NODE_ENV, NODE_PROGRAM, parseEvents } from '../cluster/cluster.ts';
import { findFreePorts, listen, ServerProcess, urlOf } from '../cluster/server-process.ts';
import { MIB } from '../figures.ts';
import { privateMib, readFamilyUsage } from '../machine/usage.ts';
import type { Run } from '../run.ts';
import { poll, WAIT_MS_MAX } from '../waiting.ts';
import { BUDGET_MIB, type Notice } from './checks.ts';
import { buildClockScript, DAY_MS, HOUR_MS } from './skipping-clock.ts';

const MEMORY_SAMPLE_MS = 50;

/** Allows for an overloaded machine. */
export const PATIENCE = { timeoutMs: WAIT_MS_MAX, answerTimeoutMs: 60_000 };

interface BackupLocation {
  readonly target: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly disconnect: () => Promise<void> | void;
  readonly reconnect: () => Promise<void> | void;
}

interface SavedBackup {
  readonly url: string;
  readonly atMs: number;
}

type Ports = Readonly<Record<'client' | 'peer' | 'clock' | 'webhook', number>>;

/** A single server with production settings, whose time can be skipped. */
export class AgingServer {
  readonly admin: RrmqClient;
  readonly url: string;
  readonly dataDirectory: string;
  readonly backups: BackupLocation;
  /** The first day begins at the next 06:00 UTC. */
  readonly startMs = Math.ceil((Date.now() - 6 * HOUR_MS) / DAY_MS) * DAY_MS + 6 * HOUR_MS;
  readonly #process: ServerProcess;
  readonly #clockFile: string;
  readonly #clockPort: number;
  readonly #notices: Notice[] = [];
  #aheadMs = this.startMs - Date.now();
  #restoreFlags: string[] = [];
  #peakMib = 0;

  private constructor(run: Run, ports: Ports, backups: BackupLocation) {
    const directory = run.folder('server');
    const adminToken = randomUUID();
    this.backups = backups;
    this.dataDirectory = join(directory, 'data');
    this.#clockFile = join(directory, 'clock.cjs');
    this.#clockPort = ports.clock;
    const command = (): string[] => [
      process.execPath,
      `--require=${this.#clockFile}`,
      NODE_PROGRAM,
      `--peers=127.0.0.1:${ports.client}:${ports.peer}`,
      `--data-dir=${this.dataDirectory}`,
      `--memory-bytes=${BUDGET_MIB * MIB}`,
      `--alert-url=${urlOf(ports.webhook)}`,
      `--backup-to=${backups.target}`,
      ...this.#restoreFlags,
    ];
    const secrets = { RRMQ_ADMIN_TOKEN: adminToken, RRMQ_CLUSTER_SECRET: randomUUID() };
    const env = { ...NODE_ENV, ...backups.env, ...secrets };
    const settings = { name: 'server', command, directory, env, port: ports.client };
    this.#process = new ServerProcess(run, settings);
    this.url = this.#process.url;
    this.admin = connect(this.url, { ...PATIENCE, token: adminToken });
    run.defer(() => this.admin.close());
    const sampler = setInterval(() => this.#sampleMemory(), MEMORY_SAMPLE_MS);
    run.defer(() => clearInterval(sampler));
  }

  static async start(run: Run): Promise<AgingServer> {
    const backups = await openBackupLocation(run);
    const webhook = createServer((request, response) => {
      void json(request).then((notice) => {
        server.#notices.push(notice as Notice);
        return response.end();
      });
    });
    run.defer(() => webhook.close());
    const [client = 0, peer = 0, clock = 0] = (await findFreePorts(2)).flatMap(
      ({ port, peerPort }) => [port, peerPort],
    );
    const ports = { client, peer, clock, webhook: await listen(webhook) };
    const server = new AgingServer(run, ports, backups);
    await server.#start();
    return server;
  }

  now(): number {
    return Date.now() + this.#aheadMs;
  }

  /** Skips time once the server is idle, and resolves when it has done the work that became due. */
  async skip(ms: number): Promise<void> {
    this.#aheadMs += ms;
    await (await fetch(`${urlOf(this.#clockPort)}/${ms}`)).arrayBuffer();
  }

  /** Returns the notices and the peak private memory since the previous call. */
  takeObservations(): { notices: Notice[]; memoryMib: number } {
    this.#sampleMemory();
    const memoryMib = this.#peakMib || NaN;
    this.#peakMib = 0;
    return { notices: this.#notices.splice(0), memoryMib };
  }

  listEvents(name: string): ReturnType<typeof parseEvents> {
    return parseEvents(this.#process.readLog(), 0).filter(({ event }) => event === name);
  }

  /** Returns the notices that the next call of `takeObservations` will return. */
  peekNotices(): readonly Notice[] {
    return [...this.#notices];
  }

  /** Returns the status code with which the server responds to a caller that has no token. */
  async requestWithoutToken(path: string): Promise<number> {
    const response = await fetch(`${this.url}${path}`);
    await response.arrayBuffer();
    return response.status;
  }

  /** Kills the server, deletes its data and starts it again. Returns the last backup of that data. */
  async loseDisk(): Promise<SavedBackup> {
    await this.#process.kill();
    rmSync(this.dataDirectory, { recursive: true });
    const backup = this.listEvents('backup-saved').at(-1);
    if (backup === undefined || this.now() - backup.atMs > HOUR_MS)
      throw new Error('The server saved no backup in the hour before it lost its disk.');
    await this.#start();
    return { url: `${this.backups.target}/${backup.file}`, atMs: backup.atMs };
  }

  /** Stops the server, moves its data away and starts it with `--restore-from`. */
  async restore({ url }: SavedBackup): Promise<void> {
    await this.#process.stop();
    renameSync(this.dataDirectory, `${this.dataDirectory}.old`);
    this.#restoreFlags = [`--restore-from=${url}`];
    await this.#start();
  }

  async restartWithoutRestoreFlag(): Promise<void> {
    await this.#process.stop();
    this.#restoreFlags = [];
    await this.#start();
  }

  async #start(): Promise<void> {
    const clock = { port: this.#clockPort, aheadMs: this.#aheadMs, backupDeadlineMs: HOUR_MS };
    writeFileSync(this.#clockFile, buildClockScript(clock));
    await this.#process.start(50);
    const isReady = async (): Promise<boolean> =>
      this.#process.pid > 0 &&
      fetch(`${this.url}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      );
    await poll('the server to become ready', isReady, { everyMs: 100 });
  }

  #sampleMemory(): void {
    if (!this.#process.isRunning) return;
    const mib = privateMib(readFamilyUsage(this.#process.pid));
    if (mib > this.#peakMib) this.#peakMib = mib;
  }
}

async function openBackupLocation(run: Run): Promise<BackupLocation> {
  if (hasSeaweed()) {
    const s3 = await S3Server.start();
    run.defer(() => s3[Symbol.asyncDispose]());
    run.print('Backups go to S3, which SeaweedFS provides.');
    return {
      target: 's3://backups/year',
      env: s3.env(),
      disconnect: () => s3.kill(),
      reconnect: () => s3.restart(),
    };
  }
  run.print('Backups go to a directory, because SeaweedFS (weed) is not on the PATH.');
  const target = run.folder('backups');
  return {
    target,
    disconnect() {
      renameSync(target, `${target}.away`);
      // Without a file in its place, the server would create the directory again.
      writeFileSync(target, '');
    },
    reconnect() {
      rmSync(target);
      renameSync(`${target}.away`, target);
    },
  };
}
