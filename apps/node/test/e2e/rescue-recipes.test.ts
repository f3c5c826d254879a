// Follows the manual's recovery steps beside a production server, with backups in a directory and in
// a real S3 store. Only paths and times are replaced.
import { randomBytes, randomUUID } from 'node:crypto';
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RrmqClient, type StoredMessage, connect } from '@rrmq/client';
import { describeStores } from '@rrmq/test-support/describe-stores';
import { Program } from '@rrmq/test-support/program';
import { S3Server } from '@rrmq/test-support/s3-server';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { OperatorShell, readBlocks, readInline, readSection } from '../support/operator-shell.ts';

const PAGE = 'backup-and-recovery.md';
const ADMIN_TOKEN = randomBytes(32).toString('hex');
const DAY_MS = 86_400_000;

/** Exceeds the largest page of a listing. */
const BULK_JOBS = 1_200;

/** A server that requires tokens, and an operator's shell that has only its URL and its files. */
class Production {
  readonly shell = new OperatorShell();
  readonly client: RrmqClient;
  readonly cluster: TestCluster;
  readonly #backupSettings: Readonly<Record<string, string>>;

  private constructor(cluster: TestCluster, s3: S3Server | undefined) {
    this.cluster = cluster;
    this.client = connect(cluster.urls, { token: ADMIN_TOKEN });
    const location = s3 ? `s3://backups/${randomUUID()}` : cluster.folder.file('the backups');
    this.#backupSettings = { RRMQ_BACKUP_TO: location, ...s3?.env() };
    mkdirSync(this.shell.folder.file('etc/credstore'), { recursive: true });
    writeFileSync(this.shell.folder.file('etc/credstore/rrmq.admin-token'), ADMIN_TOKEN);
  }

  static async plan(s3: S3Server | undefined): Promise<Production> {
    return new Production(await TestCluster.plan(1), s3);
  }

  async start(): Promise<void> {
    await this.#startWith({});
    await this.run('rrmq topic create orders --retention 1d');
  }

  /** Runs commands of the manual, which must bring their own credentials. */
  follow = (script: string): Promise<string> =>
    this.shell.run(script.replaceAll('/etc/', 'etc/'), { RRMQ_URL: this.cluster.url(0) });

  run = (script: string): Promise<string> =>
    this.follow(`export RRMQ_TOKEN=${ADMIN_TOKEN}\n${script}`);

  /** Restarts the server with automatic backups, and waits for one that is newer than the call. */
  async turnOnBackups(): Promise<void> {
    await this.cluster.node(0).kill();
    const node = await this.#startWith({
      ...this.#backupSettings,
      RRMQ_BACKUP_INTERVAL_MS: '1000',
    });
    await node.logged('backup-saved');
    await node.kill();
    await this.#startWith(this.#backupSettings);
  }

  async restoreFrom(backup: string): Promise<void> {
    await this.#startWith({ ...this.#backupSettings, RRMQ_RESTORE_FROM: backup });
  }

  async loseDisk(): Promise<void> {
    await this.cluster.node(0).kill();
    rmSync(this.cluster.dataDirectory(0), { recursive: true });
    await this.#startWith(this.#backupSettings);
  }

  /** The settings file has quotes, which systemd would remove. */
  async #startWith(settings: Readonly<Record<string, string>>): Promise<Program> {
    const lines = Object.entries(settings).map(([name, value]) => `${name}="${value}"\n`);
    writeFileSync(this.shell.folder.file('etc/rrmq.env'), lines.join(''));
    this.cluster.env = { RRMQ_ADMIN_TOKEN: ADMIN_TOKEN, ...settings };
    await this.cluster.startAll();
    return this.cluster.node(0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.shell[Symbol.dispose]();
    await this.client.close();
    await this.cluster[Symbol.asyncDispose]();
  }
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

const listBodies = async (client: RrmqClient): Promise<unknown[]> =>
  (await listJobs(client)).map(({ body }) => body);

const BRING_BACK = "Bring back one topic's jobs";

const readBringBack = (mistakeAt: Date): string[] =>
  readBlocks(PAGE, BRING_BACK).map((block) =>
    block.replace('friday 14:30', mistakeAt.toISOString()),
  );

function defineTests(getStore: () => S3Server | undefined): void {
  it('publishes each purged job once, and none that has run or cannot run by itself', async () => {
    await using production = await Production.plan(getStore());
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

    await production.turnOnBackups();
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

    const output = await production.follow(readBringBack(new Date()).join(''));
    expect(output).toMatch(/Deduplication would drop 1 job[^]*Skipped 1 job with a dedup/);
    expect(output).not.toContain('history');

    const jobs = await listJobs(client);
    expect(jobs.slice(0, remaining.length)).toEqual(remaining);
    const identity = { id: '', sequence: 0, publishedAt: '' };
    const withoutIdentity = (job: StoredMessage) => ({ ...job, ...identity });
    expect(jobs.slice(remaining.length).map(withoutIdentity)).toEqual(
      expected.map(withoutIdentity),
    );
    expect(await run('rrmq peek orders --search 1234567890')).toContain('12345678901234567890');
  });

  it('refills a deleted topic from the last backup before the mistake', async () => {
    await using production = await Production.plan(getStore());
    await production.start();
    const { client, follow, run } = production;
    await client.topic('orders').publish('hello');
    await production.turnOnBackups();
    const [find = '', publish = ''] = readBringBack(new Date());
    await run('rrmq topic delete orders --yes');
    await production.turnOnBackups();

    const [tooLate = ''] = readBringBack(new Date());
    await expect(follow(tooLate)).rejects.toThrow('may be newer than the mistake');
    const [, backup] = /^Using (.*), saved at/m.exec(await follow(find)) ?? [];
    const printSettings = readInline(PAGE, BRING_BACK, 'rrmq backup open');
    await follow(`${printSettings.replace('BACKUP', `'${backup}'`)} > saved.yaml`);
    await run('rrmq apply -f saved.yaml');
    await follow(publish);

    expect(await listBodies(client)).toEqual(['hello']);
    expect((await client.topics.get('orders')).settings.retention).toBeDefined();
  });

  it("passes the single server's drill only with a recent automatic backup", async () => {
    await using production = await Production.plan(getStore());
    await production.start();
    const { client, follow } = production;
    const drill = readSection('single-server.md', 'Practice a restore');
    await client.topic('orders').publish('hello');
    await expect(follow(drill)).rejects.toThrow('does not set RRMQ_BACKUP_TO');

    await production.turnOnBackups();
    expect(await follow(drill)).toMatch(/^hello$/m);
    expect(await follow(readSection(PAGE, 'Open a backup on another port'))).toMatch(/^hello$/m);
    await expect(follow(drill.replace('2h ago', 'now'))).rejects.toThrow('no automatic backup');
  });

  it('restores a lost disk, and rescues the jobs of the empty replacement', async () => {
    await using production = await Production.plan(getStore());
    await production.start();
    const { client, cluster, follow, run, shell } = production;
    const step = (start: string): string => readInline(PAGE, 'Restore a backup', start);
    await client.topic('orders').publish('original');
    await production.turnOnBackups();
    await production.loseDisk();
    await cluster.node(0).logged('backup-saved');
    await run('rrmq topic create orders; rrmq publish orders stranded');

    await follow(step('rrmq backup save'));
    await cluster.node(0).kill();
    renameSync(cluster.dataDirectory(0), cluster.folder.file('replacement'));
    const listed = (await follow(step('rrmq backup list'))).trim().split('\n');
    const rows = listed.map((line) => line.split('\t'));
    const lastBeforeLoss = rows.findLast(([, , history]) => history === rows[0]?.[2]);
    await production.restoreFrom(lastBeforeLoss?.[3] ?? '');
    await follow(step('rrmq backup resume --token-file'));

    const args = step('rrmq backup open').split(' ').slice(1);
    await using opened = new Program(args, { program: 'rrmq', cwd: shell.folder.path });
    const line = await until('the backup is open', () => /^export .*\n/m.exec(opened.stdout)?.[0]);
    const work = 'rrmq backup resume; rrmq consume orders -n 1';
    expect(await run(`export RRMQ_ADMIN_TOKEN=${ADMIN_TOKEN}\n${line}${work}`)).toMatch(
      /^stranded$/m,
    );
    opened.signal('SIGINT');
    expect((await opened.exited).code).toBe(0);
    expect((await receiveOne(client)).body).toBe('original');
  });
}

describe('with backups in a directory', () => {
  defineTests(() => undefined);
});

describeStores('with backups in S3', ['SeaweedFS'], (store) => {
  let s3: S3Server;

  beforeAll(async () => {
    s3 = await S3Server.start(store);
  });

  afterAll(() => s3[Symbol.asyncDispose]());

  defineTests(() => s3);
});
