/**
 * Runs each handler on a topic without retention and on one that stores results, and prints what happened as JSON.
 * The arguments are the directory of a release, the URL of a node and the socket folder of a PostgreSQL server.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Pool } from 'pg';
import { SMTPServer } from 'smtp-server';
import { createHandlers } from './handlers.mjs';

const [release, url, socketFolder] = process.argv.slice(2);
const { connect } = await import(
  pathToFileURL(join(release, 'packages/client/dist/index.js')).href
);
const client = connect(url, { timeoutMs: 60_000 });

const effects = [];
const record = (effect) => void effects.push(String(effect));
const logStream = new Writable({ write: (line, _, done) => done(record(line)) });
const http = createServer((request, response) => response.end(record(request.url) ?? 'ok'));
const smtp = new SMTPServer({
  authOptional: true,
  disableReverseLookup: true,
  onData: (mail, _, accept) => void text(mail).then(record).then(accept),
});
await Promise.all([http, smtp].map((server) => once(server.listen(0, '127.0.0.1'), 'listening')));
const pool = new Pool({ host: socketFolder, user: 'postgres' });
await pool.query('CREATE TABLE IF NOT EXISTS effects (id serial, tag text)');

const handlers = createHandlers({
  record,
  logStream,
  httpUrl: `http://127.0.0.1:${http.address().port}`,
  smtpPort: smtp.server.address().port,
  socketFolder,
});

async function play(handler, settings) {
  const tag = randomUUID();
  const backoff = { initialMs: 1, maxMs: 1 };
  await client.topics.create(tag, { ...settings, maxFailures: 3, backoff });
  await client.topic(tag).publish(tag);
  let [runs, stats] = [0, undefined];
  const consumer = client.topic(tag).consume(({ body }) => ((runs += 1), handler(body)), {
    onError() {},
  });
  while (((stats = (await client.topics.get(tag)).stats), stats.acked + stats.dead === 0))
    await sleep(100);
  await consumer.stop();
  const { rows } = await pool.query('SELECT tag FROM effects');
  const seen = [...effects, ...rows.map((row) => row.tag)].filter((each) => each.includes(tag));
  return { state: stats.acked === 1 ? 'completed' : 'dead', runs, effects: seen.length };
}

const outcomes = await Promise.all(
  Object.entries(handlers).map(async ([name, handler]) => [
    name,
    [await play(handler, {}), await play(handler, { retention: { completedMs: 60_000 } })],
  ]),
);
process.stdout.write(JSON.stringify(Object.fromEntries(outcomes)), () => process.exit());
