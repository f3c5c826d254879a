import { randomBytes } from 'node:crypto';
import { connect, type PublishOptions, Reject, type RrmqClient } from '@rrmq/client';
import { MIB, type Row, sum, times } from '../figures.ts';
import { messagesOf } from '../load/messages.ts';
import { type Account, Ledger } from '../torture/ledger.ts';
import { poll } from '../waiting.ts';
import { type AgingServer, PATIENCE } from './server.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from './skipping-clock.ts';

/** The lengths of delays and sleeps. The extra hours make them end during a long skip. */
export const WAITS_MS = [1, 30, 90].map((days) => days * DAY_MS + 4 * HOUR_MS);

/** A notice takes a grace period, a minute in the list of problems and a delay for grouping. */
const NOTICE_STEPS = { count: 4, ms: MINUTE_MS + 10_000 };

/** Two of these a day fill the log several times in a year. */
const DOCUMENT = randomBytes(0.75 * MIB).toString('base64');

const RETENTION_MS = DAY_MS;
const BATCH_JOBS = 500;
/** One order in this many becomes a dead letter, which is far below the threshold for a notice. */
const ORDERS_PER_DEATH = 100;
const DRAIN_MS_MAX = 900_000;
const REPORTS = 'reports';

/** Rejections are planned, and a skip can time out a receive. The ledger notices any harm. */
const QUIET = { onError: () => undefined, onReceiveError: () => undefined };

interface Body {
  readonly number: number;
  readonly data: unknown;
  /** The job must not finish before this time. */
  readonly dueMs?: number;
  readonly sleepMs?: number;
}

type NewJob = Omit<Body, 'number'> & { readonly options?: PublishOptions };

interface Confirmation {
  readonly atMs: number;
  readonly record: () => void;
}

/** The producers and workers of a small shop, which record every job in a ledger. */
export class Application {
  readonly ledger = new Ledger();
  /** While this is set, the worker rejects every second order. */
  hasBug = false;
  /** Whether the next deploy starts the worker for imports. */
  hasImportWorker = true;
  readonly #server: AgingServer;
  readonly #ordersPerDay: number;
  readonly #orders = this.ledger.open('orders');
  readonly #reminders = this.ledger.open('reminders');
  readonly #imports = this.ledger.open('imports');
  readonly #messages = messagesOf('orders');
  /** The IDs of the schedule's jobs, by the day before their night. */
  readonly #reports = new Map<number, Set<string>>();
  /** The ledger gets these at the end, because a lost disk takes some of them back. */
  #confirmations: Confirmation[] = [];
  /** When each of the recent orders completed. */
  #completionTimes: number[] = [];
  #token = { id: '', token: '' };
  #client: RrmqClient;
  #workers = new Map<string, AsyncDisposable>();

  constructor(server: AgingServer, ordersPerDay: number) {
    this.#server = server;
    this.#ordersPerDay = ordersPerDay;
    this.#client = connect(server.url);
  }

  async install(tokenTtlMs: number): Promise<void> {
    const { topics, schedules } = this.#server.admin;
    await topics.create(this.#orders.topic, { retention: { completedMs: RETENTION_MS } });
    for (const name of [this.#reminders.topic, this.#imports.topic, REPORTS])
      await topics.create(name);
    // Once a year, this time does not exist, and once it occurs twice.
    const nightly = { topic: REPORTS, cron: '30 2 * * *', timeZone: 'Europe/Berlin' };
    await schedules.put('nightly', nightly);
    await this.#createToken({ ttlMs: tokenTtlMs });
  }

  async renewToken(): Promise<void> {
    const { id } = this.#token;
    await this.#createToken({});
    await this.deploy();
    await this.#server.admin.tokens.delete(id);
  }

  /** Replaces the client and its workers, so that the server sees new identities. */
  async deploy(): Promise<void> {
    await this.stop();
    this.#client = connect(this.#server.url, { ...PATIENCE, token: this.#token.token });
    this.#startWorker(this.#orders, 20);
    this.#startWorker(this.#reminders, 20);
    if (this.hasImportWorker) this.#startWorker(this.#imports, BATCH_JOBS);
    const reporter = this.#client.topic(REPORTS).consume(({ id, attributes }) => {
      const atMs = Date.parse(attributes['rrmq-scheduled-at'] ?? '');
      const day = Math.ceil((atMs - this.#server.startMs) / DAY_MS);
      this.#reports.set(day, (this.#reports.get(day) ?? new Set<string>()).add(id));
    }, QUIET);
    this.#workers.set(REPORTS, reporter);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#workers.values()].map(async (each) => each[Symbol.asyncDispose]()));
    this.#workers.clear();
    await this.#client.close();
  }

  async work(): Promise<void> {
    await this.deploy();
    await this.publishDailyJobs();
    await this.settle();
  }

  async publishDailyJobs(): Promise<void> {
    const startsWeek = Math.floor((this.#server.now() - this.#server.startMs) / DAY_MS) % 7 === 0;
    const reminders = WAITS_MS.flatMap((ms) => {
      const job = { data: this.#messages.next(), dueMs: this.#server.now() + ms };
      const delayed = { ...job, options: { delayMs: ms } };
      return startsWeek ? [delayed, { ...job, sleepMs: ms }] : [delayed];
    });
    await Promise.all([
      this.#publishOrders(this.#orders, this.#ordersPerDay),
      this.#publish(this.#reminders, reminders),
      this.#publish(this.#imports, [{ data: DOCUMENT }, { data: DOCUMENT }]),
    ]);
  }

  publishImports(count: number): Promise<void> {
    return this.#publishOrders(this.#imports, count);
  }

  /** Waits until the workers have nothing to do, because a skip would end their leases. */
  async drain(): Promise<void> {
    const { topics } = this.#server.admin;
    const drainTopic = (name: string): Promise<boolean> => {
      const isDrained = async (): Promise<boolean> => {
        const { stats, paused } = await topics.get(name);
        return stats.leased === 0 && (stats.ready === 0 || paused.receiving);
      };
      return poll(`"${name}" to drain`, isDrained, { everyMs: 50, timeoutMs: DRAIN_MS_MAX });
    };
    await Promise.all([...this.#workers.keys()].map(drainTopic));
  }

  /** Finishes the jobs, and passes enough minutes for the server to report any problem. */
  async settle(): Promise<void> {
    await this.drain();
    for (let step = 0; step < NOTICE_STEPS.count; step++) await this.#server.skip(NOTICE_STEPS.ms);
  }

  /** Allows the loss of the jobs that were published between `fromMs` and now. */
  allowLossSince(fromMs: number): void {
    this.#confirmations = this.#confirmations.filter(({ atMs }) => atMs < fromMs);
  }

  /** Returns the size of the unfinished, dead and retained jobs. */
  async measureLiveMib(): Promise<number> {
    const sinceMs = this.#server.now() - RETENTION_MS - NOTICE_STEPS.ms;
    this.#completionTimes = this.#completionTimes.filter((atMs) => atMs >= sinceMs);
    const sizes = this.ledger.accounts.map(async ({ topic }) => {
      const { stats } = await this.#server.admin.topics.get(topic);
      const { bytes, deadBytes, completed = 0, completedBytes = 0 } = stats;
      // Overdue jobs must not pass as live data.
      if (completed > this.#completionTimes.length)
        this.ledger.note('unbounded growth', `${topic} retains ${completed} completed jobs`);
      return bytes + deadBytes + completedBytes;
    });
    return sum(await Promise.all(sizes)) / MIB;
  }

  /** Closes the ledger, and returns its totals. Call this after the last delay has ended. */
  async audit(days: number): Promise<Row[]> {
    for (const { record } of this.#confirmations) record();
    for (const account of this.ledger.accounts) {
      const letters = this.#server.admin.topic<Body>(account.topic).peek({ state: 'dead' });
      for await (const { body, sequence, failures, death } of letters)
        account.dead(body.number, { sequence, failures, death: death ?? { reason: 'none' } });
      account.close();
    }
    for (let day = 1; day < days; day++) {
      const runs = this.#reports.get(day)?.size ?? 0;
      if (runs !== 1)
        this.ledger.note('wrong count', `the schedule ran ${runs} times after day ${day}`);
    }
    return this.ledger.accounts.map(({ topic, totals }) => ({
      topic,
      published: totals.confirmed + totals.unknown,
      completed: totals.consumed,
      dead: totals.dead,
      'ran again': totals['handled again'],
      'after the last backup': totals.unknown,
      'lost with the disk': totals.unknown - totals['unknown but seen'],
    }));
  }

  async #createToken(lifetime: { ttlMs?: number }): Promise<void> {
    const token = { name: 'shop', scopes: ['publish:*', 'receive:*'], ...lifetime };
    this.#token = await this.#server.admin.tokens.create(token);
  }

  #startWorker(account: Account, concurrency: number): void {
    const worker = this.#client.topic<Body>(account.topic).consume(
      async (job) => {
        const { number, sleepMs, dueMs = 0 } = job.body;
        if (sleepMs !== undefined) await job.sleep('wait', sleepMs);
        if (this.#server.now() < dueMs)
          this.ledger.note('wrong result', `job ${number} of ${account.topic} ran early`);
        if (account === this.#orders && number % (this.hasBug ? 2 : ORDERS_PER_DEATH) === 1) {
          account.returning(number, 0, 'reject');
          throw new Reject('The address is invalid.');
        }
        account.handled(number, job.sequence);
        if (account === this.#orders) this.#completionTimes.push(this.#server.now());
        return { number };
      },
      { concurrency, idleMs: 0, ...QUIET },
    );
    this.#workers.set(account.topic, worker);
  }

  /** Publishes orders whose keys and deduplication IDs are never used again. */
  async #publishOrders(account: Account, count: number): Promise<void> {
    for (let left = count; left > 0; left -= BATCH_JOBS) {
      const batch = randomBytes(8).toString('hex');
      const jobs = times(Math.min(left, BATCH_JOBS), (index) => ({
        data: this.#messages.next(),
        options: { key: `${batch}-${Math.floor(index / 2)}`, dedupId: `${batch}-${index}` },
      }));
      await this.#publish(account, jobs);
    }
  }

  async #publish(account: Account, jobs: readonly NewJob[]): Promise<void> {
    const atMs = this.#server.now();
    const messages = jobs.map(({ options, ...fields }) => ({
      ...options,
      body: { ...fields, number: account.sending() },
    }));
    const receipts = await this.#client.topic<Body>(account.topic).publishMany(messages);
    const numbers = messages.map(({ body }) => body.number);
    const record = (): void => {
      for (const [index, number] of numbers.entries()) account.confirmed(number, receipts[index]);
    };
    this.#confirmations.push({ atMs, record });
  }
}
