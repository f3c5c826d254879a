/** The world of the ordinary handlers: a PostgreSQL schema and the HTTP API of a provider, for each run of a scenario. */
import { once } from 'node:events';
import { type IncomingMessage, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Pool, type PoolClient, type QueryResultRow } from 'pg';
import { startPostgres } from '../postgres.ts';

const TABLES = `
  CREATE TABLE orders AS SELECT 'paid' status, 19.99 total, timestamptz '2020-01-31T12:00Z' placed_at;
  CREATE TABLE users AS SELECT true subscribed, 1 credits, false invoiced;
  CREATE TABLE items AS SELECT id, id % 2 seller, NULL::int price, false synced FROM generate_series(1, 4) id;
  CREATE TABLE effects (position serial, effect text);
  CREATE SEQUENCE invoice_numbers`;

const ROWS = `SELECT json_build_array(
  (SELECT json_agg(orders) FROM orders), (SELECT json_agg(users) FROM users), (SELECT json_agg(items ORDER BY id) FROM items)
) AS rows`;

/** One order, one user and four items. `python/tests/ordinary_worker.py` has the same interface. */
export class Shop implements AsyncDisposable {
  /** The name of the schema, and of the topic of the scenario's job. */
  readonly name: string;
  /** The topic of the children. */
  readonly tasks: string;
  readonly api: string;
  readonly databaseUrl: string;
  readonly db: Pool;
  readonly #borrowed = new Set<PoolClient>();
  readonly #requests = new Map<string, number>();

  constructor(name: string, databaseUrl: string, apiUrl: string) {
    this.name = name;
    this.tasks = `${name}-tasks`;
    this.api = `${apiUrl}/${name}`;
    this.databaseUrl = `${databaseUrl}&options=-csearch_path%3D${name}`;
    this.db = new Pool({ connectionString: this.databaseUrl })
      .on('acquire', (client) => this.#borrowed.add(client))
      .on('release', (_, client) => this.#borrowed.delete(client));
  }

  async rows<Row extends QueryResultRow>(sql: string, ...values: unknown[]): Promise<Row[]> {
    return (await this.db.query<Row>(sql, values)).rows;
  }

  /** Returns the first column of the first row. */
  async value<Value = unknown>(sql: string, ...values: unknown[]): Promise<NoInfer<Value>> {
    const { rows } = await this.db.query<Value[]>({ text: sql, values, rowMode: 'array' });
    return rows[0]?.[0] as Value;
  }

  /** Stands for an effect that cannot be taken back, such as an email. */
  async send(effect: string): Promise<void> {
    await this.db.query('INSERT INTO effects (effect) VALUES ($1)', [effect]);
  }

  /** Returns the effects so far and the contents of the tables. */
  async inspect(): Promise<{ effects: string[]; rows: unknown }> {
    const sql = `SELECT coalesce(json_agg(effect ORDER BY position), '[]') FROM effects`;
    return { effects: await this.value<string[]>(sql), rows: await this.value(ROWS) };
  }

  /** Returns the status and the body of the provider's response. */
  async respond(path: string, { headers }: IncomingMessage): Promise<[number, unknown]> {
    const key = `${path} ${String(headers['idempotency-key'])}`;
    const count = (this.#requests.get(key) ?? 0) + 1;
    this.#requests.set(key, count);
    if (path === 'export') return [200, { isDone: count > 2 }];
    if (path === 'rates') return count === 1 ? [503, {}] : [200, { rate: 2 }];
    if (path === 'carrier') return [503, {}];
    if (path === 'newsletter') await this.db.query('UPDATE users SET subscribed = false');
    // The first response of `transfer` is lost after the provider has done the work.
    if (path !== 'transfer' || count === 1) await this.send(path);
    return path === 'transfer' && count === 1 ? [504, {}] : [200, { id: `${path}-1` }];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A suspended handler never returns the connection that it holds outside a step.
    for (const client of this.#borrowed) client.release(true);
    await this.db.end();
  }
}

export interface Shops extends AsyncDisposable {
  open(): Promise<Shop>;
}

/** Starts the database and the provider that all shops share. */
export async function startShops(): Promise<Shops> {
  const postgres = await startPostgres();
  const shops = new Map<string, Shop>();
  const server = createServer((request, response) => {
    const [, name = '', path = ''] = request.url?.split('/') ?? [];
    void shops
      .get(name)
      ?.respond(path, request)
      .then(([status, body]) => response.writeHead(status).end(JSON.stringify(body)));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const apiUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    async open() {
      const shop = new Shop(`shop${shops.size}`, postgres.url, apiUrl);
      shops.set(shop.name, shop);
      await shop.db.query(`CREATE SCHEMA ${shop.name}; ${TABLES}`);
      return shop;
    },
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
      await postgres[Symbol.asyncDispose]();
    },
  };
}
