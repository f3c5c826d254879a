/** Runs a generated workload, and compares the list of problems with what has really happened. */
import { ReplaceableNode } from '@rrmq/test-support/replaceable-node';
import type { RrmqClient } from '../../../src/client.ts';
import { Process, Simulation } from '../../e2e/simulator/simulation.ts';
import { Application, type Order } from './application.ts';
import { OUTAGES, type Workload, generateWorkload } from './workload.ts';

/** How soon an outage must be listed after there is evidence of it, and be gone after the first success. */
const LISTED_MS_MAX = 60_000;
const CLEARED_MS_MAX = 60_000;

/** Evidence of failing jobs is this many of them, or three failed attempts on a day without a success. */
const FAILED_JOBS = 12;

const POLL_MS = 5000;
const DAY_MS = 86_400_000;

export interface Verdict {
  readonly seed: number;
  readonly workload: Workload;
  /** The problems that were listed although nothing of their kind was wrong. */
  readonly wrong: readonly string[];
  /** The times from the evidence to the listing, which can be negative, and from the first success to an empty list. */
  readonly listedAfterMs?: number;
  readonly clearedAfterMs?: number;
}

export async function simulate(seed: number): Promise<Verdict> {
  const simulation = new Simulation(seed);
  const workload = generateWorkload(simulation.random.fork(), seed % 2 === 1);
  return { seed, workload, ...(await simulation.run(() => new Run(simulation, workload).play())) };
}

class Run {
  readonly #simulation: Simulation;
  readonly #workload: Workload;
  readonly #node: ReplaceableNode;
  readonly #app: Application;
  readonly #client: RrmqClient;
  readonly #wrong = new Set<string>();
  /** The kind that may be listed, and whether it is. */
  #expected: string | undefined;
  #isListed = false;
  #published = 0;
  #publishedAtMs = 0;
  #nextRoundMs = 0;
  #skippedAtMs = -1;

  constructor(simulation: Simulation, workload: Workload) {
    [this.#simulation, this.#workload] = [simulation, workload];
    this.#node = new ReplaceableNode((line) => this.#wrong.add(line));
    this.#app = new Application(simulation, this.#node, workload);
    this.#client = this.#app.connect(simulation.main);
  }

  async play(): Promise<Omit<Verdict, 'seed' | 'workload'>> {
    const { outage, rounds } = this.#workload;
    await this.#node.start();
    await this.#createTopics();
    this.#app.startWorker();
    const before = this.#disturb(rounds);
    await this.#runUntil(() => this.#published >= rounds * this.#workload.size);
    await before;
    const times = outage === undefined ? {} : await this.#playOutage(outage);
    // A restart or a failover must not revive the outage.
    const after = this.#disturb(rounds);
    const total = this.#published + rounds * this.#workload.size;
    await this.#runUntil(() => this.#published >= total);
    await after;
    const endMs = this.#simulation.nowMs + this.#workload.runMs + 45_000;
    await this.#runUntil(() => this.#simulation.nowMs >= endMs, false);
    await this.#node.stop();
    return { wrong: [...this.#wrong], ...times };
  }

  async #createTopics(): Promise<void> {
    const { leaseMs, maxFailures, backoffMs, hasRetention, deadLetters } = this.#workload;
    await this.#client.topics.create('failed');
    await this.#client.topics.create('orders', {
      leaseMs,
      maxFailures,
      backoff: { initialMs: backoffMs, maxMs: 2 * backoffMs },
      ...(hasRetention && { retention: { maxMessages: 100 } }),
      ...(deadLetters === 'dropped' && { deadRetention: { maxMessages: 0 } }),
      ...((deadLetters === 'moved' || deadLetters === 'drained') && {
        deadLetterTo: { topic: 'failed' },
      }),
    });
    if (deadLetters !== 'drained') return;
    const process = new Process(this.#simulation);
    const options = { onReceiveError: (): void => undefined };
    process.after(0, () =>
      this.#app
        .connect(process)
        .topic('failed')
        .consume(() => undefined, options),
    );
  }

  /** Spreads the workload's events over the next rounds. */
  async #disturb(rounds: number): Promise<void> {
    const { random, main } = this.#simulation;
    const { events, pauseMs } = this.#workload;
    const spanMs = Math.min(rounds * pauseMs, 60_000);
    for (const event of events.filter(() => random.chance(0.6))) {
      await main.sleep(random.between(0, spanMs / events.length));
      if (event === 'deploy') this.#app.deploy();
      else if (event === 'crash') this.#crashOnce();
      else await this.#replaceNode(event === 'failover');
    }
  }

  #hasCrashed = false;

  /** A second crash of the same job would be a problem. */
  #crashOnce(): void {
    if (!this.#hasCrashed) this.#app.crash();
    this.#hasCrashed = true;
  }

  async #replaceNode(isFailover: boolean): Promise<void> {
    const { random, main } = this.#simulation;
    const gapMs = isFailover ? random.between(100, 1000) : random.between(1000, 5000);
    await this.#node.stop(random.chance(0.7));
    await main.sleep(gapMs);
    await this.#node.start(gapMs, isFailover);
  }

  async #playOutage(
    outage: keyof typeof OUTAGES,
  ): Promise<Omit<Verdict, 'seed' | 'workload' | 'wrong'>> {
    const [app, simulation] = [this.#app, this.#simulation];
    // Let the earlier jobs end, because a crash or a success of theirs would blur the evidence.
    const quietMs =
      simulation.nowMs + this.#workload.runMs + Math.min(this.#workload.leaseMs, 30_000);
    await this.#runUntil(() => simulation.nowMs >= quietMs, this.#workload.runMs < 1000);
    const startedMs = simulation.nowMs;
    [this.#expected, app.isBroken] = [OUTAGES[outage], true];
    if (outage === 'worker-dies') {
      // The worker dies during a job, unless that job is declined at once.
      await this.#publish();
      await simulation.main.sleep(20);
      app.killWorker();
    }
    const hasFailover =
      this.#workload.events.includes('failover') && OUTAGES[outage] === 'jobs-failing';
    const failover =
      hasFailover && simulation.main.sleep(20_000).then(() => this.#replaceNode(true));
    let [evidenceMs, listedMs] = [Infinity, Infinity];
    await this.#runUntil(() => {
      evidenceMs = Math.min(evidenceMs, this.#findEvidence(outage, startedMs));
      if (this.#isListed) listedMs = Math.min(listedMs, simulation.nowMs);
      return simulation.nowMs >= evidenceMs + (listedMs < Infinity ? 0 : LISTED_MS_MAX);
    });
    await failover;
    const [fixedMs, fixedCharges] = [simulation.nowMs, app.charges.length];
    app.isBroken = false;
    if (outage === 'worker-dies') app.startWorker();
    let successMs = Infinity;
    await this.#runUntil(() => {
      successMs =
        app.charges.slice(fixedCharges).find(({ outcome }) => outcome === 'succeeded')?.atMs ??
        Infinity;
      return simulation.nowMs >= successMs + (this.#isListed ? CLEARED_MS_MAX : 0);
    });
    const clearedAfterMs = simulation.nowMs - Math.max(successMs, fixedMs);
    const isCleared = !this.#isListed;
    // The leases of the last crash expire after the fix.
    if (outage === 'worker-crashes')
      await this.#runUntil(() => simulation.nowMs >= successMs + CLEARED_MS_MAX);
    this.#expected = undefined;
    return {
      ...(listedMs < Infinity && { listedAfterMs: listedMs - evidenceMs }),
      ...(isCleared && { clearedAfterMs }),
    };
  }

  /** Returns when an observer of the application could first tell the outage from bad luck, if that time is known yet. */
  #findEvidence(outage: keyof typeof OUTAGES, startedMs: number): number {
    const { leaseMs, pauseMs } = this.#workload;
    const all = this.#app.charges;
    const failed = all.filter(({ outcome }) => outcome === 'outage');
    const firstMs = failed[0]?.atMs ?? Infinity;
    if (outage === 'worker-dies')
      return this.#publishedAtMs > startedMs + 1000 ? this.#publishedAtMs + 30_000 : Infinity;
    if (outage === 'handler-hangs') return firstMs + 40_000;
    if (outage === 'worker-crashes')
      return (failed.find(({ atMs }) => atMs >= firstMs + leaseMs)?.atMs ?? Infinity) + leaseMs;
    const ids = new Set<string>();
    const enough = failed.find(({ id }) => ids.add(id).size === FAILED_JOBS);
    const successMs = all.findLast(({ outcome }) => outcome === 'succeeded')?.atMs ?? -1;
    const isQuiet = pauseMs === DAY_MS && successMs < this.#skippedAtMs;
    const third = isQuiet ? failed.filter(({ atMs }) => atMs > successMs)[2] : undefined;
    return Math.min(enough?.atMs ?? Infinity, Math.max(third?.atMs ?? Infinity, this.#skippedAtMs));
  }

  /** Publishes at the workload's pace, and reads the list of problems. */
  async #runUntil(isDone: () => boolean, publishes = true): Promise<void> {
    const { main } = this.#simulation;
    const { pauseMs, runMs } = this.#workload;
    for (let pollMs = 0; !isDone(); await main.sleep(1000)) {
      const { nowMs } = this.#simulation;
      if (nowMs > 3 * 3_600_000)
        throw new Error(`The run does not end: ${JSON.stringify(this.#workload)}`);
      const isNightly = pauseMs === DAY_MS;
      if (publishes && nowMs >= this.#nextRoundMs && (!isNightly || (await this.#maySkip()))) {
        if (isNightly) this.#node.skip(DAY_MS);
        if (isNightly) this.#skippedAtMs = nowMs;
        this.#nextRoundMs =
          nowMs + (isNightly ? runMs + (this.#app.isBroken ? 120_000 : 45_000) : pauseMs);
        await this.#publish();
      }
      if (nowMs < pollMs) continue;
      pollMs = nowMs + POLL_MS;
      const { problems } = await this.#client.problems();
      this.#isListed = problems.some(({ kind }) => kind === this.#expected);
      for (const { kind, summary } of problems)
        if (kind !== this.#expected)
          this.#wrong.add(`${kind}: ${summary.replace(/, which.*/, '')}`);
    }
  }

  /** Skipping a day would expire the leases of a live worker, or make a restarting one look gone. */
  async #maySkip(): Promise<boolean> {
    const startsAtMs = this.#app.workerStartsAtMs;
    if (startsAtMs === undefined) return true;
    const { stats } = await this.#client.topics.get('orders');
    if (startsAtMs !== this.#app.workerStartsAtMs) return false;
    return stats.leased + stats.ready === 0 && this.#simulation.nowMs > startsAtMs + 1000;
  }

  async #publish(): Promise<void> {
    const { size, names, declined } = this.#workload;
    const orders = Array.from({ length: size }, () => ({
      body: { isDeclined: this.#simulation.random.chance(declined) },
      name: names[this.#published++ % Math.max(names.length, 1)],
    }));
    await this.#client.topic<Order>('orders').publishMany(orders);
    this.#publishedAtMs = this.#simulation.nowMs;
  }
}
