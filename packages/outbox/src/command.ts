import { parseArgs } from 'node:util';
import { connect } from '@rrmq/client';
import { Database } from './database.ts';
import { type RelayOptions, startRelay } from './relay.ts';
import { CREATE_TABLE_SQL } from './schema.ts';
import { Table } from './table.ts';

const HELP = `Usage: rrmq-outbox [options]

Publish the committed jobs of a PostgreSQL outbox until SIGINT or SIGTERM.

Options:
  --url <urls>               Comma-separated RRMQ node URLs (default: $RRMQ_URL)
  --database-url <url>       PostgreSQL connection string (default: $DATABASE_URL)
  --schema <name>            Schema of the outbox table (default: found through the search_path)
  --poll-ms <n>              Interval for retries and reconnects, in milliseconds (default: 1000)
  --stall-ms <n>             Report an unpublished row of this age, in milliseconds (default: 60000)
  --when-uncertain <action>  "publish" or "hold" a row that might be a duplicate (default: publish)
  --status                   Print the age of the oldest unpublished row as JSON, and exit
  --print-sql                Print the SQL that creates or upgrades the table, and exit
  -h, --help                 Show help

Set RRMQ_TOKEN or RRMQ_ADMIN_TOKEN if the cluster requires a token.`;

function printError(error: unknown): void {
  // Node.js reports one error for each address of a host, under an empty message.
  if (error instanceof AggregateError) for (const each of error.errors) printError(each);
  else console.error(`rrmq-outbox: ${error instanceof Error ? error.message : String(error)}`);
}

async function printStatus(url: string, schema: string | undefined): Promise<void> {
  const database = new Database(url, printError);
  try {
    const table = await Table.find(database, schema);
    console.log(JSON.stringify({ oldestAgeMs: (await table.readOldest())?.ageMs ?? 0 }));
  } finally {
    await database.close();
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      url: { type: 'string', default: process.env['RRMQ_URL'] ?? '' },
      'database-url': { type: 'string', default: process.env['DATABASE_URL'] ?? '' },
      'poll-ms': { type: 'string', default: '1000' },
      schema: { type: 'string' },
      'stall-ms': { type: 'string', default: '60000' },
      status: { type: 'boolean' },
      'when-uncertain': { type: 'string' },
      'print-sql': { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) return console.log(HELP);
  if (values['print-sql']) return console.log(CREATE_TABLE_SQL);
  const { url, 'database-url': database, schema } = values;
  if (!url && !values.status)
    throw new Error('The cluster URL is missing. Pass --url or set RRMQ_URL.');
  if (!database)
    throw new Error('The database URL is missing. Pass --database-url or set DATABASE_URL.');
  if (values.status) return printStatus(database, schema);
  await using client = connect(url, {
    token: process.env['RRMQ_TOKEN'] || undefined,
    adminToken: process.env['RRMQ_ADMIN_TOKEN'] || undefined,
  });
  const relay = await startRelay({
    client,
    database,
    schema,
    stallMs: Number(values['stall-ms']),
    pollMs: Number(values['poll-ms']),
    whenUncertain: values['when-uncertain'] as RelayOptions['whenUncertain'],
    onError: printError,
  });
  const signaled = new Promise((resolve) =>
    process.once('SIGINT', resolve).once('SIGTERM', resolve),
  );
  console.error('The outbox relay is running.');
  await signaled;
  await relay.stop();
}

await main().catch((error: unknown) => {
  printError(error);
  process.exitCode = 1;
});
