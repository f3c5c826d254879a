import { createHmac } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Topic } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { Webhook } from 'standardwebhooks';
import { OverloadDetector } from '../src/commands/forward/overload.ts';
import { retryAfterMs } from '../src/commands/forward/responses.ts';
import { RealNodes } from './support/real-nodes.ts';
import type { RunOptions } from './support/shell.ts';
import { WebhookReceiver } from './support/webhook-receiver.ts';

const secretOf = (fill: string): string => `whsec_${Buffer.alloc(32, fill).toString('base64')}`;
const SECRET = secretOf('current');

let real: RealNodes;
let topic: Topic;
let folder: string;
let count = 0;

beforeAll(async () => {
  real = await RealNodes.start();
  folder = mkdtempSync(join(tmpdir(), 'rrmq-forward-'));
});

beforeEach(async () => {
  topic = real.client.topic(`t${++count}`);
  await real.client.topics.create(topic.name, { backoff: { initialMs: 0 }, maxFailures: 2 });
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

/** Runs `rrmq forward` until it exits or the topic is drained, which is quicker than the polling of `--until-empty`. */
async function forward(url: string, flags: readonly string[] = [], around: RunOptions = {}) {
  const ended = new AbortController();
  const options = { env: { RRMQ_WEBHOOK_SECRET: SECRET }, stop: ended.signal, ...around };
  const running = real.run(['forward', topic.name, url, ...flags], options);
  void running.finally(() => ended.abort());
  const isExpectedToRun = (await stats()).published > 0;
  await until('a drained topic', async () => {
    const { ready, leased } = await stats();
    return ended.signal.aborted || (isExpectedToRun && ready + leased === 0);
  });
  ended.abort();
  return running;
}

const stats = async () => (await real.client.topics.get(topic.name)).stats;

const reasons = async (id: string) => (await topic.message(id)).history.map(({ reason }) => reason);

function fileWith(text: string): string {
  const file = join(folder, `file-${++count}`);
  writeFileSync(file, text);
  return file;
}

describe('a webhook request', () => {
  it('has the exact body and a signature that the official library accepts', async () => {
    await using receiver = await WebhookReceiver.start();
    const json = '{ "id": 12345678901234567890, "name": "Zoë" }';
    await topic.publish(Buffer.from(json), { contentType: 'application/json' });
    await topic.publish('text');
    expect(await forward(`${receiver.origin}/hook?a=1`)).toMatchObject({ code: 0, out: '' });
    expect(receiver.requests.map(({ body }) => String(body))).toEqual([json, '"text"']);
    for (const { method, url, headers, body } of receiver.requests) {
      expect([method, url, headers['content-type']]).toEqual([
        'POST',
        '/hook?a=1',
        'application/json',
      ]);
      expect(new Webhook(SECRET).verify(body, headers)).toEqual(JSON.parse(String(body)));
      expect(() => new Webhook(secretOf('other')).verify(body, headers)).toThrow(/signature/);
    }
    expect(await stats()).toMatchObject({ ready: 0, acked: 2 });
  });

  it('signs the bytes of a binary body', async () => {
    await using receiver = await WebhookReceiver.start();
    const bytes = Buffer.of(0xff, 0, 0xfe);
    await topic.publish(bytes, { contentType: 'image/png' });
    await forward(receiver.origin);
    const { headers = {}, body } = receiver.requests[0] ?? {};
    const hmac = createHmac('sha256', Buffer.alloc(32, 'current'));
    hmac.update(`${headers['webhook-id']}.${headers['webhook-timestamp']}.`).update(bytes);
    expect([body, headers['content-type']]).toEqual([bytes, 'image/png']);
    expect(headers['webhook-signature']).toBe(`v1,${hmac.digest('base64')}`);
  });

  it('is signed with every secret in --secret-file', async () => {
    await using receiver = await WebhookReceiver.start();
    await topic.publish({ n: 1 });
    const secrets = [secretOf('new'), secretOf('old')];
    await forward(receiver.origin, [
      '--secret-file',
      fileWith(`\uFEFF${secrets.join('\r\n')}\r\n`),
    ]);
    const { headers = {}, body = '' } = receiver.requests[0] ?? {};
    for (const secret of secrets)
      expect(new Webhook(secret).verify(body, headers)).toEqual({ n: 1 });
    expect(() => new Webhook(SECRET).verify(body, headers)).toThrow(/signature/);
  });

  it('keeps its ID across a redrive and a restart of the forwarder', async () => {
    await using receiver = await WebhookReceiver.start((response) => response.writeHead(422).end());
    const { id } = await topic.publish({ order: 1 });
    await forward(receiver.origin);
    await topic.deadLetters.redrive();
    await forward(receiver.origin);
    const [first, second] = receiver.requests.map(({ headers }) => headers['webhook-id']);
    expect(first).toContain(`msg_${id}_`);
    expect(second).toBe(first);
  });

  it('keeps its ID across retries, and differs from other messages', async () => {
    await using receiver = await WebhookReceiver.start((response, _, number) =>
      response.writeHead(number === 1 ? 500 : 204).end(),
    );
    await topic.publishMany([1, 2].map((body) => ({ body, key: 'k' })));
    await forward(receiver.origin);
    const headers = receiver.requests.map((request) => request.headers);
    const [first, retry, next] = headers.map((each) => each['webhook-id']);
    expect([retry === first, next === first]).toEqual([true, false]);
    expect(first).toMatch(/^msg_[\w-]+$/);
    expect(headers.map((each) => each['rrmq-attempt'])).toEqual(['1', '2', '1']);
  });

  it('takes no headers from the text of a message', async () => {
    await using receiver = await WebhookReceiver.start();
    const key = 'ü\r\nx-extra: 1';
    await topic.publish(1, { key, attributes: { 'x-extra': '1', 'webhook-id': 'mine' } });
    await forward(receiver.origin);
    const { headers = {} } = receiver.requests[0] ?? {};
    expect(decodeURIComponent(headers['rrmq-key'] ?? '')).toBe(key);
    expect([headers['x-extra'], headers['webhook-id']?.slice(0, 4)]).toEqual([undefined, 'msg_']);
  });

  it('carries credentials, which stay out of logs and reasons', async () => {
    await using receiver = await WebhookReceiver.start((response, { url, headers }) =>
      response.writeHead(401).end(`${url} ${headers['authorization']} ${headers['x-api-key']}`),
    );
    const { id } = await topic.publish(1);
    const url = `${receiver.origin.replace('//', '//ada:p%40ssword@')}/hooks/T0KEN-in-the-path?code=qu%2Fery-token`;
    const { err } = await forward(url, ['--header-file', fileWith('X-Api-Key: header-token\r\n')]);
    expect(receiver.requests[0]?.headers).toMatchObject({
      authorization: `Basic ${btoa('ada:p@ssword')}`,
      'x-api-key': 'header-token',
    });
    expect((await reasons(id))[0]).toBe(
      'HTTP 401 Unauthorized\n/hooks/[redacted]?code=[redacted] Basic [redacted] [redacted]',
    );
    expect(err.replace(/^rrmq: Waiting for 1 request .*\n/m, '')).toBe(
      `rrmq: Job ${id} failed (HTTP 401 Unauthorized).\n`.repeat(2),
    );
  });
});

describe('a webhook response', () => {
  it.each([
    [400, [], 2, 'failures'],
    [500, [], 2, 'failures'],
    [422, [], 1, 'rejected'],
    [422, ['--reject-status', 'none'], 2, 'failures'],
    [410, ['--reject-status', '400,410'], 1, 'rejected'],
  ])('with status %d and %j causes %d requests', async (status, flags, requests, cause) => {
    await using receiver = await WebhookReceiver.start((response) =>
      response.writeHead(status).end('No such order'),
    );
    const { id } = await topic.publish(1);
    expect(await forward(receiver.origin, flags)).toMatchObject({ code: 0 });
    expect(receiver.requests).toHaveLength(requests);
    expect((await topic.message(id)).death?.reason).toBe(cause);
    expect((await reasons(id))[0]).toMatch(new RegExp(`^HTTP ${status} [\\w ]+\nNo such order$`));
  });

  it('that redirects is a failure and is not followed', async () => {
    await using receiver = await WebhookReceiver.start((response) =>
      response.writeHead(307, { location: '/moved?session=1' }).end(),
    );
    const { id } = await topic.publish(1);
    await forward(`${receiver.origin}/hook`);
    expect(receiver.requests.map(({ url }) => url)).toEqual(['/hook', '/hook']);
    expect((await reasons(id))[0]).toContain(`redirect to ${receiver.origin}/moved was not`);
  });

  it('with status 410 stops the command and keeps the messages', async () => {
    await using receiver = await WebhookReceiver.start((response) => response.writeHead(410).end());
    await topic.publishMany([{ body: 1 }, { body: 2 }]);
    const ran = await forward(receiver.origin);
    expect(ran).toMatchObject({ code: 1, err: expect.stringContaining('410 Gone, so forwarding') });
    expect(await stats()).toMatchObject({ ready: 2, failed: 1 });
  });

  it('with Retry-After delays the message and pauses the other requests', async () => {
    await using receiver = await WebhookReceiver.start((response) =>
      response.writeHead(429, { 'retry-after': '3600' }).end(),
    );
    const first = await topic.publish(1);
    const stop = new AbortController();
    const options = { env: { RRMQ_WEBHOOK_SECRET: SECRET }, stop: stop.signal };
    const running = real.run(['forward', topic.name, receiver.origin, '-c', '4'], options);
    await until('the failure', async () => (await stats()).failed === 1);
    await topic.publish(2);
    await until('the release of the second job', async () => {
      const { delivered, ready } = await stats();
      return delivered === 2 && ready === 1;
    });
    stop.abort();
    expect(await running).toMatchObject({ code: 0 });
    const { until: due = '', history } = await topic.message(first.id);
    expect(Date.parse(due) - Date.parse(history[0]?.at ?? '')).toBe(3_600_000);
    expect(receiver.requests).toHaveLength(1);
    expect(await stats()).toMatchObject({ failed: 1, delayed: 1 });
  });

  it.each([
    [undefined, 120_000],
    [{ initialMs: 900_000 }, 1_800_000],
    [{ maxMs: 90_000 }, 90_000],
    [{ initialMs: 1 }, 50_000],
  ])(
    'with Retry-After never shortens the current backoff, overridden by %j',
    async (backoff, ms) => {
      await using receiver = await WebhookReceiver.start(async (response) => {
        await real.client.topics.update(topic.name, {
          backoff: { initialMs: 60_000, maxMs: 600_000 },
        });
        response.writeHead(503, { 'retry-after': '50' }).end();
      });
      const { id } = await topic.publish(1, { backoff, maxFailures: 5 });
      await (await topic.receive())[0]?.nack({ delayMs: 0 });
      await forward(receiver.origin);
      const { until: due = '', history } = await topic.message(id);
      expect(Date.parse(due) - Date.parse(history.at(-1)?.at ?? '')).toBe(ms);
    },
  );

  it('that never arrives is a failure', async () => {
    await using receiver = await WebhookReceiver.start((response, { headers }) =>
      headers['rrmq-attempt'] === '1' ? response.destroy() : undefined,
    );
    const { id } = await topic.publish(1);
    await forward(receiver.origin, ['--job-timeout', '500ms']);
    expect((await reasons(id)).at(-1)).toBe(
      `Request to ${receiver.origin} failed: no response within 500ms`,
    );
    expect(await stats()).toMatchObject({ failed: 2, dead: 1 });
  });

  it('that never ends is read only in part, and its status counts', async () => {
    await using receiver = await WebhookReceiver.start((response) =>
      response.writeHead(200).write('x'.repeat(100_000)),
    );
    await topic.publish(1);
    await forward(receiver.origin, ['--job-timeout', '1h']);
    expect(await stats()).toMatchObject({ acked: 1 });
  });

  const big = '{"id":12345678901234567890}';

  it.each([
    ['JSON', 'application/json', big, `,"body":${big}`],
    ['text', 'text/plain', '42', ',"body":"42"'],
    ['malformed JSON', 'application/json', '{', ',"body":"{"'],
    ['no body', 'text/plain', '', ''],
    ['bytes', 'image/png', Buffer.of(0xff), ',"bodyBase64":"/w=="'],
    [
      'a long body',
      'text/plain',
      '€'.repeat(20_000),
      `,"body":"${'€'.repeat(10_922)}","truncated":true`,
    ],
    [
      'text that escaping inflates',
      'text/plain',
      '\0'.repeat(30_000),
      `,"bodyBase64":"${'A'.repeat(40_000)}"`,
    ],
  ])('with %s becomes the result', async (_title, type, body, members) => {
    await real.client.topics.update(topic.name, { retention: { maxMessages: 1 } });
    await using receiver = await WebhookReceiver.start((response) =>
      response.writeHead(201, { 'content-type': type }).end(body),
    );
    const { id } = await topic.publish(1);
    await forward(receiver.origin);
    expect((await real.run(['wait', topic.name, id])).out).toBe(`{"status":201${members}}\n`);
  });

  it('that is nested too deeply for a result still acks the message', async () => {
    await real.client.topics.update(topic.name, { retention: { maxMessages: 1 } });
    await using receiver = await WebhookReceiver.start((response) =>
      response
        .writeHead(200, { 'content-type': 'application/json' })
        .end('['.repeat(600) + ']'.repeat(600)),
    );
    await topic.publish(1);
    expect((await forward(receiver.origin)).err).toContain('acked without a result');
    expect(await stats()).toMatchObject({ acked: 1, failed: 0 });
  });

  const now = 'Sun, 06 Nov 1994 08:49:00 GMT';

  it.each([
    ['120', undefined, 120_000],
    ['9'.repeat(400), undefined, 86_400_000],
    ['Sun, 06 Nov 1994 08:49:37 GMT', undefined, 37_000],
    ['Sunday, 06-Nov-94 08:49:37 GMT', undefined, 37_000],
    ['Sun Nov  6 08:49:37 1994', undefined, 37_000],
    ['Sun, 06 Nov 1994 10:00:05 GMT', 'Sun, 06 Nov 1994 10:00:00 GMT', 5000],
    ['Sun, 06 Nov 1994 08:00:00 GMT', undefined, undefined],
    ...['0', '-5', '1.5', 'soon 2999', ''].map((text) => [text, undefined, undefined] as const),
  ])('with Retry-After %j and Date %j means %j ms', (text, date, ms) => {
    expect(retryAfterMs({ 'retry-after': text, date }, Date.parse(now))).toBe(ms);
  });

  // Each word is a message and its attempt number, or "ok" for a successful request.
  it.each([
    [503, '5', 'a1', 5000],
    [429, '3600', 'a1', 60_000],
    [429, undefined, 'a1 a2', 0],
    [429, undefined, 'a2 b2', 1000],
    [500, '5', 'a1', 0],
    [503, undefined, 'a1', 0],
    [502, '5', 'a1 a2 a3 a4 a5', 0],
    [502, undefined, 'a2 b2 c2 d2 e2', 0],
    [502, undefined, 'a1 b1 ok c1 d1 e1', 0],
    [504, undefined, 'a1 b1 c1 d1 e1', 1000],
    [521, undefined, 'a1 b1 c1 d1 e1', 1000],
  ])(
    'with status %d and Retry-After %j for %s pauses all requests for %d ms',
    (status, text, words, ms) => {
      const detector = new OverloadDetector();
      const pauses = words.split(' ').map((word) => {
        const response = { status: word === 'ok' ? 200 : status, headers: { 'retry-after': text } };
        return detector.record(response, { id: word.charAt(0), attempt: Number(word[1]) });
      });
      expect(pauses.at(-1)).toBe(ms);
    },
  );
});

describe('a receiver that is down', () => {
  it.each([
    ['ECONNRESET', 1, 1000],
    ['ETIMEDOUT', 1, 1000],
    ['CERT_HAS_EXPIRED', 1, 1000],
    ['ECONNRESET', 2, 0],
    ['ECONNREFUSED', 2, 1000],
    ['ENOTFOUND', 2, 1000],
  ])('with five times %s on attempt %d pauses all requests for %d ms', (code, attempt, ms) => {
    const detector = new OverloadDetector();
    const pauses = Array.from({ length: 5 }, () => detector.recordError(code, { attempt }));
    expect(pauses).toEqual([0, 0, 0, 0, ms]);
  });

  it('gets one request at a time, and all of them again once it responds', async () => {
    let isDown = true;
    const times: number[] = [];
    const held: ServerResponse[] = [];
    await using receiver = await WebhookReceiver.start((response, _request, number) => {
      if (!isDown) return held.push(response);
      times.push(performance.now());
      isDown = number < 11;
      return isDown ? response.destroy() : response.end();
    });
    await topic.publishMany(Array.from({ length: 9 }, (_, body) => ({ body, maxFailures: 5 })));
    const running = forward(receiver.origin, ['-c', '9']);
    await until('concurrent requests', () => held[7]);
    for (const response of held) response.end();
    await running;
    expect((times[10] ?? 0) - (times[9] ?? 0)).toBeGreaterThan(900);
    expect(await stats()).toMatchObject({ acked: 9, failed: 10 });
  });

  it('costs no attempt if it only resets a reused connection', async () => {
    await using receiver = await WebhookReceiver.start((response, _request, number) =>
      number === 2 ? response.destroy() : response.end(),
    );
    await topic.publishMany([{ body: 1 }, { body: 2 }]);
    await forward(receiver.origin);
    const [, reset, repeated] = receiver.requests.map(({ headers }) => headers['webhook-id']);
    expect(repeated).toBe(reset);
    expect(await stats()).toMatchObject({ acked: 2, failed: 0 });
  });
});

describe('rrmq forward', () => {
  it('sends requests concurrently, and extends their leases', async () => {
    await real.client.topics.update(topic.name, { leaseMs: 1500 });
    const held: ServerResponse[] = [];
    await using receiver = await WebhookReceiver.start((response) => held.push(response));
    const [first] = await topic.publishMany([1, 2, 3].map((body) => ({ body })));
    const running = forward(receiver.origin, ['-c', '3']);
    await until('three requests', () => held[2]);
    const leaseEnd = async () => (await topic.message(first?.id ?? '')).until;
    const before = await leaseEnd();
    await until('an extension', async () => (await leaseEnd()) !== before);
    for (const response of held) response.end();
    await running;
    expect(await stats()).toMatchObject({ acked: 3, failed: 0 });
  });

  it.each([
    ['lets a request finish within the grace period', '1h', { acked: 1, ready: 1 }],
    ['aborts a request after the grace period', '1ms', { acked: 0, ready: 2 }],
  ])('%s', async (_title, grace, expected) => {
    const stop = new AbortController();
    await using receiver = await WebhookReceiver.start((response) => {
      stop.abort();
      if (grace === '1h') response.end();
    });
    await topic.publishMany([{ body: 1 }, { body: 2 }]);
    const ran = await forward(receiver.origin, ['--grace', grace], { stop: stop.signal });
    expect(ran).toMatchObject({ code: 0, err: expect.stringContaining('Waiting for 1 request') });
    expect(await stats()).toMatchObject({ ...expected, failed: 0 });
  });

  it.each([
    ['no secret', '', undefined, 'Webhooks need a signing secret.'],
    ['a short secret', `${SECRET} whsec_hunter22`, undefined, 'Secret 2 in RRMQ_WEBHOOK_SECRET'],
    ['a quoted secret', `"${SECRET}"`, undefined, 'without quotes'],
    ['a malformed header', SECRET, '\nBearer hunter22', 'Line 2 of --header-file'],
    ['a reserved header', SECRET, 'Webhook-Id: hunter22', 'sets "webhook-id"'],
  ])('refuses %s without printing it', async (_title, secret, header, expected) => {
    await using receiver = await WebhookReceiver.start();
    const flags = header === undefined ? [] : ['--header-file', fileWith(header)];
    const ran = await forward(receiver.origin, flags, { env: { RRMQ_WEBHOOK_SECRET: secret } });
    expect(ran).toMatchObject({ code: 2, err: expect.stringContaining(expected) });
    expect(ran.err).not.toMatch(/hunter22|whsec_\w/);
  });

  it('refuses a URL without a scheme, and does not print it', async () => {
    await using receiver = await WebhookReceiver.start();
    const { code, err } = await forward(receiver.origin.replace('http://', 'ada:hunter22@'));
    expect([code, err.includes('hunter22'), err.includes('not a valid')]).toEqual([2, false, true]);
  });
});
