/** Runs generated programs on a real Python worker, which is suspended, stopped and killed. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Delivery, Reject, type RrmqClient, type Topic } from '@rrmq/client';
import { printProgram } from './printer.ts';
import type { Program } from './program.ts';
import { type Ending, type HistoryEvent, findViolation } from './python-oracle.ts';
import { Random } from './random.ts';
import { generateScenario } from './scenario.ts';
import { Sender, listEarlySignals } from './signals.ts';

type Engine = 'asyncio' | 'threads';

interface Sample extends Program {
  /** Whether the first restart deploys code that adds or removes steps. */
  readonly deploys: boolean;
}

type ChildBody = Pick<HistoryEvent, 'job' | 'run' | 'seen' | 'name'> & { readonly fails: boolean };

const PYTHON = fileURLToPath(new URL('../../../../python/', import.meta.url));

/** The number of jobs that share a worker and its restarts. */
export const BATCH_SIZE = 30;

/** How each worker but the last one ends. */
const ENDINGS = ['SIGKILL', 'SIGTERM', 'SIGKILL'] as const;

/** Every fourth seed turns strict steps off, and deploys without guards. */
const isStrict = (seed: number): boolean => seed % 4 !== 0;

/** Only a failing batch takes this long. */
const BATCH_MS_MAX = 120_000;

const hasRace = ({ body }: Program): boolean =>
  /"combinator":"(?:race|any)"/.test(JSON.stringify(body));

/** The operating system would decide which thread wins a race or gets a permit, and nothing records that. */
const suitsThreads = (program: Program): boolean =>
  !hasRace(program) && !JSON.stringify(program.body).includes('"limit":');

/** Picks one program from each scenario. With asyncio, at least half of them have a race. */
function listSamples(engine: Engine, seed: number): Sample[] {
  const samples: Sample[] = [];
  for (let next = 2 * BATCH_SIZE * seed; samples.length < BATCH_SIZE; next++) {
    const { programs, change } = generateScenario(next);
    const program = programs.find((each) =>
      engine === 'threads' ? suitsThreads(each) : samples.length % 2 === 0 || hasRace(each),
    );
    const deploys = change === 'adds' || change === 'removes';
    if (program !== undefined) samples.push({ ...program, deploys });
  }
  return samples;
}

/** One job and the outside world around it. */
class SampleJob {
  readonly history: HistoryEvent[] = [];
  readonly sample: Sample;
  readonly sender: Sender;
  ending: Ending = { state: 'unfinished' };
  isFinished = false;
  readonly #index: number;
  readonly #topic: Topic;
  readonly #waiting = new Map<string, () => void>();
  #id = '';

  constructor(topic: Topic, sample: Sample, index: number) {
    [this.#topic, this.sample, this.#index] = [topic, sample, index];
    this.sender = new Sender({
      seed: sample.seed,
      signal: (name, payload, options) => topic.signal(this.#id, name, payload, options),
      sleep: (ms) => sleep(ms),
      durationOf: (name) => this.#pickMs(name),
      isFinished: () => this.isFinished,
      when: (event, name) => this.#when(event === 'called' ? 'calls' : 'receives', name),
      onSend: (name, value) =>
        void this.note({ job: index, run: '', seen: 0, kind: 'produces', name, value }),
    });
  }

  async publish(): Promise<void> {
    this.#id = (await this.#topic.publish({ ...this.sample, index: this.#index })).id;
    for (const name of listEarlySignals(this.sample.body)) void this.sender.send(name, 0);
  }

  async awaitEnd(): Promise<void> {
    // The job's state tells how the wait has ended.
    await this.#topic.waitFor(this.#id, { timeoutMs: BATCH_MS_MAX }).catch(() => undefined);
    const { state, result } = await this.#topic.message(this.#id);
    if (state === 'completed' || state === 'dead') this.ending = { state, result };
    this.isFinished = true;
  }

  /** Adds an event to the history, and returns whether it is the first of its kind and name. */
  note(event: HistoryEvent): boolean {
    const { kind, name, statement } = event;
    const isNew = !this.#has(kind, name);
    this.history.push(event);
    this.#waiting.get(`${kind} ${name}`)?.();
    if (statement?.kind === 'signal') void this.sender.send(name, this.#pickMs(name));
    if (statement?.kind === 'queue') void this.sender.fill(statement.name, statement.arrivals);
    return isNew;
  }

  async handleChild({ body, originalId }: Delivery<ChildBody>): Promise<string> {
    this.note({ ...body, kind: 'publishes', value: originalId });
    await sleep(this.#pickMs(body.name));
    if (body.fails) throw new Reject('The child failed.');
    this.note({ ...body, kind: 'produces', value: `${body.name}-result` });
    return `${body.name}-result`;
  }

  describeFailure(engine: Engine): string[] {
    const violation = findViolation(this.history, this.ending);
    if (violation === undefined) return [];
    const lines = this.history.map(
      ({ run, kind, name, value }) =>
        `${run === '' ? 'The sender' : `Run ${run}`} ${kind} ${name} ${value}`,
    );
    return [
      [`Job ${this.#index} with ${engine}: ${violation}`, printProgram(this.sample), ...lines].join(
        '\n',
      ),
    ];
  }

  #has(kind: HistoryEvent['kind'], name: string): boolean {
    return this.history.some((each) => each.kind === kind && each.name === name);
  }

  #when(kind: HistoryEvent['kind'], name: string): Promise<void> {
    if (this.#has(kind, name)) return Promise.resolve();
    return new Promise((resolve) => void this.#waiting.set(`${kind} ${name}`, resolve));
  }

  #pickMs(name: string): number {
    return Math.round(3 * 100 ** new Random('duration', this.sample.seed, name).fraction());
  }
}

function startWorker(setup: object, onEvent: (event: HistoryEvent) => void): ChildProcess {
  const child = spawn('python3', [`${PYTHON}tests/generated_worker.py`, JSON.stringify(setup)], {
    env: { ...process.env, PYTHONPATH: `${PYTHON}src` },
  });
  createInterface(child.stdout).on('line', (line) => onEvent(JSON.parse(line) as HistoryEvent));
  return child;
}

/** Runs one worker after another, until `finished` resolves. Returns the number of restarts. */
async function runWorkers(
  setup: object,
  seed: number,
  jobs: readonly SampleJob[],
  finished: Promise<unknown>,
): Promise<number> {
  const random = new Random('workers', seed);
  for (let restarts = 0; ; restarts++) {
    const signal = ENDINGS[restarts];
    const options = {
      concurrency: random.pick([4, 32]),
      idle: random.pick([0.001, 0.001, 0.05]),
      ...(!isStrict(seed) && { strict_steps: false }),
    };
    // Counting only new results spreads the restarts over the jobs' progress, however slow the machine is.
    let resultsLeft = random.integer(BATCH_SIZE, 2 * BATCH_SIZE);
    const child = startWorker({ ...setup, restarts, options }, (event) => {
      const isProgress = jobs[event.job]?.note(event) === true && event.kind === 'receives';
      if (isProgress && --resultsLeft === 0 && signal !== undefined) child.kill(signal);
    });
    const closed = Promise.all([child.stderr && text(child.stderr), once(child, 'close')]);
    const isOver = await Promise.race([finished.then(() => true), closed.then(() => false)]);
    if (isOver) child.kill('SIGKILL');
    const [errorOutput] = await closed;
    if (isOver) return restarts;
    if (!child.killed || (child.exitCode ?? 0) !== 0)
      throw new Error(`The worker exited with code ${child.exitCode}.\n${errorOutput}`);
    // A documented limit: if a crash ends the ordinary work of a suspended job, only the end of a wait resumes it.
    for (const { sample, sender } of signal === 'SIGKILL' ? jobs : [])
      if (sample.listens) void sender.send('stop', 0);
  }
}

/** Runs the programs of a seed as jobs of one topic, and describes those that break a rule. */
export async function runBatch(
  client: RrmqClient,
  url: string,
  engine: Engine,
  seed: number,
): Promise<{ readonly failures: string[]; readonly restarts: number; readonly runs: number }> {
  const names = { topic: `${engine}-${seed}`, children: `${engine}-${seed}-children` };
  // A failing step without a policy uses all of these attempts.
  const settings = { maxFailures: 15, backoff: { initialMs: 10, maxMs: 10 } };
  const retention = { maxMessages: BATCH_SIZE };
  await client.topics.put(names.topic, { ...settings, retention, leaseMs: 1500 });
  await client.topics.put(names.children, settings);
  const topic = client.topic(names.topic);
  const jobs = listSamples(engine, seed).map(
    (sample, index) => new SampleJob(topic, sample, index),
  );
  await Promise.all(jobs.map((job) => job.publish()));
  const children = client
    .topic<ChildBody>(names.children)
    .consume((child) => jobs[child.body.job]?.handleChild(child), {
      concurrency: 100,
      onError: () => undefined,
    });
  try {
    const finished = Promise.all(jobs.map((job) => job.awaitEnd()));
    const restarts = await runWorkers({ ...names, engine, url }, seed, jobs, finished);
    const runs = jobs.flatMap(({ history }) => history).filter(({ kind }) => kind === 'starts');
    return {
      failures: jobs.flatMap((job) => job.describeFailure(engine)),
      restarts,
      runs: runs.length,
    };
  } finally {
    for (const job of jobs) job.isFinished = true;
    await children.stop();
  }
}
