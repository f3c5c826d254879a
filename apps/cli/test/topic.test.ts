import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';
import { ClosedPipe } from './support/shell.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
});

afterAll(() => real[Symbol.asyncDispose]());

const onTerminal = { isTerminal: true, env: { NO_COLOR: '1' } };

describe('rrmq topic create', () => {
  it('creates topics and prints one name per line when piped', async () => {
    const ran = await real.run(['topic', 'create', 'first', 'a b']);
    expect(ran).toEqual({ code: 0, out: 'first\na b\n', err: '' });
    expect((await real.run(['topic', 'ls'])).out).toContain('first\na b\n');
  });

  it('rejects an existing topic with a hint', async () => {
    await real.client.topics.create('taken');
    const ran = await real.run(['topic', 'create', 'new', 'taken', 'never']);
    expect(ran).toMatchObject({ code: 1, out: 'new\n' });
    expect(ran.err).toContain(
      '[topic-exists]\nnext: Pass --if-not-exists to ignore existing topics, or change the settings with `rrmq topic set`.\n',
    );
    expect((await real.run(['topic', 'show', 'never'])).code).toBe(3);
  });

  it('accepts an existing topic with --if-not-exists', async () => {
    await real.client.topics.create('there');
    const ran = await real.run(['topic', 'create', 'there', '--if-not-exists', '-o', 'jsonl']);
    expect(ran).toEqual({ code: 0, out: '{"topic":"there","created":false}\n', err: '' });
  });

  it('accepts every setting, with duration and size units', async () => {
    const settings = [
      ['--lease', '2m', '--max-failures', '3', '--ttl', '7d', '--on-expiry', 'discard'],
      ['--dedup', '10m', '--backoff', '500ms', '--backoff-max', '1h', '--max-messages', '1000'],
      ['--max-bytes', '1GiB', '--max-message-bytes', '64KiB', '--max-in-flight', '50'],
      ['--overflow', 'drop-oldest'],
    ].flat();
    expect(await real.run(['topic', 'create', 'set', ...settings])).toMatchObject({ code: 0 });
    expect((await real.client.topics.get('set')).settings).toEqual({
      ordering: 'fifo',
      leaseMs: 120_000,
      maxFailures: 3,
      ttlMs: 604_800_000,
      onExpiry: 'discard',
      dedupMs: 600_000,
      backoff: { initialMs: 500, maxMs: 3_600_000 },
      limits: {
        maxMessages: 1000,
        maxBytes: 2 ** 30,
        maxMessageBytes: 65_536,
        maxInFlight: 50,
        overflow: 'drop-oldest',
      },
      concurrency: null,
      rate: null,
      keys: { concurrency: 1, rate: null, exceptions: {} },
      onCopied: 'keep',
    });
  });

  it('creates nothing with --dry-run', async () => {
    const ran = await real.run(['topic', 'create', 'dry', '--dry-run'], onTerminal);
    expect(ran).toEqual({ code: 0, out: 'Would create topic "dry".\n', err: '' });
    expect((await real.run(['topic', 'show', 'dry'])).code).toBe(3);
  });
});

describe('rrmq topic ls', () => {
  it('escapes control characters to keep one name per line', async () => {
    const name = 'two\nlines\u009b';
    const visible = 'two\\u000alines\\u009b\n';
    expect((await real.run(['topic', 'create', name])).out).toBe(visible);
    expect((await real.run(['topic', 'ls'])).out).toContain(visible);
    for (const format of ['json', 'jsonl']) {
      const { out } = await real.run(['topic', 'ls', '-o', format]);
      expect(out).toContain('"two\\nlines\\u009b"');
      expect(out).not.toContain('\u009b');
    }
  });

  it('reports a failure to write its output', async () => {
    const stdout = new ClosedPipe(0, undefined, 'ENOSPC');
    expect(await real.run(['topic', 'ls'], { stdout })).toMatchObject({
      code: 1,
      err:
        'error: Cannot write the output: no space left on device (ENOSPC).\n' +
        'next: Make sure that the output is writable and the disk is not full.\n',
    });
  });

  it('draws a table that fits the terminal, without colors under NO_COLOR', async () => {
    await real.client.topics.create(`${'long'.repeat(40)}\u001b[2J`);
    const { out } = await real.run(['topic', 'ls'], onTerminal);
    expect(out).not.toContain('\u001b');
    expect(out).toMatch(/^topic +ready +leased +delayed +dead +bytes +in\/s +out\/s +paused\n/);
    expect(Math.max(...out.split('\n').map((line) => line.length))).toBeLessThanOrEqual(80);
    const colored = await real.run(['topic', 'ls'], { isTerminal: true });
    expect(colored.out).toContain('\u001b[1mtopic');
  });
});

describe('rrmq topic set', () => {
  it('changes the given settings and shows the old and new values', async () => {
    await real.client.topics.create('s', { leaseMs: 60_000, limits: { maxMessages: 5 } });
    const args = [
      'topic',
      'set',
      's',
      '--lease',
      'default',
      '--max-messages',
      'none',
      '--ttl',
      '1d',
    ];
    const dry = await real.run([...args, '--dry-run']);
    const ran = await real.run(args);
    expect(ran.out).toBe('lease\t1m → 30s\nttl\tnone → 1d\nmax messages\t5 → none\n');
    expect(dry.out).toBe(ran.out);
    expect((await real.client.topics.get('s')).version).toBe(2);
  });

  it('requires at least one setting', async () => {
    expect(await real.run(['topic', 'set', 's'])).toMatchObject({ code: 2, out: '' });
  });
});

describe('rrmq topic pause and resume', () => {
  it('pause publishing, receiving or both', async () => {
    await real.client.topics.create('p');
    const pause = await real.run(['topic', 'pause', 'p', '--only', 'receiving']);
    expect(pause.out).toBe('goes on\tpaused\n');
    await real.client.topics.resume('p');
    expect((await real.run(['topic', 'pause', 'p'])).out).toBe('goes on\tpaused\n');
    expect((await real.run(['topic', 'pause', 'p', '--both'])).out).toBe('paused\tpaused\n');
    expect((await real.run(['topic', 'resume', 'p'])).out).toBe('goes on\tgoes on\n');
    expect((await real.run(['topic', 'resume', 'p'], onTerminal)).out).toMatch(
      /\nactive +active\n$/,
    );
  });

  it('pause one key, which every view of the topic shows', async () => {
    const topic = async (...args: string[]) => (await real.run(['topic', ...args], onTerminal)).out;
    await real.client.topics.create('keyed');
    expect(await topic('pause', 'keyed', '--key', 'acme')).toMatch(/\nactive +active +1\n$/);
    await topic('resume', 'keyed');
    const stdin = [JSON.stringify({ topics: { keyed: { leaseMs: 7000 } } })];
    expect((await real.run(['apply', '-f', '-'], { stdin })).code).toBe(0);
    expect(await topic('ls')).toMatch(/keyed .* 1 key\n/);
    expect(await topic('show', 'keyed')).toMatch(/paused key +"acme" since/);
    expect((await real.run(['topic', 'pause', 'keyed', '--key', ''])).code).not.toBe(0);
    expect(await topic('resume', 'keyed', '--key', 'acme')).toMatch(/\nactive +active\n$/);
  });
});

describe('rrmq topic delete', () => {
  it('asks for confirmation on a terminal', async () => {
    await real.client.topics.create('d');
    await real.client.topic('d').publish('x');
    const around = { ...onTerminal, isStdinTerminal: true };
    const no = await real.run(['topic', 'delete', 'd'], { ...around, stdin: ['\n'] });
    expect(no).toMatchObject({ code: 1, out: '' });
    expect(no.err).toBe(
      'Delete topic "d" and its 1 job? [y/N] error: The command was not confirmed, so nothing was changed.\nnext: Enter "y" at the prompt, or pass --yes.\n',
    );
    const yes = await real.run(['topic', 'delete', 'd'], { ...around, stdin: ['y\n'] });
    expect(yes).toMatchObject({ code: 0, out: 'Deleted topic "d" and its 1 job.\n' });
  });

  it('requires --yes without a terminal', async () => {
    await real.client.topics.create('e');
    expect(await real.run(['topic', 'delete', 'e'])).toMatchObject({ code: 2 });
    expect((await real.run(['topic', 'delete', 'e', '--dry-run'])).out).toBe('e\t0\n');
    expect((await real.run(['topic', 'delete', 'e', '--yes'])).out).toBe('e\t0\n');
    expect((await real.run(['topic', 'delete', 'e', '--yes'])).code).toBe(3);
  });
});

describe('rrmq topic purge', () => {
  it('purges a large topic and reports the count', async () => {
    await real.client.topics.create('u');
    const messages = Array.from({ length: 1000 }, () => ({ body: 'x' }));
    for (let i = 0; i < 3; i++) await real.client.topic('u').publishMany(messages);
    expect((await real.run(['topic', 'purge', 'u', '--dry-run'])).out).toBe('3000\n');
    expect((await real.run(['topic', 'purge', 'u', '--older-than', '1d', '--yes'])).out).toBe(
      '0\n',
    );
    const purge = await real.run(['topic', 'purge', 'u', '--yes'], onTerminal);
    expect(purge).toMatchObject({ code: 0, out: 'Purged 3,000 jobs from "u".\n' });
    expect((await real.client.topics.get('u')).stats.ready).toBe(0);
  });
});

/** Runs `rrmq topic` with the space-separated arguments in `line`. */
const topic = (line: string, around = {}) => real.run(['topic', ...line.split(' ')], around);

describe('limits', () => {
  it('can be set at creation, where "none" removes the default key concurrency', async () => {
    const flags = '--concurrency 20 --rate 100/m --burst 5 --key-concurrency none --key-rate 3/2s';
    await topic(`create limited ${flags} --on-copied remove`);
    expect((await real.client.topics.get('limited')).settings).toMatchObject({
      concurrency: 20,
      rate: { limit: 100, periodMs: 60_000, burst: 5 },
      keys: { concurrency: null, rate: { limit: 3, periodMs: 2000, burst: 1 } },
      onCopied: 'remove',
    });
  });

  it('are changed one by one', async () => {
    await topic('create steps --rate 100/1m');
    const steps = [
      ['--burst 7', 'rate\t100/1m, burst 1 → 100/1m, burst 7'],
      ['--rate 50/s', 'rate\t100/1m, burst 7 → 50/1s, burst 7'],
      ['--burst default', 'rate\t50/1s, burst 7 → 50/1s, burst 5'],
      ['--rate none', 'rate\t50/1s, burst 5 → none'],
      ['--key-concurrency none', 'key concurrency\t1 → none'],
      ['--key-concurrency default', 'key concurrency\tnone → 1'],
      ['--for-key a --key-concurrency none', 'concurrency of a\tas all keys → none'],
      ['--for-key b --key-rate 1/h --key-burst 2', 'rate of b\tas all keys → 1/1h, burst 2'],
      ['--for-key b --key-burst 3', 'rate of b\t1/1h, burst 2 → 1/1h, burst 3'],
      ['--remove-exception b', 'rate of b\t1/1h, burst 3 → as all keys'],
    ];
    for (const [flags, shown] of steps) {
      expect(await topic(`set steps ${flags}`)).toEqual({ code: 0, out: `${shown}\n`, err: '' });
    }
    expect((await real.client.topics.get('steps')).settings.keys).toEqual({
      concurrency: 1,
      rate: null,
      exceptions: { a: { concurrency: null } },
    });
    expect((await topic('set steps --burst 2')).code).toBe(2);
    expect((await topic('set steps --for-key a --key-rate none --remove-exception a')).code).toBe(
      2,
    );
  });

  it('are shown with the held-back count, but only if the topic has any', async () => {
    await topic('create busy');
    await real.client.topic('busy').publishMany([1, 2, 3].map((body) => ({ body, key: 'k' })));
    await real.client.topic('busy').receive();
    const plain = (await topic('show busy')).out;
    expect(plain).toMatch(/ 0 dead\nbytes\t.*\noverflow\treject\ndiagnosis\t/s);
    await topic('set busy --concurrency 1');
    const { out } = await topic('show busy');
    expect(out).toContain('\nheld back\t2 of the ready ones, by a limit\n');
    expect(out).toMatch(/\noverflow\treject\nconcurrency\t1\ndiagnosis\t/);
  });
});

describe('subscriptions', () => {
  it('copy matching messages, are listed on both topics, and can be removed', async () => {
    await topic('create from to');
    const filter = '--filter land=de --filter paid=yes --filter land=at';
    const made = await topic(`subscribe to from ${filter} --when-full dead-letter`, onTerminal);
    expect(made.out).toBe(
      'Topic "to" now receives a copy of each new job in "from" that matches land=de|at, paid=yes.\n',
    );
    const lands = ['de', 'fr', 'at'];
    await real.client
      .topic('from')
      .publishMany(lands.map((land) => ({ body: land, attributes: { land, paid: 'yes' } })));
    expect(await real.bodies('to')).toEqual(['de', 'at']);

    const line = 'from\tto\tland=de|at, paid=yes\tdead-letter\t2\n';
    expect((await topic('subscriptions from')).out).toBe(line);
    expect((await topic('subscriptions to')).out).toBe(line);
    expect((await topic('show from')).out).toContain('\ncopies to\tto if land=de|at, paid=yes; 2');
    expect((await topic('show to')).out).toContain('\ncopies from\tfrom if ');
    expect(JSON.parse((await topic('show to -o json')).out)).toMatchObject({
      subscriptions: [{ source: 'from', copied: 2 }],
    });

    expect((await topic('unsubscribe to from')).code).toBe(0);
    expect((await topic('subscriptions to')).out).toBe('');
    expect(JSON.parse((await topic('show to -o json')).out)).not.toHaveProperty('subscriptions');
  });

  it.each([
    ['subscribe one typo', 3, 'Source topic "typo" does not exist. [unknown-source]'],
    ['subscribe typo one', 3, 'Topic "typo" does not exist. [unknown-topic]'],
    [
      'subscribe one one',
      1,
      '[subscription-loop]\nnext: The first argument is the topic that receives',
    ],
    [
      'unsubscribe one one',
      3,
      '[unknown-subscription]\nnext: The first argument is the topic that receives',
    ],
  ])('%s is rejected', async (line, code, error) => {
    await topic('create one --if-not-exists');
    expect(await topic(line)).toEqual({ code, out: '', err: expect.stringContaining(error) });
  });
});
