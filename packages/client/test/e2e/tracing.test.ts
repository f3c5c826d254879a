import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { SpanKind, SpanStatusCode } from '@opentelemetry/api';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { transform } from 'esbuild';

interface Span {
  readonly name: string;
  readonly id: string;
  readonly parent?: string;
  readonly attributes: Readonly<Record<string, unknown>>;
}

let spans: Span[] = [];

// HTTP instrumentation patches the modules of Node.js, so the application runs in its own process.
beforeAll(async () => {
  await using cluster = await TestCluster.start(1);
  const cwd = fileURLToPath(new URL('clients/', import.meta.url));
  const { code } = await transform(readFileSync(`${cwd}sdk-traced.ts`), {
    loader: 'ts',
    format: 'cjs',
    supported: { 'dynamic-import': false },
  });
  const args = ['--input-type=commonjs', '--eval', code, cluster.url(0)];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd });
  spans = JSON.parse(stdout) as Span[];
});

const named = (name: string): Span | undefined => spans.find((span) => span.name === name);
const childOf = (span: Span | undefined): Span | undefined =>
  span && spans.find(({ parent }) => parent === span.id);

function pathTo(span: Span): string {
  const parent = spans.find(({ id }) => id === span.parent);
  return parent === undefined ? span.name : `${pathTo(parent)} > ${span.name}`;
}

const conventions = (operation: string, topic: string) => ({
  'server.address': '127.0.0.1',
  'messaging.system': 'rrmq',
  'messaging.operation.name': operation,
  'messaging.operation.type': operation,
  'messaging.destination.name': topic,
});

describe('with OpenTelemetry, the SDK', () => {
  it("continues each producer's trace, and creates no spans for its own requests", () => {
    expect(spans.map(pathTo).toSorted()).toEqual([
      'hangs',
      'hangs > send jobs',
      'hangs > send jobs > process jobs',
      'pipeline',
      'pipeline > send first',
      'pipeline > send first > process first',
      'pipeline > send first > process first > create second',
      'pipeline > send first > process first > create second > process second',
      'receive mails',
      'send durable',
      'send durable > process durable',
      'send durable > process durable',
      'send durable > process durable > step split',
      'send durable > process durable > step split > query',
      'send full',
      'send mails',
      'send mails > process mails',
      'send missing',
      'startup',
      'throws',
      'throws > send jobs',
      'throws > send jobs > process jobs',
      'works',
      'works > send jobs',
      'works > send jobs > process jobs',
      'works > send jobs > process jobs > GET',
    ]);
  });

  it('follows the messaging conventions and propagates baggage', () => {
    const send = childOf(named('works'));
    const id = { 'messaging.message.id': '1-1' };
    expect(send).toMatchObject({
      kind: SpanKind.PRODUCER,
      attributes: { ...conventions('send', 'jobs'), ...id },
    });
    expect(childOf(send)).toMatchObject({
      kind: SpanKind.CONSUMER,
      status: SpanStatusCode.UNSET,
      links: [send?.id],
      attributes: { ...conventions('process', 'jobs'), ...id, tenant: 'acme' },
    });
  });

  it('stores the return value of a traced handler', () => {
    expect(named('pipeline')?.attributes).toEqual({ result: 42 });
  });

  it('puts the name of a job on its spans', () => {
    const names = spans.map(({ name, attributes }) => [name, attributes['rrmq.job.name']]);
    expect(Object.fromEntries(names.filter(([, name]) => name !== undefined))).toEqual({
      'send first': 'double',
      'process first': 'double',
      'create second': 'store',
      'process second': 'store',
    });
  });

  it('links a batch that is received to the batch that was sent', () => {
    const send = named('send mails');
    expect(send?.attributes['messaging.batch.message_count']).toBe(3);
    expect(named('receive mails')).toMatchObject({
      kind: SpanKind.CLIENT,
      links: [send?.id, send?.id],
      attributes: { ...conventions('receive', 'mails'), 'messaging.batch.message_count': 2 },
    });
  });

  it.each([
    ['TypeError', () => childOf(childOf(named('throws')))],
    ['TimeoutError', () => childOf(childOf(named('hangs')))],
    ['unknown-topic', () => named('send missing')],
  ])('records the error type %s', (type, find) => {
    const attributes = { 'error.type': type };
    expect(find()).toMatchObject({ status: SpanStatusCode.ERROR, attributes });
  });
});
