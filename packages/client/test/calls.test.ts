import { describe, expect, it } from '@jest/globals';
import { connect, RrmqError } from '@rrmq/client';
import { timeOutInBackoff } from './support/deadlines.ts';
import { errorOf, useFixture } from './support/fixture.ts';
import type { Fault } from './support/scripted-cluster.ts';

const fixture = useFixture();

describe('pop', () => {
  it('returns messages in FIFO order, and undefined when the topic is empty', async () => {
    fixture().cluster.topics.set('a/b ☃', ['1', '', '3']);
    const client = fixture().connect();
    const popped = [];
    for (let i = 0; i < 4; i++) popped.push(await client.pop('a/b ☃'));
    expect(popped).toEqual(['1', '', '3', undefined]);
  });

  it.each(['.', '..', '__proto__', '%2e', 'a?b#c', '😀'])(
    'reaches the topic named %p',
    async (name) => {
      fixture().cluster.topics.set(name, ['here']);
      expect(await fixture().connect().pop(name)).toBe('here');
    },
  );

  it('fails for an unknown topic', async () => {
    const error = await errorOf(fixture().connect().pop('nowhere'));
    expect(error).toMatchObject({ code: 'unknown-topic', status: 404, outcome: 'none' });
  });

  const unknown: [string, Fault, string][] = [
    ['a reset', { kind: 'reset', applied: true }, 'connection-lost'],
    ['a silent node', { kind: 'hang', applied: true }, 'timeout'],
    ['a broken reply', { kind: 'half-reply', applied: true }, 'connection-lost'],
    [
      '408',
      { kind: 'refuse', code: 'not-committed-in-time', applied: true },
      'not-committed-in-time',
    ],
    ['500', { kind: 'refuse', code: 'internal-error', applied: false }, 'internal-error'],
  ];

  it.each(unknown)('is never retried after %s', async (_name, fault, code) => {
    const { cluster } = fixture();
    cluster.topics.set('t', ['1', '2']);
    cluster.faults.push(fault);
    const client = fixture().connect(fault.kind === 'hang' ? { answerTimeoutMs: 400 } : {});
    const error = await errorOf(client.pop('t'));
    expect(error).toMatchObject({ code, outcome: 'unknown' });
    expect(cluster.leaderCalls).toHaveLength(1);
  });

  it.each(['overloaded', 'unconfirmed', 'no-leader', 'shutting-down'] as const)(
    'is retried after %s, which changed nothing',
    async (code) => {
      const { cluster } = fixture();
      cluster.topics.set('t', ['1']);
      cluster.faults.push({ kind: 'refuse', code, applied: false });
      expect(await fixture().connect().pop('t')).toBe('1');
    },
  );
});

describe('topics.create', () => {
  it('creates a topic and fails if it already exists', async () => {
    const client = fixture().connect();
    expect(await client.topics.create('t')).toMatchObject({ name: 't', created: true });
    expect(await errorOf(client.topics.create('t'))).toMatchObject({ code: 'topic-exists' });
    expect(await client.topics.create('t', {}, { ifNotExists: true })).toMatchObject({
      created: false,
    });
  });

  it('is retried after 504', async () => {
    const { cluster } = fixture();
    cluster.faults.push({ kind: 'refuse', code: 'not-committed-in-time', applied: false });
    expect(await fixture().connect().topics.create('t')).toMatchObject({
      name: 't',
      created: true,
    });
    expect([...cluster.topics.keys()]).toEqual(['t']);
  });
});

describe('topics.list', () => {
  it('are listed in creation order', async () => {
    const client = fixture().connect();
    for (const name of ['b', '10', '__proto__', 'a']) await client.topics.create(name);
    const names: string[] = [];
    for await (const { name } of client.topics.list()) names.push(name);
    expect(names).toEqual(['b', '10', '__proto__', 'a']);
  });
});

describe('status', () => {
  it('reports every URL, reachable or not', async () => {
    const { cluster } = fixture();
    await cluster.kill(2);
    const report = await fixture().connect().status();
    expect(report).toMatchObject([
      { url: cluster.urls[0], reachable: true, role: 'Leader', term: 1 },
      { url: cluster.urls[1], reachable: true, role: 'Follower', term: 1 },
      { url: cluster.urls[2], reachable: false, error: { code: 'unreachable', outcome: 'none' } },
    ]);
  });
});

describe('an unrecognized response', () => {
  it.each([
    [200, '<html>', 'unknown'],
    [200, '{"success":"yes"}', 'unknown'],
    [200, '{"success":false}', 'unknown'],
    [400, '{"success":false}', 'none'],
    [302, '', 'none'],
  ] as const)('%i %s fails the call', async (status, body, outcome) => {
    fixture().cluster.topics.set('t', ['1']);
    fixture().cluster.faults.push({ kind: 'reply', status, body });
    const error = await errorOf(fixture().connect().pop('t'));
    expect(error).toMatchObject({ code: 'unexpected-reply', status, outcome, retryable: false });
  });
});

describe('a failed call', () => {
  it('reports its outcome when it is aborted', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', ['1']);
    const before = AbortSignal.abort();
    const client = fixture().connect();
    const unsent = await errorOf(client.pop('t', { signal: before }));
    expect(unsent).toMatchObject({ code: 'aborted', outcome: 'none', retryable: false });
    const controller = new AbortController();
    cluster.faults.push({ kind: 'hang', applied: true });
    const sent = errorOf(client.pop('t', { signal: controller.signal }));
    while (cluster.topics.get('t')?.length !== 0) await new Promise(setImmediate);
    controller.abort();
    expect(await sent).toMatchObject({ code: 'aborted', outcome: 'unknown' });
  });

  it('reports the underlying error when it times out', async () => {
    fixture().cluster.leader = -1;
    using _ = timeOutInBackoff(1);
    const client = fixture().connect({ retryDelayMs: 3_600_000, retryDelayMsMax: 3_600_000 });
    const error = await errorOf(client.topic('t').publish('m', { timeoutMs: 60_000 }));
    expect(error).toMatchObject({ code: 'no-leader', outcome: 'none', retryable: true });
    expect(error.message).toContain('Timed out after 60000 ms. Attempts made: 1.');
  });

  it('reports unreachable when no node is running', async () => {
    const { cluster } = fixture();
    using _ = timeOutInBackoff(1);
    const client = fixture().connect({ retryDelayMs: 3_600_000, retryDelayMsMax: 3_600_000 });
    await Promise.all([cluster.kill(0), cluster.kill(1), cluster.kill(2)]);
    const error = await errorOf(client.topic('t').publish('m', { timeoutMs: 60_000 }));
    expect(error).toMatchObject({ code: 'unreachable', outcome: 'none', retryable: true });
    expect(error.url).toBe(cluster.urls[0]);
    const text = `No node is reachable (3 tried). Cannot connect to ${cluster.urls[0]}: connect`;
    expect(error.message.slice(0, text.length)).toBe(text);
    expect(error.message).toContain('start a local cluster with `rrmq dev`.');
  });
});

describe('close', () => {
  it('waits for pending calls and rejects new ones', async () => {
    const { cluster } = fixture();
    cluster.topics.set('t', []);
    const client = fixture().connect();
    const published = client.topic('t').publish('a');
    await client.close();
    await published;
    expect(await errorOf(client.topics.get('t'))).toMatchObject({
      code: 'closed',
      outcome: 'none',
    });
    await client.close();
  });
});

const NOT_A_URL = 'is not a valid node URL. Use an http or https URL without a query or fragment.';

describe('connect', () => {
  it.each([
    ['', 'One of the node URLs is empty.'],
    ['http://x,', 'One of the node URLs is empty.'],
    [['http://x', ''], 'One of the node URLs is empty.'],
    [[], 'At least one node URL is required.'],
    [undefined as never, 'The node URLs must be a string or an array of strings.'],
    [[7 as never], `"7" ${NOT_A_URL}`],
    ['localhost', `"localhost" ${NOT_A_URL}`],
    ['ftp://x', `"ftp://x" ${NOT_A_URL}`],
    ['http://x/?a', `"http://x/?a" ${NOT_A_URL}`],
    ['http://x#a', `"http://x#a" ${NOT_A_URL}`],
    [
      'http://x:1/v1',
      'A node URL must not include an API or dashboard path. Use http://x:1 instead of http://x:1/v1.',
    ],
  ])('rejects the URLs %j immediately: %s', (urls, message) => {
    expect(() => connect(urls)).toThrow(RrmqError);
    expect(() => connect(urls)).toThrow(
      expect.objectContaining({ code: 'invalid-parameter', outcome: 'none', message }),
    );
  });

  it.each(['localhost:7001', '127.0.0.1:7001/', '[::1]:7001'])(
    'treats %s as an http URL',
    async (host) => {
      const [report] = await fixture().connect({}, host).status();
      expect(report?.url).toBe(`http://${host.replace('/', '')}`);
    },
  );

  it('contacts many nodes without a listener leak warning', async () => {
    const warnings: Error[] = [];
    const warned = (warning: Error): void => void warnings.push(warning);
    process.on('warning', warned);
    const urls = Array.from({ length: 20 }, (_, i) => `http://127.0.0.1:${i + 1}`);
    const report = await fixture().connect({}, urls).status();
    await new Promise(setImmediate);
    process.off('warning', warned);
    expect(report).toHaveLength(20);
    expect(warnings).toEqual([]);
  });

  it.each([
    { timeoutMs: 0 },
    { timeoutMs: 2 ** 31 },
    { maxConcurrentPublishes: 1.5 },
    { maxPendingCalls: Number.NaN },
  ])('rejects the options %p', (options) => {
    expect(() => connect('http://127.0.0.1:1', options)).toThrow(RangeError);
  });

  it('accepts a comma-separated string', async () => {
    const { cluster } = fixture();
    const client = fixture().connect({}, cluster.urls.map((url) => `${url}/`).join(' , '));
    const report = await client.status();
    expect(report.map(({ url }) => url)).toEqual(cluster.urls);
  });
});
