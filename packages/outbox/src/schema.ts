/**
 * The `retry_at` of a row that waits for an earlier row of its key. Such a row has no retry time of its own, so polls
 * do not read it.
 */
export const WAITING = `'-infinity'`;

/**
 * The table's indexes by name. Only the first one costs an insert anything. Tables of earlier releases lack the first two,
 * and have an index on `(topic, id)` instead.
 */
export const INDEXES = {
  rrmq_outbox_due: '(topic, retry_at, id)',
  rrmq_outbox_leased: `(retry_at) WHERE failures = 0 AND retry_at > ${WAITING}`,
  rrmq_outbox_failed: '(topic, key, id) WHERE retry_at IS NOT NULL',
};

export const createIndexesSql = (table: string): string =>
  Object.entries(INDEXES)
    .map(([name, columns]) => `CREATE INDEX IF NOT EXISTS ${name} ON ${table} ${columns};`)
    .join('\n');

/**
 * `key` and `message` hold JSON as text, because PostgreSQL's other types reject the NUL character. `sent_at` is the time
 * of the first publish that may have succeeded. No relay takes a row, or a later row of its key, before its `retry_at`.
 */
export const createTableSql = (table: string): string => `CREATE TABLE IF NOT EXISTS ${table} (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  topic text NOT NULL,
  key text,
  message text NOT NULL,
  created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  sent_at timestamptz,
  retry_at timestamptz,
  failures integer NOT NULL DEFAULT 0,
  last_error text
);
${createIndexesSql(table)}`;

/** Creates the outbox table and its indexes unless they exist. It also upgrades a table of an earlier release. */
export const CREATE_TABLE_SQL: string = createTableSql('rrmq_outbox');

/** The first key of the advisory locks, which is "rrmq" in ASCII. */
export const LOCK_SPACE = 0x72_72_6d_71;

/** Marks a deduplication ID that belongs to exactly one row. */
export const GENERATED_ID_PREFIX = 'rrmq-outbox-';
