/** Runs one generated handler with `Promise.race`, with `job.race`, and with `cancelLosers`. */
import { type Delivery, RetryLater } from '@rrmq/client';
import { SimulatedCluster } from '../../e2e/simulator/cluster.ts';
import { Simulation } from '../../e2e/simulator/simulation.ts';
import { Random } from '../generated-handlers/random.ts';

const VARIANTS = ['native', 'recorded', 'closing', 'delayed'] as const;
type Variant = (typeof VARIANTS)[number];

export interface Comparison extends Record<Variant, string> {
  readonly seed: number;
  /** Whether a failure ended an attempt of the native variant. */
  readonly wasRetried: boolean;
  /** The branch whose wait ends first, which must win the `delayed` race. */
  readonly earliest: string;
}

/** Branches fail and end at distinct multiples of this time, so that no latency decides a race. */
const TICK_MS = 1000;
const TICKS = 8;

/** A branch can fail once at `failsAt`, and ends with a wait at `endsAt`. Both count ticks. */
interface Branch {
  readonly name: string;
  readonly failure: 'none' | 'step' | 'wrapped step' | 'retried step' | 'ordinary work';
  readonly failsAt: number;
  readonly wait: 'sleep' | 'signal';
  readonly endsAt: number;
}

interface Race {
  readonly name: string;
  readonly branches: readonly (Branch | Race)[];
  readonly onError: 'escape' | 'catch' | 'clean up' | 'wrap' | 'replace';
}

function generateRace(random: Random): Race {
  const ticks = Array.from({ length: TICKS }, (_, index) => index + 1);
  const takeTick = (): number => ticks.splice(random.integer(0, ticks.length - 1), 1)[0] ?? 0;
  const onError = random.pick(['escape', 'catch', 'clean up', 'wrap', 'replace'] as const);
  // A native race cannot keep a caught failure that no step has recorded.
  const unrecorded = onError === 'catch' || onError === 'clean up' ? 'step' : 'ordinary work';
  const branches = Array.from({ length: random.integer(2, 4) }, (_, index): Branch => {
    const times = [takeTick(), takeTick()];
    return {
      name: `branch-${index}`,
      failure: random.pick([
        'none',
        'none',
        'step',
        'wrapped step',
        'retried step',
        unrecorded,
      ] as const),
      failsAt: Math.min(...times),
      wait: random.pick(['sleep', 'signal'] as const),
      endsAt: Math.max(...times),
    };
  });
  if (branches.length === 2 || random.chance(0.5)) return { name: 'race', branches, onError };
  const inner: Race = { name: 'inner', branches: branches.slice(0, 2), onError: 'escape' };
  return { name: 'race', branches: [inner, ...branches.slice(2)], onError };
}

const listBranches = ({ branches }: Race): Branch[] =>
  branches.flatMap((each) => ('branches' in each ? listBranches(each) : each));

class Handler {
  wasRetried = false;
  #hasFinalErrors = false;
  readonly #variant: Variant;
  readonly #startedMs = performance.now();
  readonly #failed = new Set<string>();

  constructor(variant: Variant) {
    this.#variant = variant;
  }

  async handle(job: Delivery, race: Race): Promise<string> {
    this.wasRetried ||= job.failures > 0;
    // A final error that escapes would end the job.
    this.#hasFinalErrors = race.onError !== 'escape' && race.onError !== 'clean up';
    const outcome = await this.#race(job, race).catch(async (error: unknown) => {
      if (race.onError === 'catch') return `caught ${String(error)}`;
      if (race.onError === 'clean up') await job.step('clean-up', () => undefined);
      if (race.onError === 'wrap') throw new RetryLater(50, 'The race failed.', { cause: error });
      throw race.onError === 'replace' ? new RetryLater(50) : error;
    });
    // The job resumes after the race, and must then see the same outcome.
    const first = await job.step('act', () => outcome);
    await job.sleep('rest', 2.5 * TICK_MS);
    return `${first}, then ${outcome}`;
  }

  /** Opens the waits, some of them in an async function, and races them when they have all ended. */
  async raceAfterwards(job: Delivery, race: Race): Promise<string> {
    const entries = listBranches(race).map((each) => {
      const wait = this.#start(job, { ...each, failure: 'none' });
      const wrap = async (): Promise<string> => String(await wait);
      return [each.name, each.failsAt % 2 === 0 ? wait : wrap()] as const;
    });
    await this.#sleepUntil(job, TICKS + 1);
    return (await job.race(race.name, Object.fromEntries(entries))).key;
  }

  async #race(job: Delivery, { name, branches }: Race): Promise<string> {
    const entries = branches.map((each) => [each.name, this.#start(job, each)] as const);
    const { key, value } = await (this.#variant === 'native'
      ? Promise.race(entries.map(async ([each, branch]) => ({ key: each, value: await branch })))
      : job.race(name, Object.fromEntries(entries), { cancelLosers: this.#variant === 'closing' }));
    return `${key}=${String(value)}`;
  }

  #start(job: Delivery, branch: Branch | Race): Promise<unknown> {
    if ('branches' in branch) return this.#race(job, branch);
    const wait = (): Promise<unknown> =>
      branch.wait === 'signal'
        ? job.waitForSignal(branch.name)
        : this.#sleepUntil(job, branch.endsAt);
    return branch.failure === 'none' ? wait() : this.#failOnce(job, branch).then(wait);
  }

  async #failOnce(job: Delivery, { name, failure, failsAt }: Branch): Promise<void> {
    await this.#sleepUntil(job, failsAt);
    const work = (): void => {
      if (this.#failed.has(name)) return;
      this.#failed.add(name);
      throw new Error(`The work of ${name} failed.`);
    };
    if (failure === 'ordinary work') return work();
    if (failure === 'retried step') return job.step(name, work, { backoff: { initialMs: 50 } });
    const step = this.#hasFinalErrors
      ? job.step(name, work, { maxFailures: 1 })
      : job.step(name, work);
    return step.catch((error: unknown) => {
      throw failure === 'step' ? error : new Error(`${name} failed.`, { cause: error });
    });
  }

  #sleepUntil(job: Delivery, tick: number): Promise<void> {
    return job.sleep(`tick-${tick}`, this.#startedMs + tick * TICK_MS - performance.now());
  }
}

export async function compareRaces(seed: number): Promise<Comparison> {
  const random = new Random('race', seed);
  const race = generateRace(random);
  const options = {
    idleMs: random.pick([1, 600_000]),
    strictSteps: random.chance(0.7),
    onError: () => undefined,
  };
  const simulation = new Simulation(seed);
  let cluster: SimulatedCluster | undefined;
  const comparing = simulation.run(async () => {
    cluster = await SimulatedCluster.start(simulation);
    const { client } = cluster.connect(simulation.main, {});
    const settings = { backoff: { initialMs: 50, maxMs: 50 }, retention: { maxMessages: 1 } };
    // A native race would pick the first listed branch, so the plan is the oracle for this case.
    const earliest = listBranches(race).reduce((a, b) => (a.endsAt < b.endsAt ? a : b)).name;
    const comparison = {
      seed,
      wasRetried: false,
      native: '',
      recorded: '',
      closing: '',
      delayed: '',
      earliest,
    };
    const play = async (variant: Variant): Promise<void> => {
      await client.topics.put(variant, settings);
      const topic = client.topic(variant);
      const handler = new Handler(variant);
      topic.consume(
        (job) =>
          variant === 'delayed' ? handler.raceAfterwards(job, race) : handler.handle(job, race),
        options,
      );
      const { id } = await topic.publish(null);
      for (const { name, wait, endsAt } of listBranches(race)) {
        // The signal of a loser may be refused.
        const send = (): void => void topic.signal(id, name, name).catch(() => undefined);
        if (wait === 'signal') simulation.main.after(endsAt * TICK_MS, send);
      }
      comparison[variant] = await topic
        .waitFor(id, { timeoutMs: 30 * TICK_MS })
        .then(String, String);
      if (variant === 'native') comparison.wasRetried = handler.wasRetried;
    };
    await Promise.all(VARIANTS.map(play));
    cluster.node.close();
    return comparison;
  });
  return comparing.finally(() => cluster?.close());
}
