// Serves the chat page. The server keeps no state of its own. See ../README.md for how to run it.
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { RrmqError, connect } from '@rrmq/client';
import express, { type ErrorRequestHandler } from 'express';
import * as z from 'zod';
import { chats, textSchema } from './agent.ts';

const client = connect(process.env['RRMQ_URL'] ?? 'http://127.0.0.1:7001');
await client.topics.ensure(chats);
const topic = client.topic(chats);

const hasEnded = (error: unknown): boolean =>
  error instanceof RrmqError &&
  ['signal-too-late', 'unknown-message', 'stale-cursor'].includes(error.code);

/** Sends a message to the chat's running job, or to a new one, and returns the ID of that job. */
async function send(chat: string, text: string): Promise<string> {
  for (let attempt = 1; ; attempt++) {
    const { id } = await topic.publish({}, { dedupId: chat, dedupUntil: 'finished' });
    try {
      await topic.signal(id, 'message', text, { append: true });
      return id;
    } catch (error) {
      if (!hasEnded(error) || attempt === 50) throw error;
      await sleep(10 * attempt); // A job that has timed out keeps its ID until a worker completes it.
    }
  }
}

const app = express().use(express.json());
app.use(express.static(fileURLToPath(new URL('page', import.meta.url))));

app.post('/chats/:chat/messages', async ({ params, body }, response) => {
  const { text } = z.object({ text: textSchema }).parse(body);
  response.json({ job: await send(params.chat, text) });
});

app.post('/chats/:chat/approvals', async ({ params, body }, response) => {
  const { call, isAllowed } = z.object({ call: z.int(), isAllowed: z.boolean() }).parse(body);
  await topic.signal({ dedupId: params.chat }, `approval-${call}`, isAllowed);
  response.status(204).end();
});

// The server relays the output, so the browser needs neither a token nor access to the cluster.
app.get('/chats/:chat/output', async (request, response) => {
  const viewer = new AbortController();
  response.once('close', () => viewer.abort());
  response.type('text/event-stream').flushHeaders();
  const relay = (event: string, data: { cursor: string }) =>
    void response.write(`event: ${event}\nid: ${data.cursor}\ndata: ${JSON.stringify(data)}\n\n`);
  const ref = { dedupId: request.params.chat };
  const output = topic.output(ref, {
    after: request.get('Last-Event-ID'), // A browser sends its last cursor when it reconnects.
    signal: viewer.signal,
    onSuperseded: (notice) => relay('superseded', notice),
    onTruncated: (notice) => relay('truncated', notice),
  });
  try {
    for await (const event of output) relay('output', event);
  } catch (error) {
    if (request.socket.destroyed) return;
    if (!hasEnded(error)) throw error;
  }
  response.end('event: done\ndata: {}\n\n');
});

const handleError: ErrorRequestHandler = (error, _request, response, next) => {
  if (error instanceof z.ZodError) response.status(400).json({ message: error.issues[0]?.message });
  else if (hasEnded(error))
    response.status(409).json({ message: 'The agent has stopped waiting.' });
  else next(error);
};
app.use(handleError);

const port = Number(process.env['PORT'] ?? 3000);
const server = app.listen(port, '127.0.0.1', (error) => {
  if (error) throw error;
  console.log(`Listening on http://127.0.0.1:${port}`);
});

process.once('SIGTERM', () => {
  server.close(() => void client.close());
  server.closeAllConnections(); // An event stream can last for days, and browsers reconnect automatically.
});
