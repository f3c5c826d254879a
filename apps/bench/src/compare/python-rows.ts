import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { Cluster } from '../cluster/cluster.ts';
import { urlOf } from '../cluster/server-process.ts';
import { FAN_OUT_FLAGS } from '../fan-out/fan-out.ts';
import { startProcessGroup } from '../fan-out/programs.ts';
import { median } from '../figures.ts';
import { flag, namesOf, NODES_FLAG, type OptionsOf } from '../flags.ts';
import { orderRound } from '../load/measurement.ts';
import { untilQuiet } from '../machine/usage.ts';
import { PACKAGE_DIRECTORY, type Run } from '../run.ts';
import { startPostgres } from './postgres.ts';
import { startRedis } from './redis.ts';

const TITLES = {
  handler: 'RRMQ, consume_batch',
  task: 'RRMQ, batch task',
  celery: 'Celery, one task per row',
};
type System = keyof typeof TITLES;

export const PYTHON_ROWS_FLAGS = {
  nodes: NODES_FLAG,
  rows: flag.count('Number of rows in a backlog', 1_000_000).or(20_000),
  size: flag.count('Number of rows in a batch', 1000).or(500),
  rounds: flag.count('Number of rounds, each of which measures every system', 100).or(3),
  python: FAN_OUT_FLAGS.python,
  quietSeconds: FAN_OUT_FLAGS.quietSeconds,
};
type Options = OptionsOf<typeof PYTHON_ROWS_FLAGS>;

const TOPIC = 'readings';

/** The rows record their own times, so the benchmark rarely needs to look at them. */
const POLL_MS = 500;

/** A measurement fails if no row arrives for this long. */
const STALL_MS_MAX = 60_000;

const TABLE = `CREATE TABLE readings (
  job_id text PRIMARY KEY, sensor text NOT NULL, value integer NOT NULL CHECK (value >= 0),
  inserted_at timestamptz NOT NULL DEFAULT clock_timestamp())`;
const PROGRESS = `SELECT count(*)::integer AS count,
  extract(epoch FROM max(inserted_at) - min(inserted_at))::float8 AS seconds FROM readings`;

/** Measures how fast Python workers turn a backlog of jobs into rows of PostgreSQL. */
export async function runPythonRows(run: Run, options: Options): Promise<void> {
  const { url: database } = await startPostgres(run);
  const pool = new Pool({ connectionString: database, max: 1 });
  run.defer(() => pool.end());
  await pool.query(TABLE);
  const rates: Record<System, number[]> = { handler: [], task: [], celery: [] };
  for (let round = 1; round <= options.rounds; round++) {
    for (const system of orderRound(namesOf(TITLES), round - 1)) {
      run.progress(`Round ${round}: ${TITLES[system]}`);
      await pool.query('TRUNCATE readings');
      rates[system].push(
        await run.withChildRun((child) => measure(child, system, { pool, database }, options)),
      );
    }
  }
  run.table(
    namesOf(TITLES).map((system) => ({
      [`${options.rows.toLocaleString('en-US')} rows`]: TITLES[system],
      'rows/s': median(rates[system]),
      ratio: median(rates[system].map((rate, round) => rate / (rates.celery[round] ?? NaN))),
    })),
  );
}

/** Returns the rows per second, from the first row to the last. */
async function measure(
  run: Run,
  system: System,
  { pool, database }: { readonly pool: Pool; readonly database: string },
  { nodes, rows, size, python = 'python3', quietSeconds }: Options,
): Promise<number> {
  const url =
    system === 'celery'
      ? urlOf((await (await startRedis(run)).members(''))[0].port)
      : (await Cluster.start(run, { nodes }, [TOPIC])).urls.join(',');
  const start = (role: 'producer' | 'worker'): Promise<string> => {
    const settings = JSON.stringify({ system, role, url, topic: TOPIC, database, rows, size });
    const failure = `The ${role} of "${TITLES[system]}" failed. Set --python to an interpreter with Celery, psycopg and the SDK.`;
    const script = join(PACKAGE_DIRECTORY, 'python/rows.py');
    return startProcessGroup(run, [python, script, settings], failure).output;
  };
  await start('producer');
  await untilQuiet(quietSeconds * 1000);
  const worker = start('worker');
  let last = { count: 0, atMs: performance.now() };
  while (performance.now() - last.atMs < STALL_MS_MAX) {
    if ((await Promise.race([sleep(POLL_MS), worker])) !== undefined) break;
    const [progress] = (await pool.query<{ count: number; seconds: number }>(PROGRESS)).rows;
    const { count = 0, seconds = NaN } = progress ?? {};
    // The time begins with the first insert, so its rows do not count.
    if (count === rows) return (rows - (system === 'celery' ? 1 : size)) / seconds;
    if (count > last.count) last = { count, atMs: performance.now() };
  }
  throw new Error(`The worker of "${TITLES[system]}" stopped after ${last.count} of ${rows} rows.`);
}
