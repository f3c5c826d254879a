import { describe, expect, it } from '@jest/globals';
import { JOB, JobCalls } from './support/job-calls.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const START = '2026-01-01T00:00:00.000Z';
const OPEN = { publishing: false, receiving: false };
const RESUME = 'rrmq topic resume orders --key acme';

const pause = (t: JobCalls, key = 'acme') => t.ok('POST', 'topics/orders/pause', { key });
const snooze = async (t: JobCalls) =>
  t.settle('release', await t.lease(), { delayMs: 5000, scope: 'key' });

describe('a paused key', () => {
  it('holds only its own jobs, until that key is resumed', async () => {
    await using t = await JobCalls.start();
    const paused = { ...OPEN, keyCount: 1, keys: [{ key: 'acme', since: START }] };
    expect(await pause(t)).toEqual({ paused });
    for (const key of ['acme', 'beta']) await t.publish({ key });
    await t.ok('PUT', 'topics/orders', {}, { 'If-Match': '*' });
    await t.ok('POST', 'topics/orders/resume', {});
    expect([(await t.receive())?.key, await t.receive()]).toEqual(['beta', undefined]);
    expect(await t.get('topics/orders')).toMatchObject({ paused, stats: { heldBack: 1 } });
    expect(await t.get('topics?limit=1')).toMatchObject({ topics: [{ paused: { keyCount: 1 } }] });
    expect(await t.ok('POST', 'topics/orders/resume', { key: 'acme' })).toEqual({ paused: OPEN });
    expect((await t.receive())?.key).toBe('acme');
  });

  it('ends by itself if a release has asked for it', async () => {
    await using t = await JobCalls.start({ keys: { concurrency: 5 } });
    for (const key of ['acme', 'acme']) await t.publish({ key });
    await snooze(t);
    const until = '2026-01-01T00:00:05.000Z';
    expect(await t.get(`${JOB}/diagnosis`)).toMatchObject({
      cause: 'key-paused',
      summary: `Key "acme" was paused by a handler until ${until}, which holds back 2 ready jobs.`,
      until,
    });
    expect(await t.receive()).toBeUndefined();
    await t.advance(5000);
    expect(await t.receive()).toMatchObject({ id: '1-1', failures: 0 });
    expect((await t.get('topics/orders'))['paused']).toEqual(OPEN);
  });

  it.each([
    ['no jobs', [], 'key-paused'],
    ['only its own jobs', ['acme', 'acme'], 'key-paused'],
    ['other jobs that lack a worker', ['acme', 'beta'], 'no-consumer'],
  ])('is named by the diagnosis of a topic with %s', async (_, keys, cause) => {
    await using t = await JobCalls.start();
    await pause(t);
    for (const key of keys) await t.publish({ key });
    expect(await t.get('topics/orders/diagnosis')).toMatchObject({
      cause,
      summary: expect.stringContaining('Key "acme" is paused'),
      ...(cause === 'key-paused' && { command: RESUME, key: 'acme' }),
    });
  });

  it('is named by the diagnosis of a delayed job', async () => {
    await using t = await JobCalls.start();
    await pause(t);
    await t.publish({ key: 'acme', delayMs: 1000 });
    expect((await t.get(`${JOB}/diagnosis`))['summary']).toContain('Key "acme" is paused');
  });

  it('is counted for every token, but named only to those that may know it', async () => {
    await using t = await JobCalls.start();
    await t.publish({ key: 'beta' });
    await snooze(t);
    await pause(t);
    const scopes = ['read:orders', 'manage:orders', 'publish:orders'];
    const seen = [];
    for (const scope of scopes)
      seen.push((await t.get('topics/orders', await bearerOf(t.node, scope)))['paused']);
    expect(seen).toMatchObject([
      { keyCount: 2, keys: [{ key: 'beta' }, { key: 'acme' }] },
      { keyCount: 2, keys: [{ key: 'acme' }] },
      { keyCount: 2 },
    ]);
    expect(seen[2]).not.toHaveProperty('keys');
  });

  it.each([
    [{ key: 'acme' }, [true, undefined]],
    [{ receiving: true }, [true, true]],
    [{ publishing: true }, [undefined, undefined]],
  ])('or topic is reported by an extension after a pause of %j', async (body, expected) => {
    await using t = await JobCalls.start();
    for (const key of ['acme', 'beta']) await t.publish({ key });
    const tokens = [await t.lease(), await t.lease()];
    await t.ok('POST', 'topics/orders/pause', body);
    const { settled } = await t.ok('POST', 'topics/orders/extend', { tokens });
    expect((settled as { paused?: true }[]).map(({ paused }) => paused)).toEqual(expected);
  });

  it('or topic does not change the response to a repeated extension', async () => {
    await using t = await JobCalls.start();
    await t.publish({ key: 'acme' });
    const tokens = [await t.lease()];
    const extend = () =>
      t.ok('POST', 'topics/orders/extend', { tokens }, { 'Idempotency-Key': 'one' });
    const original = await extend();
    await t.ok('POST', 'topics/orders/pause', { key: 'acme' });
    expect(await extend()).toEqual(original);
  });

  it.each([
    { key: '' },
    { key: null },
    { key: 'k'.repeat(257) },
    { key: 'acme', publishing: true },
  ])('is refused for the body %j, which pauses nothing', async (body) => {
    await using t = await JobCalls.start();
    expect(await t.send('POST', 'topics/orders/pause', body)).toMatchObject({ status: 400 });
    expect((await t.get('topics/orders'))['paused']).toEqual(OPEN);
  });

  it('is refused while the cluster holds an older version', async () => {
    await using t = await JobCalls.start({}, {}, 24);
    await t.publish({ key: 'acme' });
    const release = { tokens: [await t.lease()], delayMs: 5000, scope: 'key' };
    expect([
      await t.send('POST', 'topics/orders/pause', { key: 'acme' }),
      await t.send('POST', 'topics/orders/release', release),
    ]).toMatchObject([{ code: 'member-outdated' }, { code: 'member-outdated' }]);
  });
});
