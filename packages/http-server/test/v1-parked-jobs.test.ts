import { describe, expect, it } from '@jest/globals';
import { JobCalls, type Json } from './support/job-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const TO_FAILED = { deadLetterTo: { topic: 'failed' } };
const REDRIVE = { action: 'redrive', state: 'dead' };

/**
 * Starts a node on which `failed` holds the jobs 1-1 of `orders` and 2-1 of `mails`. The dead letters 1-2 and 3-1 are
 * in their own topics, and 1-3 and 3-4 are ready without having failed.
 */
async function startWithParkedJobs(): Promise<JobCalls> {
  const t = await JobCalls.start(TO_FAILED);
  const publish = (topic: string, fields = {}) =>
    t.ok('POST', `topics/${topic}/messages`, { body: 1, ...fields });
  await t.ok('PATCH', 'topics/mails', TO_FAILED);
  await publish('failed');
  await t.fail('failed');
  await publish('orders', { key: 'k', dedupId: 'order-7' });
  await t.fail();
  await publish('mails', { key: 'k' });
  await t.fail('mails');
  await publish('orders');
  await t.ok('POST', 'topics/orders/bulk', { action: 'reject', state: 'ready' });
  await publish('orders');
  await publish('failed');
  return t;
}

/** Reads a search one result at a time, so that every pass must continue at its cursor. */
async function search(t: JobCalls, query: string, head?: object): Promise<string[]> {
  const found: string[] = [];
  for (let cursor: unknown = undefined; cursor !== null;) {
    const position = typeof cursor === 'string' ? `&cursor=${cursor}` : '';
    const page = await t.get(`search?${query}&limit=1${position}`, head);
    for (const { id, parkedFrom } of page['messages'] as Record<string, string>[])
      found.push(parkedFrom === undefined ? `${id}` : `${id} from ${parkedFrom}`);
    cursor = page['nextCursor'];
  }
  return found.toSorted();
}

const ORDER = '1-1 from orders';
const MAIL = '2-1 from mails';

describe('a search with includeParked', () => {
  it.each([
    ['state=dead', ['1-2', '3-1'], [ORDER, '1-2', MAIL, '3-1']],
    ['state=dead&key=k', [], [ORDER, MAIL]],
    ['state=dead&topic=orders', ['1-2'], [ORDER, '1-2']],
    ['state=dead&topic=failed', ['3-1'], [ORDER, MAIL, '3-1']],
    ['state=dead&reason=declined&topic=mails', [], [MAIL]],
    ['state=dead&search=1-1', [], [ORDER]],
    ['state=dead&cause=card+declined&topic=orders', ['1-1'], [ORDER]],
    ['topic=orders', ['1-2', '1-3'], [ORDER, '1-2', '1-3']],
    ['topic=orders&state=all&key=k', [], [ORDER]],
    ['topic=orders&search=order-7', [], [ORDER]],
    ['key=k', ['1-1', '2-1'], [ORDER, MAIL]],
    ['topic=failed&key=k', ['1-1', '2-1'], [ORDER, MAIL]],
    ['state=ready', ['1-1', '1-3', '2-1', '3-4'], ['1-1', '1-3', '2-1', '3-4']],
    ['topic=orders&state=completed', [], []],
    ['topic=orders&waitsFor=approved', [], []],
  ])('finds and counts each job of %s once, and adds none by default', async (...row) => {
    const [query, byDefault, withParked] = row;
    await using t = await startWithParkedJobs();
    for (const [each, expected] of [
      [query, byDefault],
      [`${query}&includeParked=true`, withParked],
    ] as const) {
      expect(await search(t, each)).toEqual(expected);
      expect(await t.get(`count?${each}`)).toEqual({ count: expected.length, complete: true });
    }
  });

  it.each([
    [['read:orders'], 'state=dead', ['1-2']],
    [['read:orders'], 'topic=orders&key=k', []],
    [['read:failed'], 'state=dead', ['3-1']],
    [['read:failed'], 'key=k', ['1-1', '2-1']],
    [['read:orders', 'read:failed'], 'state=dead&key=k', [ORDER]],
  ])('with %j finds for %s only what both topics allow', async (scopes, query, expected) => {
    await using t = await startWithParkedJobs();
    const head = await bearerOf(t.node, ...scopes);
    expect(await search(t, `${query}&includeParked=true`, head)).toEqual(expected);
    expect(await t.get(`count?${query}&includeParked=true`, head)).toMatchObject({
      count: expected.length,
    });
  });

  it('leaves out the jobs that no redrive would select', async () => {
    await using t = await startWithParkedJobs();
    await t.lease('failed');
    await t.ok('PATCH', 'topics/mails', { deadLetterTo: null });
    expect(await search(t, 'state=dead&key=k&includeParked=true')).toEqual([]);
    expect(await search(t, 'key=k&includeParked=true')).toEqual(['1-1', '2-1']);
  });
});

describe('a bulk operation', () => {
  it.each([
    ['topics/orders/bulk', {}, 2, ['2-1 from mails', '3-1']],
    ['topics/orders/bulk', { includeParked: false }, 1, [ORDER, MAIL, '3-1']],
    ['topics/orders/bulk', { parkedIn: 'failed' }, 1, ['1-2', MAIL, '3-1']],
    ['bulk', { parkedIn: 'failed' }, 2, ['1-2', '3-1']],
    ['bulk', { parkedIn: 'orders' }, 0, [ORDER, '1-2', MAIL, '3-1']],
  ])('at %s with %j changes %d jobs, as its preview says', async (path, fields, count, left) => {
    await using t = await startWithParkedJobs();
    expect(await runBulk(t, `${path}?dryRun=true`, fields)).toBe(count);
    expect(await runBulk(t, path, fields)).toBe(count);
    expect(await search(t, 'state=dead&includeParked=true')).toEqual(left);
  });

  it('with includeParked set to false rejects no parked job', async () => {
    await using t = await startWithParkedJobs();
    const reject = { action: 'reject', state: 'all' };
    expect(await runBulk(t, 'bulk?dryRun=true', reject)).toBe(4);
    expect(await runBulk(t, 'bulk', { ...reject, includeParked: false })).toBe(2);
    expect(await search(t, 'state=ready')).toEqual(['1-1', '2-1']);
  });

  it('with onlyReadable selects what a search with the same token finds', async () => {
    await using t = await startWithParkedJobs();
    const head = await bearerOf(t.node, 'manage:*', 'read:orders');
    expect(await runBulk(t, 'bulk?dryRun=true', {}, head)).toBe(4);
    expect(await runBulk(t, 'bulk', { onlyReadable: true }, head)).toBe(1);
    expect(await search(t, 'state=dead&includeParked=true')).toEqual([ORDER, MAIL, '3-1']);
  });

  it.each([
    { action: 'delete', includeParked: true },
    { action: 'delete', parkedIn: 'failed' },
    { includeParked: false, parkedIn: 'failed' },
  ])('is refused with %j', async (fields) => {
    await using t = await startWithParkedJobs();
    expect(await t.send('POST', 'bulk', { ...REDRIVE, ...fields })).toMatchObject({ status: 400 });
  });

  /** Runs all steps, and returns the number of jobs that they change or would change. */
  async function runBulk(t: JobCalls, path: string, fields: object, head?: object) {
    let count = 0;
    for (let cursor: unknown = undefined; cursor !== null;) {
      const step = await t.ok('POST', path, { ...REDRIVE, ...fields, cursor }, head);
      count += Number(step['wouldChange'] ?? step['changed']);
      cursor = step['nextCursor'];
    }
    return count;
  }
});

describe('the list of topics with dead letters', () => {
  async function list(t: JobCalls, query: string, head?: object) {
    const { topics } = await t.get(`topics?filter=dead${query}`, head);
    return (topics as Json[]).map(({ name, parkedIn, holdsParked }) => ({
      name,
      parkedIn,
      holdsParked,
    }));
  }

  const [orders, failed] = [
    { name: 'orders', parkedIn: ['failed'] },
    { name: 'failed', holdsParked: true },
  ];

  async function startWithOneJob(): Promise<JobCalls> {
    const t = await JobCalls.start(TO_FAILED);
    await t.ok('PATCH', 'topics/mails', TO_FAILED);
    await t.publish();
    await t.fail();
    return t;
  }

  it('includes both topics of a parked job only on request', async () => {
    await using t = await startWithOneJob();
    expect(await list(t, '')).toEqual([]);
    expect(await list(t, '&includeParked=true')).toEqual([orders, failed]);
    expect(await t.state('topics?includeParked=true')).toBe('invalid-parameter');
  });

  it.each([
    [['read:orders', 'publish:failed'], []],
    [['read:failed', 'publish:orders'], [failed]],
    [['read:*'], [orders, failed]],
  ])('tells a token with %j only about the jobs that it may read', async (scopes, expected) => {
    await using t = await startWithOneJob();
    const head = await bearerOf(t.node, ...scopes);
    expect(await list(t, '&includeParked=true', head)).toEqual(expected);
  });

  it.each([
    [9000, ['orders', 'failed']],
    [11_000, ['orders', 'mails', 'failed']],
  ])('hides no topic behind %d newer jobs', async (count, expected) => {
    await using t = await startWithOneJob();
    const messages = Array.from({ length: 1000 }, () => ({ contentType: '', body: 'x' }));
    for (let sent = 0; sent < count; sent += 1000) await t.node.group.publish('failed', messages);
    expect((await list(t, '&includeParked=true')).map(({ name }) => name)).toEqual(expected);
  });
});
