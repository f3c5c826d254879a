import type { ServerResponse } from 'node:http';
import { describe, expect, it } from '@jest/globals';
import { connect, type RrmqClient } from '@rrmq/client';
import { errorOf } from './support/fixture.ts';
import { topicBody } from './support/topic-body.ts';
import { json, type Seen, V1Node } from './support/v1-node.ts';

/** Simulates a slow node that succeeds only if the request's timeout is at least `clientWaitMs`. */
const whenPatient =
  (clientWaitMs: number, answer: (response: ServerResponse) => void) =>
  ({ headers }: Seen, response: ServerResponse): void => {
    if (Number(headers['rrmq-timeout-ms'] ?? Infinity) >= clientWaitMs) answer(response);
  };

describe('A slow node', () => {
  const calls: [string, number, object, (client: RrmqClient) => Promise<unknown>][] = [
    ['topics.create', 201, topicBody('t'), ({ topics }) => topics.create('t')],
    ['topics.update', 200, topicBody('t'), ({ topics }) => topics.update('t', {})],
    ['topics.delete', 200, { number: 1, messages: 0 }, ({ topics }) => topics.delete('t')],
  ];

  it.each(calls)('gets more time with each attempt: %s', async (_name, status, body, call) => {
    const answer = whenPatient(150, (response) => json(response, status, body));
    await using node = await V1Node.start(answer);
    await using client = connect(node.url, { answerTimeoutMs: 50, retryDelayMs: 1 });
    await call(client);
    expect(node.seen.length).toBeGreaterThan(1);
  });

  it('gets twice the commit time that it reports, until it stops reporting one', async () => {
    const reports = ['4000', undefined, undefined];
    await using node = await V1Node.start((_seen, response) => {
      const commitMs = reports.shift();
      if (commitMs !== undefined) response.setHeader('RRMQ-Commit-Ms', commitMs);
      json(response, 200, topicBody('t'));
    });
    await using client = connect(node.url, { answerTimeoutMs: 10_000, timeoutMs: 60_000 });
    for (let call = 0; call < 3; call++) await client.topics.update('t', {});
    const timeouts = node.seen.map(({ headers }) => headers['rrmq-timeout-ms']);
    expect(timeouts).toEqual(['9000', '17000', '9000']);
  });

  it('gets half of the timeout to count the children in a preview, but not for the change', async () => {
    await using node = await V1Node.start((_seen, response) => json(response, 200, { id: '1-1' }));
    await using client = connect(node.url, { timeoutMs: 20_000 });
    for (const dryRun of [true, false]) await client.topic('t').cancel('1-1', { dryRun });
    expect(node.seen.map(({ headers }) => headers['rrmq-timeout-ms'])).toEqual(['9000', '1350']);
  });

  it('gets the full timeout for a request that cannot be retried', async () => {
    const token = { id: 'a', name: 'a', scopes: [], createdAt: '2026-03-01T12:00:00.000Z' };
    const body = { ...token, expiresAt: null, expired: false, token: 'rrmq_a_b' };
    await using node = await V1Node.start(
      whenPatient(8000, (response) => json(response, 201, body)),
    );
    await using client = connect(node.url, { timeoutMs: 9000 });
    expect(await client.tokens.create({ name: 'a', scopes: ['admin'] })).toEqual(body);
    expect(node.seen).toHaveLength(1);
  });
});

describe('An option that JSON cannot represent', () => {
  it('is not sent as `null`, which would restore the default', async () => {
    await using node = await V1Node.start((_, response) => json(response, 200, topicBody('t')));
    await using client = connect(node.url);
    const { topics } = client;
    const wrong = { limits: { maxMessages: Number.NaN } };
    const error = await errorOf(topics.update('t', wrong));
    expect(error).toMatchObject({ code: 'invalid-body', outcome: 'none' });
    expect(error.reason).toContain('options.limits.maxMessages is NaN');
    expect(await errorOf(topics.update('t', { leaseMs: Infinity }))).toMatchObject({
      code: 'invalid-body',
    });
    expect(node.seen).toEqual([]);
    await topics.update('t', { ttlMs: Infinity, limits: { maxBytes: Infinity } });
    expect(node.seen[0]?.body).toBe('{"ttlMs":null,"limits":{"maxBytes":null}}');
  });
});
