import { Injectable, type OnApplicationShutdown, type OnModuleInit } from '@nestjs/common';
import { Kysely, PostgresDialect, sql } from 'kysely';
import { Pool } from 'pg';

export const DATABASE_URL = process.env['DATABASE_URL'] ?? '';
if (DATABASE_URL === '') throw new Error('Set DATABASE_URL to a PostgreSQL connection string.');

interface Tables {
  documents: { id: string; customer: string; status: string; summary: string | null };
}

@Injectable()
export class Database extends Kysely<Tables> implements OnModuleInit, OnApplicationShutdown {
  constructor() {
    const pool = new Pool({ connectionString: DATABASE_URL }).on('error', (error) =>
      console.error(error),
    );
    super({ dialect: new PostgresDialect({ pool }) });
  }

  async onModuleInit(): Promise<void> {
    await sql`CREATE TABLE IF NOT EXISTS documents (
      id text PRIMARY KEY, customer text NOT NULL, status text NOT NULL, summary text
    )`.execute(this);
  }

  // Nest calls this hook after the running handlers and HTTP requests have finished.
  async onApplicationShutdown(): Promise<void> {
    await this.destroy();
  }
}
