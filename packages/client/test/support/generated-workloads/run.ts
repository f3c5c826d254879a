/** Runs a generated workload, and compares the list of problems with what has really happened. */
import { ReplaceableNode } from '@rrmq/test-support/replaceable-node';
import type { RrmqClient } from '../../../src/client.ts';
import { Process, Simulation } from '../../e2e/simulator/simulation.ts';
import { Application, type Order, UNLUCKY_TENANT } from './application.ts';
import { RULES, type Rule } from './ledger.ts';
import { RELAPSING, auditNotices } from './notices.ts';
import { OUTAGES, type Workload, generateWorkload } from './workload.ts';

/** How soon an outage without a threshold must be listed after there is evidence of it, and be gone after the first success. */
const LISTED_MS_MAX = 60_000;
const CLEARED_MS_MAX = 60_000;

/** How long a threshold may be exceeded before its problem is listed. */
const GRACE_MS = 15_000;

const TTL_MS = 20_000;
const POLL_MS = 5000;
const DAY_MS = 86_400_000;

export interface Verdict {
  readonly seed: number;
  readonly workload: Workload;
  /** The problems that were listed or missing by mistake. */
  readonly wrong: readonly string[];
  /** How often the ledger required a problem, forbade it, or could not decide. */
  readonly checks: { required: number; forbidden: number; undecided: number };
}

export async function simulate(seed: number): Promise<Verdict> {
  const simulation = new Simulation(seed);
  const workload = generateWorkload(simulation.random.fork(), seed);
  return { seed, workload, ...(await simulation.run(() => new Run(simulation, workload).play())) };
}

const isRule = (kind: string): kind is Rule => RULES.some((rule) => rule === kind);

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
  readonly #checks = { required: 0, forbidden: 0, undecided: 0 };
  /** Since when each threshold has been exceeded for certain. */
  readonly #exceededAtMs = new Map<Rule, number>();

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
    if (outage !== undefined) {
      const kind = OUTAGES[outage];
      await (isRule(kind) ? this.#exceedThreshold(kind) : this.#playOutage(outage));
    }
    // A restart or a failover must not revive the outage.
    const after = this.#disturb(rounds);
    const total = this.#published + rounds * this.#workload.size;
    await this.#runUntil(() => this.#published >= total);
    await after;
    const endMs = this.#simulation.nowMs + this.#workload.runMs + 45_000;
    await this.#runUntil(() => this.#simulation.nowMs >= endMs, false);
    await this.#playRelapses();
    await this.#node.stop();
    return { wrong: [...this.#wrong, ...auditNotices(this.#node.notices)], checks: this.#checks };
  }

  /** Ends the application's problems, and plays an outage that clears between its failures. */
  async #playRelapses(): Promise<void> {
    const { random, main } = this.#simulation;
    const { topics } = this.#client;
    this.#app.killWorker();
    await topics.delete('orders');
    await topics.create(RELAPSING, { maxFailures: 1 });
    const topic = this.#client.topic<boolean>(RELAPSING);
    const consumer = topic.consume(
      ({ body: fails }) => {
        if (fails) throw new Error('The provider is unavailable again');
      },
      { concurrency: 20, onError: (): void => undefined },
    );
    const pass = async (...minutes: number[]): Promise<void> => {
      await main.sleep(2000);
      for (const each of minutes) {
        this.#skip(each * 60_000);
        await this.#client.problems();
      }
    };
    const publish = (length: number, body: boolean) =>
      topic.publishMany(Array.from({ length }, () => ({ body })));
    for (let left = random.between(2, 3); left > 0; left -= 1) {
      await publish(random.between(15, 30), true);
      await pass(1, 1, 1, 3);
      await publish(100, false);
      await pass(1, random.between(1, 20), 1);
    }
    await pass(30, 1);
    await consumer.stop();
  }

  async #createTopics(): Promise<void> {
    const { leaseMs, maxFailures, backoffMs, hasRetention, deadLetters } = this.#workload;
    await this.#client.topics.create('failed');
    await this.#client.topics.create('orders', {
      alerts: this.#workload.alerts,
      ...(this.#workload.hasKeys && { keys: { concurrency: 1000 } }),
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
    const { ledger } = this.#app;
    const flushes = random.chance(0.7);
    ledger.stopNode(gapMs);
    await this.#node.stop(flushes);
    await main.sleep(gapMs);
    await this.#node.start(gapMs, isFailover);
    // A follower has applied the whole log, but a restarted node only what it had not flushed.
    if (isFailover) ledger.countedFromMs = 0;
    else if (flushes) ledger.countedFromMs = ledger.nowMs - gapMs;
    this.#exceededAtMs.clear();
  }

  /** Keeps an outage up until the ledger requires its problem, and then lets the topic recover. */
  async #exceedThreshold(rule: Rule): Promise<void> {
    const { outage, events, pauseMs } = this.#workload;
    const limitTenant = (limits: { rate: { limit: number; periodMs: number } } | null) =>
      this.#client.topics.update('orders', { keys: { exceptions: { [UNLUCKY_TENANT]: limits } } });
    if (outage === 'tenant-expires') await limitTenant({ rate: { limit: 1, periodMs: DAY_MS } });
    this.#app.isBroken = true;
    const failover =
      events.includes('failover') &&
      this.#simulation.main.sleep(20_000).then(() => this.#replaceNode(true));
    await this.#runUntil(() => this.#measureExcess(rule) > GRACE_MS + 2 * POLL_MS);
    await failover;
    this.#app.isBroken = false;
    if (outage === 'tenant-expires') await limitTenant(null);
    if (rule !== 'jobs-dying') return;
    const endMs = this.#simulation.nowMs + TTL_MS + pauseMs;
    await this.#runUntil(() => this.#simulation.nowMs >= endMs, false);
    if (!(await this.#maySkip())) return;
    this.#skip(6 * 60_000);
    await this.#publish(80);
  }

  #measureExcess(rule: Rule): number {
    return this.#simulation.nowMs - (this.#exceededAtMs.get(rule) ?? Infinity);
  }

  #checkRule(rule: Rule, summary: string | undefined): void {
    const { ledger } = this.#app;
    const { nowMs } = this.#simulation;
    if (!ledger.exceeds(rule, 'best')) this.#exceededAtMs.delete(rule);
    else if (!this.#exceededAtMs.has(rule)) this.#exceededAtMs.set(rule, nowMs);
    if (this.#measureExcess(rule) > GRACE_MS) {
      this.#checks.required += 1;
      if (summary === undefined) this.#wrong.add(`${rule} is missing at ${nowMs} ms`);
    } else if (ledger.exceeds(rule, 'worst')) this.#checks.undecided += 1;
    else {
      this.#checks.forbidden += 1;
      if (summary !== undefined) this.#wrong.add(`${rule} at ${nowMs} ms: ${summary}`);
    }
  }

  #skip(ms: number): void {
    this.#app.ledger.skippedMs += ms;
    this.#node.skip(ms);
  }

  async #playOutage(outage: keyof typeof OUTAGES): Promise<void> {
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
    let [evidenceMs, listedMs] = [Infinity, Infinity];
    await this.#runUntil(() => {
      evidenceMs = Math.min(evidenceMs, this.#findEvidence(outage, startedMs));
      if (this.#isListed) listedMs = Math.min(listedMs, simulation.nowMs);
      return simulation.nowMs >= evidenceMs + (listedMs < Infinity ? 0 : LISTED_MS_MAX);
    });
    if (listedMs === Infinity) this.#wrong.add(`${this.#expected} is missing`);
    const fixedCharges = app.charges.length;
    app.isBroken = false;
    if (outage === 'worker-dies') app.startWorker();
    let successMs = Infinity;
    await this.#runUntil(() => {
      successMs =
        app.charges.slice(fixedCharges).find(({ outcome }) => outcome === 'succeeded')?.atMs ??
        Infinity;
      return simulation.nowMs >= successMs + (this.#isListed ? CLEARED_MS_MAX : 0);
    });
    if (this.#isListed) this.#wrong.add(`${this.#expected} has outlasted its outage`);
    // The leases of the last crash expire after the fix.
    if (outage === 'worker-crashes')
      await this.#runUntil(() => simulation.nowMs >= successMs + CLEARED_MS_MAX);
    this.#expected = undefined;
  }

  /** Returns when an observer of the application could first tell the outage from bad luck, if that time is known yet. */
  #findEvidence(outage: keyof typeof OUTAGES, startedMs: number): number {
    const { leaseMs } = this.#workload;
    const failed = this.#app.charges.filter(({ outcome }) => outcome === 'outage');
    const firstMs = failed[0]?.atMs ?? Infinity;
    if (outage === 'worker-dies')
      return this.#publishedAtMs > startedMs + 1000 ? this.#publishedAtMs + 30_000 : Infinity;
    if (outage === 'handler-hangs') return firstMs + 40_000;
    return (failed.find(({ atMs }) => atMs >= firstMs + leaseMs)?.atMs ?? Infinity) + leaseMs;
  }

  /** Publishes at the workload's pace, and reads the list of problems. */
  async #runUntil(isDone: () => boolean, publishes = true): Promise<void> {
    const { main } = this.#simulation;
    const { pauseMs, runMs, outage, size } = this.#workload;
    for (let pollMs = 0; !isDone(); await main.sleep(1000)) {
      const { nowMs } = this.#simulation;
      if (nowMs > 3 * 3_600_000)
        throw new Error(`The run does not end: ${JSON.stringify(this.#workload)}`);
      const isNightly = pauseMs === DAY_MS;
      if (publishes && nowMs >= this.#nextRoundMs && (!isNightly || (await this.#maySkip()))) {
        if (isNightly) this.#skip(DAY_MS);
        this.#nextRoundMs =
          nowMs + (isNightly ? runMs + (this.#app.isBroken ? 120_000 : 45_000) : pauseMs);
        // Single jobs can all go to one idle worker, so the broken one of three might get none.
        const needsBatch = this.#app.isBroken && outage === 'one-worker-fails';
        await this.#publish(needsBatch ? Math.max(size, 3) : size);
      }
      if (nowMs < pollMs) continue;
      pollMs = nowMs + POLL_MS;
      const { problems } = await this.#client.problems();
      this.#isListed = problems.some(({ kind }) => kind === this.#expected);
      for (const rule of RULES)
        this.#checkRule(rule, problems.find(({ kind }) => kind === rule)?.summary);
      for (const { kind, summary } of problems)
        if (kind !== this.#expected && !isRule(kind))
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

  async #publish(size = this.#workload.size): Promise<void> {
    const { names, declined, hasKeys, outage } = this.#workload;
    const { random } = this.#simulation;
    const { ledger, isBroken } = this.#app;
    const orders = Array.from({ length: size }, () => {
      const key = hasKeys ? `tenant-${random.between(0, 2)}` : undefined;
      const mayExpire = isBroken && outage === 'tenant-expires' && key === UNLUCKY_TENANT;
      return {
        body: { isDeclined: random.chance(declined) },
        name: names[this.#published++ % Math.max(names.length, 1)],
        key,
        ttlMs: mayExpire ? TTL_MS : undefined,
      };
    });
    const sentAtMs = ledger.nowMs;
    const published = await this.#client.topic<Order>('orders').publishMany(orders);
    for (const [i, { id }] of published.entries()) ledger.publish(id, sentAtMs, orders[i]?.ttlMs);
    this.#publishedAtMs = this.#simulation.nowMs;
  }
}
