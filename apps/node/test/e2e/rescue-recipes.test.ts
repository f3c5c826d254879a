// Runs the manual's recipes that open a backup beside a production server. Only paths and ports are replaced.
import { randomBytes } from 'node:crypto';
import { readFileSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { type RrmqClient, type StoredMessage, connect } from '@rrmq/client';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { listBackups } from '../support/backup-site.ts';
import { OperatorShell, readSection } from '../support/operator-shell.ts';

const ADMIN_TOKEN = randomBytes(32).toString('hex');
const DAY_MS = 86_400_000;

/** Exceeds the largest page of a listing. */
const BULK_JOBS = 1_200;

/** A server that requires tokens, with a schedule, and an operator's shell that has all of its variables. */
class Production {
  readonly shell = new OperatorShell();
  readonly client: RrmqClient;
  readonly location: string;
  readonly #cluster: TestCluster;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.client = connect(cluster.urls, { token: ADMIN_TOKEN });
    this.location = cluster.folder.file('backups');
  }

  async start(): Promise<void> {
    this.#cluster.env = { RRMQ_ADMIN_TOKEN: ADMIN_TOKEN };
    await this.#cluster.startAll();
    await this.run(`rrmq token require on
      rrmq topic create orders reports --retention 1d
      rrmq schedule put --every 1h -- '-hourly report' reports go`);
  }

  run = (script: string): Promise<string> =>
    this.shell.run(script, {
      RRMQ_URL: this.#cluster.url(0),
      RRMQ_TOKEN: ADMIN_TOKEN,
      RRMQ_BACKUP_TO: this.location,
      // The server stands in for a webhook, because no notice is expected.
      RRMQ_ALERT_URL: `${this.#cluster.url(0)}/webhook`,
    });

  /** Restarts the server with automatic backups, and resolves to the file of the first one. */
  async turnOnBackups(): Promise<string> {
    await this.#cluster.node(0).kill();
    await this.#cluster.spawn(0, ['--backup-to', this.location]).logged('backup-saved');
    return (await listBackups(this.location))[0]?.file ?? '';
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.shell[Symbol.dispose]();
    await this.client.close();
    await this.#cluster[Symbol.asyncDispose]();
  }
}

/** Moves the temporary server of a recipe from `port` to free ports. */
async function onFreePorts(script: string, port: number): Promise<string> {
  const [client, peer] = await freePorts(2);
  return script
    .replace(`--peers 127.0.0.1:${port}`, `--peers 127.0.0.1:${client}:${peer}`)
    .replaceAll(`//127.0.0.1:${port}`, `//127.0.0.1:${client}`);
}

async function listJobs(client: RrmqClient): Promise<StoredMessage[]> {
  const jobs: StoredMessage[] = [];
  for await (const job of client.topic('orders').peek({ state: 'all' })) jobs.push(job);
  return jobs;
}

async function receiveOne(client: RrmqClient) {
  const [job] = await client.topic('orders').receive({ max: 1, waitMs: 5_000 });
  if (job === undefined) throw new Error('The topic has no ready job.');
  return job;
}

describe("bringing back one topic's jobs", () => {
  const PAGE = 'backup-and-recovery.md';

  /** `check` runs while the temporary server is up. */
  async function readRecipe(backup: string, check = ''): Promise<string> {
    const open = readSection(PAGE, 'Open a backup on another port');
    const bringBack = readSection(PAGE, "Bring back one topic's jobs");
    const script = [open.replace(/(?<=^backup=).*/, backup), check, bringBack].join('\n');
    return onFreePorts(script, 7050);
  }

  it('publishes each lost job once, and none that has run or cannot run by itself', async () => {
    await using production = new Production(await TestCluster.plan(1));
    await production.start();
    const { client, run } = production;
    const orders = client.topic('orders');
    // The window has ended by the time of the purge.
    await run('rrmq topic set orders --dedup 1s');

    await orders.publish('completed before the backup');
    await (await receiveOne(client)).ack();
    await orders.publish('dead');
    await (await receiveOne(client)).reject();
    await orders.publish('durable');
    {
      await using _ = orders.consume(async (job) => {
        await job.step('charge', () => 'charged');
        await job.waitForSignal('approved');
      });
      await until('the durable job waits', async () =>
        (await listJobs(client)).some(({ state }) => state === 'waiting'),
      );
    }
    await orders.publish('completed after the backup', { priority: 9 });
    await orders.publish('redriven after the backup', { priority: 8 });
    await orders.publish('survivor', { key: 'kept' });
    await orders.publish('published again', { dedupId: 'again' });
    await client.flows.publish([
      { name: 'first', topic: 'orders', body: 'first step' },
      { name: 'second', topic: 'orders', body: 'second step', after: ['first'] },
    ]);
    const lost = { attributes: { fate: 'lost' } };
    await orders.publish('delayed', { ...lost, delayMs: DAY_MS, priority: 7, maxFailures: 3 });
    await orders.publish('once', { ...lost, dedupId: 'invoice-1' });
    await orders.publish('unique', { ...lost, dedupId: 'account-7', dedupUntil: 'finished' });
    await orders.publish(Buffer.from([0, 255, 10]), { ...lost, contentType: 'image/png' });
    await run(`rrmq publish orders -a fate=lost '{"id":12345678901234567890}'
      seq ${BULK_JOBS} | rrmq publish orders --lines -a fate=lost --key customer-7`);
    const expected = (await listJobs(client)).filter(({ attributes }) => attributes['fate']);
    expect(expected).toHaveLength(BULK_JOBS + 5);

    const backup = await production.turnOnBackups();
    await (await receiveOne(client)).ack();
    await (await receiveOne(client)).reject();
    await run(`rrmq dead redrive orders --search redriven
      rrmq topic purge orders --yes --attribute fate=lost
      for text in dead durable 'second step' 'first step' 'published again'; do
        rrmq topic purge orders --yes --in body --search "$text"
      done`);
    await orders.publish('published again', { dedupId: 'again' });
    const remaining = await listJobs(client);
    expect(remaining.map(({ body }) => body)).toEqual([
      'survivor',
      'redriven after the backup',
      'published again',
    ]);

    expect(await run(await readRecipe(backup))).toContain('Skipped 1 job with a dedup');

    const jobs = await listJobs(client);
    expect(jobs.slice(0, remaining.length)).toEqual(remaining);
    const identity = { id: '', sequence: 0, publishedAt: '' };
    const withoutIdentity = (job: StoredMessage) => ({ ...job, ...identity });
    expect(jobs.slice(remaining.length).map(withoutIdentity)).toEqual(
      expected.map(withoutIdentity),
    );
    expect(await run('rrmq peek orders --search 1234567890')).toContain('12345678901234567890');
  });

  it('warns about a purged job whose deduplication window has not ended', async () => {
    await using production = new Production(await TestCluster.plan(1));
    await production.start();
    const { client, run } = production;
    await run('rrmq topic set orders --dedup 1d; rrmq publish orders hello --dedup-id recent');
    const backup = await production.turnOnBackups();
    await run('rrmq topic purge orders --yes');

    expect(await run(await readRecipe(backup))).toContain('Skipped 1 job with a dedup');
    expect(await listJobs(client)).toEqual([]);
  });

  it('refills a deleted topic, and keeps the temporary server apart from production', async () => {
    await using production = new Production(await TestCluster.plan(1));
    await production.start();
    const { client, run, shell } = production;
    await client.topic('orders').publish('hello');
    const backup = await production.turnOnBackups();
    await run('rrmq topic delete orders --yes; rrmq topic create orders');

    const check = `rescue backup resume
      rescue schedule ls -o json > schedules.json
      rescue cluster test-notice || true
      curl -s -o /dev/null -w 'status %{http_code}' http://127.0.0.1:7050/v1/topics`;
    const output = await run(await readRecipe(backup, check));

    expect((await listJobs(client)).map(({ body }) => body)).toEqual(['hello']);
    expect(output).toMatch(/started without --alert-url[^]*status 401/);
    expect(readdirSync(production.location)).toHaveLength(1);
    const schedules: unknown = JSON.parse(
      readFileSync(shell.folder.file('schedules.json'), 'utf8'),
    );
    expect(schedules).toMatchObject([{ name: '-hourly report', paused: true }]);
    expect(await client.schedules.get('-hourly report')).toMatchObject({ paused: false });
  });
});

describe("the single server's restore drill", () => {
  async function runDrill({ shell, run }: Production, settings: string): Promise<string> {
    writeFileSync(shell.folder.file('rrmq.env'), `AWS_REGION=us-east-1\n${settings}\n`);
    writeFileSync(shell.folder.file('rrmq.admin-token'), ADMIN_TOKEN, { mode: 0o600 });
    const script = readSection('single-server.md', 'Practice a restore');
    return run(await onFreePorts(script.replaceAll(/\/etc\/(?:credstore\/)?/g, ''), 7002));
  }

  it('passes only with a recent automatic backup', async () => {
    await using production = new Production(await TestCluster.plan(1));
    await production.start();
    const { client, location, run } = production;
    const settings = `RRMQ_BACKUP_TO=${location}`;
    await client.topic('orders').publish('hello');

    const backup = await production.turnOnBackups();
    expect(await runDrill(production, settings)).toMatch(/"event":"restored"[^]*^hello$/m);
    expect(readdirSync(location)).toHaveLength(1);
    await expect(runDrill(production, '')).rejects.toThrow('Backups are off.');

    await run(`rrmq backup save ${join(location, 'by-hand.backup')}`);
    renameSync(backup, backup.replace(/(?<=\/rrmq-)\d{4}(?=[^/]+$)/, '2025'));
    await expect(runDrill(production, settings)).rejects.toThrow('no recent automatic backup');
  });
});
