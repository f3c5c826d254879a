// Plays the tenants, the operator and the faults of the combined workload.
import { setTimeout as sleep } from 'node:timers/promises';
import type { RrmqClient, StoredMessage } from '@rrmq/client';
import { SimRandom } from '@rrmq/raft/testing';
import type { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { listStarts } from './limits.ts';
import type { Model } from './model.ts';
import {
  type BacklogPlan,
  type ReportPlan,
  SDKS,
  TOPICS,
  type TopicName,
  type Wave,
  planWave,
} from './plans.ts';
import type { Workers } from './workers.ts';

export const DENIAL = 'The report must not be sent.';

/** A phase takes about half a minute. After a slow run, each step conflict can add two minutes. */
export const PHASE_MS_MAX = 600_000;

const INSPECTION_PAUSE_MS = 100;

export type Job = StoredMessage & { readonly label: string; readonly topic: TopicName };

interface Parts {
  readonly cluster: TestCluster;
  readonly client: RrmqClient;
  readonly workers: Workers;
  readonly model: Model;
}

export class Workload {
  readonly reports = new Map<string, ReportPlan>();
  readonly backlogs: BacklogPlan[] = [];
  /** The reasons for which each job has died and was redriven, by label. */
  readonly deaths = new Map<string, string[]>();
  /** The length of the journal when each report got its approval or its denial. */
  readonly decisions = new Map<string, number>();
  /** The reports whose conflicts the operator has accepted. */
  readonly accepted = new Set<string>();
  leaderKills = 0;
  readonly #parts: Parts;
  /** The faults have their own generator, so that their timing cannot change the jobs of a seed. */
  readonly #jobRandom: SimRandom;
  readonly #faultRandom: SimRandom;
  readonly #held = new Set<string>();
  #unfinished: Job[] = [];
  #mayAccept = false;

  constructor(seed: number, parts: Parts) {
    this.#parts = parts;
    this.#jobRandom = new SimRandom(seed);
    this.#faultRandom = new SimRandom(~seed);
  }

  /** Runs one wave of jobs before a deploy and one during it, until every job has completed. */
  async runRound(round: number): Promise<void> {
    const { workers } = this.#parts;
    const before = planWave(this.#jobRandom, `${round}a`, true);
    const during = planWave(this.#jobRandom, `${round}b`, false);
    const isAsking = (label: string) =>
      this.#unfinished.some((job) => job.label === label && findApproval(job) !== undefined);

    await this.#operate('the held reports ask for approval', this.#publish(before), () =>
      [...this.#held].every(isAsking),
    );
    await workers.awaitProcesses();
    const deploy = async (): Promise<void> => {
      this.#mayAccept = false;
      await workers.deploy();
      this.#held.clear();
      this.#mayAccept = true;
    };
    const deployed = deploy();
    await this.#operate(
      'every job has completed',
      Promise.all([deployed, this.#publish(during)]),
      () => this.#unfinished.length === 0,
      deployed,
    );
  }

  /** Lists the jobs in a state, in all topics. */
  async list(state: 'all' | 'completed'): Promise<Job[]> {
    const jobs: Job[] = [];
    for (const topic of TOPICS)
      for await (const job of this.#parts.client.topic(topic).peek({ state }))
        jobs.push({ ...job, topic, label: (job.body as { label: string }).label });
    return jobs;
  }

  async #publish({ reports, backlogs }: Wave): Promise<void> {
    const { client, model } = this.#parts;
    for (const plan of reports) {
      this.reports.set(plan.body.label, plan);
      if (plan.isHeld) this.#held.add(plan.body.label);
      if (plan.isRefused) model.refused.add(plan.body.label);
    }
    this.backlogs.push(...backlogs);
    await Promise.all([
      ...reports.map(({ sdk, key, body }) => client.topic(`reports-${sdk}`).publish(body, { key })),
      ...backlogs.map(({ topic, key, texts }) =>
        client
          .topic(topic)
          .publishMany(texts.map((body) => ({ body, key, cost: { tokens: body.estimate } }))),
      ),
    ]);
  }

  /** Operates the topics and injects faults, until `work` has ended and `isDone` returns true. */
  async #operate(
    what: string,
    work: Promise<unknown>,
    isDone: () => boolean,
    faultsFrom?: Promise<void>,
  ): Promise<void> {
    let hasWorked = false;
    let isOver = false;
    const describe = () => `${what}: ${JSON.stringify(this.#unfinished.map(describeJob), null, 1)}`;
    const inspect = async (): Promise<boolean> => {
      const mayEnd = hasWorked;
      await sleep(INSPECTION_PAUSE_MS);
      await this.#inspect();
      return isOver || (mayEnd && isDone());
    };
    try {
      await Promise.all([
        work.then(() => (hasWorked = true)),
        until(describe, inspect, PHASE_MS_MAX).then(() => (isOver = true)),
        Promise.resolve(faultsFrom).then(() => this.#strike(() => isOver)),
      ]);
    } finally {
      isOver = true;
    }
  }

  async #inspect(): Promise<void> {
    this.#unfinished = await this.list('all');
    for (const job of this.#unfinished) {
      if (job.state === 'dead') await this.#redrive(job);
      const approval = findApproval(job);
      if (approval !== undefined && !this.#held.has(job.label)) await this.#decide(job, approval);
      const hasConflict = job.waitsFor?.some(({ name }) => name.startsWith('rrmq:conflict'));
      if (hasConflict === true && this.#mayAccept) await this.#accept(job);
    }
  }

  async #decide({ topic, id, label }: Job, name: string): Promise<void> {
    const { client, workers } = this.#parts;
    if (this.decisions.has(label)) return;
    this.decisions.set(label, workers.read().length);
    const answer = this.reports.get(label)?.isApproved === true || {
      approved: false,
      reason: DENIAL,
    };
    await client.topic(topic).signal(id, name, answer);
  }

  async #accept({ topic, id, label }: Job): Promise<void> {
    const { changed } = await this.#parts.client.jobs.accept({ topic, ids: [id] });
    if (changed > 0) this.accepted.add(label);
  }

  async #redrive({ topic, id, label, failure }: Job): Promise<void> {
    const { client, model } = this.#parts;
    // The redrive of a report includes its dead child.
    if (label.includes('/note-')) return;
    model.refused.delete(label);
    const { changed, answered } = await client.jobs.redrive({ topic, ids: [id] });
    // No handler catches the failure of a child.
    if (answered !== undefined) throw new Error(`A redrive skips ${label}: ${failure?.message}`);
    if (changed > 0)
      this.deaths.set(label, [...(this.deaths.get(label) ?? []), failure?.message ?? '']);
  }

  /** Kills the leader and a busy worker of each SDK, each after a random number of further starts. */
  async #strike(isOver: () => boolean): Promise<void> {
    const { cluster, workers } = this.#parts;
    const countStarts = () => listStarts(workers.read()).length;
    const awaitStarts = async (): Promise<void> => {
      const count = countStarts() + this.#faultRandom.between(1, 50);
      await until('more jobs start', () => isOver() || countStarts() >= count, PHASE_MS_MAX);
    };
    const killWorkers = SDKS.map(async (sdk) => {
      await awaitStarts();
      const pid = await until(
        'a worker is busy',
        () => isOver() || workers.findBusy(sdk),
        PHASE_MS_MAX,
      );
      if (pid !== true) workers.kill(sdk, pid);
    });
    const killLeader = async (): Promise<void> => {
      await awaitStarts();
      if (isOver()) return;
      const { index } = await cluster.leader();
      this.leaderKills++;
      await cluster.node(index).kill();
      await cluster.leader(undefined, index);
      await cluster.startAll([index]);
    };
    await Promise.all([...killWorkers, killLeader().then(killLeader)]);
  }
}

const findApproval = ({ waitsFor = [] }: Job): string | undefined =>
  waitsFor.find(({ name }) => name.startsWith('approval-'))?.name;

const describeJob = ({ label, state, deliveries, waitsFor = [], failure }: Job): string =>
  `${label} is ${state} after ${deliveries} deliveries: ${JSON.stringify(failure?.message ?? waitsFor)}`;
