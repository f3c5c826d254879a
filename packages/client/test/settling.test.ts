import { expect, it } from '@jest/globals';
import { connect, type Delivery, RetryLater } from '@rrmq/client';
import type { ProblemCode } from '@rrmq/contract';
import type { SettleBody } from '@rrmq/contract/internal';
import { until } from './support/fixture.ts';
import { json, problem, V1Node } from './support/v1-node.ts';

const at = '2026-01-01T00:00:00.000Z';

/** Starts a node with the given number of messages. It records settlements, and refuses to ack the token `refused`. */
async function nodeWith(count: number, refused = '', code: ProblemCode = 'invalid-body') {
  const settled: SettleBody[] = [];
  let left = count;
  const node = await V1Node.startAlone(({ call, body }, response) => {
    const { settle, max, ...other } = JSON.parse(body) as SettleBody & {
      readonly settle?: SettleBody;
      readonly max?: number;
    };
    const given = call.endsWith('/settle') ? other : (settle ?? {});
    if (given.ack?.includes(refused) === true) return problem(response, code);
    if (Object.keys(given).length > 0) settled.push(given);
    const alike = { contentType: 'application/json', priority: 4, attributes: {}, failures: 0 };
    const messages = Array.from({ length: max === undefined ? 0 : left }, (_, index) => ({
      ...alike,
      id: `1-${index}`,
      // A redriven job keeps its result.
      originalId: `0-${index}`,
      sequence: index,
      body: index,
      publishedAt: at,
      leaseExpiresAt: at,
      deliveries: 1,
      token: `token-${index}`,
    }));
    left -= messages.length;
    const results = Object.values(given)
      .flat()
      .map(() => ({ token: 'any', ok: true }));
    return json(response, 200, { settled: results, messages });
  });
  return { node, settled };
}

it('An invalid settlement is rejected without affecting the others in its batch', async () => {
  const { node, settled } = await nodeWith(4);
  await using only = node;
  await using client = connect(only.url);
  const deliveries = await client.topic('t').receive({ max: 4 });
  const [done, tooLong, forever, failed] = deliveries as [Delivery, Delivery, Delivery, Delivery];
  const why: unknown = new Error('no stock');
  const results = await Promise.allSettled([
    done.ack(),
    tooLong.nack({ delayMs: Number.NaN }),
    forever.extend(Number.NaN),
    failed.nack({ delayMs: 5, reason: why }),
  ]);
  expect(results).toMatchObject([
    { status: 'fulfilled' },
    { reason: new RangeError('delayMs must be an integer from 0 to 31536000000, but it is NaN.') },
    { reason: expect.any(RangeError) },
    { status: 'fulfilled' },
  ]);
  expect(settled).toEqual([
    {
      ack: ['token-0'],
      nack: [
        { token: 'token-3', delayMs: 5, reason: expect.stringMatching(/^Error: no stock\n +at /) },
      ],
    },
  ]);
});

it('An ack that makes the node refuse a request fails only its own message', async () => {
  const { node, settled } = await nodeWith(4, 'token-1');
  await using only = node;
  await using client = connect(only.url);
  const failed: unknown[] = [];
  const consumer = client
    .topic('t')
    .consume(() => undefined, { leaseMs: 30_000, onError: (_, { body }) => failed.push(body) });
  await until(() => settled.flatMap(({ ack = [] }) => ack).length === 3 && failed.length > 0);
  await Promise.all([consumer.stop(), consumer.done]);
  expect(failed).toEqual([1]);
  expect(settled.flatMap(({ nack = [] }) => nack)).toMatchObject([{ token: 'token-1' }]);
});

it('An ack that needs a higher cluster version postpones only its own message', async () => {
  const { node, settled } = await nodeWith(4, 'token-1', 'member-outdated');
  await using only = node;
  await using client = connect(only.url);
  const failed: unknown[] = [];
  const consumer = client
    .topic('t')
    .consume(() => undefined, { leaseMs: 30_000, onError: (_, { body }) => failed.push(body) });
  await until(() => settled.flatMap(({ ack = [] }) => ack).length === 3 && failed.length > 0);
  await Promise.all([consumer.stop(), consumer.done]);
  expect(failed).toEqual([1]);
  const others = settled.flatMap(({ nack = [], release = [] }) => [...nack, ...release]);
  expect(others).toEqual([{ token: 'token-1', delayMs: 5000 }]);
});

it('Progress shares a request with acks', async () => {
  const { node, settled } = await nodeWith(4);
  await using only = node;
  await using client = connect(only.url);
  const deliveries = await client.topic('t').receive({ max: 4 });
  const [a, b] = deliveries as [Delivery, Delivery];
  await Promise.all([a.progress(1), b.ack()]);
  expect(settled).toEqual([{ progress: [{ token: 'token-0', progress: 1 }], ack: ['token-1'] }]);
});

it('The delay of RetryLater is clamped to the allowed range', async () => {
  const { node, settled } = await nodeWith(4);
  await using only = node;
  const client = connect(only.url);
  const delays = [0.5, -1, Infinity, Number.NaN];
  await new Promise<void>((resolve) => {
    client.topic<number>('t').consume(
      ({ body }) => {
        if (body === delays.length - 1) resolve();
        throw new RetryLater(delays[body] ?? 0);
      },
      { leaseMs: 30_000 },
    );
  });
  await client.close();
  const nacked = settled.flatMap(({ nack = [] }) => nack.map(({ delayMs }) => delayMs));
  expect(nacked).toEqual([1, 0, 31_536_000_000, undefined]);
});

/** Runs two jobs that emit their bodies. `refuse` returns the error for a request with output, if any. */
async function settleAfterOutput(refuse: (body: string) => ProblemCode | undefined) {
  const { node, settled } = await nodeWith(2);
  await using only = node;
  const { script } = node;
  const stored: string[] = [];
  node.script = (seen, response) => {
    if (!seen.call.endsWith('/output')) return script(seen, response);
    const code = refuse(seen.body);
    if (code !== undefined) return problem(response, code);
    const { jobs } = JSON.parse(seen.body) as { jobs: { token: string }[] };
    const acked = settled.flatMap(({ ack = [] }) => ack);
    stored.push(...jobs.map(({ token }) => token).filter((token) => !acked.includes(token)));
    return json(response, 200, { jobs: jobs.map(() => ({ status: 'stored' })) });
  };
  await using client = connect(only.url, { timeoutMs: 500 });
  const errors: unknown[] = [];
  client.topic('t').consume((job) => job.emit(job.body), {
    concurrency: 2,
    leaseMs: 600_000,
    onError: (error) => errors.push(error),
  });
  const list = (kind: 'ack' | 'nack' | 'release'): unknown[] => [
    ...new Set(settled.flatMap((each): unknown[] => each[kind] ?? [])),
  ];
  await until(() => list('ack').length + list('nack').length + list('release').length >= 2);
  return {
    stored: [...new Set(stored)].toSorted(),
    ack: list('ack'),
    nack: list('nack'),
    release: list('release'),
    errors,
  };
}

it('An ack waits for its output through an outage that outlasts the timeout', async () => {
  let endsMs: number | undefined;
  const { stored, errors } = await settleAfterOutput(() =>
    performance.now() < (endsMs ??= performance.now() + 700) ? 'overloaded' : undefined,
  );
  expect([stored, errors]).toEqual([['token-0', 'token-1'], []]);
});

it('A lease is extended while its ack waits for output', async () => {
  const { node, settled } = await nodeWith(1);
  await using only = node;
  const { script } = node;
  node.script = (seen, response) => {
    if (!seen.call.endsWith('/output')) return script(seen, response);
    if (settled.filter(({ extend }) => extend).length < 3) return problem(response, 'overloaded');
    return json(response, 200, { jobs: [{ status: 'stored' }] });
  };
  await using client = connect(only.url);
  for await (const job of client.topic('t').consume({ leaseMs: 2000 })) {
    job.emit('a');
    await job.ack();
    break;
  }
  expect(settled.flatMap(({ ack = [] }) => ack)).toEqual(['token-0']);
});

it('Refused output fails only its own job', async () => {
  const outcome = await settleAfterOutput((body) =>
    body.includes('token-0') ? 'body-too-large' : undefined,
  );
  expect(outcome).toMatchObject({
    ack: ['token-1'],
    nack: [{ token: 'token-0' }],
    errors: [{ code: 'body-too-large' }],
  });
});

it('Output that needs a higher cluster version postpones only its own job', async () => {
  const outcome = await settleAfterOutput((body) =>
    body.includes('token-0') ? 'member-outdated' : undefined,
  );
  expect(outcome).toMatchObject({
    ack: ['token-1'],
    nack: [],
    release: [{ token: 'token-0', delayMs: 5000 }],
    errors: [{ code: 'member-outdated' }],
  });
});

it('Progress and acks do not wait for a receive request that a paused topic refuses', async () => {
  const settled: SettleBody[] = [];
  let receives = 0;
  const message = { id: '1-1', sequence: 1, body: 1, token: 'token-1', deliveries: 1, failures: 0 };
  const fields = { contentType: 'application/json', priority: 4, attributes: {} };
  const messages = [{ ...message, ...fields, publishedAt: at, leaseExpiresAt: at }];
  await using node = await V1Node.startAlone(({ call, body }, response) => {
    if (call.endsWith('/settle')) {
      settled.push(JSON.parse(body) as SettleBody);
      return json(response, 200, { settled: [{ token: 'any', ok: true }] });
    }
    if (!call.endsWith('/receive')) return json(response, 200, {});
    return ++receives === 1
      ? json(response, 200, { settled: [], messages })
      : problem(response, 'paused');
  });
  const client = connect(node.url, { timeoutMs: 600_000 });
  const consumer = client.topic('t').consume(
    async (job) => {
      await until(() => receives > 1);
      await job.progress(1);
      await job.progress(2);
    },
    { leaseMs: 60_000, prefetch: 1 },
  );
  await until(() => settled.length === 3);
  expect(settled.map((each) => Object.keys(each).join())).toEqual(['progress', 'progress', 'ack']);
  await consumer.stop();
  await client.close();
});
