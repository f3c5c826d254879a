/** Plays the outside world of one scenario, and compares what happens with the scenario's expectations. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { type JobStatus, type RrmqClient, RrmqError, type Topic } from '@rrmq/client';
import { PATIENCE_MS, until } from '../until.ts';
import type { Host } from './host.ts';
import { OUTDATED_DETAIL } from './outdated-cluster.ts';
import {
  type OutputEntry,
  describeEntry,
  listCurrent,
  readOutput,
  waitForValue,
} from './output-log.ts';
import { ScenarioWorkers } from './scenario-workers.ts';
import type { Action, Expectation, Scenario, Status } from './scenario.ts';

const HOUR_MS = 3_600_000;

export const SETTINGS = {
  maxFailures: 3,
  backoff: { initialMs: 20, maxMs: 20 },
  // If a stall loses the response to a receive request, the job returns before the test gives up.
  leaseMs: PATIENCE_MS / 2,
  retention: { completedMs: HOUR_MS },
};

let runs = 0;

const mapKeys = (object: object, read: (key: string) => unknown): Record<string, unknown> =>
  Object.fromEntries(Object.keys(object).map((key) => [key, read(key)]));

/** Returns the pattern if the text matches it, so that a mismatch shows the text. */
const matchPattern = (text = '', pattern = ''): string =>
  new RegExp(pattern, 's').test(text) ? pattern : text;

const countHoursUntil = (time = ''): number =>
  Math.round((Date.parse(time) - Date.now()) / HOUR_MS);

const isConflictStep = ({ name }: { readonly name: string }): boolean =>
  name.startsWith('rrmq:conflict:');

/** The parts of a job's status that `project` does not merely copy. */
export interface Observed {
  readonly topic: string;
  readonly reason?: string | undefined;
  readonly failure?: JobStatus['failure'];
  readonly droppedResult?: JobStatus['droppedResult'];
  readonly steps: readonly {
    readonly name: string;
    readonly phase?: string | undefined;
    readonly optional?: true | undefined;
    readonly description?: unknown;
    readonly attempts?: readonly unknown[] | undefined;
  }[];
}

/** Returns the parts of a job's status that `wanted` mentions, in the same form. */
export function project(status: Observed, wanted: Status): Record<string, unknown> {
  const find = (name: string) => status.steps.findLast((step) => step.name === name);
  const { reason = '' } = wanted;
  const all: Record<string, unknown> = {
    ...status,
    job: wanted.job,
    topic: status.topic.slice(status.topic.indexOf('-') + 1),
    reason: status.reason?.includes(reason) === true ? reason : status.reason,
    failure: mapKeys(wanted.failure ?? {}, (part) =>
      matchPattern(status.failure?.[part as 'stack'], wanted.failure?.[part as 'stack']),
    ),
    dropped: status.droppedResult && (status.droppedResult.incidental ? 'incidental' : 'data'),
    steps: mapKeys(wanted.steps ?? {}, (name) => find(name)?.phase ?? 'absent'),
    attempts: mapKeys(wanted.attempts ?? {}, (name) => find(name)?.attempts?.length ?? 0),
    descriptions: mapKeys(wanted.descriptions ?? {}, (name) => find(name)?.description ?? null),
    skipped: status.steps
      .filter(({ name, optional }) => optional && !isConflictStep({ name }))
      .map(({ name }) => name)
      .toSorted(),
    stepCount: status.steps.length,
  };
  return mapKeys(wanted, (key) => all[key]);
}

export function compare(what: string, actual: unknown, ...allowed: unknown[]): void {
  if (allowed.some((each) => isDeepStrictEqual(actual, each))) return;
  const expected = allowed.map((each) => JSON.stringify(each ?? null)).join(' or ');
  throw new Error(`Expected the ${what} ${expected}, but got ${JSON.stringify(actual)}.`);
}

export function compareEffects(seen: readonly unknown[], expectation: Expectation): void {
  const { effects, effectsOneOf, runs: counts } = expectation;
  const count = (name: string): number => seen.filter((each) => each === name).length;
  if (effects !== undefined) compare('effects', seen, effects);
  if (effectsOneOf !== undefined) compare('effects', seen, ...effectsOneOf);
  if (counts !== undefined) compare('runs', mapKeys(counts, count), counts);
}

function compareOutput(entries: readonly OutputEntry[], { output, outputLog }: Expectation): void {
  if (outputLog !== undefined) compare('output log', entries.map(describeEntry), outputLog);
  if (output !== undefined) compare('output', listCurrent(entries), output);
}

/** Returns the outcome of a request, or the code of its error. */
const toResponse = (request: Promise<string | undefined>): Promise<string | undefined> =>
  request.catch((error: unknown) =>
    error instanceof RrmqError ? error.code : Promise.reject(error),
  );

type BasicAction = Exclude<Action, { deploy: unknown }>;

/**
 * Replaces each deploy with a stop and a start. A signal that directly follows is sent between the two, because a
 * stopping worker can wake its job, and the new code may finish that job without waiting for the signal.
 */
function splitDeploys([action, ...rest]: readonly Action[]): BasicAction[] {
  if (action === undefined) return [];
  if (!('deploy' in action)) return [action, ...splitDeploys(rest)];
  const signals = rest.slice(0, 1).filter((each) => 'signal' in each);
  const later = splitDeploys(rest.slice(signals.length));
  return [{ stop: 'finish' }, ...signals, { start: action.deploy }, ...later];
}

/** What only some tests can do to their cluster. */
interface ClusterControl {
  readonly upgrade?: () => Promise<void>;
  readonly outage?: (phase: 'begin' | 'end') => Promise<void>;
  readonly advance?: (ms: number) => Promise<void>;
}

export class ScenarioRun {
  readonly #client: RrmqClient;
  readonly #scenario: Scenario;
  readonly #prefix = `s${++runs}-`;
  readonly #workers: ScenarioWorkers;
  readonly #jobs = new Map<string, { readonly topic: Topic; readonly id: string }>();
  readonly #control: ClusterControl;
  #lastStatus: JobStatus | undefined;

  constructor(client: RrmqClient, host: Host, scenario: Scenario, control: ClusterControl = {}) {
    const { advance } = control;
    this.#control = control;
    this.#client = client;
    this.#scenario = scenario;
    this.#workers = new ScenarioWorkers(host, scenario, this.#prefix, async () => {
      if (advance === undefined) return;
      const { settings } = await client.topics.get(this.#topic('main'));
      await advance(2 * settings.leaseMs);
    });
  }

  /** Resolves to a description of the first deviation from the scenario, or to an empty string. */
  async play(): Promise<string> {
    const {
      handler,
      handlers,
      schema,
      hooks,
      options,
      sharedSlots,
      process,
      release,
      key,
      message,
      before,
      world,
      expect: outcome,
    } = this.#scenario;
    using workers = this.#workers;
    let current: unknown = 'the setup';
    try {
      await this.#createTopics();
      const start = {
        start: { handler, handlers, schema, hooks, options, sharedSlots, process, release },
      };
      for (const action of splitDeploys([
        { publish: 'job', key, message },
        ...before,
        start,
        ...world,
      ])) {
        current = action;
        await this.#perform(action);
      }
      current = { expect: outcome };
      await this.#check(outcome, 'finish-stop');
      await this.#checkLeases();
      return '';
    } catch (error) {
      const { steps = [], ...status } = this.#lastStatus ?? {};
      const phases = steps.slice(-12).map(({ name, phase, order }) => `${name}:${phase}#${order}`);
      return [
        `At ${JSON.stringify(current)}`,
        error instanceof Error ? error.message : String(error),
        `Effects: ${JSON.stringify(workers.effects.slice(-40))}`,
        `Last status: ${JSON.stringify(status)}`,
        `Steps: ${phases.join(' ')}`,
        workers.errorOutput.slice(-2000),
      ].join('\n');
    }
  }

  async #createTopics(): Promise<void> {
    const all = [...Object.entries(this.#scenario.topics), ['main', this.#scenario] as const];
    const isSharing = ([, { settings }]: (typeof all)[number]) =>
      Number('rateFrom' in { ...settings });
    for (const [name, { settings }] of all.toSorted((a, b) => isSharing(a) - isSharing(b))) {
      const target = settings?.deadLetterTo?.topic;
      await this.#client.topics.create(this.#prefix + name, {
        ...SETTINGS,
        ...settings,
        ...(target !== undefined && { deadLetterTo: { topic: this.#prefix + target } }),
        ...(settings?.rateFrom && { rateFrom: this.#prefix + settings.rateFrom }),
      });
    }
  }

  async #perform(action: BasicAction): Promise<unknown> {
    const { topics } = this.#client;
    const workers = this.#workers;
    if ('publish' in action) {
      const topic = this.#topic(action.topic ?? 'main');
      const options = { key: action.key, ...action.message };
      const { id, duplicate, replaced } = await topic.publish(action.do ?? null, options);
      this.#jobs.set(action.publish, { topic, id });
      const response = replaced === true ? 'replaced' : 'duplicate';
      return compare('response', duplicate ? response : undefined, action.response);
    }
    if ('signal' in action) {
      const { topic, id } = this.#job(action.job);
      const { signal, payload = signal, append, dedupId } = action;
      const sent = topic
        .signal(id, signal, payload, { append, dedupId })
        .then(({ duplicate }) => (duplicate ? 'duplicate' : undefined));
      return compare('response', await toResponse(sent), action.response);
    }
    if ('redrive' in action) {
      const { topic, id } = this.#job(action.redrive);
      const { fromStep, to, includeAnswered } = action;
      const sent =
        to === undefined
          ? topic.deadLetters
              .redrive({
                ids: [id],
                ...(fromStep !== undefined && { fromStep }),
                ...(includeAnswered && { includeAnswered }),
              })
              .then(({ moved }) => moved)
          : this.#client.jobs
              .redrive({ topic, ids: [id], to: this.#topic(to), fromStep, includeAnswered })
              .then(({ changed }) => changed);
      if (to !== undefined) this.#jobs.set(action.redrive, { topic: this.#topic(to), id });
      const response = toResponse(
        sent.then((moved) => (moved === 1 ? undefined : `moved ${moved}`)),
      );
      return compare('response', await response, action.response);
    }
    if ('redriveAll' in action) {
      const { moved, answered } = await this.#topic(action.redriveAll).deadLetters.redrive();
      const counts = [moved, answered?.children];
      return compare('moved and answered jobs', counts, [0, action.answered]);
    }
    if ('accept' in action) {
      const { topic, id } = this.#job(action.accept);
      const { matchByPosition } = action;
      const { changed } = await this.#client.jobs.accept({ topic, ids: [id], matchByPosition });
      return compare('accepted jobs', changed, action.changed ?? 1);
    }
    if ('cancel' in action)
      return this.#job(action.cancel).topic.cancel(this.#job(action.cancel).id);
    if ('cancelKey' in action) return this.#topic('main').cancelKey(action.cancelKey);
    if ('purge' in action) return topics.purge(this.#topic(action.purge), { state: 'all' });
    if ('delete' in action) return topics.delete(this.#topic(action.delete));
    if ('pause' in action)
      return topics.pause(this.#topic(action.pause), { only: action.only, both: !action.only });
    if ('resume' in action) return topics.resume(this.#topic(action.resume));
    if ('resumeKey' in action) return topics.resume(this.#topic('main'), { key: action.resumeKey });
    if ('update' in action) return topics.update(this.#topic(action.update), action.settings);
    if ('abandon' in action) return this.#topic(action.abandon).receive({ leaseMs: 1000 });
    if ('disk' in action) return (workers.disk.isFull = action.disk === 'full');
    if ('untilRefusals' in action)
      return until('the proxy refuses', () => workers.disk.refusals >= action.untilRefusals);
    if ('deliveries' in action) return (workers.deliveries.isSlow = action.deliveries === 'slow');
    if ('untilSlowDelivery' in action)
      return until('a delivery begins', () => workers.deliveries.hasBegun);
    if ('outdated' in action) return (workers.outdated.lacks = action.outdated);
    if ('untilOutdatedReport' in action)
      return until('the worker reports', () => workers.errorOutput.includes(OUTDATED_DETAIL));
    if ('untilSkipReport' in action) {
      const text = `not published, because the dead letter "${this.#job(action.untilSkipReport).id}"`;
      return until('the worker reports', () => workers.errorOutput.includes(text));
    }
    if ('open' in action) return workers.setGate(action.open, 'open');
    if ('close' in action) return workers.setGate(action.close, 'close');
    if ('start' in action) return workers.start(action.start);
    if ('stop' in action) return workers.perform({ kind: `${action.stop}-stop` });
    if ('pauseWorker' in action) return workers.perform({ kind: `${action.pauseWorker}-pause` });
    if ('resumeWorker' in action) return workers.perform({ kind: 'resume' });
    if ('setConcurrency' in action)
      return workers.perform({ kind: 'resize', concurrency: action.setConcurrency });
    if ('kill' in action) return workers.kill();
    if ('freeze' in action) return workers.freeze();
    if ('thaw' in action) return workers.thaw();
    if ('upgrade' in action)
      return (
        this.#control.upgrade?.() ??
        Promise.reject(new Error('This test has no cluster to upgrade.'))
      );
    if ('outage' in action)
      return (
        this.#control.outage?.(action.outage) ??
        Promise.reject(new Error('This test has no outage.'))
      );
    if ('until' in action) return this.#waitFor(action.until);
    if ('untilEffect' in action)
      return until('the effect runs', () => this.#count(action.untilEffect) >= (action.runs ?? 1));
    if ('untilOutput' in action) return waitForValue(this.#job(), action.untilOutput);
    if ('untilDead' in action) {
      const count = async () => (await topics.get(this.#topic(action.untilDead))).stats.dead;
      return until('the jobs are dead', async () => (await count()) === action.count);
    }
    if ('untilConflicts' in action)
      return until(
        'the job has its conflicts',
        async () => (await this.#countConflicts()) >= action.untilConflicts,
      );
    if ('untilLeaseHours' in action)
      return until(
        'the lease changes',
        async () => (await this.#readLeaseHours()) === action.untilLeaseHours,
      );
    if ('untilPaused' in action)
      return until('the rates are paused', async () => {
        const { rateUsage } = await topics.get(this.#topic('main'));
        return rateUsage?.pausedUntil !== undefined;
      });
    if ('allowMs' in action) return sleep(action.allowMs);
    return this.#check(action.expect, 'sync');
  }

  /** Waits for the expected state, lets the workers perform `command`, and then checks the rest. */
  async #check(expectation: Expectation, command: 'sync' | 'finish-stop'): Promise<void> {
    const {
      effects,
      effectsOneOf,
      runs: counts,
      leaseHours,
      backoffHours,
      receivedBytes,
      used,
      pausedHours,
      output,
      outputLog,
      ...wanted
    } = expectation;
    const { job, state } = wanted;
    const reached = state === undefined ? undefined : await this.#waitFor({ job, state });
    await this.#workers.performAll({ kind: command });
    compareEffects(this.#workers.effects, { effects, effectsOneOf, runs: counts });
    if ((output ?? outputLog) !== undefined)
      compareOutput(await readOutput(this.#job(job)), expectation);
    if (leaseHours !== undefined) compare('lease', await this.#readLeaseHours(job), leaseHours);
    if (backoffHours !== undefined) {
      const { steps } = await this.#waitFor({ job });
      compare('backoff', countHoursUntil(steps.at(-1)?.until), backoffHours);
    }
    if ((used ?? pausedHours) !== undefined) await this.#checkRates(expectation);
    const { bytes } = this.#workers.proxy;
    if (receivedBytes !== undefined && (bytes < receivedBytes[0] || bytes > receivedBytes[1]))
      throw new Error(`The worker received ${bytes} bytes.`);
    if (Object.keys(wanted).length === 0) return;
    const status = await this.#waitFor({ job });
    // A stopping worker can wake the jobs that it has suspended.
    const isWoken =
      command === 'finish-stop' && reached?.state === 'waiting' && status.state === 'ready';
    compare('status', project({ ...status, ...(isWoken && { state: 'waiting' }) }, wanted), wanted);
  }

  async #checkRates({ used, pausedHours }: Expectation): Promise<void> {
    const { rateUsage } = await this.#client.topics.get(this.#topic('main'));
    const find = (unit: string) => rateUsage?.rates.find((rate) => rate.unit === unit)?.used;
    if (used !== undefined) compare('usage', mapKeys(used, find), used);
    if (pausedHours !== undefined)
      compare('pause', countHoursUntil(rateUsage?.pausedUntil), pausedHours);
  }

  /** Fails if an engine has abandoned the job, which the expiry of its lease would otherwise conceal. */
  async #checkLeases(): Promise<void> {
    if (this.#scenario.process === 'own' || this.#scenario.expect.state === undefined) return;
    const { topic, id } = this.#job();
    const { history } = await topic.message(id);
    compare(
      'expired leases',
      history.filter(({ kind }) => kind === 'lease-expired'),
      [],
    );
  }

  /** Watches a job until it has the status. It fails at once if the job ends in another way. */
  async #waitFor(wanted: Status): Promise<JobStatus> {
    const { topic, id } = this.#job(wanted.job);
    for await (const status of topic.watch(id, { timeoutMs: PATIENCE_MS })) {
      this.#lastStatus = status;
      if (isDeepStrictEqual(project(status, wanted), wanted)) return status;
    }
    throw new Error('The job ended without reaching this status.');
  }

  async #readLeaseHours(job?: string): Promise<number> {
    const { topic, id } = this.#job(job);
    return countHoursUntil((await topic.message(id)).until);
  }

  async #countConflicts(): Promise<number> {
    const { topic, id } = this.#job();
    const steps = (await topic.steps(id)).filter(isConflictStep);
    return steps.reduce((sum, { failures = 0 }) => sum + failures, 0);
  }

  #count(effect: string): number {
    return this.#workers.effects.filter((each) => each === effect).length;
  }

  #topic(name: string): Topic {
    return this.#client.topic(this.#prefix + name);
  }

  #job(name = 'job'): { readonly topic: Topic; readonly id: string } {
    const job = this.#jobs.get(name);
    if (job === undefined) throw new Error(`The scenario has not published the job "${name}".`);
    return job;
  }
}
