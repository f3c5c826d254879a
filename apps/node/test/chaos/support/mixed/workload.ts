import { setTimeout as pause } from 'node:timers/promises';
import { BACKUP_MEDIA_TYPE, type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { SimRandom } from '@rrmq/raft/testing';
import { until } from '@rrmq/test-support/until';
import { type Action, Actor, Era, TOPICS } from './actor.ts';
import { Api } from './api.ts';
import { audit, drain } from './audit.ts';
import { CONSUMING } from './consuming.ts';
import { playDocuments } from './documents.ts';
import { FLOWS } from './flows.ts';
import { History, brief } from './history.ts';
import { INSPECTING } from './inspecting.ts';
import { MANAGING, SCHEDULES, replaceSettings, someSettings } from './managing.ts';
import { Nodes } from './nodes.ts';
import { OUTPUT } from './output.ts';
import { comparePreviews } from './previews.ts';
import { PUBLISHING } from './publishing.ts';
import { STEPS } from './steps.ts';
import { WAITING } from './waiting.ts';

const ACTIONS = [
  ...PUBLISHING,
  ...CONSUMING,
  ...INSPECTING,
  ...FLOWS,
  ...STEPS,
  ...OUTPUT,
  ...WAITING,
  ...MANAGING,
];

/** The endpoints that the workload does not call, and why. */
const EXCLUDED: Partial<Record<V1EndpointName, string>> = {
  addMember: 'The workload keeps three fixed nodes. e2e/join.test.ts adds members under load.',
  removeMembers:
    'The workload keeps three fixed nodes. e2e/join.test.ts removes members under load.',
  addChildren: 'chaos/fan-out-storm.test.ts publishes children while it kills nodes.',
  listChildren: 'chaos/fan-out-storm.test.ts reads their outcomes while it kills nodes.',
};

const FAULTS = [
  'kill-leader',
  'transfer',
  'kill-follower',
  'kill-leader',
  'kill-all',
  'transfer',
] as const;

const ACTORS = 6;

/** The pause between an actor's actions, which keeps the request rate moderate. */
const PACE_MS = 25;

/** Finished flows stay for a day, so a long run starts over on an empty cluster after this many eras. */
const ERAS_PER_CLUSTER = 8;

/** An endpoint that still has not succeeded after this many additional rounds is reported. */
const EXTRA_ROUNDS_MAX = 8;

interface Backup {
  readonly bytes: Buffer;
  readonly sentAt: number;
  readonly savedAt: number;
}

/**
 * Runs _eras_, each of which creates the topics, plays rounds of random actions and faults, restores a backup, drains
 * the topics and deletes them. The seed fixes the random choices, but not the timing of the real processes.
 */
export class Workload {
  readonly history: History;
  readonly #seed: number;
  readonly #random: SimRandom;
  readonly #nodes: Nodes;
  readonly #api: Api;
  readonly #counts = {
    eras: 0,
    faults: 0,
    kills: 0,
    outages: 0,
    transfers: 0,
    restores: 0,
    paused: 0,
    previews: 0,
    undecided: 0,
  };

  constructor(seed: number) {
    this.history = new History(seed);
    this.#seed = seed;
    this.#random = new SimRandom(seed);
    this.#nodes = new Nodes(this.history);
    this.#api = new Api(this.#nodes, this.history, this.#random.fork());
  }

  /** The endpoints of the contract that have never succeeded and are not excluded. */
  get unexercised(): string[] {
    const names = Object.keys(v1Endpoints) as V1EndpointName[];
    return names.filter((name) => !this.#api.exercised.has(name) && EXCLUDED[name] === undefined);
  }

  get summary(): string {
    const { kills, outages, transfers, restores, paused, previews, undecided } = this.#counts;
    const count = (event: string): number => this.#nodes.events.get(event) ?? 0;
    return [
      `${Math.round(this.history.elapsedMs / 1000)} s`,
      `${this.#api.requests} requests`,
      `${kills} kills (${outages} of all nodes)`,
      `${transfers} leadership transfers`,
      `${restores} restores (${paused} paused)`,
      `${previews} previews (${undecided} undecided)`,
      `${count('data-checked')} data checks`,
      `${count('snapshot-installed')} snapshot installs`,
      `${count('space-reclaimed')} store compactions`,
      `${this.history.violations.length} violations`,
    ].join(', ');
  }

  /** Runs two short eras, and then longer ones until `durationMs` has passed. */
  async run(durationMs: number, onEra: () => void): Promise<void> {
    try {
      while (this.#counts.eras < 2 || this.history.elapsedMs < durationMs) {
        await this.#playEra(this.#counts.eras++);
        onEra();
      }
      await this.#nodes.stop();
    } catch (error) {
      this.history.fail(
        'the cluster keeps working',
        error instanceof Error ? String(error.stack) : String(error),
      );
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#nodes[Symbol.asyncDispose]();
  }

  async #playEra(number: number): Promise<void> {
    this.#nodes.budgetChoice = this.#seed + Math.floor(number / ERAS_PER_CLUSTER);
    if (number % ERAS_PER_CLUSTER === 0) await this.#replaceCluster();
    const era = new Era(this.#api, this.history, number % 2 === 1);
    const actor = new Actor(era, this.#random.fork());
    this.history.add(`ERA ${number}, which is ${era.isLossy ? 'lossy' : 'lossless'}`);
    for (const topic of TOPICS) await replaceSettings(this.#api, topic, {});
    for (const topic of TOPICS) await replaceSettings(this.#api, topic, someSettings(actor, topic));
    const isShort = number < 2;
    const backup = await this.#playRound(era, 3);
    await this.#audit(era);
    await this.#restore(era, backup, isShort ? number === 0 : this.#random.chance(0.5));
    for (let left = isShort ? 0 : this.#random.between(1, 2); left > 0; left--) {
      await this.#playRound(era, 2);
      await this.#audit(era);
    }
    if (number === 1) await this.#exerciseRemaining(era);
    if (number % 2 === 0) {
      await playDocuments(actor, this.#nodes);
      await this.#audit(era);
    }
    for (const name of SCHEDULES)
      await this.#api.ensure('deleteSchedule', { params: { name } }, 'unknown-schedule');
    await drain(actor);
    await this.#audit(era);
    await this.#deleteEverything();
  }

  async #audit(era: Era): Promise<void> {
    await audit(era);
    const { previews, undecided } = await comparePreviews(era);
    this.#counts.previews += previews;
    this.#counts.undecided += undecided;
  }

  /** Plays more rounds for requests that succeed only in the right state, such as the cancellation of a redrive. */
  async #exerciseRemaining(era: Era): Promise<void> {
    for (let count = 0; count < EXTRA_ROUNDS_MAX && this.unexercised.length > 0; count++) {
      this.history.add(`EXTRA round for ${this.unexercised.join(', ')}`);
      await this.#playRound(era, 1);
      await this.#audit(era);
    }
  }

  /** Runs every action as often as its weight says, and injects faults and saves a backup in the meantime. */
  async #playRound(era: Era, faults: number): Promise<Backup> {
    const deck = ACTIONS.filter(({ isLossy }) => era.isLossy || isLossy === undefined)
      .flatMap((action) =>
        Array.from({ length: action.weight }, () => ({ action, order: this.#random.next() })),
      )
      .toSorted((a, b) => a.order - b.order)
      .map(({ action }) => action);
    const size = deck.length;
    const reaches = async (share: number): Promise<void> => {
      while (deck.length > size * (1 - share))
        await pause(PACE_MS, undefined, { signal: this.history.signal });
    };
    const disturb = async (random: SimRandom): Promise<void> => {
      for (let count = 0; count < faults; count++) {
        await reaches((count + 0.5 * random.next() + 0.25) / faults);
        await this.#injectFault(random);
      }
    };
    const actors = Array.from({ length: ACTORS }, () =>
      this.#act(new Actor(era, this.#random.fork()), deck),
    );
    const backup = reaches(0.5 + 0.5 * this.#random.next()).then(() => this.#saveBackup());
    await this.#awaitAll([...actors, backup, disturb(this.#random.fork())]);
    return backup;
  }

  /** Waits for all tasks, even after one has failed, so that none of them outlives the cluster. */
  async #awaitAll(tasks: readonly Promise<unknown>[]): Promise<void> {
    const report = (error: unknown): void =>
      this.history.fail('the cluster keeps working', String((error as Error).stack));
    await Promise.all(tasks.map((task) => task.catch(report)));
    this.history.signal.throwIfAborted();
  }

  async #act(actor: Actor, deck: Action[]): Promise<void> {
    for (let action = deck.pop(); action !== undefined; action = deck.pop()) {
      await action.run(actor);
      await pause(PACE_MS);
    }
  }

  async #injectFault(random: SimRandom): Promise<void> {
    const fault = FAULTS[this.#counts.faults++ % FAULTS.length];
    const { cluster } = this.#nodes;
    const { index: leader } = await cluster.leader();
    const follower = (leader + random.between(1, 2)) % 3;
    if (fault === 'transfer') {
      const { body } = await this.#api.call('transferLeadership', {
        body: { ...(random.chance(0.5) && { target: follower + 1 }) },
      });
      if (body !== undefined) this.#counts.transfers += 1;
      return;
    }
    const victims =
      fault === 'kill-all' ? cluster.indexes : [fault === 'kill-leader' ? leader : follower];
    await this.#nodes.kill(victims);
    this.#counts.kills += 1;
    if (fault === 'kill-all') this.#counts.outages += 1;
    await pause(random.between(0, 500));
    await this.#nodes.start(victims);
  }

  async #saveBackup(): Promise<Backup> {
    const { body, code, sentAt } = await this.#api.call<'saveBackup', Buffer>('saveBackup');
    if (body === undefined) throw new Error(`The backup failed with ${code}.`);
    return { bytes: body, sentAt, savedAt: this.history.tick() };
  }

  /** Restores a backup into a new cluster or into the emptied one, sometimes during a fault. */
  async #restore(era: Era, { bytes, sentAt, savedAt }: Backup, isPaused: boolean): Promise<void> {
    const random = this.#random.fork();
    const isNew = this.#counts.restores === 0 || random.chance(0.5);
    await (isNew ? this.#replaceCluster() : this.#deleteEverything());
    this.history.add(`RESTORE of the backup that was requested at #${sentAt}`);
    const upload = until('the backup is restored', async () => {
      const { code, isUncertain } = await this.#api.call('restoreBackup', {
        headers: { 'content-type': BACKUP_MEDIA_TYPE },
        query: { paused: isPaused },
        body: bytes,
        isRepeatable: true,
      });
      if (code === undefined || (code === 'not-empty' && isUncertain)) return true;
      if (code !== 'restore-conflict') throw new Error(`The restore failed with ${code}.`);
      return undefined;
    });
    const isDisturbed = this.#counts.restores >= 2 && random.chance(0.4);
    await this.#awaitAll([upload, ...(isDisturbed ? [this.#injectFault(random)] : [])]);
    this.#counts.restores += 1;
    if (isPaused) this.#counts.paused += 1;
    era.ledger.rollBack(sentAt, savedAt);
    await this.#checkRestored(era, isPaused);
    era.forgetRecent();
    await this.#audit(era);
    if (isPaused) await this.#api.ensure('resumeRestored', {});
    for (const topic of TOPICS) {
      await this.#api.ensure(
        'putTopic',
        { params: { topic }, headers: { 'if-none-match': '*' }, body: {} },
        'topic-exists',
      );
      await this.#api.ensure('resumeTopic', { params: { topic }, body: {} });
    }
  }

  async #checkRestored({ held }: Era, isPaused: boolean): Promise<void> {
    for (const { name: topic, paused } of (await this.#api.read('listTopics')).body.topics) {
      if (isPaused && !paused.receiving)
        this.history.violate('a paused restore pauses receiving', `"${topic}" is not paused.`);
      const tokens = held.filter((each) => each.topic === topic).map(({ token }) => token);
      if (tokens.length === 0) continue;
      const { body } = await this.#api.call('ack', { params: { topic }, body: { tokens } });
      if (body?.settled.some((each) => each.ok || each.code !== 'invalid-token') === true)
        this.history.violate('a restore invalidates lease tokens', brief(body));
    }
  }

  async #replaceCluster(): Promise<void> {
    await this.#nodes.replace();
    await until('the cluster has the newest version', async () => {
      const { clusterVersion } = (await this.#api.read('getCluster')).body;
      return clusterVersion?.state === 'complete';
    });
  }

  async #deleteEverything(): Promise<void> {
    for (const name of SCHEDULES)
      await this.#api.ensure('deleteSchedule', { params: { name } }, 'unknown-schedule');
    for (const topic of TOPICS)
      await this.#api.ensure('deleteTopic', { params: { topic } }, 'unknown-topic');
  }
}
