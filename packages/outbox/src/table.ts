import { escapeIdentifier, escapeLiteral } from 'pg';
import type { Database } from './database.ts';
import { INDEXES, LOCK_SPACE, createIndexesSql, createTableSql } from './schema.ts';

/** Adding indexes blocks `enqueue`, so the relay gives up if it has to wait or if the table is large. */
const UPGRADE_LIMITS = 'SET LOCAL lock_timeout = 100; SET LOCAL statement_timeout = 2000;';
const LOCK_NOT_AVAILABLE = '55P03';

const HAS_DEFAULT_PATH = `current_setting('search_path') = '"$user", public'`;
const TABLES = `pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relname = 'rrmq_outbox' AND relkind IN ('r', 'p') AND relpersistence <> 't'`;

/** A session that has chosen a `search_path` has no interest in other schemas, which may belong to other tenants. */
const LOCATE = `SELECT current_schema() AS current,
  (SELECT nspname FROM ${TABLES} AND pg_table_is_visible(c.oid)) AS visible,
  (SELECT min(nspname::text) FROM ${TABLES} AND ${HAS_DEFAULT_PATH} AND has_table_privilege(c.oid, 'DELETE')) AS elsewhere`;

export interface OldestRow {
  readonly id: string;
  readonly topic: string;
  readonly ageMs: number;
  readonly lastError: string | null;
}

async function locateSchema(database: Database): Promise<string> {
  const [found] =
    await database.queryAsApplication<Record<'current' | 'visible' | 'elsewhere', string | null>>(
      LOCATE,
    );
  if (found?.visible) return found.visible;
  if (found?.elsewhere)
    throw new Error(
      `The table rrmq_outbox is in the schema "${found.elsewhere}", which is not in the relay's search_path. Set the schema option (--schema) to the schema that your application uses.`,
    );
  if (found?.current) return found.current;
  throw new Error(
    "The relay's search_path contains no existing schema. Create the schema, or set the schema option (--schema).",
  );
}

/** Finds, creates, upgrades and inspects the outbox table. */
export class Table {
  /** The quoted and qualified name. A pooler may give each transaction a session with another `search_path`. */
  readonly name: string;
  /** Whether the table has the current indexes. Without them, polls are correct but read more rows. */
  isIndexed = false;
  readonly #database: Database;
  readonly #schema: string;
  #mayUpgrade = true;
  #mayBeWrong: boolean;

  static async find(database: Database, schema: string | undefined): Promise<Table> {
    return new Table(database, schema ?? (await locateSchema(database)), schema === undefined);
  }

  private constructor(database: Database, schema: string, isInferred: boolean) {
    this.name = `${escapeIdentifier(schema)}.rrmq_outbox`;
    this.#database = database;
    this.#schema = schema;
    this.#mayBeWrong = isInferred;
  }

  async create(): Promise<void> {
    // Checking first lets a role without the CREATE privilege use an existing table.
    const missing = await this.#database.transact(
      `SELECT WHERE to_regclass(${escapeLiteral(this.name)}) IS NULL`,
    );
    if (missing.length > 0)
      await this.#database.transact(
        `SELECT pg_advisory_xact_lock(${LOCK_SPACE}, 0); ${createTableSql(this.name)}`,
      );
  }

  /** Adds missing indexes. A later call tries again if the table was in use, and any other failure is reported once. */
  async upgrade(report: (error: Error) => void): Promise<void> {
    if (this.isIndexed) return;
    const names = Object.keys(INDEXES);
    const valid = await this.#database
      .transact(`SELECT FROM pg_index JOIN pg_class c ON c.oid = indexrelid
      WHERE indrelid = ${escapeLiteral(this.name)}::regclass AND indisvalid AND relname = ANY ('{${names.join()}}')`);
    this.isIndexed = valid.length === names.length;
    if (this.isIndexed || !this.#mayUpgrade) return;
    try {
      await this.#database.transact(
        `${UPGRADE_LIMITS} SELECT pg_advisory_xact_lock(${LOCK_SPACE}, 0); ${createIndexesSql(this.name)}`,
      );
    } catch (cause) {
      if ((cause as { code?: string }).code === LOCK_NOT_AVAILABLE) return;
      report(
        new Error(
          `Could not add indexes to ${this.name} (${String(cause)}). The relay works without them, but is slower when many rows are stuck. Run the output of "rrmq-outbox --print-sql" as the table's owner.`,
          { cause },
        ),
      );
    }
    this.#mayUpgrade = false;
    await this.upgrade(report);
  }

  /** Reports once if this table is unused while another one, which the application probably means, has been written to. */
  async checkChoice(report: (error: Error) => void): Promise<void> {
    if (!this.#mayBeWrong) return;
    const [other] = await this.#database.transact<{
      nspname: string;
    }>(`SELECT nspname FROM ${TABLES}
      AND nspname <> ${escapeLiteral(this.#schema)} AND (${HAS_DEFAULT_PATH} OR pg_table_is_visible(c.oid))
      AND pg_relation_size(${escapeLiteral(this.name)}) = 0 AND CASE relname WHEN 'rrmq_outbox' THEN pg_relation_size(c.oid) > 0 END LIMIT 1`);
    if (other === undefined) return;
    this.#mayBeWrong = false;
    report(
      new Error(
        `The relay watches the empty table ${this.name}, but jobs have been added to the outbox in the schema "${other.nspname}". Set the schema option (--schema) to the schema that your application uses.`,
      ),
    );
  }

  async readOldest(): Promise<OldestRow | undefined> {
    const [row] = await this.#database.transact<Omit<OldestRow, 'ageMs'> & { ageMs: string }>(
      `SELECT id, topic, last_error AS "lastError", extract(epoch FROM clock_timestamp() - created_at) * 1000 AS "ageMs"
      FROM ${this.name} ORDER BY id LIMIT 1`,
    );
    return row && { ...row, ageMs: Math.max(0, Math.round(Number(row.ageMs))) };
  }
}
