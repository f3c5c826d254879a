// Serves the chat page. The server keeps no state of its own. See ../README.md for how to run it.
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type JobRef, type JobStep, RrmqError, type StoredMessage, connect } from '@rrmq/client';
import express, { type ErrorRequestHandler } from 'express';
import * as z from 'zod';
import { type Approval, type Handover, defineChats, textSchema } from './chats.ts';

/** By default, nginx closes a response that has been quiet for 60 seconds. */
const KEEP_ALIVE_MS = 15_000;

const chats = defineChats(process.argv[2] ?? 'chats');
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
      await sleep(10 * attempt); // A job that is ending keeps its ID until a worker completes it.
    }
  }
}

/** Lists the jobs that follow the job `last` in a chat, oldest first. Without `last`, it lists all retained jobs. */
async function listJobs(chat: string, last?: string): Promise<string[]> {
  const ids: string[] = [];
  try {
    for (let ref: JobRef | undefined = { dedupId: chat }; ref !== undefined;) {
      const job: StoredMessage<Handover> = await topic.message(ref);
      const { id } = job;
      if (id === last) return ids;
      ids.unshift(id);
      ref = job.body.previous;
    }
  } catch (error) {
    if (!hasEnded(error)) throw error;
  }
  return last === undefined ? ids : [];
}

const requestSchema = z.object({
  tool: z.string(),
  input: z.unknown().optional(),
  inputStep: z.string().optional(),
});

/** Returns the tool call that a signal wait describes. Large arguments are the result of another step. */
async function readApproval(job: string, { name, description }: JobStep): Promise<Approval> {
  const { tool, input, inputStep } = requestSchema.parse(description);
  if (inputStep === undefined) return { signal: name, tool, input };
  const steps = await topic.steps(job);
  return { signal: name, tool, input: steps.find((step) => step.name === inputStep)?.result };
}

/** Yields a job's open approvals whenever they change. They come from its steps, because output can be dropped. */
async function* watchApprovals(job: string, signal: AbortSignal): AsyncGenerator<Approval[]> {
  let shown: string | undefined;
  for await (const status of topic.watch(job, { signal })) {
    if (['completed', 'dead', 'removed'].includes(status.state)) break;
    const steps =
      status.truncated === true ? await topic.steps(job, { maxResultBytes: 1 }) : status.steps;
    const open = steps.filter(
      (step) => step.state === 'pending' && step.name.startsWith('approval-'),
    );
    const names = open.map(({ name }) => name).join();
    if (names !== shown) yield await Promise.all(open.map((step) => readApproval(job, step)));
    shown = names;
  }
  yield [];
}

const app = express().use(express.json());
app.use(express.static(fileURLToPath(new URL('page', import.meta.url))));

app.post('/chats/:chat/messages', async ({ params, body }, response) => {
  const { text } = z.object({ text: textSchema }).parse(body);
  response.json({ job: await send(params.chat, text) });
});

const approvalSchema = z.object({
  signal: z.string().regex(/^approval-[\w-]{1,60}$/),
  isAllowed: z.boolean(),
});

app.post('/chats/:chat/approvals', async ({ params, body }, response) => {
  const { signal, isAllowed } = approvalSchema.parse(body);
  await topic.signal({ dedupId: params.chat }, signal, isAllowed);
  response.status(204).end();
});

// The server relays the output, so the browser needs neither a token nor access to the cluster.
app.get('/chats/:chat/output', async (request, response) => {
  const viewer = new AbortController();
  const { signal } = viewer;
  const keepAlive = setInterval(() => response.write(':\n\n'), KEEP_ALIVE_MS);
  response.once('close', () => viewer.abort());
  // Without this header, nginx holds events back until its buffer is full.
  response.type('text/event-stream').set('X-Accel-Buffering', 'no').flushHeaders();

  async function write(text: string): Promise<void> {
    signal.throwIfAborted();
    if (!response.write(text)) await once(response, 'drain', { signal });
  }

  async function relayApprovals(job: string): Promise<void> {
    for await (const approvals of watchApprovals(job, signal))
      await write(`event: approvals\ndata: ${JSON.stringify(approvals)}\n\n`);
  }

  async function relayOutput(job: string, after: string | undefined): Promise<void> {
    // Cursors and sections belong to one job, so each event names its job.
    const relay = (event: string, data: { cursor: string }) =>
      write(
        `event: ${event}\nid: ${job}/${data.cursor}\ndata: ${JSON.stringify({ ...data, job })}\n\n`,
      );
    const output = topic.output(job, {
      after,
      signal,
      onSuperseded: (notice) => relay('superseded', notice),
      onTruncated: (notice) => relay('truncated', notice),
    });
    for await (const event of output) await relay('output', event);
  }

  try {
    // A browser that reconnects sends the ID of its last event.
    const position = request.get('Last-Event-ID') ?? request.query['after'];
    const [last, after] = typeof position === 'string' ? position.split('/') : [];
    const jobs = last ? [last] : await listJobs(request.params.chat);
    for (const job of jobs) {
      await Promise.all([relayOutput(job, job === last ? after : undefined), relayApprovals(job)]);
      if (job === jobs.at(-1)) jobs.push(...(await listJobs(request.params.chat, job)));
    }
  } catch (error) {
    if (request.socket.destroyed) return;
    if (!hasEnded(error)) throw error;
  } finally {
    clearInterval(keepAlive);
    viewer.abort();
  }
  response.end('event: done\ndata: {}\n\n');
});

const handleError: ErrorRequestHandler = (error, _request, response, next) => {
  if (error instanceof z.ZodError) response.status(400).json({ message: error.issues[0]?.message });
  else if (hasEnded(error))
    response.status(409).json({ message: 'The agent has stopped waiting.' });
  else if (error instanceof RrmqError && error.code === 'too-many-steps')
    response.status(429).json({ message: 'The agent has too many unanswered messages.' });
  else next(error);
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
