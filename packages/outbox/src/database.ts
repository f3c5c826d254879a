import { Pool, type PoolClient, type PoolConfig, type QueryResult } from 'pg';

/** How long the relay waits for a connection or a response before it considers the server dead. */
const SILENCE_MS_MAX = 30_000;

/**
 * Starts every transaction of the relay. The table's size changes faster than its statistics, so the planner must be told
 * to read rows in index order. Compiling a query would cost more than running it.
 */
const LOCAL_SETTINGS = `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = ${SILENCE_MS_MAX - 5000};
SET LOCAL jit = off; SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL enable_sort = off;
SET LOCAL enable_incremental_sort = off; SET LOCAL max_parallel_workers_per_gather = 0;`;

/** Leaves every value as text, because the application may have replaced the type parsers of pg. */
const AS_TEXT = { getTypeParser: () => String };

/** Options of pg that select a database, and the options that other libraries use for that purpose. */
const PG_OPTIONS = [
  'connectionString',
  'host',
  'port',
  'user',
  'password',
  'database',
  'options',
  'ssl',
  'stream',
  'application_name',
  'onConnect',
  'max',
];
const FOREIGN_OPTIONS = ['url', 'username', 'connection', 'clientUrl', 'dbName', 'pool', 'adapter'];
const CONNECTION_METHODS = [
  'query',
  'execute',
  'executeQuery',
  '$executeRawUnsafe',
  'transaction',
  'connect',
];

const isPool = (value: unknown): value is Pool =>
  typeof value === 'object' && value !== null && 'totalCount' in value && 'options' in value;

/** Recognizes the options of pg, which would read any other object as empty options that select the default database. */
function isPgOptions(value: unknown): value is PoolConfig {
  if (typeof value !== 'object' || value === null) return false;
  if (CONNECTION_METHODS.some((name) => typeof Reflect.get(value, name) === 'function'))
    return false;
  const names = Object.keys(value);
  if (names.includes('connectionString') || (names.includes('host') && names.includes('user')))
    return true;
  if (FOREIGN_OPTIONS.some((name) => names.includes(name))) return false;
  if (PG_OPTIONS.some((name) => names.includes(name))) return true;
  // Options such as timeouts leave the choice of the database to the PG* environment variables.
  return (
    (value.constructor?.name ?? 'Object') === 'Object' &&
    Object.values(value).every((each) => typeof each === 'number' || typeof each === 'boolean')
  );
}

function parseOptions(database: unknown): PoolConfig {
  if (typeof database === 'string') return { connectionString: database };
  if (isPool(database)) return database.options;
  if (isPgOptions(database)) return database;
  throw new TypeError(
    'database must be a connection string, pg options or a pg.Pool, because the relay opens its own connection. If you use an ORM or another driver, pass its connection string.',
  );
}

async function queryLast<Row>(pool: Pool, text: string): Promise<Row[]> {
  const results: QueryResult | QueryResult[] = await pool.query({ text, types: AS_TEXT });
  return ([results].flat().at(-1)?.rows ?? []) as Row[];
}

/**
 * The relay's connection, which reconnects on demand. Each transaction is one message of the simple query protocol, with
 * no session state and no prepared statements. It therefore works through a pooler, and a relay that freezes holds no locks.
 */
export class Database {
  readonly #own: Pool;
  readonly #application: Pool | undefined;
  /** The process ID that the server announced. A pooler announces an ID of its own making. */
  #serverId = 0;

  /** @throws {TypeError} if `database` is not a connection string, pg options or a `pg.Pool`. */
  constructor(database: unknown, onIdleError: (error: Error) => void) {
    const options = parseOptions(database);
    this.#own = new Pool({
      query_timeout: SILENCE_MS_MAX,
      ...options,
      // In the options of a pool, the password is not enumerable.
      password: options.password,
      connectionTimeoutMillis: SILENCE_MS_MAX,
      idleTimeoutMillis: 0,
      min: 0,
      max: 1,
    }).on('error', onIdleError);
    this.#application = isPool(database) ? database : undefined;
    this.#own.on('connect', (connection: PoolClient) => {
      this.#serverId = Number(Reflect.get(connection, 'processID')) || 0;
      // The application's listeners may set the role or the search_path.
      for (const listener of this.#application?.listeners('connect') ?? [])
        Reflect.apply(listener, this.#application, [connection]);
    });
  }

  /** Runs statements as one transaction, and returns the rows of the last one. All values are text or `null`. */
  transact<Row>(statements: string): Promise<Row[]> {
    // Only a direct connection gets a name, because PgBouncer would pass the name on to clients that have none.
    const naming = `SELECT set_config('application_name', 'rrmq-outbox', false)
      WHERE pg_backend_pid() = ${this.#serverId} AND current_setting('application_name') = '';`;
    return queryLast(this.#own, `${LOCAL_SETTINGS}\n${naming}\n${statements}`);
  }

  /** Runs a query in one of the application's sessions, unless that would mean waiting for a connection. */
  queryAsApplication<Row>(query: string): Promise<Row[]> {
    const pool = this.#application;
    const isFree =
      pool !== undefined &&
      !pool.ending &&
      pool.waitingCount === 0 &&
      (pool.idleCount > 0 || pool.totalCount < pool.options.max);
    return isFree ? queryLast(pool, query) : this.transact(query);
  }

  close(): Promise<void> {
    return this.#own.end();
  }
}
