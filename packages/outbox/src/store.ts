/**
 * The queries with which relays share the rows. `retry_at` tells the state of a row:
 *
 * - `NULL`: the row is new.
 * - A time: the row is leased to a relay or postponed until then.
 * - `WAITING`: an earlier row of its key is leased, postponed or locked.
 *
 * A claim leases a row only together with all earlier rows of its key, so order never depends on what a relay remembers.
 * No query waits for a locked row.
 */
import { createHash } from 'node:crypto';
import { escapeLiteral } from 'pg';
import type { Database } from './database.ts';
import { LOCK_SPACE, WAITING } from './schema.ts';
import type { Table } from './table.ts';

/** How long the rows of a relay that has died stay leased. A lease must outlast a publish request. */
export const LEASE_MS = 10_000;

/** These limits keep a batch within one atomic publish request, unless its last message is very large. */
export const BATCH_ROWS_MAX = 500;
const BATCH_BYTES_MAX = 2 * 1024 * 1024;

/** Checking this many keys takes a few milliseconds. */
const SWEEP_KEYS_MAX = 500;

export interface Row {
  readonly id: string;
  readonly key: string | null;
  readonly message: string;
  readonly failures: number;
  /** Time since an earlier publish that may have succeeded, or `null` if there was none. */
  readonly sentAgoMs: number | null;
}

/** What a topic has to claim. */
export interface Backlog {
  readonly topic: string;
  /** The highest ID of a new row, or 0. */
  readonly newestId: bigint;
  readonly hasDue: boolean;
}

/** Selects new rows from either end, or postponed rows that are due. */
export type Selection =
  | { readonly kind: 'oldest' | 'newest'; readonly afterId: bigint; readonly limit: number }
  | { readonly kind: 'due'; readonly limit: number };

export interface Lease {
  readonly topic: string;
  /** The database's time of the claim. It identifies the lease, so that a late relay cannot change rows that it has lost. */
  readonly claimedAt: string;
}

export interface Claim extends Lease {
  readonly rows: readonly Row[];
  /** The number of rows that were leased, set to wait, or left for the next batch. */
  readonly examined: number;
  /** The highest ID of a new row that the claim did not examine, or 0. Unless the claim reached its limit, that row is locked. */
  readonly skippedId: bigint;
}

/** `isSent` tells whether any publish of the row may have succeeded. */
export type Outcome = { readonly row: Row } & (
  | { readonly kind: 'published' }
  | { readonly kind: 'released'; readonly isSent: boolean }
  | {
      readonly kind: 'failed';
      readonly isSent: boolean;
      readonly delayMs: number;
      readonly reason: string;
    }
);

const IS_DUE = `retry_at > ${WAITING} AND retry_at <= now()`;

const toJsonb = (value: unknown): string => `${escapeLiteral(JSON.stringify(value))}::jsonb`;
const toIds = (outcomes: readonly Outcome[]): string =>
  `'{${outcomes.map(({ row }) => row.id).join()}}'`;

/** Removes NUL characters and unpaired surrogates, which PostgreSQL rejects. */
const toStorable = (text: string): string => Buffer.from(text.replaceAll('\0', '')).toString();

export class Store {
  readonly #database: Database;
  readonly #table: Table;
  /** The last key that the sweep has checked. */
  #swept = { topic: '', key: '' };

  constructor(database: Database, table: Table) {
    this.#database = database;
    this.#table = table;
  }

  /** Lists the topics that have rows. The recursion skips from topic to topic, so the cost does not depend on their backlogs. */
  async survey(): Promise<Backlog[]> {
    const { name, isIndexed } = this.#table;
    const rows = await this.#database.transact<{
      topic: string;
      newest: string | null;
      due: string | null;
    }>(`
      WITH RECURSIVE topics AS (
        (SELECT topic FROM ${name} ORDER BY topic LIMIT 1)
        UNION ALL
        SELECT (SELECT topic FROM ${name} WHERE topic > topics.topic ORDER BY topic LIMIT 1) FROM topics WHERE topic IS NOT NULL)
      SELECT topic,
        (SELECT id FROM ${name} WHERE topic = topics.topic AND retry_at IS NULL ORDER BY ${this.#order('DESC')} LIMIT 1) AS newest,
        (SELECT id FROM ${name} WHERE topic = topics.topic AND ${IS_DUE} ${isIndexed ? 'ORDER BY retry_at, id' : ''} LIMIT 1) AS due
      FROM topics WHERE topic IS NOT NULL`);
    return rows.map(({ topic, newest, due }) => ({
      topic,
      newestId: BigInt(newest ?? 0),
      hasDue: due !== null,
    }));
  }

  /** Leases rows and marks them as sent. Rows that must wait for an earlier row are set aside. */
  async claim(topic: string, selection: Selection): Promise<Claim> {
    const { name } = this.#table;
    const ofTopic = `${name} WHERE topic = ${escapeLiteral(topic)}`;
    const isUnpicked = 'id NOT IN (SELECT id FROM picked)';
    // The range on `key` and the `OFFSET` keep the planner from reading the table in the order of its primary key.
    const [found] = await this.#database.transact<
      Record<'at' | 'ids' | 'examined' | 'skipped', string>
    >(`
      ${this.#lockTopic(topic)}
      WITH claim AS MATERIALIZED (
        SELECT clock_timestamp() AS at
      ), picked AS MATERIALIZED (
        SELECT id, key, octet_length(message) AS bytes FROM ${ofTopic}
        AND ${this.#select(selection)} LIMIT ${selection.limit} FOR UPDATE SKIP LOCKED
      ), blockers AS MATERIALIZED (
        SELECT key, (
          SELECT id FROM ${ofTopic} AND key BETWEEN keys.key AND keys.key AND retry_at IS NOT NULL AND ${isUnpicked} ORDER BY key, id LIMIT 1)
        FROM (SELECT DISTINCT key FROM picked WHERE key IS NOT NULL) keys
        UNION ALL
        SELECT key, min(id) FROM (
          SELECT key, id FROM ${ofTopic} AND retry_at IS NULL AND id < (SELECT max(id) FROM picked WHERE key IS NOT NULL)
          ORDER BY ${this.#order('ASC')} OFFSET 0) earlier
        WHERE ${isUnpicked} AND (key IN (SELECT key FROM picked)) IS TRUE GROUP BY key
      ), judged AS MATERIALIZED (
        SELECT id, bytes, bool_or(bytes IS NULL) OVER (PARTITION BY key ORDER BY id) AS must_wait
        FROM (SELECT id, key, bytes FROM picked UNION ALL SELECT id, key, NULL FROM blockers WHERE id IS NOT NULL) rows
      ), waiting AS (
        UPDATE ${name} SET retry_at = ${WAITING} WHERE id = ANY (ARRAY(SELECT id FROM judged WHERE must_wait AND bytes IS NOT NULL))
      ), leased AS (
        UPDATE ${name} SET sent_at = coalesce(sent_at, (SELECT at FROM claim)), retry_at = (SELECT at FROM claim) + interval '${LEASE_MS} ms'
        WHERE id = ANY (ARRAY(
          SELECT id FROM (SELECT id, sum(bytes) OVER (ORDER BY id) - bytes AS before FROM judged WHERE NOT must_wait) sized
          WHERE before < ${BATCH_BYTES_MAX}))
        RETURNING id)
      SELECT to_json(at) #>> '{}' AS at, ARRAY(SELECT id FROM leased) AS ids, (SELECT count(*) FROM picked) AS examined,
        coalesce((SELECT id FROM ${ofTopic} AND retry_at IS NULL AND ${isUnpicked} ORDER BY ${this.#order('DESC')} LIMIT 1), 0) AS skipped
      FROM claim`);
    if (found === undefined) throw new Error('The claim query returned no row.');
    const { at, ids, examined, skipped } = found;
    const rows = ids === '{}' ? [] : await this.#read(ids, at);
    return { topic, claimedAt: at, rows, examined: Number(examined), skippedId: BigInt(skipped) };
  }

  /**
   * Deletes, postpones or releases leased rows, and wakes the rows that waited for them. A locked row keeps its lease until
   * that expires. The commit need not wait for the disk, because a row that a crash brings back is still marked as sent.
   */
  async settle({ topic, claimedAt }: Lease, outcomes: readonly Outcome[]): Promise<void> {
    const { name } = this.#table;
    // Without `coalesce`, outdated statistics make the planner read a whole partial index instead of the primary key.
    const isLeased = (some: readonly Outcome[]): string => `id = ANY (ARRAY(
      SELECT id FROM ${name} WHERE id = ANY (${toIds(some)}) AND coalesce(retry_at - interval '${LEASE_MS} ms' = ${escapeLiteral(claimedAt)}, false) FOR UPDATE SKIP LOCKED))`;
    const published = outcomes.filter(({ kind }) => kind === 'published');
    const kept = outcomes.filter((each) => each.kind !== 'published');
    const changes = kept.map((each) => [
      each.row.id,
      {
        is_sent: each.isSent,
        ...(each.kind === 'failed' && { delay_ms: each.delayMs, reason: toStorable(each.reason) }),
      },
    ]);
    const update = `UPDATE ${name} SET (sent_at, retry_at, failures, last_error) = (
        SELECT CASE WHEN is_sent THEN sent_at END,
          CASE WHEN reason IS NOT NULL THEN now() + delay_ms * interval '1 ms' WHEN failures > 0 THEN now() END,
          failures + (reason IS NOT NULL)::int, coalesce(reason, last_error)
        FROM jsonb_to_record(${toJsonb(Object.fromEntries(changes))} -> id::text) AS change(is_sent boolean, delay_ms int, reason text))
      WHERE ${isLeased(kept)};`;
    await this.#database.transact(`SET LOCAL synchronous_commit = off; ${this.#lockTopic(topic)}
      ${published.length > 0 ? `DELETE FROM ${name} WHERE ${isLeased(published)};` : ''}
      ${kept.length > 0 ? update : ''}
      ${this.#wakeFollowers(topic, published)}`);
  }

  /**
   * Makes rows new again if their lease has expired, or if the row that they waited for was removed by someone else. Each
   * call checks the next few keys.
   */
  async sweep(): Promise<void> {
    const { name } = this.#table;
    const nextKey = (after: string): string => `SELECT topic, key, id, retry_at FROM ${name}
      WHERE retry_at IS NOT NULL AND key IS NOT NULL AND (topic, key) > (${after}) ORDER BY topic, key, id LIMIT 1`;
    const [last] = await this.#database.transact<{
      topic: string;
      key: string;
    }>(`SET LOCAL synchronous_commit = off;
      UPDATE ${name} SET retry_at = NULL WHERE id = ANY (ARRAY(
        SELECT id FROM ${name} WHERE failures = 0 AND ${IS_DUE} ORDER BY retry_at LIMIT ${10 * BATCH_ROWS_MAX} FOR UPDATE SKIP LOCKED));
      WITH RECURSIVE heads AS (
        SELECT *, 1 AS position FROM (${nextKey(`${escapeLiteral(this.#swept.topic)}, ${escapeLiteral(this.#swept.key)}`)}) head
        UNION ALL
        SELECT head.*, position + 1 FROM heads, LATERAL (${nextKey('heads.topic, heads.key')}) head WHERE position < ${SWEEP_KEYS_MAX}
      ), woken AS (${this.#wake(`SELECT id FROM heads WHERE retry_at = ${WAITING}`)})
      SELECT topic, key FROM heads WHERE position = ${SWEEP_KEYS_MAX}`);
    this.#swept = last ?? { topic: '', key: '' };
  }

  /** Reads the messages in a transaction of its own, because a large response can block until the relay reads it. */
  async #read(ids: string, claimedAt: string): Promise<Row[]> {
    const rows = await this.#database.transact<
      Pick<Row, 'id' | 'key' | 'message'> & { failures: string; sentAgoMs: string | null }
    >(`
      SELECT id, key, message, failures, extract(epoch FROM now() - nullif(sent_at, ${escapeLiteral(claimedAt)})) * 1000 AS "sentAgoMs"
      FROM ${this.#table.name} WHERE id = ANY (${escapeLiteral(ids)}) ORDER BY id`);
    return rows.map(({ failures, sentAgoMs, ...row }) => ({
      ...row,
      failures: Number(failures),
      sentAgoMs: sentAgoMs === null ? null : Number(sentAgoMs),
    }));
  }

  /** Wakes about one batch of the rows that follow the published ones. */
  #wakeFollowers(topic: string, published: readonly Outcome[]): string {
    const keys = new Set(published.flatMap(({ row }) => row.key ?? []));
    if (keys.size === 0) return '';
    return this.#wake(`SELECT id FROM jsonb_array_elements_text(${toJsonb([...keys])}) keys(name), LATERAL (
      SELECT id, retry_at FROM ${this.#table.name} WHERE topic = ${escapeLiteral(topic)} AND key BETWEEN keys.name AND keys.name AND retry_at IS NOT NULL
      ORDER BY key, id LIMIT ${Math.ceil(BATCH_ROWS_MAX / keys.size)}) followers WHERE retry_at = ${WAITING}`);
  }

  #wake(selectIds: string): string {
    const { name } = this.#table;
    return `UPDATE ${name} SET retry_at = NULL WHERE id = ANY (ARRAY(
      SELECT id FROM ${name} WHERE id = ANY (ARRAY(${selectIds})) AND coalesce(retry_at = ${WAITING}, false) FOR UPDATE SKIP LOCKED))`;
  }

  /** Keeps one relay from setting a row to wait while another deletes the earlier row, which only a sweep would notice. */
  #lockTopic(topic: string): string {
    const key = createHash('sha256')
      .update(this.#table.name + topic)
      .digest()
      .readInt32BE();
    return `SELECT pg_advisory_xact_lock(${LOCK_SPACE + 1}, '${key}'::int);`;
  }

  #select(selection: Selection): string {
    if (selection.kind === 'due') return `${IS_DUE} ORDER BY retry_at, id`;
    return `retry_at IS NULL AND id > ${selection.afterId} ORDER BY ${this.#order(selection.kind === 'oldest' ? 'ASC' : 'DESC')}`;
  }

  /** Orders the new rows of a topic by ID, in the form that selects the best index that the table has. */
  #order(direction: 'ASC' | 'DESC'): string {
    return this.#table.isIndexed ? `retry_at ${direction}, id ${direction}` : `id ${direction}`;
  }
}
