// Runs the document pipeline and serves its live progress page. See ../README.md for how to run it.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { connect } from '@rrmq/client';
import express, { type ErrorRequestHandler } from 'express';
import { toClientError } from './client-error.ts';
import { approvalSchema, documents, pages, processDocument, uploadSchema } from './pipeline.ts';

/** By default, nginx closes a response that has been quiet for 60 seconds. */
const KEEP_ALIVE_MS = 15_000;

const client = connect(process.env['RRMQ_URL'] ?? 'http://127.0.0.1:7001');
await client.topics.ensure([documents, pages]);
const topic = client.topic(documents);

topic.consume(processDocument, { concurrency: 10 });
client.topic(pages).consume(
  async ({ body }) => {
    await sleep(500); // A real worker would run text recognition here.
    return body.match(/\S+/g)?.length ?? 0;
  },
  { concurrency: 4 },
);

const app = express().use(express.json());
app.use(express.static(fileURLToPath(new URL('page', import.meta.url))));

app.post('/documents', async (request, response) => {
  const upload = uploadSchema.parse(request.body);
  const id = randomUUID();
  await topic.publish(upload, { key: upload.customer, dedupId: id });
  response.status(201).json({ id });
});

app.post('/documents/:id/approval', async ({ params, body }, response) => {
  await topic.signal({ dedupId: params.id }, 'approved', approvalSchema.parse(body));
  response.status(204).end();
});

/** Leaves only the `message` of each failure, because a `reason` and a `stack` have the paths of the worker's source. */
const omitStackTraces = (key: string, value: unknown): unknown =>
  key === 'reason' || key === 'stack' ? undefined : value;

// The server relays the changes, so the browser needs neither a token nor access to the cluster.
app.get('/documents/:id/events', async ({ params }, response) => {
  const viewer = new AbortController();
  response.once('close', () => viewer.abort());
  const keepAlive = setInterval(() => {
    if (response.headersSent) response.write(':\n\n');
  }, KEEP_ALIVE_MS);
  try {
    for await (const status of topic.watch({ dedupId: params.id }, { signal: viewer.signal })) {
      // Without this header, nginx holds events back until its buffer is full.
      if (!response.headersSent) response.type('text/event-stream').set('X-Accel-Buffering', 'no');
      response.write(`data: ${JSON.stringify(status, omitStackTraces)}\n\n`);
    }
    response.end();
  } catch (error) {
    if (!response.socket?.destroyed) throw error;
  } finally {
    clearInterval(keepAlive);
  }
});

const handleError: ErrorRequestHandler = (error, _request, response, next) => {
  const body = toClientError(error);
  if (body === undefined || response.headersSent) next(error);
  else response.status(body.statusCode).json(body);
};
app.use(handleError);

const port = Number(process.env['PORT'] ?? 3000);
const server = app.listen(port, '127.0.0.1', (error) => {
  if (error) throw error;
  console.log(`Listening on http://127.0.0.1:${port}`);
});

for (const signal of ['SIGTERM', 'SIGINT'])
  process.once(signal, () => {
    server.close(() => void client.close());
    server.closeAllConnections(); // An event stream can last for days, and browsers reconnect automatically.
  });
