import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';
import { runUntilRefused } from './support/refusals.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
  const { topics } = real.client;
  for (const name of ['orders', 'paused', 'events', 'a. Use b']) await topics.create(name);
  await topics.create('full', { limits: { maxMessages: 1 } });
  await topics.create('small', { limits: { maxMessageBytes: 4 } });
  for (const name of ['orders', 'full']) await real.client.topic(name).publish('x');
  await topics.pause('paused', { both: true });
  await topics.subscribe('paused', 'events');
});

afterAll(() => real[Symbol.asyncDispose]());

/** Runs a command that must fail, and returns its error line and its hint. */
async function fail(args: readonly string[]) {
  const { code, err } = await runUntilRefused(() => real.run(args));
  const [, error = '', hint = ''] = /^error: (.*)\nnext: (.*)\n$/.exec(err) ?? [];
  return { code, error, hint };
}

describe('a value that the node rejects', () => {
  const long = 'x'.repeat(600);

  it.each([
    ['topic create x', '--lease', '100ms'],
    ['topic create x', '--max-failures', '5000'],
    ['topic create x', '--dedup', '8d'],
    ['topic create x', '--max-in-flight', '200000'],
    ['topic set orders', '--lease', '13h'],
    ['publish orders x', '--key', long],
    ['publish orders x --key k', '--dedup-id', long],
    ['publish orders x', '--attribute', `a=${long.repeat(30)}`],
    ['topic subscribe orders events', '--filter', `a=${long.repeat(30)}`],
    ['change orders 1-1', '--at', '2999-01-01T00:00Z'],
    ['schedule put s orders x --time-zone UTC', '--cron', 'nightly'],
    ['schedule put s orders x --cron @daily', '--time-zone', 'Berlin'],
  ])('is reported by its flag: %s %s', async (line, flag, value) => {
    const { code, error, hint } = await fail([...line.split(' '), flag, value]);
    expect(code).toBe(1);
    expect(error).toMatch(new RegExp(`^Invalid value for ${flag}\\. `));
    expect(hint).toMatch(
      new RegExp(`^Run \`rrmq ${line.split(' ')[0]}[a-z ]* --help\` .* ${flag} `),
    );
  });
});

describe('an error and its hint', () => {
  it.each([
    [
      'topic create x --backoff 5m --backoff-max 1m',
      '--backoff (5m) must not exceed --backoff-max (1m). [invalid-body]',
      'Lower --backoff, or raise --backoff-max.',
    ],
    [
      'topic set orders --backoff-max 500ms',
      '--backoff (1s) must not exceed --backoff-max (500ms). [invalid-body]',
      'Lower --backoff, or raise --backoff-max.',
    ],
    ['topic create orders', 'Topic "orders" already exists. [topic-exists]', '--if-not-exists'],
    ['peek typo', 'Topic "typo" does not exist. [unknown-topic]', '`rrmq topic create typo`'],
    ['topic delete typo orders --yes', 'Topic "typo" does not exist.', '`rrmq topic create TOPIC`'],
    ['dead redrive orders --to typo', 'topic "typo" does not exist.', '`rrmq topic create typo`'],
    ['dead cancel orders', 'Topic "orders" has no redrive', '`rrmq topic show orders`'],
    ['peek orders --id 1-9', 'Job "1-9" is not in topic "orders".', '`rrmq peek orders`'],
    ['publish paused x --timeout 1s', 'topic "paused" is paused.', '`rrmq topic resume paused`'],
    [
      'publish events x --timeout 1s',
      'subscriber "paused" is paused.',
      '`rrmq topic resume paused`',
    ],
    ['publish full x --timeout 1s', 'Topic "full" is full', '`rrmq topic set full`'],
    ['publish small too-large', 'setting for topic "small"', 'set small --max-message-bytes'],
    ['token create app write:orders', 'scope', '`rrmq token create --help`'],
    ['token rm 0123456789ab', 'Token "0123456789ab" does not exist.', '`rrmq token ls`'],
    ['cluster remove 9', '9', '`rrmq cluster status`'],
  ])('fit the cause of `rrmq %s`', async (line, expectedError, expectedHint) => {
    const { error, hint } = await fail(line.split(' '));
    expect(error).toContain(expectedError);
    expect(hint).toContain(expectedHint);
    // The node's advice for HTTP clients would repeat the hint.
    expect(error).not.toMatch(/\/v1|header|\. (Create|Resume|Retry|Send|Check|List) /);
    expect(hint).toMatch(/^[A-Z].*\.$/);
  });

  it('name a subscriber that the message abbreviates', async () => {
    const { topics, schedules } = real.client;
    const subscriber = 'audit'.repeat(60);
    await topics.create('source');
    await topics.create(subscriber, { limits: { maxMessageBytes: 1 } });
    await topics.subscribe(subscriber, 'source');
    await schedules.put('yearly', { topic: 'source', cron: '@yearly', message: { body: 'large' } });
    for (const line of ['publish source large', 'schedule run yearly'])
      expect((await fail(line.split(' '))).hint).toContain(`rrmq topic set ${subscriber} `);
  });

  it('keep a topic name that looks like two sentences', async () => {
    const { error } = await fail(['topic', 'create', 'a. Use b']);
    expect(error).toBe('Topic "a. Use b" already exists. [topic-exists]');
  });
});

/** Returns the arguments of the first command that a hint suggests. */
const suggested = (hint: string): string[] => /`rrmq ([^`]*)`/.exec(hint)?.[1]?.split(' ') ?? [];

/** Sends a request to the HTTP API, and returns the status and the error's text. */
async function send(method: string, path: string, body?: string, headers = {}) {
  const response = await fetch(real.url + path, {
    method,
    headers: { 'content-type': 'application/json', ...headers },
    ...(body === undefined ? {} : { body }),
  });
  const { detail = '' } = (await response.json()) as { detail?: string };
  return { status: response.status, detail };
}

describe('following the advice', () => {
  it.each([
    ['peek missing', 'peek missing'],
    ['dead redrive orders --to target', 'dead redrive orders --to target --dry-run'],
    ['publish paused x --timeout 1s', 'publish paused x'],
  ])('of `rrmq %s` makes the command work', async (line, again) => {
    const { hint } = await fail(line.split(' '));
    expect(await real.run(suggested(hint))).toMatchObject({ code: 0 });
    expect(await real.run(again.split(' '))).toMatchObject({ code: 0 });
  });

  it('of a failed move sends the rest to the same destination', async () => {
    const { topics } = real.client;
    await topics.create('from');
    await topics.create('to', { limits: { maxMessageBytes: 4 } });
    await real.client.topic('from').publishMany([{ body: 'a' }, { body: 'too large' }]);
    const { err } = await real.run(['move', 'start', 'from', '--to', 'to']);
    await topics.update('to', { limits: { maxMessageBytes: 100 } });
    expect(await real.run(suggested(err))).toMatchObject({ code: 0 });
    expect(await real.bodies('to')).toEqual(['a', 'too large']);
  });

  it('to delete a completed message keeps the rest of the history', async () => {
    await real.run(['topic', 'create', 'kept', '--retention', '1d']);
    const topic = real.client.topic('kept');
    const [first, second] = await topic.publishMany([{ body: 1 }, { body: 2 }]);
    for (const message of await topic.receive({ max: 2 })) await message.ack();
    const { detail } = await send('DELETE', `/v1/topics/kept/messages/${first?.id}`);
    const [, path = '', body] = /POST (\S+) with the body (.*)\.$/.exec(detail) ?? [];
    expect(await send('POST', path, body)).toMatchObject({ status: 200 });
    const left: string[] = [];
    for await (const { id } of topic.peek({ state: 'completed' })) left.push(id);
    expect(left).toEqual([second?.id]);
  });

  it('to change an existing topic keeps its other settings', async () => {
    await real.run(['topic', 'create', 'tuned', '--retention', '1d']);
    const { settings } = await real.client.topics.get('tuned');
    const change = '{"leaseMs":5000}';
    const { detail } = await send('PUT', '/v1/topics/tuned', change, { 'if-none-match': '*' });
    const [, method = '', path = ''] = /use (\w+) (\S+)\.$/.exec(detail) ?? [];
    expect(await send(method, path, change)).toMatchObject({ status: 200 });
    expect((await real.client.topics.get('tuned')).settings).toEqual({
      ...settings,
      leaseMs: 5000,
    });
  });
});
