import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { v1Endpoints } from '@rrmq/contract';
import { toPattern } from '../src/failure-text/reason-patterns.ts';
import { summarizeReason } from '../src/failure-text/reason-summary.ts';
import { JobCalls } from './support/job-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

/**
 * The reasons of failed jobs, by their real cause. They were captured from Node.js 20, axios 1.23, pg 8.23, Prisma 7.10
 * and Python 3.11 with local HTTP and PostgreSQL servers. Only the directory names were changed.
 */
const CAPTURED = JSON.parse(
  readFileSync('packages/http-server/test/support/captured-failures.json', 'utf8'),
) as Record<string, string[]>;

const TRACEBACK = 'Traceback (most recent call last):\n  File "a.py", line 1\n    get(timeout=5)\n';

const countGroups = (template: string, values: readonly string[]): number =>
  new Set(values.map((value) => toPattern(summarizeReason(template.replace('%', value))))).size;

describe('failures', () => {
  it.each([
    ['Mailbox unavailable: <%>', 'ann@example.com', 'b.c+d@example.org'],
    ['GET https://example.com/% failed', 'users/ann', 'orders?id=7'],
    ["ENOENT: no such file, open '%'", '/data/a b.csv', String.raw`C:\data\b`],
    ['Cannot read %: denied', '/data/ann', 'uploads/bob.pdf'],
    ['User "%" does not exist', 'ann', 'Bob Smith'],
    ["No such customer: '%'", 'cus_NffrFeUfNVbHib', 'cus_9s6XKzkNRiz8i3'],
    ['Order % not found', '404', '17'],
    ['Invalid zip code %', '90210', '10115'],
    ['Query returned % rows', '500', '2'],
    ['Internal error %', '3f2a91bc-77aa', '8c1d22ef-0b31'],
    ['Key (name)=(%) already exists', 'ann', 'bob'],
    ['Missing items %', '1', '2, 3, 4'],
    ['Expired on % 2027', 'Mon Jan 04', 'Tue Feb 02'],
    ['read tcp 10.0.0.1:%: reset', '51234', '40001'],
    ['%Disk full', '\n ', '\u001b[31m'],
    ['Error: Cannot %\nCaused by: Error: Disk full', 'save', 'export'],
    ['AggregateError\nCaused by: %', 'E: a\nCaused by: E: b', 'E: b\nCaused by: E: a'],
  ])('like %j form one group', (template, ...values) => {
    expect(countGroups(template, values)).toBe(1);
  });

  it.each([
    ...[
      'HTTP %',
      'Error: % from the API',
      'API error (%)',
      'statusCode=%',
      '{"status":%}',
      'Upstream responded with %',
      'Request failed: %',
      'Response code %',
      'HTTP error! status: %',
      'Stripe returned %',
      'Error: HTTP %\nCaused by: Error: Bad response',
    ].map((template) => [template, '402', '503']),
    ['exit code %', '1', '137'],
    ['Error: Failed [code: %]', '40001', '40P01'],
    ['connect ECONNREFUSED 10.0.0.1:%', '5432', '6379'],
    ['GET https://%.example.com/a failed', 'mail', 'pay'],
    ["Cannot read properties of undefined (reading '%')", 'id', 'total'],
    ["Cannot find module '%'", './a.js', './b.js'],
    ['{"error":"%"}', 'declined', 'busy'],
    ['Charge failed: "%"', 'card declined', 'gateway timeout'],
    ['ZodError: [\n  {\n    "path": [\n      "%"\n    ]\n  }\n]', 'email', 'name'],
    ['%\nCaused by: Error: Bad request', 'Card declined', 'Unknown address'],
    ['Error: %\nCaused by: {}', 'Card declined', 'Unknown address'],
    [`${TRACEBACK}KeyError: '%'`, 'email', 'name'],
    [
      `${TRACEBACK}KeyError: 1\n\nDuring handling of the above exception\n\n${TRACEBACK}%`,
      'A: a',
      'B: b',
    ],
  ])('like %j form two groups', (template, ...values) => {
    expect(countGroups(template, values)).toBe(2);
  });
});

async function reject(t: JobCalls, reason: string, topic = 'orders', body = ''): Promise<string> {
  await t.ok('POST', `topics/${topic}/messages`, { body: { body } });
  const { id = '', token = '' } = (await t.receive(topic)) ?? {};
  await t.settle('reject', token, { reason }, topic);
  return id;
}

const listCauses = async (t: JobCalls, query = '', head?: object) =>
  v1Endpoints.listRootCauses.replies[200].parse(await t.get(`dead/causes${query}`, head)).causes;

async function select(
  t: JobCalls,
  filter: Record<string, string>,
  head?: object,
): Promise<string[]> {
  const query = new URLSearchParams({ topic: 'orders', state: 'dead', only: 'jobs', ...filter });
  const { messages, nextCursor: cursor } = v1Endpoints.searchCluster.replies[200].parse(
    await t.get(`search?${query.toString()}`, head),
  );
  const ids = messages.map(({ id, originalId = id }) => originalId);
  return cursor === null ? ids : [...ids, ...(await select(t, { ...filter, cursor }, head))];
}

describe('a listed cause', () => {
  it.each([{}, { deadLetterTo: { topic: 'failed' } }])(
    'selects exactly the jobs of one real cause with the settings %j',
    async (settings) => {
      await using t = await JobCalls.start(settings);
      const odd = [
        '',
        'Bell\u0007\trang',
        '*',
        'status code *',
        'status code 402',
        `${'x'.repeat(600)} a`,
        `${'x'.repeat(600)} b`,
      ];
      const expected: string[][] = [];
      for (const reasons of [...Object.values(CAPTURED), ...odd.map((reason) => [reason])]) {
        expected.push([]);
        for (const reason of reasons) expected.at(-1)?.push(await reject(t, reason));
      }
      const causes = await listCauses(t);
      expect(causes).toHaveLength(expected.length);
      for (const { reason, count } of causes) {
        const ids = await select(t, { cause: reason });
        expect(ids).toHaveLength(count);
        expect(expected).toContainEqual(ids);
      }
    },
  );

  it('does not select a blocked job with the same reason', async () => {
    await using t = await JobCalls.start();
    const step = { topic: 'orders', body: 1 };
    await t.ok('POST', 'flows', {
      messages: [
        { ...step, name: 'a' },
        { ...step, name: 'b', after: ['a'] },
      ],
    });
    await t.fail();
    const { history } = v1Endpoints.getMessage.replies[200].parse(
      await t.get('topics/orders/messages/1-2'),
    );
    const cause = history[0]?.reason ?? '';
    await reject(t, cause);
    expect(await select(t, { cause })).toEqual(['1-3']);
    expect(await select(t, { cause: `${cause} (blocked)` })).toEqual(['1-2']);
  });
});

describe('a filter', () => {
  it.each<[Record<string, string>, number[]]>([
    [{ reason: 'failure' }, []],
    [{ search: 'nack' }, []],
    [{ search: 'rejected', in: 'reason' }, []],
    [{ reason: 'timeout' }, []],
    [{ reason: 'recent' }, []],
    [{ search: 'timeout', in: 'reason' }, [1, 2, 3]],
    [{ reason: 'disk FULL' }, [2]],
    [{ cause: 'Page 7: status code 402' }, [4]],
    [{ cause: 'Page *: status code 402' }, [4, 5]],
    [{ cause: 'Page *: status code *' }, [4, 5, 6]],
    [{ cause: '*' }, []],
    [{ search: 'nice' }, []],
    [{ search: String.raw`on\nice` }, [3]],
  ])('%j selects %j', async (filter, sequences) => {
    await using t = await JobCalls.start({ maxFailures: 2 });
    await t.publish();
    for (const reason of ['timeout', 'database is down'])
      await t.settle('nack', await t.lease(), { reason, delayMs: 0 });
    await reject(
      t,
      'Error: No\n    at listOnTimeout (node:internal/timers:1:1)\nCaused by: Disk full',
    );
    await reject(t, `${TRACEBACK}KeyError: 1`, 'orders', 'on\nice');
    for (const [page, status] of [
      [7, 402],
      [8, 402],
      [7, 503],
    ])
      await reject(t, `Page ${page}: status code ${status}`);
    expect(await select(t, filter)).toEqual(sequences.map((sequence) => `1-${sequence}`));
  });
});

/** Fails one job in place and, a second later, parks one job of `orders` and one of `mails`. */
async function park(): Promise<JobCalls> {
  const t = await JobCalls.start();
  await reject(t, 'Disk full');
  await t.advance(1000);
  for (const topic of ['orders', 'mails']) {
    await t.ok('PATCH', `topics/${topic}`, { deadLetterTo: { topic: 'failed' } });
    await reject(t, 'Disk full', topic);
  }
  return t;
}

describe('jobs in a dead-letter topic', () => {
  it('count under the topic that they failed in, until a consumer takes them', async () => {
    await using t = await park();
    await t.ok('POST', 'topics/failed/messages', { body: 'not a failure' });
    const group = {
      reason: 'Disk full',
      count: 2,
      exampleId: '1-2',
      parked: [{ topic: 'failed', count: 1 }],
    };
    expect(await listCauses(t)).toMatchObject([
      { topic: 'orders', ...group },
      { topic: 'mails', count: 1 },
    ]);
    expect(await t.get('topics/orders/dead/reasons')).toMatchObject({
      reasons: [group],
      complete: true,
    });
    expect(await select(t, { cause: 'Disk full' })).toEqual(['1-1', '1-2']);
    expect(await listCauses(t, '?topic=orders&since=2026-01-01T00:00:01Z')).toMatchObject([
      { count: 1, exampleId: '1-2' },
    ]);
    expect(await listCauses(t, '?topic=failed')).toHaveLength(2);
    await t.lease('failed');
    expect(await listCauses(t)).toMatchObject([{ count: 1 }, { count: 1 }]);
    expect(await t.get('topics/orders/dead/reasons')).toMatchObject({ reasons: [{ count: 1 }] });
  });

  it.each([
    ['orders', 'rrmq dead causes orders'],
    ['failed', 'rrmq dead causes failed'],
    ['orders/messages/1-2', 'rrmq dead redrive orders 1-2'],
    ['failed/messages/3-1', 'rrmq dead redrive orders 1-2'],
  ])('make the diagnosis of %s suggest `%s`', async (path, command) => {
    await using t = await park();
    expect(await t.get(`topics/${path}/diagnosis`)).toMatchObject({ command });
  });

  it('are hidden from a token that cannot receive from that topic', async () => {
    await using t = await park();
    await t.get('topics/orders/dead/reasons');
    const head = await bearerOf(t.node, 'receive:orders');
    expect(await listCauses(t, '', head)).toMatchObject([{ count: 1, exampleId: '1-1' }]);
    expect(await t.get('topics/orders/dead/reasons', head)).toMatchObject({ scanned: 1 });
    expect(await select(t, { cause: 'Disk full' }, head)).toEqual(['1-1']);
    expect(await t.get('topics/orders/diagnosis', head)).not.toHaveProperty('command');
  });
});
