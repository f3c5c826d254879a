import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { TopicSettings } from '@rrmq/client';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;
let count = 0;

beforeAll(async () => {
  real = await RealNodes.start();
});

afterAll(() => real[Symbol.asyncDispose]());

const DAY_MS = 86_400_000;
const retention = { completedMs: 30 * DAY_MS };

/** Creates a topic with 5 completed and 5 ready messages of 10 bytes each. */
async function filled(settings: TopicSettings): Promise<string> {
  const name = `t${++count}`;
  await real.client.topics.create(name, { retention, ...settings });
  const topic = real.client.topic(name);
  await topic.publishMany(Array.from({ length: 5 }, () => ({ body: '12345678' })));
  await Promise.all((await topic.receive({ max: 5 })).map((job) => job.ack()));
  await topic.publishMany(Array.from({ length: 5 }, () => ({ body: '12345678' })));
  return name;
}

/** A change: the flags of `topic set`, the settings before, and the settings that a file changes. */
type Row = readonly [flags: string, before: TopicSettings, change: object];

const dropOldest = { overflow: 'drop-oldest' } as const;
const deadLetter = { overflow: 'dead-letter' } as const;

const destructive: readonly (readonly [...Row, warning: string])[] = [
  ['--retention none', {}, { retention: null }, 'deletes 5 completed jobs'],
  [
    '--retention 10m',
    {},
    { retention: { completedMs: 600_000 } },
    'deletes 5 completed jobs now or within an hour',
  ],
  [
    '--retention 1m',
    { retention: { maxMessages: 9 } },
    { retention: { maxMessages: 9, completedMs: 60_000 } },
    'deletes 5 completed jobs',
  ],
  [
    '--retention-messages 2',
    {},
    { retention: { ...retention, maxMessages: 2 } },
    'deletes 3 completed jobs',
  ],
  [
    '--retention-bytes 20',
    {},
    { retention: { ...retention, maxBytes: 20 } },
    'deletes at least 30 B',
  ],
  [
    '--max-messages 4',
    { limits: dropOldest },
    { limits: { ...dropOldest, maxMessages: 4 } },
    'holds 5 jobs but is limited to 4',
  ],
  [
    '--max-bytes 20 --overflow drop-oldest',
    {},
    { limits: { ...dropOldest, maxBytes: 20 } },
    'holds 50 B but is limited to 20 B',
  ],
  [
    '--max-messages 2 --overflow dead-letter',
    { deadRetention: { maxMessages: 1 } },
    { limits: { ...deadLetter, maxMessages: 2 } },
    'dead-letters 4 jobs. It keeps only 1 dead letter, so that permanently deletes 3 jobs.',
  ],
  [
    '--max-bytes 20 --overflow dead-letter',
    { deadRetention: { maxMessages: 1 } },
    { limits: { ...deadLetter, maxBytes: 20 } },
    'permanently deletes up to 4 jobs.',
  ],
  [
    '--max-messages 2 --overflow dead-letter --dead-retention 1m',
    {},
    { limits: { ...deadLetter, maxMessages: 2 }, deadRetention: { maxAgeMs: 60_000 } },
    'dead-letters 4 jobs. It permanently deletes dead letters after 1m.',
  ],
  ['--on-expiry discard', { ttlMs: DAY_MS }, { onExpiry: 'discard' }, 'deletes 5 jobs on expiry'],
];

const harmless: readonly Row[] = [
  ['--retention 60d', {}, { retention: { completedMs: 60 * DAY_MS } }],
  ['--retention 7d', {}, { retention: { completedMs: 7 * DAY_MS } }],
  ['--retention-messages 5', {}, { retention: { ...retention, maxMessages: 5 } }],
  ['--retention-bytes 50', {}, { retention: { ...retention, maxBytes: 50 } }],
  ['--max-messages 1', {}, { limits: { maxMessages: 1 } }],
  [
    '--max-messages 1 --overflow dead-letter',
    {},
    { limits: { maxMessages: 1, overflow: 'dead-letter' } },
  ],
  [
    '--max-messages 2 --overflow dead-letter',
    { deadRetention: { maxMessages: 4, maxAgeMs: DAY_MS } },
    { limits: { ...deadLetter, maxMessages: 2 } },
  ],
  ['--max-messages 5', { limits: dropOldest }, { limits: { ...dropOldest, maxMessages: 5 } }],
  ['--ttl 1ms --on-expiry discard', {}, { ttlMs: 1, onExpiry: 'discard' }],
  [
    '--max-failures 1 --max-message-bytes 1',
    {},
    { maxFailures: 1, limits: { maxMessageBytes: 1 } },
  ],
];

describe.each(['topic set', 'apply'])('rrmq %s', (command) => {
  function change(name: string, [flags, before, after]: Row, ...more: string[]) {
    if (command === 'topic set')
      return real.run(['topic', 'set', name, ...flags.split(' '), ...more]);
    const file = { topics: { [name]: { retention, ...before, ...after } } };
    return real.run(['apply', '-f', '-', ...more], { stdin: [JSON.stringify(file)] });
  }

  const versionOf = async (name: string): Promise<number> =>
    (await real.client.topics.get(name)).version;

  it.each(destructive)('asks before %s deletes messages', async (flags, before, after, warning) => {
    const row = [flags, before, after] as const;
    const name = await filled(before);
    const version = await versionOf(name);
    const err = expect.stringContaining(warning);
    expect(await change(name, row)).toMatchObject({ code: 2, err });
    expect(await change(name, row, '--dry-run')).toMatchObject({ code: 0, err });
    expect(await versionOf(name)).toBe(version);
    expect(await change(name, row, '--yes')).toMatchObject({ code: 0 });
    expect(await versionOf(name)).toBe(version + 1);
  });

  it.each(harmless)('does not ask before %s, which deletes nothing', async (...row) => {
    const name = await filled(row[1]);
    expect(await change(name, row)).toMatchObject({ code: 0, err: '' });
    expect((await real.client.topics.get(name)).stats).toMatchObject({ completed: 5, ready: 5 });
  });

  it.each([
    ['--dead-retention-messages 2', { maxMessages: 2 }, 'deletes 3 dead letters'],
    ['--dead-retention-messages 0', { maxMessages: 0 }, 'deletes 5 dead letters'],
    ['--dead-retention 1m', { maxAgeMs: 60_000 }, 'up to 5 dead letters now or within an hour'],
    ['--dead-retention-messages 5', { maxMessages: 5 }, undefined],
    ['--dead-retention 7d', { maxAgeMs: 7 * DAY_MS }, undefined],
  ])('asks before %s only if that deletes dead letters', async (flags, deadRetention, warning) => {
    const name = await filled({});
    const jobs = await real.client.topic(name).receive({ max: 5 });
    await Promise.all(jobs.map((job) => job.reject('no')));
    const row: Row = [flags, {}, { deadRetention }];
    const { code, err } = await change(name, row);
    expect([code, err === '']).toEqual(warning ? [2, false] : [0, true]);
    expect(err).toContain(warning ?? '');
    expect(await change(name, row, '--yes')).toMatchObject({ code: 0 });
    expect((await real.client.topics.get(name)).settings).toMatchObject({ deadRetention });
  });

  it.each([
    ['--dead-retention-messages 0', { deadRetention: { maxMessages: 0 } }, 'dead', 'deletes 3'],
    ['--dead-retention 1m', { deadRetention: { maxAgeMs: 60_000 } }, 'dead', 'deletes up to 3'],
    // A job that has begun a child never expires.
    ['--on-expiry discard', { onExpiry: 'discard' }, 'waiting', undefined],
  ] as const)('counts the live children that go with %s', async (flags, after, state, counted) => {
    const [name, children] = [`t${++count}`, `t${++count}`];
    await real.client.topics.create(name, { retention });
    await real.client.topics.create(children);
    const topic = real.client.topic(name);
    const { id } = await topic.publish(1, { ttlMs: DAY_MS });
    const consumer = topic.consume(
      (job) => Promise.all(['a', 'b', 'c'].map((step) => job.call(step, children, step))),
      { idleMs: 0 },
    );
    await until('the suspension', async () => (await topic.message(id)).state === 'waiting');
    if (state === 'dead') {
      const body = JSON.stringify({ action: 'reject', state: 'waiting' });
      const headers = { 'content-type': 'application/json' };
      await fetch(`${real.url}/v1/topics/${name}/bulk`, { method: 'POST', headers, body });
    }
    await consumer.stop();
    const { err } = await change(name, [flags, {}, after], '--dry-run');
    const warning = expect.stringContaining(`This also ${counted} child jobs in "${children}".`);
    expect(err).toEqual(counted === undefined ? '' : warning);
  });

  it('asks before drop-oldest starts to enforce a limit that the topic already exceeds', async () => {
    const name = await filled({});
    await real.client.topics.update(name, { limits: { maxMessages: 2 } });
    const limits = { ...dropOldest, maxMessages: 2 };
    expect(await change(name, ['--overflow drop-oldest', {}, { limits }])).toMatchObject({
      code: 2,
    });
  });
});

describe('the confirmation', () => {
  const answering = (answer: string) => ({
    stdin: [answer],
    isTerminal: true,
    isStdinTerminal: true,
  });

  it('changes the settings only after "y"', async () => {
    const name = await filled({});
    const args = ['topic', 'set', name, '--retention-messages', '2'];
    const completed = async () => (await real.client.topics.get(name)).stats.completed;
    expect(await real.run(args, answering('n\n'))).toMatchObject({ code: 1 });
    expect(await real.run(args, answering(''))).toMatchObject({ code: 1 });
    expect(await completed()).toBe(5);
    expect(await real.run(args, answering('y\n'))).toMatchObject({ code: 0 });
    await until('the deletion', async () => (await completed()) === 2);
  });

  it('fails if the configuration has used up standard input', async () => {
    const file = `topics:\n  ${await filled({})}: {}\n`;
    expect(await real.run(['apply', '-f', '-'], answering(file))).toMatchObject({
      code: 2,
      err: expect.stringContaining('standard input has ended'),
    });
  });

  it('counts the completed messages of a topic that is to be deleted', async () => {
    const name = await filled({});
    const what = `topic "${name}" and its 5 jobs plus 5 completed jobs`;
    expect((await real.run(['topic', 'delete', name])).err).toContain(what);
    const pruned = await real.run(['apply', '-f', '-', '--prune'], {
      stdin: ['{"topics":{"a":{}}}'],
    });
    expect(pruned).toMatchObject({ code: 2, err: expect.stringContaining(what) });
  });

  it('is needed if the token cannot read which messages have a TTL', async () => {
    const name = await filled({});
    const { token } = await real.client.tokens.create({ name, scopes: [`manage:${name}`] });
    const set = (...flags: string[]) =>
      real.run(['topic', 'set', name, ...flags], { env: { RRMQ_TOKEN: token } });
    expect(await set('--retention', '7d')).toMatchObject({ code: 0 });
    expect(await set('--on-expiry', 'discard')).toMatchObject({
      code: 2,
      err: expect.stringContaining('up to 5 jobs'),
    });
  });
});
