import { sum, times } from '../../figures.ts';
import { encodeRequest } from '../../load/connection.ts';
import { LeaderConnection, NOT_SENT, type Ports } from '../../load/leader-connection.ts';
import { poll, stopwatch } from '../../waiting.ts';
import type { Account } from '../ledger.ts';
import { LONG_WAIT, type Trial } from '../trial.ts';

/**
 * Backlog bounds. Popping pauses when the backlog falls to `min` messages, and publishing pauses when the backlog
 * reaches `max`.
 */
interface BacklogLimits {
  readonly min: number;
  readonly max: number;
}

interface FloodSettings {
  readonly publishers: number;
  readonly poppers: number;
  readonly messageBytes: number;
  /** Limits on the total backlog across all topics. */
  readonly limits: BacklogLimits;
}

/**
 * The backlog may exceed its target by 10% or by this many messages, whichever is more, so that publishers and poppers
 * do not block each other.
 */
const BACKLOG_SLACK_MIN = 2000;
/** Root API statuses that guarantee that the request had no effect. */
const NO_EFFECT = new Set([NOT_SENT, 400, 404, 503, 507]);

/** Starts the `flood` workload on new topics, and resolves once `--backlog` messages have been published. */
export async function startFlood(trial: Trial, settings?: Partial<FloodSettings>): Promise<Flood> {
  const { cluster, ledger, options } = trial;
  const { backlog } = options;
  const accounts = times(options.topics, () => ledger.open('flood'));
  await cluster.createTopics(accounts.map(({ topic }) => topic));
  await cluster.leader();
  const limits = { min: backlog, max: backlog + Math.max(BACKLOG_SLACK_MIN, backlog / 10) };
  const flood = new Flood(cluster, accounts, { ...options, limits, ...settings });
  await poll(
    'the backlog to reach the size set by --backlog',
    () => flood.total('confirmed') >= backlog,
    LONG_WAIT,
  );
  return flood;
}

/** A workload that publishes and pops through the root API at full speed. */
export class Flood {
  readonly accounts: readonly Account[];
  /** Number of requests that were rejected or have an unknown outcome. */
  failures = 0;
  readonly #cluster: Ports;
  readonly #gates: BacklogGate[] = [];
  readonly #working: Promise<void>[] = [];

  constructor(cluster: Ports, accounts: readonly Account[], settings: FloodSettings) {
    this.#cluster = cluster;
    this.accounts = accounts;
    const { publishers, poppers, limits, messageBytes } = settings;
    for (const [index, account] of accounts.entries()) {
      const share = (total: number) => Math.ceil((total - index) / accounts.length);
      const connections = (total: number) => (total === 0 ? 0 : Math.max(1, share(total)));
      const gate = new BacklogGate({ min: share(limits.min), max: share(limits.max) });
      const publish = () => this.#repeat(gate, 'publish', (to) => put(to, account, messageBytes));
      const take = () => this.#repeat(gate, 'pop', (from) => pop(from, account));
      this.#gates.push(gate);
      this.#working.push(...times(connections(publishers), publish));
      this.#working.push(...times(connections(poppers), take));
    }
  }

  total(what: 'confirmed' | 'consumed'): number {
    return sum(this.accounts.map(({ totals }) => totals[what]));
  }

  /** Returns a function that reports the average number of messages per second since this call. */
  watchRate(what: 'confirmed' | 'consumed' = 'confirmed'): () => number {
    const [before, elapsedMs] = [this.total(what), stopwatch()];
    return () => ((this.total(what) - before) * 1000) / elapsedMs();
  }

  async rateDuring(work: Promise<unknown>): Promise<number> {
    return work.then(this.watchRate());
  }

  /** Stops the workload and pops the remaining messages. Returns the numbers of those messages, grouped by topic. */
  async finish(): Promise<number[][]> {
    for (const gate of this.#gates) gate.close();
    await Promise.all(this.#working);
    const empty = async (account: Account) => {
      const numbers = await popAll(this.#cluster, account.topic);
      for (const number of numbers) account.popped(number);
      return numbers;
    };
    return Promise.all(this.accounts.map(empty));
  }

  async #repeat(
    gate: BacklogGate,
    operation: Operation,
    call: (leader: LeaderConnection) => Promise<boolean>,
  ) {
    using leader = new LeaderConnection(this.#cluster, () => this.failures++);
    while (await gate.enter(operation)) gate.leave(operation, await call(leader));
  }
}

async function put(leader: LeaderConnection, account: Account, bytes: number): Promise<boolean> {
  const number = account.sending();
  const body = JSON.stringify({ topic: account.topic, message: makeMessage(number, bytes) });
  const { status } = await leader.send(encodeRequest('PUT /message', body));
  if (status === 200) account.confirmed(number);
  else if (NO_EFFECT.has(status)) account.refused(number);
  return status === 200;
}

async function pop(leader: LeaderConnection, account: Account): Promise<boolean> {
  const { status, body } = await leader.send(encodeRequest(`GET /message/${account.topic}`));
  if (status === 200) account.popped(numberIn(body));
  else if (!NO_EFFECT.has(status)) account.totals['unknown pops']++;
  return status === 200;
}

/** Pops all messages from a topic and returns their numbers in order. The cluster must be healthy. */
export async function popAll(cluster: Ports, topic: string): Promise<number[]> {
  using leader = new LeaderConnection(cluster);
  const request = encodeRequest(`GET /message/${topic}`);
  const numbers: number[] = [];
  return await poll(`topic "${topic}" to be empty`, async () => {
    let reply = await leader.send(request);
    for (; reply.status === 200; reply = await leader.send(request))
      numbers.push(numberIn(reply.body));
    if (!NO_EFFECT.has(reply.status))
      throw new Error(`A pop had an unknown outcome while draining topic "${topic}".`);
    return reply.status === 404 && numbers;
  });
}

/** Returns a message such as `17:mmm…`, padded to `bytes`. The number is never truncated. */
export function makeMessage(number: number, bytes: number): string {
  return `${number}:`.padEnd(bytes, 'm');
}

/** Extracts the message number from a pop response. Returns `NaN` if the message did not come from `makeMessage`. */
export function numberIn(body: string): number {
  return Number(/"message":"(\d+):m*"/.exec(body)?.[1]);
}

type Operation = 'publish' | 'pop';

/**
 * Throttles publish and pop requests for a topic, so that the topic's backlog stays within limits and every pop finds a
 * message.
 */
export class BacklogGate {
  readonly #limits: BacklogLimits;
  readonly #inFlight = { publish: 0, pop: 0 };
  readonly #waiting: Record<Operation, (() => void)[]> = { publish: [], pop: [] };
  #messages = 0;
  #isClosed = false;

  constructor(limits: BacklogLimits) {
    this.#limits = limits;
  }

  /** Resolves to `true` when the request may start, or to `false` once the gate is closed. */
  async enter(operation: Operation): Promise<boolean> {
    while (!this.#isClosed && !this.#mayEnter(operation)) {
      await new Promise<void>((resolve) => this.#waiting[operation].push(resolve));
    }
    this.#inFlight[operation]++;
    return !this.#isClosed;
  }

  leave(operation: Operation, succeeded: boolean): void {
    this.#inFlight[operation]--;
    if (succeeded) this.#messages += operation === 'publish' ? 1 : -1;
    for (const each of ['publish', 'pop'] as const) {
      if (this.#mayEnter(each)) this.#waiting[each].shift()?.();
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const wake of Object.values(this.#waiting).flat()) wake();
  }

  #mayEnter(operation: Operation): boolean {
    const { publish, pop: pops } = this.#inFlight;
    const { min, max } = this.#limits;
    return operation === 'publish' ? this.#messages + publish < max : this.#messages - pops > min;
  }
}
