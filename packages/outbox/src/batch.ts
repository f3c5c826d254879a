import type { NewMessage, PublishReceipt, RrmqClient, RrmqError } from '@rrmq/client';
import { DEAD_DUPLICATES, type DeadDuplicateOptions, parseExact } from '@rrmq/client/internal';
import { GENERATED_ID_PREFIX } from './schema.ts';
import { LEASE_MS, type Outcome, type Row } from './store.ts';
import { waitAtMost } from './waiting.ts';

/** The SDK retries a paused or full topic until this timeout, which also bounds how long a stopping relay waits. */
const CALL = { timeoutMs: 5000 };

/** A request that starts within this time after the claim ends early enough to record its outcome during the lease. */
const START_MS_MAX = LEASE_MS - CALL.timeoutMs - 2000;

/** Keys that are sent separately start in groups. If a group takes longer, it is probably blocked, and more keys start. */
const GROUP_WAIT_MS = 100;
const BLOCKED_GROUP_KEYS = 16;

/** Each refused row needs a request of its own. After this time, the batch ends so that other rows get their turn. */
const REFUSING_MS_MAX = 1000;

/** The longest retry delays, in polling intervals. A topic or cluster usually recovers sooner than a rejected row. */
const TOPIC_BACKOFF_MAX = 16;
const ROW_BACKOFF_MAX = 256;

/** Errors that are not retryable, but are not the fault of a row. */
const TOPIC_CODES: readonly unknown[] = [
  'unknown-topic',
  'unauthorized',
  'forbidden',
  'disk-full',
  'closed',
  'request-forgotten',
  'unexpected-reply',
  'untrusted-certificate',
  'wrong-scheme',
];

export interface BatchSettings {
  readonly client: RrmqClient;
  readonly pollMs: number;
  readonly whenUncertain: 'publish' | 'hold';
  readonly signal: AbortSignal;
  readonly report: (error: Error) => void;
}

/** Avoids `instanceof`, because the client can come from another copy of the SDK. */
const inspect = (error: unknown): Partial<RrmqError> => error as Partial<RrmqError>;

function parseMessage(row: Row): NewMessage {
  const {
    topic: _,
    bodyBase64,
    ...fields
  } = parseExact(row.message) as NewMessage & { topic: string; bodyBase64?: string };
  // The row is committed, so the cluster must not refuse it for its cost.
  const message = fields.cost === undefined ? fields : { ...fields, checkCost: false };
  return bodyBase64 === undefined
    ? message
    : { ...message, body: Buffer.from(bodyBase64, 'base64') };
}

/**
 * Tells what a failure affects. A `refused` row is at fault itself. A row is `blocked` by a paused or full topic or
 * subscriber, which may still accept other rows. An `unavailable` topic or cluster accepts none.
 */
export type Trouble = 'refused' | 'blocked' | 'unavailable';

function classify(error: unknown): Trouble {
  const { code, retryable } = inspect(error);
  if (code === 'paused' || code === 'topic-full') return 'blocked';
  return retryable === true || TOPIC_CODES.includes(code) ? 'unavailable' : 'refused';
}

interface Plan {
  readonly expectsFailure: boolean;
  /** Reverses the order of the keys if there may not be enough time for all of them. */
  readonly startsWithNewest: boolean;
}

/** Groups the rows by key. Each row without a key forms its own group. */
function groupByKey(rows: readonly Row[]): Row[][] {
  const groups = new Map<string | Row, Row[]>();
  for (const row of rows) {
    const group = groups.get(row.key ?? row) ?? [];
    groups.set(row.key ?? row, group);
    group.push(row);
  }
  return [...groups.values()];
}

/** Publishes the claimed rows of one topic, in order within each key. It does not access the database. */
export class Batch {
  readonly troubles = new Set<Trouble>();
  publishedCount = 0;
  readonly #topic: string;
  readonly #settings: BatchSettings;
  readonly #claimedMs: number;
  readonly #size: number;
  /** The rows without an outcome, in order. */
  readonly #open: Set<Row>;
  readonly #outcomes: Outcome[] = [];
  /** For each row that may already be published, the earliest time at which that could have happened. */
  readonly #sentAtMs = new Map<Row, number>();
  readonly #reported = new Set<Trouble>();
  #dedupMs: Promise<number> | undefined;

  /** `claimedMs` is a time before the start of the lease. */
  constructor(topic: string, rows: readonly Row[], claimedMs: number, settings: BatchSettings) {
    this.#topic = topic;
    this.#open = new Set(rows);
    this.#claimedMs = claimedMs;
    this.#size = rows.length;
    this.#settings = settings;
    for (const row of rows) {
      if (row.sentAgoMs !== null) this.#sentAtMs.set(row, claimedMs - row.sentAgoMs);
    }
  }

  get openCount(): number {
    return this.#open.size;
  }

  /** Returns the outcomes since the last call. */
  takeOutcomes(): Outcome[] {
    return this.#outcomes.splice(0);
  }

  /** Gives every row an outcome. The rows share one request, unless a failure is expected or that request fails. */
  async publish({ expectsFailure, startsWithNewest }: Plan): Promise<void> {
    const rows = [...this.#open];
    if (!expectsFailure && rows.every(({ failures }) => failures === 0)) await this.#attempt(rows);
    const keys = groupByKey([...this.#open]);
    if (startsWithNewest && keys.length > BLOCKED_GROUP_KEYS) keys.reverse();
    await this.#publishKeys(keys);
    for (const row of this.#open)
      this.#end({ kind: 'released', row, isSent: this.#sentAtMs.has(row) });
  }

  /** Until a row has an outcome, requests may use the whole lease, so that a slow database cannot prevent all progress. */
  get #maySend(): boolean {
    if (this.#settings.signal.aborted || this.troubles.has('unavailable')) return false;
    const hasProgressed = this.#open.size < this.#size || this.troubles.has('blocked');
    return Date.now() - this.#claimedMs < (hasProgressed ? START_MS_MAX : LEASE_MS);
  }

  /** The SDK combines the requests of a group. Groups double in size while they succeed. */
  async #publishKeys(keys: Row[][]): Promise<void> {
    const started: Promise<unknown>[] = [];
    const startedMs = performance.now();
    for (let size = 1; keys.length > 0 && this.#maySend;) {
      const group = Promise.all(keys.splice(0, size).map((rows) => this.#publishKey(rows)));
      started.push(group);
      const hasEnded = await waitAtMost(
        group,
        this.troubles.has('refused') ? REFUSING_MS_MAX : GROUP_WAIT_MS,
      );
      if (hasEnded && (await group).every(Boolean)) size *= 2;
      else if (!this.troubles.has('refused')) size = BLOCKED_GROUP_KEYS;
      else if (performance.now() - startedMs < REFUSING_MS_MAX) size = 1;
      else break;
    }
    await Promise.all(started);
  }

  /** Requests start with one row and double in size, which finds the row that fails. Returns whether all rows were published. */
  async #publishKey(rows: Row[]): Promise<boolean> {
    for (let size = 1; rows.length > 0 && this.#maySend;) {
      if (await this.#attempt(rows.slice(0, size))) {
        rows.splice(0, size);
        size *= 2;
      } else if (size > 1 && rows.length > 1) size = 1;
      else break;
    }
    return rows.length === 0;
  }

  /** Returns whether the rows were published. After a failure, they stay open unless the first one is known to be affected. */
  async #attempt(rows: readonly Row[]): Promise<boolean> {
    try {
      if (!(await this.#send(rows))) return false;
    } catch (error) {
      const trouble = classify(error);
      this.troubles.add(trouble);
      if (rows[0] !== undefined && (rows.length === 1 || trouble === 'unavailable'))
        this.#fail(rows[0], error, trouble);
      return false;
    }
    this.publishedCount += rows.length;
    for (const row of rows) this.#end({ kind: 'published', row });
    return true;
  }

  /** Returns `false` if it is too late to send. */
  async #send(candidates: readonly Row[]): Promise<boolean> {
    const rows: Row[] = [];
    for (const row of candidates) {
      if (Date.now() - this.#claimedMs >= LEASE_MS) break;
      if (!this.#open.has(row)) continue;
      if (await this.#needsSending(row)) rows.push(row);
      else this.#end({ kind: 'published', row });
    }
    const startedMs = Date.now();
    if (startedMs - this.#claimedMs >= LEASE_MS) return false;
    if (rows.length === 0) return true;
    const messages = rows.map(parseMessage);
    // Skipping one row of several would let the later rows of its key overtake it.
    const options: DeadDuplicateOptions = {
      ...CALL,
      [DEAD_DUPLICATES]: rows.length > 1 ? 'refuse' : 'quiet',
    };
    let receipt: PublishReceipt | undefined;
    try {
      [receipt] = await this.#settings.client.topic(this.#topic).publishMany(messages, options);
    } catch (error) {
      const { outcome, published = 0 } = inspect(error);
      for (const row of outcome === 'unknown' ? rows : rows.slice(0, published)) {
        if (!this.#sentAtMs.has(row)) this.#sentAtMs.set(row, startedMs);
      }
      throw error;
    }
    if (rows[0] !== undefined && receipt?.deadLetter !== undefined)
      this.#checkDeadLetter(rows[0], receipt);
    return true;
  }

  /** Throws unless the dead letter that has the ID of a row is the job that an earlier attempt has published for it. */
  #checkDeadLetter(row: Row, { deadLetter, publishedAt }: PublishReceipt): void {
    const sentAtMs = this.#sentAtMs.get(row) ?? Infinity;
    if (publishedAt !== undefined && Date.parse(publishedAt) >= sentAtMs) return;
    const text = `The dead letter "${deadLetter}" has the same deduplication ID. Delete either that job or the row.`;
    throw Object.assign(new Error(text), { code: 'duplicate-of-dead-letter' });
  }

  /** Decides whether to publish a row, given that the topic may have forgotten an earlier publish of it. */
  async #needsSending(row: Row): Promise<boolean> {
    const sentAtMs = this.#sentAtMs.get(row);
    if (sentAtMs === undefined) return true;
    const { client, whenUncertain, report } = this.#settings;
    this.#dedupMs ??= client.topics.get(this.#topic, CALL).then(({ settings }) => settings.dedupMs);
    const dedupMs = await this.#dedupMs;
    const { dedupUntil, onDuplicate } = parseMessage(row);
    const hasWindow = dedupUntil === undefined;
    if (hasWindow && Date.now() + CALL.timeoutMs < sentAtMs + dedupMs) return true;
    // A job with the ID of a replacement may still have an earlier body.
    if (onDuplicate !== 'replace' && (await this.#isInTopic(row, sentAtMs))) return false;
    const cause = hasWindow
      ? `the deduplication window of topic "${this.#topic}" has ended`
      : 'its dedupUntil may have freed the ID since';
    const problem = `An earlier attempt may have published row ${row.id}, and ${cause}.`;
    if (whenUncertain === 'hold')
      throw new Error(
        `${problem} Delete the row, or set its sent_at and retry_at to NULL to publish it.`,
      );
    report(
      new Error(
        `${problem} The relay publishes it again, so the job may run twice.${hasWindow ? " Increase the topic's dedupMs." : ''}`,
      ),
    );
    return true;
  }

  async #isInTopic(row: Row, sentAtMs: number): Promise<boolean> {
    const { dedupId = '' } = parseMessage(row);
    try {
      const job = await this.#settings.client.topic(this.#topic).message(`dedup:${dedupId}`, CALL);
      // An application can reuse its own IDs, so an older job proves nothing.
      return dedupId.startsWith(GENERATED_ID_PREFIX) || Date.parse(job.publishedAt) >= sentAtMs;
    } catch (error) {
      if (inspect(error).retryable === true) throw error;
      return false;
    }
  }

  /** Reports every refused row, but only the first of the rows that fail because of their topic. */
  #fail(row: Row, cause: unknown, trouble: Trouble): void {
    const { pollMs, report } = this.#settings;
    const reason = inspect(cause).message ?? String(cause);
    const delayMs =
      pollMs *
      Math.min(2 ** row.failures, trouble === 'refused' ? ROW_BACKOFF_MAX : TOPIC_BACKOFF_MAX);
    this.#end({ kind: 'failed', row, isSent: this.#sentAtMs.has(row), delayMs, reason });
    if (trouble !== 'refused' && this.#reported.has(trouble)) return;
    this.#reported.add(trouble);
    report(
      new Error(`Could not publish outbox row ${row.id} to topic "${this.#topic}": ${reason}`, {
        cause,
      }),
    );
  }

  #end(outcome: Outcome): void {
    if (this.#open.delete(outcome.row)) this.#outcomes.push(outcome);
  }
}
