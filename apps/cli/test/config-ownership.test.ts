import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { NewSchedule } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';
import type { RunResult } from './support/shell.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start(1);
});

afterAll(() => real[Symbol.asyncDispose]());

beforeEach(async () => {
  const { client } = real;
  for await (const { name } of client.schedules.list()) await client.schedules.delete(name);
  for await (const { name } of client.topics.list()) await client.topics.delete(name);
});

const apply = (file: string | object, ...flags: string[]): Promise<RunResult> =>
  real.run(['apply', '-f', '-', ...flags], {
    stdin: [typeof file === 'string' ? file : JSON.stringify(file)],
  });

const exported = async (on = real): Promise<object> =>
  JSON.parse((await on.run(['export', '-o', 'json'])).out) as object;

const unchanged = { code: 0, out: '', err: '' };
const topics = { a: {}, b: {} };
const schedule = { topic: 'a', everyMs: 86_400_000, message: { body: 1 } };
const subscription = { source: 'a', topic: 'b' };
const bare = { topics, subscriptions: [], schedules: {} };
const full = { topics, subscriptions: [subscription], schedules: { s: schedule } };
const unmanaged = {
  topics,
  subscriptions: [{ ...subscription, managed: false }],
  schedules: { s: { ...schedule, managed: false } },
};

/** Stores the contents of `full` as an application would. */
async function storeWithSdk(): Promise<void> {
  await real.client.topics.ensure(['a', 'b']);
  await real.client.topics.subscribe('b', 'a');
  await real.client.schedules.put('s', schedule);
}

describe('apply --prune', () => {
  it('lists what an application has stored as left alone, also in a dry run', async () => {
    await storeWithSdk();
    const err = [
      'Left alone: schedule "s", which no file manages.\n',
      'Left alone: subscription from "a" to "b", which no file manages.\n',
    ].join('');
    expect(await apply(bare, '--prune', '--dry-run')).toMatchObject({
      err: expect.stringContaining(err),
    });
    expect(await apply(bare, '--prune')).toEqual({ ...unchanged, err });
    expect(await exported()).toEqual(unmanaged);
  });

  it('keeps the topics that those need', async () => {
    const { client } = real;
    await client.topics.ensure(['source', 'subscriber', 'parked', 'last', 'unused']);
    await client.topics.ensure('runs', { deadLetterTo: { topic: 'last' } });
    await client.topics.subscribe('subscriber', 'source', {
      deadLetterTo: 'parked',
      keepIfMissing: true,
    });
    await client.schedules.put('s', { ...schedule, topic: 'runs' });
    const { out, err } = await apply({ topics: { last: {} } }, '--prune', '--yes');
    expect(out).toBe('applied\tdelete\ttopic\tunused\t-\n');
    const kept = Array.from(
      err.matchAll(/topic "(\w+)", which is still in use/g),
      ([, name]) => name,
    );
    expect(kept).toEqual(['parked', 'runs', 'source', 'subscriber']);
  });

  it('keeps the topics of subscriptions that its token cannot see', async () => {
    const { client } = real;
    await client.topics.ensure(['other', 'own.source', 'own.subscriber', 'own.jobs']);
    await client.topics.subscribe('other', 'own.source');
    await client.topics.subscribe('own.subscriber', 'other');
    const { token } = await client.tokens.create({ name: 'ci', scopes: ['manage:own.*'] });
    const result = await real.run(['apply', '-f', '-', '--prune', '--yes'], {
      stdin: [JSON.stringify({ topics: { 'own.jobs': {} } })],
      env: { RRMQ_TOKEN: token },
    });
    const err = [
      'Left alone: topic "own.source", which is still in use.\n',
      'Left alone: topic "own.subscriber", which is still in use.\n',
    ].join('');
    expect(result).toEqual({ ...unchanged, err });
    expect(await client.topics.subscriptions('other')).toMatchObject({
      sources: [{ source: 'own.source' }],
      subscribers: [{ topic: 'own.subscriber' }],
    });
  });

  it('deletes what a file has adopted, which keeps its next run', async () => {
    await storeWithSdk();
    const { nextAt } = await real.client.schedules.get('s');
    expect((await apply(full, '--dry-run')).out).toContain('~ adopt schedule "s"');
    expect((await apply(full)).code).toBe(0);
    expect(await real.client.schedules.get('s')).toMatchObject({ managed: true, nextAt });
    expect(await apply(full)).toEqual(unchanged);
    expect(await apply(bare, '--prune')).toMatchObject({ code: 0, err: '' });
    expect(await exported()).toEqual(bare);
  });

  it('deletes what a file has stored, even after other clients have changed it', async () => {
    await apply(full);
    await real.client.topics.subscribe('b', 'a', { whenFull: 'dead-letter', ifMatch: '*' });
    await real.client.schedules.put('s', { ...schedule, everyMs: 3_600_000 });
    await real.client.schedules.pause('s');
    await apply(bare, '--prune');
    expect(await exported()).toEqual(bare);
  });

  it.each<[string, () => Promise<unknown>]>([
    ['an export has listed', () => storeWithSdk().then(async () => apply(await exported()))],
    ['a file has created without adopting it', () => apply(unmanaged)],
    ['a file has handed over', () => apply(full).then(() => apply(unmanaged))],
    [
      'an application has stored under a pruned name',
      () =>
        apply(full)
          .then(() => apply(bare, '--prune'))
          .then(storeWithSdk),
    ],
  ])('keeps what %s', async (_, prepare) => {
    await prepare();
    expect(await apply(unmanaged, '--prune')).toEqual(unchanged);
    expect(await apply(bare, '--prune')).toMatchObject({ code: 0, out: '' });
    expect(await exported()).toEqual(unmanaged);
  });
});

describe('apply', () => {
  it('does not repeat a finished one-off schedule that it adopts', async () => {
    const once = { topic: 'a', at: '2020-01-01T00:00:00Z', message: { body: 1 } };
    await apply(bare);
    await real.client.schedules.put('once', once);
    await until('the run', async () => (await real.bodies('a'))[0]);
    await apply({ topics, schedules: { once } });
    expect(await real.client.schedules.get('once')).toMatchObject({
      managed: true,
      nextAt: null,
      counts: { published: 1 },
    });
  });

  it('stores marks that survive a backup and a restore', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'rrmq-ownership-'));
    try {
      await apply({ ...full, schedules: { s: schedule, t: unmanaged.schedules.s } });
      await real.run(['backup', 'save', join(folder, 'backup')]);
      await using restored = await RealNodes.start(1);
      await restored.run(['backup', 'restore', join(folder, 'backup')]);
      expect(await exported(restored)).toEqual(await exported());
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  it('removes the options of a subscription that the file omits or sets to null', async () => {
    await apply({
      topics,
      subscriptions: [{ ...subscription, filter: { a: '1' }, recordSource: true }],
    });
    const file = { ...full, subscriptions: [{ ...subscription, match: null, whenFull: null }] };
    await apply(file);
    expect(await exported()).toEqual(full);
    expect(await apply(file)).toEqual(unchanged);
  });

  it('refuses a blank filter, which would select every job', async () => {
    const { err } = await apply('subscriptions:\n  - source: a\n    topic: b\n    filter:\n');
    expect(err).toContain('"filter" has no value.');
  });

  it('keeps the limits of single keys unless the file sets them', async () => {
    const fileWith = (keys: object) => ({ ...bare, topics: { a: { keys } } });
    await apply(fileWith({ concurrency: 2 }));
    await real.run(['topic', 'set', 'a', '--for-key', 'acme', '--key-concurrency', '9']);
    expect(await apply(fileWith({ concurrency: 2 }), '--prune')).toEqual(unchanged);
    await apply(fileWith({ concurrency: 3 }));
    const exceptions = { acme: { concurrency: 9 } };
    expect(await exported()).toEqual(fileWith({ concurrency: 3, exceptions }));
    const other = fileWith({ exceptions: { globex: { concurrency: 1 } } });
    await apply(other);
    expect(await exported()).toEqual(other);
    await apply(fileWith({ exceptions: {} }));
    expect(await exported()).toEqual({ ...bare, topics: { a: {} } });
  });

  /** The type fails to compile if the SDK gains an option that this message lacks. */
  const everyOption: Required<Omit<NewSchedule['message'], 'contentType'>> = {
    name: 'send',
    body: { id: 1 },
    key: 'k',
    priority: 9,
    delayMs: 0.5,
    ttlMs: 5000,
    attributes: { name: 'replaced', tenant: 'acme' },
    typedAttributes: { n: { type: 'Number', value: '1' } },
    maxFailures: null,
    maxCrashes: 3,
    backoff: { initialMs: 10, maxMs: 20, jitter: 0 },
    cost: { tokens: 5, calls: 2 },
  };

  it.each([everyOption, { name: 'send' }, { key: 'k' }, {}])(
    'stores the message %j as the SDK does',
    async (message: object) => {
      const file = { topics, schedules: { s: { ...schedule, message } } };
      expect(await apply(file)).toMatchObject({ code: 0, err: '' });
      expect(await apply(file)).toEqual(unchanged);
      const expected = await real.client.schedules.put('sdk', { ...schedule, message });
      expect((await real.client.schedules.get('s')).message).toEqual(expected.message);
    },
  );
});

describe('topic subscribe', () => {
  const subscribe = (...flags: string[]) => real.run(['topic', 'subscribe', 'b', 'a', ...flags]);

  it('keeps the options that it omits, and removes those that it turns off', async () => {
    const file = { ...bare, topics: { ...topics, c: {} } };
    const options = {
      filter: { type: ['paid'] },
      match: { body: { id: [1] } },
      recordSource: true,
      keepIfMissing: true,
    };
    await apply({ ...file, subscriptions: [{ ...subscription, ...options }] });
    await subscribe('--dead-letter-to', 'c');
    expect(await exported()).toMatchObject({ subscriptions: [{ ...options, deadLetterTo: 'c' }] });
    const none = ['--filter', '--match', '--dead-letter-to'].flatMap((flag) => [flag, 'none']);
    await subscribe(...none, '--no-record-source', '--no-keep-if-missing');
    expect(await exported()).toEqual({
      ...file,
      subscriptions: [{ ...subscription, whenFull: 'dead-letter' }],
    });
  });

  it.each([
    ['none', 'a=1'],
    ['a=1', 'none'],
  ])('refuses the filters %s and %s together', async (first, second) => {
    expect((await subscribe('--filter', first, '--filter', second)).code).toBe(2);
  });
});
