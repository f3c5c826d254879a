import { type ClientJob, LIGHT_JOBS_PER_SECOND } from '../load/client-load.ts';
import {
  contender,
  type Contender,
  type Measurement,
  rateOf,
  rejectSharedWrites,
} from '../load/measurement.ts';
import { type MessageKind, messagesOf } from '../load/messages.ts';
import { REAL_JOB } from '../load/queue-client.ts';
import { Worker } from '../load/worker.ts';
import type { Run } from '../run.ts';
import type { Peer } from './peers.ts';
import { type System, TOPICS } from './system.ts';
import { idleRows, lightRows, type Tabulate } from './tables.ts';

/** A running system and the process that runs its client library. */
export interface Running extends Peer, System {
  readonly run: Run;
  readonly worker: Worker;
}

/** One system's part of a result table. */
export interface Entry {
  readonly table: string;
  readonly contender: Contender;
  /** Defaults to a table of throughput. */
  readonly tabulate?: Tabulate;
  /** Defaults to the contender's own load. */
  readonly warmUp?: Contender['measure'];
  /** How often the warm-up runs. Defaults to 1. */
  readonly warmUpRounds?: number;
  /** Whether the contender sends no messages, so that a round without any is valid. */
  readonly isIdle?: boolean;
  /** Whether the contender consumes what another one published, and must remove the leftovers at the end. */
  readonly drains?: boolean;
}

interface WorkOptions {
  readonly warmUpJobs: number;
}

const CALLERS = [1, 32];
const CONCURRENCIES = [1, 20];
const IDLE_CONSUMERS = [0, 200];

/** Each round connects new clients, after which V8 compiles some code again. The light warm-up therefore reconnects too. */
const LIGHT_WARM_UP_ROUNDS = 6;

/** Maximum number of bytes to publish in one measurement, which bounds run time and disk usage. */
const MEASUREMENT_BYTES_MAX = 256_000_000;

/** Time limit for consuming, as a multiple of the publishing time. Consuming stops early once the topic is empty. */
const CONSUME_TIME_FACTOR = 4;

/** Assumed throughput of a worker before its first measurement, in messages per second. */
const FIRST_RATE = 2000;
/** Time limit for publishing or consuming a worker's backlog, which normally takes a few seconds. */
const BACKLOG_SECONDS_MAX = 600;

/** The workloads in the order in which they run. */
export const WORKLOADS = {
  idle: idleConsumersOf,
  awaited: awaitedOf,
  real: realJobsOf,
  light: lightTrafficOf,
  'light-new': lightTrafficOnNewOf,
  'round-trip': roundTripsOf,
  workers: workersOf,
  flow: flowOf,
} satisfies Record<string, (system: Running, kind: MessageKind, options: WorkOptions) => Entry[]>;

type Job = Omit<ClientJob, 'ports' | 'client'>;

const counted = (count: number, noun: string) => `${count} ${noun}${count === 1 ? '' : 's'}`;

async function measure(system: Running, job: Job): Promise<Measurement> {
  const { worker, client, from } = system;
  return worker.measureClient(await system.members(job.topic), { ...job, client, from });
}

/** Returns an entry that runs a job until the time or the byte limit is reached. */
function timed(system: Running, table: string, job: Omit<Job, 'seconds' | 'messagesMax'>): Entry {
  const messagesMax = messagesOf(job.messages).countOf(MEASUREMENT_BYTES_MAX);
  const run = (seconds: number) => measure(system, { ...job, seconds, messagesMax });
  return { table, contender: contender(system.title, run) };
}

/** Publishes through one client whose callers each await one message at a time. */
function awaitedOf(system: Running, messages: MessageKind): Entry[] {
  return CALLERS.map((callers) => {
    const concurrency = messagesOf(messages).fit(callers);
    const job = { work: 'singles', topic: TOPICS.put, messages, concurrency } as const;
    return timed(system, `awaited publish, ${counted(concurrency, 'caller')}`, job);
  });
}

/** Measures jobs with the options that applications use, which are published while their worker runs. */
function realJobsOf(system: Running, messages: MessageKind): Entry[] {
  const job = { ...REAL_JOB, messages, topic: TOPICS.real };
  return [
    timed(system, 'real jobs', job),
    timed(system, 'real jobs with progress', { ...job, reportsProgress: true }),
  ];
}

/** Measures real jobs at a low rate. The warm-up has that rate too, because full speed leaves the code for lone jobs cold. */
function lightTrafficOf(system: Running, messages: MessageKind, options: WorkOptions): Entry[] {
  const job = { ...REAL_JOB, messages, topic: TOPICS.real, messagesMax: Infinity };
  const run = async (seconds: number) =>
    rejectSharedWrites(await measureLight(system, { ...job, seconds }));
  return [
    {
      table: 'light traffic',
      contender: contender(system.title, run),
      tabulate: lightRows,
      warmUp: () => run(options.warmUpJobs / LIGHT_JOBS_PER_SECOND / LIGHT_WARM_UP_ROUNDS),
      warmUpRounds: LIGHT_WARM_UP_ROUNDS,
    },
  ];
}

/** Measures real jobs at a low rate, on servers and a client process that are started for each round. */
function lightTrafficOnNewOf(system: Running, messages: MessageKind): Entry[] {
  const job = { ...REAL_JOB, messages, topic: TOPICS.real, messagesMax: Infinity };
  const run = (seconds: number) =>
    system.run.withChildRun(async (child) => {
      const worker = new Worker(child);
      return measureLight(
        { ...system, ...(await system.start(child)), worker },
        { ...job, seconds },
      );
    });
  const table = 'light traffic on new servers';
  return [{ table, contender: contender(system.title, run), tabulate: lightRows, warmUpRounds: 0 }];
}

async function measureLight(system: Running, job: Job): Promise<Measurement> {
  const members = await system.members(job.topic);
  const readActivity = await system.watchActivity?.();
  const measured = await system.worker.measureClient(members, {
    ...job,
    work: 'light',
    client: system.client,
    from: system.from,
  });
  return { ...measured, activity: await readActivity?.() };
}

/** Measures servers without traffic. The warm-up has no consumers, so that the first round shows the memory of an empty server. */
function idleConsumersOf(system: Running, messages: MessageKind): Entry[] {
  const job = { work: 'idle', topic: TOPICS.idle, messages, concurrency: 1 } as const;
  return IDLE_CONSUMERS.map((consumers) => ({
    ...timed(system, counted(consumers, 'idle consumer'), { ...job, consumers }),
    tabulate: idleRows,
    ...(consumers > 0 && { warmUpRounds: 0 }),
    isIdle: true,
  }));
}

/** Measures callers that each publish a job and wait for its result. The worker has a client of its own. */
function roundTripsOf(system: Running, messages: MessageKind): Entry[] {
  const job = { messages, topic: TOPICS.history, keepsResults: true, connections: 2 };
  return CALLERS.map((concurrency) =>
    timed(system, `publish and wait, ${counted(concurrency, 'caller')}`, {
      ...job,
      work: 'round-trip',
      concurrency,
    }),
  );
}

/** Drains a plain topic, and one with the settings of the BullMQ guide. With those, BullMQ keeps its completed jobs too. */
function workersOf(system: Running, messages: MessageKind): Entry[] {
  const guide = { messages, topic: TOPICS.guide, keepsResults: true };
  return CONCURRENCIES.flatMap((concurrency) => [
    drainOf(system, 'worker', { messages, topic: TOPICS.jobs }, concurrency),
    drainOf(system, "worker with the guide's settings", guide, concurrency),
  ]);
}

/** Publishes a backlog that is sized to last for the measurement, and measures how fast one worker empties it. */
function drainOf(
  system: Running,
  title: string,
  target: Pick<Job, 'messages' | 'topic' | 'keepsResults'>,
  concurrency: number,
): Entry {
  const countMax = messagesOf(target.messages).countOf(MEASUREMENT_BYTES_MAX);
  let rate = FIRST_RATE;
  const run = async (seconds: number) => {
    const messagesMax = Math.min(countMax, Math.ceil(rate * seconds));
    const job = { ...target, seconds: BACKLOG_SECONDS_MAX, messagesMax };
    const published = await measure(system, { ...job, work: 'bulk' });
    if (published.load.errors > 0) return published;
    const consumed = await measure(system, { ...job, work: 'consume', concurrency });
    rate = rateOf(consumed);
    return consumed;
  };
  return { table: `${title}, concurrency ${concurrency}`, contender: contender(system.title, run) };
}

/** Publishes at full speed through one client, and then consumes those messages. */
function flowOf(system: Running, messages: MessageKind): Entry[] {
  const job = { messages, topic: TOPICS.flow };
  const messagesMax = messagesOf(messages).countOf(MEASUREMENT_BYTES_MAX);
  let waiting = 0;
  const publish = async (seconds: number) => {
    const published = await measure(system, { ...job, work: 'bulk', seconds, messagesMax });
    waiting += published.load.requests;
    return published;
  };
  const consume = async (seconds: number) => {
    const limits = { seconds: CONSUME_TIME_FACTOR * seconds, messagesMax: waiting };
    const consumed = await measure(system, { ...job, work: 'consume', ...limits });
    waiting -= consumed.load.requests;
    return consumed;
  };
  return [
    { table: 'publish, one client', contender: contender(system.title, publish) },
    { table: 'consume, one client', contender: contender(system.title, consume), drains: true },
  ];
}
