import type { RrmqClient } from '@rrmq/client';
import { Database } from './database.ts';
import { Poller } from './poller.ts';
import { Store } from './store.ts';
import { Table } from './table.ts';
import { pause } from './waiting.ts';

/** Retry delays are multiples of `pollMs`, and reach 43 minutes at this value. */
const POLL_MS_MAX = 10_000;

/** The interval for checking the table's indexes and its oldest row. */
const INSPECT_MS = 5000;

export interface RelayOptions {
  readonly client: RrmqClient;
  /** A connection string, the options of a `pg.Pool`, or a `pg.Pool` whose options and `connect` listeners the relay copies. */
  readonly database: string | object;
  /**
   * The schema of the outbox table. By default, the relay finds the table through the `search_path`. With the default
   * `search_path`, it refuses to create the table if it can use one in another schema.
   */
  readonly schema?: string | undefined;
  /** Interval for retries and reconnects, in milliseconds (10 to 10,000). Default: 1,000. */
  readonly pollMs?: number | undefined;
  /** The age at which an unpublished row is reported to `onError`, in milliseconds. Default: 60,000. */
  readonly stallMs?: number | undefined;
  /** What to do with a row that may have been published before the topic's deduplication window. Default: `publish`. */
  readonly whenUncertain?: 'publish' | 'hold' | undefined;
  /** Called for each failure. The relay keeps retrying. By default, failures become process warnings. */
  readonly onError?: ((error: Error) => void) | undefined;
}

export interface RelayStatus {
  /** Time since the `enqueue` call of the oldest unpublished row, or 0 if the table is empty. */
  readonly oldestAgeMs: number;
}

export interface Relay extends AsyncDisposable {
  /** Reads the status from the table. Rejects if PostgreSQL is unreachable or the relay has stopped. */
  status(): Promise<RelayStatus>;
  /** Finishes the publishes in flight and disconnects from PostgreSQL. The RRMQ client stays open. */
  stop(): Promise<void>;
}

const warn = (error: unknown): void => process.emitWarning(String(error), { code: 'RRMQ_OUTBOX' });

function parseOptions(options: RelayOptions) {
  const {
    client,
    database,
    schema,
    pollMs = 1000,
    stallMs = 60_000,
    whenUncertain = 'publish',
    onError = warn,
    ...others
  } = options;
  const [unknown] = Object.entries(others).find(([, value]) => value !== undefined) ?? [];
  if (unknown !== undefined)
    throw new TypeError(
      `startRelay() has no option ${JSON.stringify(unknown)}. Its options are client, database, schema, pollMs, stallMs, whenUncertain, onError.`,
    );
  if (typeof client?.topic !== 'function' || !database)
    throw new TypeError(
      'startRelay() needs an RRMQ client and a PostgreSQL connection string, as in { client, database }.',
    );
  if (schema !== undefined && (typeof schema !== 'string' || schema === ''))
    throw new TypeError('schema must be the name of a PostgreSQL schema, such as "public".');
  if (!(Number.isInteger(pollMs) && pollMs >= 10 && pollMs <= POLL_MS_MAX))
    throw new RangeError(`pollMs must be a whole number from 10 to ${POLL_MS_MAX}.`);
  if (!(stallMs >= 10)) throw new RangeError('stallMs must be a number of at least 10.');
  if (!['publish', 'hold'].includes(whenUncertain))
    throw new RangeError('whenUncertain must be "publish" or "hold".');
  // A callback that throws must not stop the relay.
  const report = (failure: Error): void => void Promise.resolve(failure).then(onError).catch(warn);
  const reportDatabase = (cause: unknown): void =>
    report(
      new Error(
        `The outbox relay will reconnect to PostgreSQL after this failure: ${String(cause)}`,
        { cause },
      ),
    );
  return { client, schema, pollMs, stallMs, whenUncertain, report, reportDatabase };
}

/**
 * Starts publishing committed jobs, and creates the outbox table if it is missing. Several relays can share a table.
 * Rejects if the first connection to PostgreSQL fails. After that, the relay reconnects and publishes what it has missed.
 *
 * The relay polls every few milliseconds while jobs arrive, every 50 ms otherwise, and less often if the database is slow.
 * It uses no prepared statements, session locks or session settings through a pooler, and holds no transaction open while it
 * publishes.
 *
 * A row that its topic refuses is retried with delays that double from `pollMs` to 256 times `pollMs`. If the topic is missing,
 * paused or full, or the cluster is unreachable, the longest delay is 16 times `pollMs`. While all retries of a topic fail, at
 * most 50 of its rows are retried in each `pollMs`. A row that another transaction has locked is skipped until that transaction
 * ends. Other rows of the topic can be delayed by a few seconds if a subscriber blocks its first row, or while the relay makes
 * its first attempt at hundreds of failing rows.
 */
export async function startRelay(options: RelayOptions): Promise<Relay> {
  const settings = parseOptions(options);
  const database = new Database(options.database, settings.reportDatabase);
  const table = await openTable(database, settings).catch(async (error: unknown) => {
    await database.close();
    throw error;
  });
  const stopping = new AbortController();
  const { signal } = stopping;
  const poller = new Poller({ ...settings, signal, store: new Store(database, table) }, () =>
    table.create(),
  );
  const done = Promise.all([poller.run(), inspect(table, settings, signal)]).then(() =>
    database.close(),
  );
  const stop = async (): Promise<void> => {
    stopping.abort();
    poller.wake();
    await done;
  };
  const status = async (): Promise<RelayStatus> => ({
    oldestAgeMs: (await table.readOldest())?.ageMs ?? 0,
  });
  return { status, stop, [Symbol.asyncDispose]: stop };
}

type Settings = ReturnType<typeof parseOptions>;

async function openTable(database: Database, { schema, report }: Settings): Promise<Table> {
  const table = await Table.find(database, schema);
  await table.create();
  await table.upgrade(report);
  return table;
}

/** Watches for the problems that cause no error by themselves. A stall is reported once in each `stallMs`. */
async function inspect(
  table: Table,
  { stallMs, report, reportDatabase }: Settings,
  signal: AbortSignal,
): Promise<void> {
  let quietUntilMs = 0;
  for (;;) {
    await pause(Math.min(INSPECT_MS, stallMs), signal);
    if (signal.aborted) return;
    try {
      await table.upgrade(report);
      await table.checkChoice(report);
      const oldest = await table.readOldest();
      if (oldest === undefined || oldest.ageMs < stallMs || performance.now() < quietUntilMs)
        continue;
      quietUntilMs = performance.now() + stallMs;
      const { id, topic, ageMs, lastError } = oldest;
      const advice =
        lastError === null
          ? 'Check for a backlog, and for a session that holds a lock on the row or the table.'
          : `Its last error was: ${lastError}`;
      const message = `Outbox row ${id} for topic "${topic}" is still unpublished after ${Math.round(ageMs / 1000)} s. ${advice}`;
      report(Object.assign(new Error(message), { code: 'outbox-stalled', oldestAgeMs: ageMs }));
    } catch (error) {
      reportDatabase(error);
    }
  }
}
