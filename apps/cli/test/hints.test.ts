import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { runUntilRefused } from './support/refusals.ts';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
  const { topics } = real.client;
  for (const name of ['orders', 'paused', 'events', 'a. Use b']) await topics.create(name);
  await topics.create('full', { limits: { maxMessages: 1 } });
  await topics.create('small', { limits: { maxMessageBytes: 4 } });
  for (const name of ['orders', 'full']) await real.client.topic(name).publish('x');
  await topics.pause('paused');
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
    ['peek orders --id 1-9', 'Message "1-9" is not in topic "orders".', '`rrmq peek orders`'],
    ['publish paused x --timeout 1s', 'topic "paused" is paused.', '`rrmq topic resume paused`'],
    [
      'publish events x --timeout 1s',
      'subscriber "paused" is paused.',
      '`rrmq topic resume paused`',
    ],
    ['publish full x --timeout 1s', 'Topic "full" is full', '`rrmq topic set full`'],
    ['publish small too-large', 'setting for topic "small"', 'set small --max-message-bytes'],
    ['token create app read:orders', 'scope', '`rrmq token create --help`'],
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

  it('keep a topic name that looks like two sentences', async () => {
    const { error } = await fail(['topic', 'create', 'a. Use b']);
    expect(error).toBe('Topic "a. Use b" already exists. [topic-exists]');
  });
});
