/**
 * Follows the upgrade steps of the changelog with the real programs of both releases, while applications keep publishing and
 * running durable jobs. Nodes and workers stop gracefully and leases are long, so every function must run exactly once.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { ClusterView, RrmqClient } from '@rrmq/client';
import { VERSION_MAX } from '@rrmq/queue';
import { type Program, THIS_RELEASE } from '@rrmq/test-support/program';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { transformSync } from 'esbuild';
import { startExample } from '../support/example-process.ts';
import {
  RELEASE,
  describeUpgrade,
  loadSdk,
  provideBuild,
  removeBuilds,
  untilReady,
} from '../support/releases.ts';
import { rrmq } from '../support/rrmq.ts';
import {
  type AppSetup,
  type Body,
  type Confirmed,
  Ledger,
  type Wait,
  predict,
} from '../support/upgrade-ledger.ts';

/** The directory of the latest release's build. */
let earlier = '';

/** A last resort for a hung test. The rehearsal has many stages, all of which an overloaded machine slows down. */
const TEST_MS_MAX = 30 * 60_000;

const ADMIN_TOKEN = 'the-admin-token-of-the-rehearsal';
const LANGUAGES = process.env['RRMQ_TEST_PYTHON'] === '1' ? ['js', 'python'] : ['js'];

/** The changes that the operator makes, in order. Some jobs wait for each of them. */
const STAGES = ['upgrade', 'rollback', 'second-upgrade', 'finalize', 'new-sdks'] as const;
type Stage = (typeof STAGES)[number];

/** One failed attempt makes a dead letter, and only a very long stall ends a lease. */
const SETTINGS = { maxFailures: 1, leaseMs: PATIENCE_MS, retention: { completedMs: 3_600_000 } };

/** The number of children that fit into the topic of a half-published fan-out. */
const PORTION = 10;

/** Returns the topic for the children of a language's jobs. The workers of the other language run them. */
const childTopicOf = (language: string): string =>
  `jobs-${LANGUAGES.find((other) => other !== language) ?? language}`;

/** Returns the waits of the orders that the producers keep publishing. The sleep is long enough to suspend its job. */
const listOrderWaits = (language: string): Wait[] => [
  { kind: 'child', name: 'check', topic: childTopicOf(language), waits: [] },
  { kind: 'signal', name: 'approval' },
  { kind: 'sleep', name: 'pause', ms: 1500 },
  { kind: 'fan-out', name: 'parts', topic: childTopicOf(language), count: 3 },
];

/** Runs the nodes and the CLI, as an operator does. */
class Operator {
  readonly cluster: TestCluster;
  readonly nodes: Program[] = [];

  constructor(cluster: TestCluster) {
    this.cluster = cluster;
    cluster.env = {
      RRMQ_PEERS: cluster.indexes.map((index) => this.#addressOf(index)).join(),
      RRMQ_ADMIN_TOKEN: ADMIN_TOKEN,
      RRMQ_CLUSTER_SECRET: 'the-cluster-secret-of-the-rehearsal',
    };
  }

  start(index: number, release: string): void {
    const data = ['--data-dir', this.cluster.dataDirectory(index)];
    const args = ['--advertise', this.#addressOf(index), ...data, ...STEADY_LEADER];
    this.nodes.push(this.cluster.spawnWith(index, args, release));
  }

  /** Restarts a node with another release, and with the hold that keeps a rollback possible. */
  async install(index: number, release: string): Promise<void> {
    const node = this.cluster.node(index);
    node.signal('SIGTERM');
    assert.equal((await node.exited).code, 0, `${node.stdout}${node.stderr}`);
    this.cluster.env = { ...this.cluster.env, RRMQ_HOLD_VERSION: 'current' };
    this.start(index, release);
    await untilReady(this.cluster.url(index));
  }

  /** Runs a command with the CLI of a release, and returns its output. */
  async run(release: string, ...args: string[]): Promise<string> {
    const env = { RRMQ_TOKEN: ADMIN_TOKEN };
    const patient = [...args, '--timeout', `${PATIENCE_MS}ms`];
    const { code, stdout, stderr } = await rrmq(this.cluster.urls, patient, env, release);
    assert.equal(code, 0, `${stdout}${stderr}`);
    return stdout.trim();
  }

  async readVersion(): Promise<number> {
    const status = await this.run(earlier, 'cluster', 'status', '-o', 'json');
    return (JSON.parse(status) as ClusterView).clusterVersion.current;
  }

  #addressOf(index: number): string {
    const { ports } = this.cluster;
    return `127.0.0.1:${ports[2 * index]}:${ports[2 * index + 1]}`;
  }
}

type App = ReturnType<typeof startExample>;

/** Runs a producer and a worker in each language. */
class Applications {
  readonly #cluster: TestCluster;
  readonly #ledger: Ledger;
  readonly #running = new Map<AppSetup, App>();
  readonly #script: string;

  constructor(cluster: TestCluster, ledger: Ledger) {
    this.#cluster = cluster;
    this.#ledger = ledger;
    this.#script = cluster.folder.file('upgrade-app.mjs');
    const source = readFileSync(new URL('clients/upgrade-app.ts', import.meta.url));
    writeFileSync(this.#script, transformSync(source, { loader: 'ts' }).code);
  }

  start(release: string, token: string): void {
    for (const language of LANGUAGES)
      for (const role of ['worker', 'producer'] as const) {
        const topic = `orders-${language}`;
        const setup: AppSetup = {
          name: `${release === earlier ? 'old' : 'new'}-${language}-${role}`,
          role,
          release,
          urls: this.#cluster.urls,
          token,
          timeoutMs: 2 * PATIENCE_MS,
          ledger: this.#ledger.file,
          topics: [topic, `jobs-${language}`],
          concurrency: 16,
          workMs: 10,
          orders: { topic, waits: listOrderWaits(language), restMs: 50, approvalLag: 10 },
        };
        this.#running.set(setup, this.#spawn(language, setup));
      }
  }

  /** Waits until every running process has published or run more jobs. */
  async goOn(): Promise<void> {
    const { length } = this.#ledger.entries;
    for (const [{ name }, app] of this.#running)
      await until(`${name} makes progress`, async () => {
        if (app.hasExited()) throw new Error(`${name} has exited: ${(await app.stop()).stderr}`);
        return this.#ledger.entries.slice(length).filter(({ by }) => by === name).length >= 10;
      });
  }

  /** Stops the processes with this release and role gracefully. */
  async stop(release: string, role: AppSetup['role']): Promise<void> {
    for (const [setup, app] of this.#running) {
      if (setup.release !== release || setup.role !== role) continue;
      const { exit, stderr } = await app.stop();
      this.#running.delete(setup);
      assert.equal(exit, 0, `${setup.name} exited with ${exit}: ${stderr}`);
    }
  }

  #spawn(language: string, setup: AppSetup): App {
    const env = { SETUP: JSON.stringify(setup) };
    if (language === 'js') return startExample(process.execPath, [this.#script], env);
    const script = fileURLToPath(new URL('clients/upgrade_app.py', import.meta.url));
    const PYTHONPATH = join(setup.release, 'packages/python/src');
    return startExample('python3', ['-B', script], { ...env, PYTHONPATH });
  }

  [Symbol.dispose](): void {
    for (const app of this.#running.values()) app[Symbol.dispose]();
  }
}

/** Publishes jobs that are certain to be suspended during a stage, and lets them continue afterward. */
class WaitingJobs {
  readonly #client: RrmqClient;
  readonly #ledger: Ledger;
  /** The jobs with a wait for a signal or a child that is named after a stage. */
  readonly #gated: Confirmed[] = [];
  /** The parents whose children the test itself runs, one portion after each stage. */
  readonly #fanOuts: { parent: Confirmed; topic: string; count: number; done: number }[] = [];

  constructor(client: RrmqClient, ledger: Ledger) {
    this.#client = client;
    this.#ledger = ledger;
  }

  async publish(language: string, name: string, waits: readonly Wait[]): Promise<Confirmed> {
    const topic = `jobs-${language}`;
    const body = { label: `${language}-${name}`, waits };
    const { id } = await this.#client.topic<Body>(topic).publish(body, { key: body.label });
    this.#ledger.note({ kind: 'confirmed', topic, id, body, by: 'test' });
    return { topic, id, body };
  }

  /** Adds jobs that begin now. One of each kind resumes after every remaining stage, and another only after the last one. */
  async add(stage: Stage): Promise<void> {
    const remaining = STAGES.slice(STAGES.indexOf(stage));
    for (const language of LANGUAGES) {
      for (const [pace, names] of Object.entries({ every: remaining, last: STAGES.slice(-1) })) {
        const signals = names.map((name): Wait => ({ kind: 'signal', name }));
        const topic = childTopicOf(language);
        const children = signals.map((wait): Wait => {
          return { kind: 'child', name: wait.name, topic, waits: [wait] };
        });
        this.#gated.push(await this.publish(language, `${stage}-${pace}-signal`, signals));
        this.#gated.push(await this.publish(language, `${stage}-${pace}-child`, children));
      }
      const topic = `pages-${language}-${stage}`;
      await this.#client.topics.create(topic, { ...SETTINGS, limits: { maxMessages: PORTION } });
      const count = PORTION * (remaining.length + 1);
      const waits: Wait[] = [{ kind: 'fan-out', name: 'pages', topic, count }];
      const parent = await this.publish(language, `${stage}-fan-out`, waits);
      this.#fanOuts.push({ parent, topic, count, done: 0 });
    }
  }

  /** Waits until every job is suspended, and every fan-out has filled its topic and has children left to publish. */
  async untilSuspended(stage: Stage): Promise<void> {
    await Promise.all(
      this.#gated.map((job) => {
        const isResumed = job.body.waits.some((wait) => wait.name === stage);
        return untilWaiting(this.#client, job, isResumed ? stage : 'new-sdks');
      }),
    );
    for (const { parent, topic, count, done } of this.#fanOuts) {
      const published = await until(`${parent.body.label} has filled its topic`, async () => {
        const { stats } = await this.#client.topics.get(topic);
        return stats.ready === PORTION && stats.published;
      });
      assert.equal(published, done + PORTION);
      assert(published < count, `${parent.body.label} must have children left to publish`);
    }
  }

  /** Ends the waits that are named after a stage, and makes room for another portion of each fan-out. */
  async resume(stage: Stage): Promise<void> {
    for (const { topic, id, body } of this.#gated) {
      const wait = body.waits.find(({ name }) => name === stage);
      const path = `${body.label}/${stage}`;
      if (wait?.kind === 'signal')
        await this.#client.topic(topic).signal(id, stage, `signal for ${path}`);
      if (wait?.kind === 'child') {
        // The parent can be suspended before its child has run, and the signal is then kept.
        const child = this.#client.topic(wait.topic);
        await child.signal({ dedupId: path }, stage, `signal for ${path}/${stage}`);
      }
    }
    await this.runPortion();
  }

  async runPortion(): Promise<void> {
    await Promise.all(
      this.#fanOuts.map(async (fanOut) => {
        const topic = this.#client.topic<Body>(fanOut.topic);
        const goal = fanOut.done + PORTION;
        await until(`${fanOut.topic} has delivered ${goal} children`, async () => {
          for (const job of await topic.receive({ max: goal - fanOut.done, waitMs: 1000 })) {
            this.#ledger.note({ kind: 'ran', label: job.body.label, by: 'test' });
            await job.ack({ result: `did ${job.body.label}` });
            fanOut.done++;
          }
          return fanOut.done === goal;
        });
      }),
    );
  }
}

/** Waits until a job is suspended in the call with this name, and returns that call. */
function untilWaiting(client: RrmqClient, { topic, id, body }: Confirmed, name: string) {
  return until(`${body.label} waits for "${name}"`, async () => {
    const job = await client.topic(topic).message(id);
    if (job.state === 'dead') throw new Error(`A job has died: ${JSON.stringify(job)}`);
    return job.state === 'waiting' && job.waitsFor?.find((wait) => wait.name === name);
  });
}

/** Makes a node the leader, so that each release gets to lead the other. A stall can make either request fail. */
async function makeLeader(client: RrmqClient, from: string): Promise<void> {
  await until(`${from} leads`, async () => {
    const view = await client.cluster.status({ from }).catch(() => undefined);
    if (view === undefined) return false;
    const { node, leader } = view;
    if (leader !== node)
      await client.cluster.transferLeadership({ to: node }).catch(() => undefined);
    return leader === node;
  });
}

/** Checks that every job has completed with its predicted result. */
async function expectResults(client: RrmqClient, jobs: readonly Confirmed[]): Promise<void> {
  // A job whose lease a stopped worker never received returns only when that lease has expired.
  const options = { timeoutMs: 2 * PATIENCE_MS };
  const check = async ({ topic, id, body }: Confirmed): Promise<void> =>
    expect(await client.topic(topic).waitFor(id, options)).toEqual(predict(body));
  for (let start = 0; start < jobs.length; start += 50)
    await Promise.all(jobs.slice(start, start + 50).map(check));
}

describeUpgrade('the upgrade steps of the changelog', () => {
  beforeAll(async () => {
    earlier = await provideBuild(RELEASE.commit);
  });
  afterAll(removeBuilds);

  it.each([
    ['a single server', 1],
    ['three nodes', 3],
  ])(
    'lose no job and repeat no step on %s, even with a rollback',
    async (_, size) => {
      await using cluster = await TestCluster.plan(size);
      const operator = new Operator(cluster);
      for (const index of cluster.indexes) operator.start(index, earlier);
      await Promise.all(cluster.urls.map(untilReady));
      const options = { token: ADMIN_TOKEN, timeoutMs: PATIENCE_MS, answerTimeoutMs: 15_000 };
      await using client = loadSdk(earlier).connect(cluster.urls, options);
      for (const language of LANGUAGES) {
        await client.topics.create(`jobs-${language}`, SETTINGS);
        // The limit slows the producers down if the workers fall behind.
        const limits = { maxMessages: 40 };
        await client.topics.create(`orders-${language}`, { ...SETTINGS, limits });
      }
      const token = await operator.run(earlier, 'token', 'create', 'app', 'publish:*', 'receive:*');
      const ledger = new Ledger(cluster.folder.file('ledger.jsonl'));
      using applications = new Applications(cluster, ledger);
      applications.start(earlier, token);
      await applications.goOn();

      // No request can end a sleep. One sleep therefore outlasts the test, and the others end at various stages.
      const waiting = new WaitingJobs(client, ledger);
      const sleepers: Confirmed[] = [];
      for (const language of LANGUAGES) {
        const sleep = (ms: number) =>
          waiting.publish(language, `sleep-${ms}`, [{ kind: 'sleep', name: 'nap', ms }]);
        for (const ms of [5000, 10_000, 20_000, 30_000]) await sleep(ms);
        sleepers.push(await sleep(86_400_000));
      }
      const readSleeps = () => Promise.all(sleepers.map((job) => untilWaiting(client, job, 'nap')));
      const sleeps = await readSleeps();

      /** Makes a change while jobs are suspended in every kind of wait, and checks the cluster version afterward. */
      const perform = async (stage: Stage, version: number, change: () => Promise<unknown>) => {
        await waiting.add(stage);
        await waiting.untilSuspended(stage);
        await change();
        await applications.goOn();
        expect(await operator.readVersion()).toBe(version);
        expect(await readSleeps()).toEqual(sleeps);
        await waiting.untilSuspended(stage);
        await waiting.resume(stage);
      };
      const installEverywhere = async (release: string): Promise<void> => {
        for (const index of cluster.indexes) {
          await operator.install(index, release);
          await makeLeader(client, cluster.url(index));
          await applications.goOn();
        }
      };
      // The package of a single server contains its CLI. In a cluster, the operator keeps the earlier CLI until the end.
      const cli = size === 1 ? THIS_RELEASE : earlier;

      expect(await operator.readVersion()).toBe(RELEASE.version);
      await operator.run(earlier, 'backup', 'save', cluster.folder.file('before-upgrade.backup'));
      await perform('upgrade', RELEASE.version, () => installEverywhere(THIS_RELEASE));
      await perform('rollback', RELEASE.version, () => installEverywhere(earlier));
      await perform('second-upgrade', RELEASE.version, () => installEverywhere(THIS_RELEASE));
      await perform('finalize', VERSION_MAX, () => operator.run(cli, 'cluster', 'finalize'));
      await perform('new-sdks', VERSION_MAX, async () => {
        applications.start(THIS_RELEASE, token);
        await applications.goOn();
        await applications.stop(earlier, 'producer');
        await applications.stop(earlier, 'worker');
      });

      await waiting.runPortion();
      await applications.stop(THIS_RELEASE, 'producer');
      const jobs = ledger.confirmed.filter(({ body }) =>
        sleepers.every((sleeper) => sleeper.body.label !== body.label),
      );
      await expectResults(client, jobs);
      await applications.stop(THIS_RELEASE, 'worker');
      const firstSteps = sleepers.map(({ body }) => ({ label: `${body.label}/start`, waits: [] }));
      expect(ledger.findWrongRuns([...jobs.map(({ body }) => body), ...firstSteps])).toEqual([]);
      const lines = operator.nodes.flatMap((node) => node.log);
      expect(lines.filter(({ level }) => level === 'error' || level === 'fatal')).toEqual([]);
    },
    TEST_MS_MAX,
  );
});
