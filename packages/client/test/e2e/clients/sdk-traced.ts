// Uses the SDK under OpenTelemetry with HTTP instrumentation, and prints all spans as JSON.
import { context, propagation, trace } from '@opentelemetry/api';
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http';
import * as tracing from '@opentelemetry/sdk-trace-node';
import type { Delivery, RrmqClient } from '@rrmq/client';

const exporter = new tracing.InMemorySpanExporter();
const spanProcessors = [new tracing.SimpleSpanProcessor(exporter)];
const provider = new tracing.NodeTracerProvider({ spanProcessors });
provider.register();
new HttpInstrumentation().enable();

const url = process.argv.at(-1) ?? '';
const tracer = trace.getTracer('application');

const inSpan = (name: string, work: () => Promise<unknown>): Promise<unknown> =>
  tracer.startActiveSpan(name, (span) => work().finally(() => span.end()));

async function handleJobs(client: RrmqClient): Promise<void> {
  const http = await import('node:http');
  const jobs = client.topic('jobs');
  const baggage = propagation.createBaggage({ tenant: { value: 'acme' } });
  await context.with(propagation.setBaggage(context.active(), baggage), () =>
    Promise.all(['works', 'throws', 'hangs'].map((job) => inSpan(job, () => jobs.publish(job)))),
  );
  let failures = 0;
  await new Promise((resolve) => {
    const onError = (): void => (++failures === 2 ? resolve(undefined) : undefined);
    const handler = async ({ body }: Delivery): Promise<void> => {
      if (body === 'throws') throw new TypeError('broken');
      if (body === 'hangs') await new Promise(() => undefined);
      const tenant = propagation.getActiveBaggage()?.getEntry('tenant')?.value;
      trace.getActiveSpan()?.setAttribute('tenant', String(tenant));
      await new Promise((done) => {
        http.get(`${url}/status`, (response) => response.resume().on('end', done));
      });
    };
    // The consumer's spans must not become children of the span that started it.
    void inSpan('startup', async () => jobs.consume(handler, { jobTimeoutMs: 2000, onError }));
  });
}

async function pullMails(client: RrmqClient): Promise<void> {
  const mails = client.topic('mails');
  await mails.receive({ waitMs: 0 });
  await mails.publishMany([{ body: 1 }, { body: 2 }, { body: 3 }]);
  for (const delivery of await mails.receive({ max: 2 })) await delivery.ack();
  for await (const delivery of mails.consume()) {
    await delivery.ack();
    break;
  }
}

async function runPipeline(client: RrmqClient): Promise<void> {
  await client.topics.create('first', { retention: { maxMessages: 1 } });
  await client.topics.create('second');
  const first = client.topic<number, number>('first');
  first.consume((job) => {
    job.publish('second', job.body, { name: 'store' });
    return job.body * 2;
  });
  await inSpan('pipeline', async () => {
    const result = await first.publishAndWait(21, { name: 'double' });
    trace.getActiveSpan()?.setAttribute('result', result);
  });
  await new Promise((resolve) => client.topic('second').consume(resolve));
}

async function runSteps(client: RrmqClient): Promise<void> {
  await client.topics.create('durable', { retention: { maxMessages: 1 } });
  const durable = client.topic('durable');
  durable.consume(
    async (job) => {
      await job.step('split', () => inSpan('query', async () => 1));
      await job.waitForSignal('resume');
    },
    { idleMs: 0 },
  );
  const { id } = await durable.publish(1);
  for await (const { state } of durable.watch(id))
    if (state === 'waiting') await durable.signal(id, 'resume');
}

async function main(): Promise<void> {
  // Instrumentation must be enabled before the modules that it patches are loaded.
  await import('node:http');
  const { connect } = await import('@rrmq/client');
  const client = connect(url);
  for (const name of ['jobs', 'mails', 'full'])
    await client.topics.create(name, { maxFailures: 1 });
  await handleJobs(client);
  await pullMails(client);
  await runPipeline(client);
  await runSteps(client);
  const attributes = Object.fromEntries(Array.from({ length: 64 }, (_, n) => [`a${n}`, 'b']));
  await client.topic('full').publish('no room for a trace context', { attributes });
  await client.topic('missing').publish(1).catch(String);
  await client.close();
  await provider.forceFlush();
  const spans = exporter.getFinishedSpans().map((span) => ({
    name: span.name,
    id: span.spanContext().spanId,
    parent: span.parentSpanContext?.spanId,
    kind: span.kind,
    status: span.status.code,
    attributes: span.attributes,
    links: span.links.map((link) => link.context.spanId),
  }));
  console.log(JSON.stringify(spans));
}

void main();
