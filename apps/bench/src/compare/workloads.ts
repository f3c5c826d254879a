import type { ClientJob, ClientName } from '../load/client-load.ts';
import { contender, type Contender, type Measurement, rateOf } from '../load/measurement.ts';
import { type MessageKind, messagesOf } from '../load/messages.ts';
import { REAL_JOB } from '../load/queue-client.ts';
import { clientFlow, Worker } from '../load/worker.ts';
import { WriteMeter } from '../machine/disk.ts';
import type { Run } from '../run.ts';
import type { Peer } from './peers.ts';
import { type System, TOPICS } from './system.ts';
import { idleRows, latencyRows, lightRows, type Tabulate } from './tables.ts';

/**
 * A running system and its load generators. `httpWorker` sends HTTP requests, and `worker` uses the system's client
 * library.
 */
export interface Running extends Peer, System {
  readonly run: Run;
  readonly httpWorker: Worker;
  readonly worker: Worker;
  readonly written: WriteMeter;
}

/** One system's part of a result table. */
export interface Entry {
  readonly table: string;
  readonly contender: Contender;
  /** Defaults to a table of throughput. */
  readonly tabulate?: Tabulate;
  /** Defaults to the contender's own load. */
  readonly warmUp?: Contender['measure'] | 'none';
  /** Whether the contender sends no messages, so that a round without any is valid. */
  readonly isIdle?: boolean;
  /** Whether the contender consumes what another one published, and must remove the leftovers at the end. */
  readonly drains?: boolean;
}

type Workload = (system: Running, kind: MessageKind) => Entry[];
type ClientWorkload = (system: Running, kind: MessageKind, client: ClientName) => Entry[];

const CONNECTIONS = [64, 1];
const CALLERS = [1, 32];
const CONCURRENCIES = [1, 20];
const IDLE_CONSUMERS = [0, 200];
const KEYS = 10_000;

/** Maximum number of bytes to publish in one measurement, which bounds run time and disk usage. */
const MEASUREMENT_BYTES_MAX = 256_000_000;

/** Time limit for consuming, as a multiple of the publishing time. Consuming stops early once the topic is empty. */
const CONSUME_TIME_FACTOR = 4;

/** Assumed throughput of a worker before its first measurement, in messages per second. */
const FIRST_RATE = 2000;
/** Time limit for publishing or consuming a worker's backlog, which normally takes a few seconds. */
const BACKLOG_SECONDS_MAX = 600;

/** Skips the workload for systems that have no client library. */
const viaClient =
  (workload: ClientWorkload): Workload =>
  (system, kind) =>
    system.client === undefined ? [] : workload(system, kind, system.client);

/** The workloads in the order in which they run. `flow` is last, so that its late disk writes are still counted. */
export const WORKLOADS = {
  idle: viaClient(idleConsumersOf),
  put: (system, kind) => CONNECTIONS.flatMap((count) => putsOf(system, kind, count)),
  awaited: viaClient(awaitedOf),
  real: viaClient(realJobsOf),
  light: viaClient(lightTrafficOf),
  'light-new': viaClient(lightTrafficOnNewOf),
  'round-trip': viaClient(roundTripsOf),
  workers: viaClient((system, messages, client) =>
    workersOf(system, 'worker', { client, messages, topic: TOPICS.jobs }),
  ),
  history: viaClient((system, messages, client) =>
    workersOf(system, 'worker keeping results', {
      client,
      messages,
      topic: TOPICS.history,
      keepsResults: true,
    }),
  ),
  latency: viaClient(latencyOf),
  keyed: viaClient((system, messages, client) => {
    const job = { client, topic: TOPICS.keyed, messages, keys: KEYS };
    return flowOf(system, job, new WriteMeter([]), '10,000 keys');
  }),
  flow: viaClient((system, messages, client) =>
    flowOf(system, { client, topic: TOPICS.flow, messages }, system.written, 'one client'),
  ),
} satisfies Record<string, Workload>;

const counted = (count: number, noun: string) => `${count} ${noun}${count === 1 ? '' : 's'}`;

/** Returns a topic's members, and stops counting disk writes toward the write amplification of `flow`. */
const membersOf = (system: Running, topic: string) =>
  system.members(topic).finally(() => system.written.begin());

async function measure(system: Running, job: Omit<ClientJob, 'ports'>) {
  return system.worker.measureClient(await membersOf(system, job.topic), {
    ...job,
    from: system.from,
  });
}

/** Returns an entry that runs a job until the time or the byte limit is reached. */
function timed(
  system: Running,
  table: string,
  job: Omit<ClientJob, 'ports' | 'seconds' | 'messagesMax'>,
): Entry {
  const messagesMax = messagesOf(job.messages).countOf(MEASUREMENT_BYTES_MAX);
  const run = (seconds: number) => measure(system, { ...job, seconds, messagesMax });
  return { table, contender: contender(system.title, run) };
}

/** Publishes one message per request, through HTTP if the system supports it and through its client library otherwise. */
function putsOf(system: Running, kind: MessageKind, connectionsMax: number): Entry[] {
  const { http, client, httpWorker } = system;
  const [topic, messages] = [TOPICS.put, messagesOf(kind)];
  const connections = messages.fit(connectionsMax);
  const table = `put, ${counted(connections, 'connection')}`;
  if (http === undefined && client !== undefined) {
    return [timed(system, table, { client, work: 'put', topic, messages: kind, connections })];
  }
  return Object.entries(http ?? {}).map(([title, callOf]) => ({
    table,
    contender: contender(title, async (seconds) => {
      const calls = messages.bodies.map((body) => callOf(topic, body));
      return httpWorker.measureHttp(await membersOf(system, topic), {
        calls,
        connections,
        seconds,
      });
    }),
  }));
}

/** Publishes through one client whose callers each await one message at a time. */
function awaitedOf(system: Running, messages: MessageKind, client: ClientName): Entry[] {
  return CALLERS.map((callers) => {
    const concurrency = messagesOf(messages).fit(callers);
    const job = { client, work: 'singles', topic: TOPICS.put, messages, concurrency } as const;
    return timed(system, `awaited publish, ${counted(concurrency, 'caller')}`, job);
  });
}

/** Measures jobs with the options that applications use, which are published while their worker runs. */
function realJobsOf(system: Running, messages: MessageKind, client: ClientName): Entry[] {
  const job = { ...REAL_JOB, client, messages, topic: TOPICS.real };
  return [
    timed(system, 'real jobs', job),
    timed(system, 'real jobs with progress', { ...job, reportsProgress: true }),
  ];
}

/** Measures real jobs at a low rate. Such a rate would take minutes to warm up a node, so the warm-up runs at full speed. */
function lightTrafficOf(system: Running, messages: MessageKind, client: ClientName): Entry[] {
  const job = { ...REAL_JOB, client, messages, topic: TOPICS.real, messagesMax: Infinity };
  const run = (seconds: number) => measureLight(system, { ...job, seconds });
  const warmUp = async (seconds: number) => {
    await measure(system, { ...job, seconds });
    return run(seconds / 2);
  };
  const table = 'light traffic';
  return [{ table, contender: contender(system.title, run), tabulate: lightRows, warmUp }];
}

/** Measures real jobs at a low rate, on servers and a client process that are started for each round. */
function lightTrafficOnNewOf(system: Running, messages: MessageKind, client: ClientName): Entry[] {
  const job = { ...REAL_JOB, client, messages, topic: TOPICS.real, messagesMax: Infinity };
  const run = (seconds: number) =>
    system.run.withChildRun(async (child) => {
      const worker = new Worker(child);
      return measureLight(
        { ...system, ...(await system.start(child)), worker },
        { ...job, seconds },
      );
    });
  const table = 'light traffic on new servers';
  return [{ table, contender: contender(system.title, run), tabulate: lightRows, warmUp: 'none' }];
}

async function measureLight(system: Running, job: Omit<ClientJob, 'ports'>): Promise<Measurement> {
  const members = await membersOf(system, job.topic);
  const readActivity = await system.watchActivity?.();
  const measured = await system.worker.measureClient(members, {
    ...job,
    work: 'light',
    from: system.from,
  });
  return { ...measured, activity: await readActivity?.() };
}

/** Measures servers without traffic. The warm-up has no consumers, so that the first round shows the memory of an empty server. */
function idleConsumersOf(system: Running, messages: MessageKind, client: ClientName): Entry[] {
  const job = { client, work: 'idle', topic: TOPICS.idle, messages, concurrency: 1 } as const;
  return IDLE_CONSUMERS.map((consumers) => ({
    ...timed(system, counted(consumers, 'idle consumer'), { ...job, consumers }),
    tabulate: idleRows,
    ...(consumers > 0 && { warmUp: 'none' }),
    isIdle: true,
  }));
}

/** Measures callers that each publish a job and wait for its result. The worker has a client of its own. */
function roundTripsOf(system: Running, messages: MessageKind, client: ClientName): Entry[] {
  const job = { client, messages, topic: TOPICS.history, keepsResults: true, connections: 2 };
  return CALLERS.map((concurrency) =>
    timed(system, `publish and wait, ${counted(concurrency, 'caller')}`, {
      ...job,
      work: 'round-trip',
      concurrency,
    }),
  );
}

/** Publishes a backlog that is sized to last for the measurement, and measures how fast one worker empties it. */
function workersOf(
  system: Running,
  table: string,
  target: Pick<ClientJob, 'client' | 'messages' | 'topic' | 'keepsResults'>,
): Entry[] {
  const countMax = messagesOf(target.messages).countOf(MEASUREMENT_BYTES_MAX);
  return CONCURRENCIES.map((concurrency) => {
    let rate = FIRST_RATE;
    const run = async (seconds: number) => {
      const limits = {
        seconds: BACKLOG_SECONDS_MAX,
        messagesMax: Math.min(countMax, Math.ceil(rate * seconds)),
      };
      const job = { ...target, ...limits };
      const published = await measure(system, { ...job, work: 'bulk' });
      if (published.load.errors > 0) return published;
      const consumed = await measure(system, { ...job, work: 'consume', concurrency });
      rate = rateOf(consumed);
      return consumed;
    };
    return {
      table: `${table}, concurrency ${concurrency}`,
      contender: contender(system.title, run),
    };
  });
}

/** Measures the time from `publish` until the handler of an idle worker starts. */
function latencyOf(system: Running, messages: MessageKind, client: ClientName): Entry[] {
  const job = { client, work: 'latency', topic: TOPICS.jobs, messages, connections: 2 } as const;
  return [{ ...timed(system, 'publish to handler', job), tabulate: latencyRows }];
}

/** Publishes at full speed through one client, and then consumes those messages. */
function flowOf(
  system: Running,
  job: Parameters<typeof clientFlow>[0]['job'],
  written: WriteMeter,
  suffix: string,
): Entry[] {
  const flow = clientFlow({
    worker: system.worker,
    members: () => membersOf(system, job.topic),
    job: { ...job, from: system.from },
    written,
    bytesMax: MEASUREMENT_BYTES_MAX,
    consumeTimeFactor: CONSUME_TIME_FACTOR,
  });
  return [
    { table: `publish, ${suffix}`, contender: contender(system.title, flow('bulk')) },
    {
      table: `consume, ${suffix}`,
      contender: contender(system.title, flow('consume')),
      drains: true,
    },
  ];
}
