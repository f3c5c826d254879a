// The JavaScript worker of apps/node/test/chaos/combined.test.ts, which also describes its jobs and its
// journal. packages/python/tests/agents/combined_worker.py is the same application in Python.
import { randomUUID } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { createOpenAI } from '@ai-sdk/openai';
import { type Handler, SharedSlots, Snooze, connect } from '@rrmq/client';
import { ToolLoopAgent, tool } from 'ai';
import * as z from 'zod';
import { runAgent } from '../ai-sdk/run-agent.ts';

interface Text {
  readonly label: string;
  readonly estimate: number;
  readonly tokens: number;
  readonly workMs: number;
  readonly fault?: 'flaky' | 'poison' | 'throttled';
}

interface Report {
  readonly label: string;
  readonly workMs: number;
  readonly pages: Text[];
  readonly notes: Text[];
  readonly summary: Text;
}

type Job<Body> = Parameters<Handler<Body>>[0];
type Leased = Pick<
  Job<Text | Report>,
  'id' | 'key' | 'body' | 'deliveries' | 'leaseExpiresAt' | 'signal'
>;

const settings = JSON.parse(process.argv[2] ?? '') as {
  urls: string[];
  modelUrl: string;
  journal: string;
  slots: number;
  batchSize: number;
  version: number;
};

const client = connect(settings.urls);
const embeddings = client.topic<Text, string>('embeddings');
const summaries = client.topic<Text, string>('summaries');
const model = createOpenAI({ baseURL: settings.modelUrl, apiKey: 'test' }).chat('gpt-4o');

function write(line: object): void {
  const source = { sdk: 'javascript', pid: process.pid, version: settings.version };
  appendFileSync(settings.journal, `${JSON.stringify({ ...source, ...line })}\n`);
}

/** Writes the start and the end of a function to the journal. The function gets the ID of its run. */
async function track<Value>(
  part: string,
  jobs: readonly Leased[],
  work: (run: string) => Value | Promise<Value>,
): Promise<Value> {
  const run = randomUUID();
  const leases = jobs.map(({ id, key, body, deliveries, leaseExpiresAt }) => ({
    id,
    key,
    label: body.label,
    deliveries,
    leaseExpiresAt,
  }));
  write({ event: 'start', run, part, leases });
  try {
    return await work(run);
  } finally {
    write({ event: 'end', run });
  }
}

const perform = (part: string, job: Leased): Promise<string> =>
  track(part, [job], (run) => sleep(job.body.workMs, run, { signal: job.signal }));

const estimateCost = ({ estimate }: Text) => ({ tokens: estimate });

function createAgent(job: Job<Report>) {
  const inputSchema = z.object({ reply: z.string() });
  const options = { inherit: true, cost: estimateCost };
  return new ToolLoopAgent({
    model,
    tools: {
      index: tool({
        inputSchema,
        execute: () =>
          track('index', [job], async (run) => {
            const vectors = await job.callMany('pages', embeddings, job.body.pages, options);
            return `${vectors.join(' ')} ${run}`;
          }),
      }),
      send: tool({ inputSchema, execute: () => perform('send', job) }),
    },
    toolApproval: { send: 'user-approval' },
  });
}

async function writeReport(job: Job<Report>) {
  const { label, notes, summary } = job.body;
  await track('handler', [job], () => undefined);
  await job.step('open', () => perform('open', job));
  // Each deploy renames this step without a guard.
  const review = `review-${settings.version}`;
  await job.step(review, () => perform(review, job));
  const { output } = await runAgent(job, createAgent(job), label);
  const [vectors, abstract] = await Promise.all([
    job.callMany('notes', embeddings, notes, { inherit: true, cost: estimateCost }),
    job.call('summary', summaries, summary, { inherit: true, cost: estimateCost(summary) }),
  ]);
  await job.step('close', () => perform('close', job));
  return { answer: output, vectors, abstract };
}

async function summarize(job: Job<Text>): Promise<string> {
  const { label, tokens, fault } = job.body;
  await perform('summary', job);
  job.reportCost({ tokens });
  if (fault === 'throttled' && job.deliveries === 1) {
    write({ event: 'throttled' });
    throw new Snooze(200, { scope: 'topic' });
  }
  return `${job.key}:${label}`;
}

const shared = {
  slots: new SharedSlots(settings.slots),
  onFailed: ({ body }: Pick<Leased, 'body'>, error: unknown) =>
    write({ event: 'failed', label: body.label, error: String(error) }),
  // The kills cause lost leases and unreachable nodes.
  onError: () => undefined,
  onReceiveError: () => undefined,
};

const consumers = [
  client.topic<Report>('reports-javascript').consume(writeReport, shared),
  summaries.consume(summarize, shared),
  embeddings.consumeBatch(
    async (jobs) => {
      await track('batch', jobs, () => sleep(jobs[0]?.body.workMs));
      if (jobs.some(({ body, deliveries }) => body.fault === 'flaky' && deliveries <= 2))
        throw new Error('The provider is flaky.');
      for (const job of jobs) {
        if (job.body.fault === 'poison' && job.redrives === 0)
          void job.reject('The text is poison.');
        else void job.ack({ result: `${job.key}:${job.body.label}` });
      }
    },
    { ...shared, byKey: true, maxSize: settings.batchSize, maxWaitMs: 100 },
  ),
];

async function shutDown(): Promise<void> {
  await Promise.all(consumers.map((each) => each.stop({ timeoutMs: 20_000 })));
  await client.close();
  process.exit();
}

process.on('SIGTERM', () => void shutDown());
write({ event: 'ready' });
