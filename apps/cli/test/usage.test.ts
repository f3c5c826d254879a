import { Readable } from 'node:stream';
import { describe, expect, it } from '@jest/globals';
import { readLines } from '../src/commands/publish/input.ts';
import { parseDuration, parseTime } from '../src/units.ts';
import { rrmq } from './support/shell.ts';

describe('usage', () => {
  it.each([
    [['topic', 'create']],
    [['topic', 'lst']],
    [['nonsense']],
    [['pop', 't', '-n', '0']],
    [['pop', 't', '-n', '1', '--all']],
    [['publish', 't', 'a', '--lines']],
    [['publish', 't', 'a', '-']],
    [['publish', 't', '--lines', '--jsonl']],
    [['publish', 't', 'a', 'b', '--dedup-id', 'x']],
    [['publish', 't', 'a', '-a', 'x']],
    [['publish', 't', '-f', '/does/not/exist']],
    [['publish', 't', 'a', '--delay', '366d']],
    [['topic', 'create', 't', '--max-bytes', 'much']],
    [['topic', 'set', 't']],
    [['topic', 'create', 't', '--rate', '100']],
    [['topic', 'create', 't', '--rate', '0/1s']],
    [['topic', 'create', 't', '--rate', '1/32d']],
    [['topic', 'create', 't', '--burst', '5']],
    [['topic', 'create', 't', '--key-rate', 'none', '--key-burst', '5']],
    [['topic', 'create', 't', '--for-key', 'k']],
    [['topic', 'create', 't', '--for-key', '', '--key-rate', 'none']],
    [['topic', 'create', 't', '--for-key', 'k', '--key-concurrency', 'default']],
    [['topic', 'subscribe', 't', 's', '--filter', 'x']],
    [['topic', 'subscribe', 't', 's', '--when-full', 'drop']],
    [['change', 't', '1-1']],
    [['change', 't', '1-1', '--delay', '1s', '--at', '2030-01-31T09:00Z']],
    [['change', 't', '1-1', '-a', 'a=b', '--clear-attributes']],
    [['change', 't', '1-1', 'a', '--content-type', 'a/b']],
    [['schedule', 'put', 's', 't', 'm']],
    [['schedule', 'put', 's', 't', 'm', '--every', '1s', '--cron', '@daily']],
    [['schedule', 'put', 's', 't', 'm', '--every', '999ms']],
    [['schedule', 'put', 's', 't', 'm', '--every', '1s', '--time-zone', 'UTC']],
    [['schedule', 'put', 's', 't', '--every', '1s']],
    [['work', 't']],
    [['work', 't', '-c', '0', '--', 'true']],
    [['tail']],
    [['dead', 'show', 't']],
    [['dead', 'redrive', 't', '--rate', '0']],
    [['bench', 'put', '--size', '0']],
    [['completion', 'tcsh']],
    [['topic', 'ls', '-o', 'xml']],
    [['topic', 'ls', '--timeout', '5']],
    [['topic', 'ls', '--url', 'localhost']],
    [['topic', 'ls', '--url', 'http://a:1/,http://b:1/v1']],
    [['topic', 'ls', '--token-file', '/does/not/exist']],
    [['topic', 'ls', '--ca', '/does/not/exist']],
    [['cluster', 'add', 'http://10.0.0.4:7001']],
    [['cluster', 'add', '10.0.0.4']],
    [['cluster', 'add', '10.0.0.4:0']],
    [['cluster', 'add', '10.0.0.4:1:65536']],
    [['cluster', 'add', '10.0.0.4:1', '--as', 'king']],
    [['cluster', 'remove']],
    [['cluster', 'remove', 'two']],
    [['cluster', 'promote', '0']],
    [['cluster', 'transfer', '--to', 'x']],
    [['backup', 'save']],
    [['status', '--interval', 'x']],
    [['dev', '--nodes', '10']],
  ])('%j exits with 2, an error and a hint', async (args) => {
    const ran = await rrmq(args);
    expect(ran).toMatchObject({ code: 2, out: '' });
    expect(ran.err).toMatch(/^error: .+\nnext: .+\n$/);
  });

  it.each([
    [
      'http://b:1/ui/',
      'A node URL must not include an API or dashboard path. Use http://b:1 instead of',
    ],
    ['http://b:1,', 'One of the node URLs is empty.'],
    ['', 'One of the node URLs is empty.'],
    ['b', '"b" is not a valid node URL.'],
  ])('explains why the URLs %j are invalid', async (urls, why) => {
    const ran = await rrmq(['topic', 'ls', '--url', urls]);
    expect(ran.err).toContain(`error: ${why}`);
    expect(ran.err).toContain('\nnext: Set --url or RRMQ_URL to one or more comma-separated URLs');
  });

  it.each([
    [['pop', 't', '-n', '0'], 'rrmq pop'],
    [['pop', 't', '-n', '1', '--all'], 'rrmq pop'],
    [['pop'], 'rrmq pop'],
    [['pop', 't', '--nonsense'], 'rrmq pop'],
    [['publish', 't', 'a', '--lines'], 'rrmq publish'],
    [['publish', 't', 'a', '-'], 'rrmq publish'],
    [['topic', 'lst'], 'rrmq topic'],
    [['cluster', 'add', 'x'], 'rrmq cluster add'],
    [['backup', 'save'], 'rrmq backup save'],
    [['nonsense'], 'rrmq'],
    [['pop', 't', '--timeout', '5'], 'rrmq'],
  ])('%j points to the help of %s', async (args, command) => {
    const ran = await rrmq(args);
    expect(ran.err).toContain(`\nnext: Run \`${command} --help\` for usage.\n`);
  });

  it('rejects a duration of zero', async () => {
    const ran = await rrmq(['topic', 'ls', '--timeout', '0s']);
    expect(ran).toMatchObject({ code: 2, err: expect.stringContaining('must be at least 1ms') });
  });

  it('reports an empty topic name without contacting a node', async () => {
    const ran = await rrmq(['topic', 'create', ''], { url: 'http://127.0.0.1:1' });
    expect(ran.err).toContain('error: The topic name is empty. [invalid-topic-name]');
  });

  it('shows help and exits with 2 when no command is given', async () => {
    const ran = await rrmq([]);
    expect(ran).toMatchObject({ code: 2, out: '', err: expect.stringContaining('Usage: rrmq') });
  });

  it.each([
    [['--help']],
    [['topic', 'create', '--help']],
    [['topic', 'ls', '--help']],
    [['topic', 'show', '--help']],
    [['topic', 'set', '--help']],
    [['topic', 'pause', '--help']],
    [['topic', 'resume', '--help']],
    [['topic', 'delete', '--help']],
    [['topic', 'purge', '--help']],
    [['topic', 'subscribe', '--help']],
    [['topic', 'unsubscribe', '--help']],
    [['topic', 'subscriptions', '--help']],
    [['change', '--help']],
    [['schedule', 'put', '--help']],
    [['schedule', 'ls', '--help']],
    [['schedule', 'show', '--help']],
    [['schedule', 'pause', '--help']],
    [['schedule', 'resume', '--help']],
    [['schedule', 'run', '--help']],
    [['schedule', 'delete', '--help']],
    [['consume', '--help']],
    [['work', '--help']],
    [['peek', '--help']],
    [['tail', '--help']],
    [['dead', 'ls', '--help']],
    [['dead', 'show', '--help']],
    [['dead', 'redrive', '--help']],
    [['dead', 'cancel', '--help']],
    [['dead', 'purge', '--help']],
    [['top', '--help']],
    [['bench', 'put', '--help']],
    [['bench', 'pipeline', '--help']],
    [['bench', 'failover', '--help']],
    [['completion', '--help']],
    [['publish', '--help']],
    [['pop', '--help']],
    [['status', '--help']],
    [['dev', '--help']],
    [['cluster', 'status', '--help']],
    [['cluster', 'add', '--help']],
    [['cluster', 'remove', '--help']],
    [['cluster', 'promote', '--help']],
    [['cluster', 'transfer', '--help']],
    [['backup', 'save', '--help']],
    [['backup', 'verify', '--help']],
    [['backup', 'restore', '--help']],
  ])('%j shows examples', async (args) => {
    const ran = await rrmq(args);
    expect(ran).toMatchObject({ code: 0, err: '' });
    expect(ran.out).toContain('Examples:\n  $ rrmq ');
  });

  it('documents the exit codes', async () => {
    expect((await rrmq(['--help'])).out).toContain('Exit codes:');
  });

  it('prints the version', async () => {
    expect(await rrmq(['--version'])).toEqual({ code: 0, out: '1.2.3\n', err: '' });
  });
});

describe('durations', () => {
  it.each([
    ['1ms', 1],
    ['5s', 5000],
    ['1.5m', 90_000],
    ['2h', 7_200_000],
  ])('%s is %i ms', (text, ms) => expect(parseDuration(text)).toBe(ms));

  it.each(['', '5', '-1s', '1y', '1e3s'])('%p is invalid', (text) => {
    expect(() => parseDuration(text)).toThrow('duration');
  });

  it.each(['0s', '0.1ms'])('%p is too short', (text) => {
    expect(() => parseDuration(text)).toThrow('at least 1ms');
  });

  it('600h is too long', () => expect(() => parseDuration('600h')).toThrow('at most 596h'));
});

describe('times', () => {
  it.each([
    ['2030-01-31T09:00Z', '2030-01-31T09:00:00.000Z'],
    ['2030-01-01 00:00:30.5+05:45', '2029-12-31T18:15:30.500Z'],
    ['2028-02-29t09:00z', '2028-02-29T09:00:00.000Z'],
  ])('%s is %s', (text, time) => expect(parseTime(text).toISOString()).toBe(time));

  it.each(['', 'tomorrow', '2030-01-31', '2030-01-31T09:00'])(
    '%p is rejected without a time zone',
    (text) => {
      expect(() => parseTime(text)).toThrow('with a time zone');
    },
  );

  it.each(['2030-02-30T09:00Z', '2030-13-01T09:00Z', '2030-01-31T25:00Z'])(
    '%p does not exist',
    (text) => {
      expect(() => parseTime(text)).toThrow('date or time does not exist');
    },
  );
});

describe('lines of input', () => {
  it('have a size limit', async () => {
    const endless = Readable.from(Array.from({ length: 20 }, () => Buffer.alloc(1024 * 1024, 'x')));
    await expect(async () => {
      for await (const line of readLines(endless, 'standard input')) expect(line).toBe('never');
    }).rejects.toThrow('Line 1 of standard input is larger than');
  });
});
