import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { timeOutInBackoff } from './support/deadlines.ts';
import { errorOf, until, useFixture } from './support/fixture.ts';
import type { Fault } from './support/scripted-cluster.ts';
import { json, problem, V1Node } from './support/v1-node.ts';

const fixture = useFixture();

const lostOnce: [string, Fault][] = [
  ['the connection is reset before it is applied', { kind: 'reset', applied: false }],
  ['the connection is reset after it was applied', { kind: 'reset', applied: true }],
  ['the node hangs before applying it', { kind: 'hang', applied: false }],
  ['the node hangs after applying it', { kind: 'hang', applied: true }],
  ['the response is cut off', { kind: 'half-reply', applied: true }],
  [
    'it is not committed in time',
    { kind: 'refuse', code: 'not-committed-in-time', applied: false },
  ],
  ['it commits after 504', { kind: 'refuse', code: 'not-committed-in-time', applied: true }],
  ['the node has an internal error', { kind: 'refuse', code: 'internal-error', applied: true }],
  ['the node is overloaded', { kind: 'refuse', code: 'overloaded', applied: false }],
  ['the leader is unconfirmed', { kind: 'refuse', code: 'unconfirmed', applied: false }],
];

describe('a publish', () => {
  it.each(lostOnce)('appends one message, in order, when %s', async (_name, fault) => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect(fault.kind === 'hang' ? { answerTimeoutMs: 400 } : {});
    await client.topic('t').publish('a');
    cluster.faults.push(fault);
    const b = await client.topic('t').publish('b');
    await client.topic('t').publish('c');
    expect(cluster.topics.get('t')).toEqual(['a', 'b', 'c']);
    expect(b.duplicate).toBe(false);
  });

  it('is retried with the same producer identity', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    cluster.faults.push({ kind: 'reset', applied: true }, { kind: 'reset', applied: true });
    await fixture().connect().topic('t').publish('a');
    const producers = cluster.leaderCalls.map(({ producer }) => producer);
    expect(producers).toHaveLength(3);
    expect(new Set(producers).size).toBe(1);
  });

  it.each([
    ['unknown-topic', 404],
    ['disk-full', 507],
    ['body-too-large', 413],
  ] as const)('is not retried after %s', async (code, status) => {
    const { cluster } = fixture();
    cluster.faults.push({ kind: 'refuse', code, applied: false });
    const error = await errorOf(fixture().connect().topic('t').publish('a'));
    expect(error).toMatchObject({ code, status, outcome: 'none', retryable: false });
    expect(cluster.leaderCalls).toHaveLength(1);
  });

  it.each([
    ['', 'm', 'invalid-topic-name'],
    ['\ud800', 'm', 'invalid-topic-name'],
    ['t', 'x'.repeat(8 * 1024 * 1024), 'body-too-large'],
  ])('that is invalid is rejected before it is sent', async (topic, message, code) => {
    const error = await errorOf(fixture().connect().topic(topic).publish(message));
    expect(error).toMatchObject({ code, outcome: 'none' });
    expect(fixture().cluster.seen).toHaveLength(0);
  });

  it('has an unknown outcome when it times out after a lost attempt', async () => {
    fixture().cluster.topics.set('t', []);
    fixture().cluster.faults.push({ kind: 'reset', applied: true });
    using _ = timeOutInBackoff(1);
    const client = fixture().connect({ timeoutMs: 60_000 });
    const error = await errorOf(client.topic('t').publish('a'));
    expect(error).toMatchObject({ code: 'connection-lost', outcome: 'unknown', retryable: true });
    expect(error.message).toContain('Timed out after 60000 ms. Attempts made: 1.');
  });

  it('has an unknown outcome when it is rejected after a lost attempt', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    cluster.faults.push(
      { kind: 'reset', applied: true },
      { kind: 'refuse', code: 'disk-full', applied: false },
    );
    const error = await errorOf(fixture().connect().topic('t').publish('a'));
    expect(error).toMatchObject({ code: 'disk-full', status: 507, outcome: 'unknown' });
    expect(error.message).toContain('An earlier attempt may have taken effect.');
  });

  it('starts a new epoch after an unknown outcome', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect();
    await client.topic('t').publish('a');
    cluster.faults.push({ kind: 'hang', applied: false });
    const error = await errorOf(client.topic('t').publish('lost', { timeoutMs: 500 }));
    expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown' });
    await client.topic('t').publish('b');
    expect(cluster.topics.get('t')).toEqual(['a', 'b']);
    const last = cluster.leaderCalls.map(({ producer }) => producer?.replace(/^[^/]*/, ''));
    expect(last).toEqual(['/0/1', '/0/2', '/1/1']);
  });

  it('starts again as a new producer when the cluster has forgotten it', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect();
    await client.topic('t').publish('a');
    cluster.producers.clear();
    await client.topic('t').publish('b');
    expect(cluster.topics.get('t')).toEqual(['a', 'b']);
  });

  it('fails when the cluster forgets the producer after a lost attempt', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect({ onRetry: () => cluster.producers.clear() });
    await client.topic('t').publish('a');
    cluster.faults.push({ kind: 'reset', applied: true });
    const error = await errorOf(client.topic('t').publish('b'));
    expect(error).toMatchObject({ code: 'producer-sequence-gap', outcome: 'unknown' });
    expect(cluster.topics.get('t')).toEqual(['a', 'b']);
  });
});

describe('concurrent publishes', () => {
  const texts = Array.from({ length: 40 }, (_, i) => `m${i}`);

  it('are batched', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect();
    const receipts = await Promise.all(texts.map((text) => client.topic('t').publish(text)));
    expect(cluster.topics.get('t')).toEqual(texts);
    expect(cluster.leaderCalls).toHaveLength(1);
    expect(receipts.map(({ sequence }) => sequence)).toEqual(texts.map((_, index) => index + 1));
  });

  it.each([
    ['all of them with `ordered`', { ordered: true }, {}],
    ['those with a key', {}, { key: 'k' }],
  ])('keep their call order despite lost responses: %s', async (_name, options, fields) => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect(options);
    cluster.faults.push({ kind: 'reset', applied: true }, { kind: 'half-reply', applied: true });
    const all: Promise<unknown>[] = [];
    for (const text of texts) {
      all.push(client.topic('t').publish(text, fields));
      await new Promise((resolve) => setImmediate(resolve));
    }
    await Promise.all(all);
    expect(cluster.topics.get('t')).toEqual(texts);
    expect(cluster.leaderCalls.length).toBeGreaterThan(3);
    expect(new Set(cluster.leaderCalls.map((c) => c.producer?.split('/')[0])).size).toBe(1);
  });

  it('use parallel requests when there are many, without duplicates', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect({ maxConcurrentPublishes: 3 });
    cluster.faults.push({ kind: 'reset', applied: true });
    const many = Array.from({ length: 5000 }, (_, index) => index);
    await Promise.all(many.map((number) => client.topic('t').publish(number)));
    const found = cluster.topics.get('t') as number[];
    expect(found.toSorted((a, b) => a - b)).toEqual(many);
    const lanes = new Set(cluster.leaderCalls.map((c) => c.producer?.split('/')[0]));
    expect(lanes.size).toBe(3);
    expect(cluster.leaderCalls.length).toBeLessThan(12);
  });

  it('succeed even if one of them is invalid', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    cluster.refused = 'm17';
    const client = fixture().connect();
    const settled = await Promise.allSettled(texts.map((text) => client.topic('t').publish(text)));
    const failed = settled.flatMap((each, index) => (each.status === 'rejected' ? [index] : []));
    expect(failed).toEqual([17]);
    expect(settled[17]).toMatchObject({ reason: { code: 'message-too-large', outcome: 'none' } });
    expect(cluster.topics.get('t')).toEqual(texts.filter((text) => text !== 'm17'));
  });

  it('fill a topic to its limit and retry until they time out', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    cluster.limits.set('t', 25);
    const client = fixture().connect();
    const all = texts.map((text) => client.topic('t').publish(text, { timeoutMs: 2000 }));
    await all[24];
    expect(cluster.topics.get('t')).toEqual(texts.slice(0, 25));
    cluster.topics.get('t')?.splice(0, 5);
    await all[29];
    const settled = await Promise.allSettled(all);
    expect(cluster.topics.get('t')).toEqual(texts.slice(5, 30));
    expect(settled.filter(({ status }) => status === 'rejected')).toHaveLength(10);
    const error = await errorOf(all[39] ?? Promise.resolve());
    // On a slow machine, the last attempt may be cut off. Only then is the outcome unknown.
    const outcome = error.code === 'timeout' ? error.outcome : 'none';
    expect(error).toMatchObject({ outcome, retryable: true });
  });

  it('fail alone if only their option needs a newer cluster version', async () => {
    await using node = await V1Node.start(({ body }, response) => {
      if (body.includes('maxFailures')) problem(response, 'member-outdated');
      else json(response, 201, { messages: [{ id: '1-1', sequence: 1, duplicate: false }] });
    });
    await using client = connect(node.url);
    const topic = client.topic('t');
    const results = await Promise.allSettled([
      topic.publish(1),
      topic.publish(2, { maxFailures: 3 }),
    ]);
    expect(results).toMatchObject([
      { value: { id: '1-1' } },
      { reason: { code: 'member-outdated', outcome: 'none' } },
    ]);
  });

  it('time out individually while others in their batch wait on a full topic', async () => {
    await using node = await V1Node.start((_, response) => problem(response, 'topic-full'));
    const client = connect(node.url);
    const ended: string[] = [];
    const controller = new AbortController();
    const { signal } = controller;
    const publish = async (body: string, timeoutMs: number): Promise<unknown> => {
      const error = await errorOf(client.topic('t').publish(body, { timeoutMs, signal }));
      ended.push(body);
      controller.abort();
      return error;
    };
    // The outcome is known only if the node refuses the shared request before the shorter timeout.
    const errors = await Promise.all([publish('patient', 60_000), publish('hasty', 1800)]);
    expect(ended).toEqual(['hasty', 'patient']);
    expect(errors).toMatchObject([{ code: 'aborted' }, { outcome: 'none' }]);
    await client.close();
  });

  it('are rejected when too many are pending', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect({ maxPendingCalls: 2 });
    const taken = [client.topic('t').publish('a'), client.topic('t').publish('b')];
    const error = await errorOf(client.topic('t').publish('c'));
    expect(error).toMatchObject({ code: 'too-many-pending', outcome: 'none', retryable: true });
    await Promise.all(taken);
    await client.topic('t').publish('d');
    expect(cluster.topics.get('t')).toEqual(['a', 'b', 'd']);
  });

  it('are rejected when too many bytes are pending', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect({ maxPendingBytes: 1000 });
    const large = client.topic('t').publish('x'.repeat(2000));
    expect((await errorOf(client.topic('t').publish('b'))).code).toBe('too-many-pending');
    await large;
  });

  it('have no effect when aborted while queued', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect();
    await client.topics.get('t');
    cluster.faults.push({ kind: 'hang', applied: false });
    const stuck = errorOf(client.topic('t').publish('stuck', { timeoutMs: 1000 }));
    await until(() => cluster.faults.length === 0);
    const controller = new AbortController();
    const { signal } = controller;
    const waiting = errorOf(client.topic('t').publish('waiting', { signal }));
    const behind = client.topic('t').publish('behind');
    controller.abort();
    expect(await waiting).toMatchObject({ code: 'aborted', outcome: 'none' });
    expect(await stuck).toMatchObject({ code: 'timeout', outcome: 'unknown' });
    await behind;
    expect(cluster.topics.get('t')).toEqual(['behind']);
  });

  it('abort their request when all of them are aborted', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect();
    await client.topics.get('t');
    cluster.faults.push({ kind: 'hang', applied: false });
    const controller = new AbortController();
    const { signal } = controller;
    const aborted = ['a', 'b'].map((text) => errorOf(client.topic('t').publish(text, { signal })));
    await until(() => cluster.faults.length === 0);
    controller.abort();
    for (const error of await Promise.all(aborted)) {
      expect(error).toMatchObject({ code: 'aborted', outcome: 'unknown' });
    }
    await client.topic('t').publish('c');
    expect(cluster.topics.get('t')).toEqual(['c']);
  });
});

describe('publishMany', () => {
  it('is atomic up to 1,000 messages and splits larger arrays', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const numbers = Array.from({ length: 2500 }, (_, number) => number);
    const messages = numbers.map((body) => ({ body }));
    const topic = fixture().connect().topic('t');
    expect(await topic.publishMany(messages)).toHaveLength(2500);
    expect(cluster.topics.get('t')).toEqual(numbers);
    expect(cluster.leaderCalls).toHaveLength(3);
    cluster.refused = 1500;
    const error = await errorOf(topic.publishMany(messages));
    expect(error).toMatchObject({ code: 'message-too-large', published: 1000 });
    expect(cluster.topics.get('t')).toHaveLength(3500);
    expect(await topic.publishMany([])).toEqual([]);
  });

  it('splits batches at the request size limit', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const large = { body: 'é'.repeat(1024 * 1024) };
    const messages = [{ body: 1 }, large, large, large, large, { body: 2 }];
    expect(await fixture().connect().topic('t').publishMany(messages)).toHaveLength(6);
    expect(cluster.leaderCalls.map((call) => call.messages.length)).toEqual([4, 2]);
  });
});

describe('the response to a publish', () => {
  const fresh = { publishedAt: '2026-01-01T00:00:00.000Z', duplicate: false };
  const receipts = [
    { id: '7-9', sequence: 9, ...fresh },
    { id: '7-10', sequence: 10, ...fresh },
    { id: '7-3', sequence: 3, duplicate: true },
  ];
  const ranges = [
    { id: '7-9', sequence: 9, count: 2, ...fresh },
    { id: '7-3', sequence: 3, count: 1, duplicate: true },
  ];
  const messages = [{ body: 1 }, { body: 2 }, { body: 3, dedupId: 'd' }];

  it.each([
    ['compact, as requested', { ranges }],
    ['in the full format', { messages: receipts }],
  ])('yields the same receipts when it is %s', async (_name, answer) => {
    await using node = await V1Node.start((_, response) => json(response, 201, answer));
    await using client = connect(node.url);
    expect(await client.topic('t').publishMany(messages)).toEqual(receipts);
    expect(node.seen[0]?.headers['prefer']).toBe('return=minimal, dead-duplicates=skip');
  });

  it.each([
    { ranges: [] },
    { ranges: ranges.slice(0, 1) },
    { ranges: [{ ...ranges[0], count: 1e15 }] },
    { ranges: [{ ...ranges[0], count: undefined }] },
    { ranges: [null] },
    { messages: receipts.slice(1) },
    { messages: {} },
    [],
  ])('is rejected if it does not match the request: %j', async (answer) => {
    await using node = await V1Node.start((_, response) => json(response, 201, answer));
    await using client = connect(node.url);
    const error = await errorOf(client.topic('t').publishMany(messages));
    expect(error).toMatchObject({ code: 'unexpected-reply', outcome: 'unknown' });
  });
});
