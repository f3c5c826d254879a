import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

const STACK = `Error: ${'long '.repeat(30)}end\r\n    at render (pdf.js:1)\n\u001b[2J\rforged\n`;
const onTerminal = { isTerminal: true, env: { NO_COLOR: '1' } };

let real: RealNodes;
let folder: string;

/** Creates a topic of dead letters and returns their IDs. */
async function createDead(name: string, bodies: readonly unknown[]): Promise<string[]> {
  await real.client.topics.create(name);
  const topic = real.client.topic(name);
  const ids: string[] = [];
  for (const [index, body] of bodies.entries()) {
    ids.push((await topic.publish(body, { key: `k${index}` })).id);
    await (await topic.receive())[0]?.reject(index < 2 ? STACK : 'timeout');
  }
  return ids;
}

beforeAll(async () => {
  real = await RealNodes.start();
  folder = mkdtempSync(join(tmpdir(), 'rrmq-export-'));
  await createDead('t', ['dead-a', 'dead-b', 'dead-c']);
  await real.client
    .topic('t')
    .publishMany([
      { body: 'Apple', key: 'k1' },
      { body: 'apple pie', key: 'k10', attributes: { from: 'shop' } },
      { body: 'later apple', delayMs: 3_600_000 },
      ...Array.from({ length: 60 }, (_, body) => ({ body })),
    ]);
});

afterAll(async () => {
  await real[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

describe('searching', () => {
  it.each([
    ['peek t --search APPLE', 'Apple\napple pie\n'],
    ['peek t --search apple --state all', 'Apple\napple pie\nlater apple\n'],
    ['peek t --key k1 --state all', 'dead-b\nApple\n'],
    ['peek t --key k10 --search apple -n 1', 'apple pie\n'],
    ['peek t --search from=shop --in attribute', 'apple pie\n'],
    ['dead ls t --search pdf.js --in reason', 'dead-a\ndead-b\n'],
    ['dead ls t --search pdf.js --in body', ''],
    ['dead ls t -k k2', 'dead-c\n'],
  ])('%s prints the matching bodies', async (line, out) => {
    expect(await real.run(line.split(' '))).toEqual({ code: 0, out, err: '' });
  });

  it.each(['peek t --in key', 'peek t --id 1-1 --key k', 'dead ls t --search='])(
    '%s is a usage error',
    async (line) => expect((await real.run(line.split(' '))).code).toBe(2),
  );
});

describe('exporting', () => {
  it('saves every match, and overwrites a file only with --force', async () => {
    const file = join(folder, 'out.jsonl');
    const lines = () => readFileSync(file, 'utf8').trimEnd().split('\n');
    expect((await real.run(['peek', 't', '--export', file], onTerminal)).out).toBe(
      `Exported 62 ready jobs to "${file}". Pass --state all to include other states.\n`,
    );
    const args = ['dead', 'ls', 't', '--search', 'timeout', '--export', file];
    expect((await real.run(args)).code).toBe(1);
    expect(lines()).toHaveLength(62);
    expect((await real.run([...args, '--force'])).out).toBe('1\n');
    expect(JSON.parse(lines().join(''))).toMatchObject({
      body: 'dead-c',
      history: [{ reason: 'timeout' }],
    });
  });
});

describe('a failure reason', () => {
  const SHOWN = `  │ Error: ${'long '.repeat(30)}end\n  │     at render (pdf.js:1)\n  │ \\u001b[2J\\u000dforged\n`;

  it('is listed in full with its line breaks, and cannot control the terminal', async () => {
    const { out } = await real.run(['dead', 'ls', 't'], onTerminal);
    expect(out).toContain(`dead-a\n${SHOWN}1-2`);
    expect(out).toMatch(/dead-b\n.*end\n {2}│ \(continues as in 1-1\)\n1-3.*\n {2}│ timeout\n$/);
  });

  it('is shown in full for one message, and on one line in plain output', async () => {
    const args = ['dead', 'show', 't', '1-2'];
    const { out } = await real.run(args, onTerminal);
    expect(out).toContain(`Z\n${SHOWN}\nThe job is a dead letter.`);
    expect(out).toContain('$ rrmq dead redrive t 1-2\n\ndead-b\n');
    expect((await real.run(args)).out).toMatch(/^rejected\t.*pdf\.js.*forged.*$/m);
  });
});

describe('a redrive', () => {
  it('moves the known IDs and exits with 3 if another ID is unknown', async () => {
    const [first = '', second = ''] = await createDead('ids', ['a', 'b', 'c']);
    const args = ['dead', 'redrive', 'ids', first, '999-1', second, first];
    for (const flags of [['--dry-run'], []]) {
      expect(await real.run([...args, ...flags])).toMatchObject({
        code: 3,
        out: '2\n',
        err: expect.stringContaining('Topic "ids" has no dead letter with ID 999-1.'),
      });
    }
    expect(await real.bodies('ids')).toEqual(['a', 'b']);
  });

  it('fails if the destination does not accept the given IDs', async () => {
    const ids = await createDead('blocked', ['a']);
    await real.client.topics.pause('blocked', { both: true });
    expect(await real.run(['dead', 'redrive', 'blocked', ...ids])).toMatchObject({
      code: 1,
      err: expect.stringContaining('did not accept 1 dead letter'),
    });
  });

  it('moves IDs whose bodies exceed the size of one step', async () => {
    const body = Buffer.alloc(2_500_000);
    const ids = await createDead('large', [body, body, body]);
    const ran = await real.run(['dead', 'redrive', 'large', ...ids]);
    expect(ran).toEqual({ code: 0, out: '3\n', err: '' });
  });

  it.each([
    ['10', 0, /^$/],
    ['600/min', 0, /^$/],
    ['100/min', 0, /so --rate becomes 1\/s/],
    ['10/min', 2, /must be from 1\/s/],
  ])('with --rate %s exits with %i', async (rate, code, text) => {
    const ran = await real.run(['dead', 'redrive', 't', '--dry-run', '--rate', rate]);
    expect(ran).toMatchObject({ code, err: expect.stringMatching(text) });
  });
});

describe('a destructive command', () => {
  it.each([
    ['dead purge t', 'Purge 3 dead letters from "t"?'],
    ['topic purge t', 'Purge 66 jobs from "t", including any dead letters?'],
    ['topic purge t --state delayed', 'Purge 1 delayed job from "t"?'],
    ['dead purge t --older-than 1w12h', 'Purge 0 dead letters older than 7d 12h from "t"?'],
    ['cancel t --key k1', 'Cancel 2 jobs with key "k1" in "t"?'],
  ])('%s says what it affects, with or without a terminal', async (line, question) => {
    const asked = { ...onTerminal, isStdinTerminal: true, stdin: ['n\n'] };
    expect((await real.run(line.split(' '), asked)).err).toContain(`${question} [y/N]`);
    expect((await real.run(line.split(' '))).err).toContain(question);
  });

  it('names the schedules and subscriptions that depend on a deleted topic', async () => {
    await real.run(['topic', 'create', 'in', 'hub', 'out']);
    await real.client.topics.subscribe('hub', 'in');
    await real.client.topics.subscribe('out', 'hub');
    for (const topic of ['hub', 'out'])
      await real.run(['schedule', 'put', `to-${topic}`, topic, 'x', '--every', '1h30m']);
    const preview = await real.run(['topic', 'delete', 'hub', '--dry-run', '-o', 'json']);
    expect(JSON.parse(preview.out)).toMatchObject({
      schedules: ['to-hub'],
      subscriptions: [{ source: 'in' }, { topic: 'out' }],
    });
    expect(await real.run(['topic', 'delete', 'hub', '--yes'])).toEqual({
      code: 0,
      out: 'hub\t0\n',
      err: `Deleting "hub" breaks 1 schedule:
  to-hub
Deleting "hub" also deletes 2 subscriptions:
  from "in" to "hub"
  from "hub" to "out"
`,
    });
  });
});

it('accepts compound durations, weeks and rates per minute', async () => {
  const flags = '--lease 1h30m --ttl 1w --rate 100/min --key-rate 2/1h30m'.split(' ');
  await real.run(['topic', 'create', 'units', ...flags]);
  expect((await real.client.topics.get('units')).settings).toMatchObject({
    leaseMs: 5_400_000,
    ttlMs: 604_800_000,
    rate: { limit: 100, periodMs: 60_000 },
    keys: { rate: { limit: 2, periodMs: 5_400_000 } },
  });
});

const run = (line: string) =>
  real.run(line.split(' '), { ...onTerminal, size: { columns: 120, rows: 24 } });

describe('job names', () => {
  beforeAll(async () => {
    await run('topic create named');
    await run('publish named a b --name welcome -a from=shop');
    await run('publish named c --name re\u001b[2Jset');
    const jobs = await real.client.topic('named').receive({ max: 3 });
    for (const job of jobs) await job.reject('bounced');
  });

  it.each([
    ['dead ls named', /^id +name .*\n\S+ +welcome /],
    ['search --all-topics welcome', / welcome: a\n/],
    ['dead causes named', /names: welcome \(2\), re\S+set \(1\)/],
    ['dead reasons named', / welcome \(2\), re\S+set \(1\) +bounced/],
  ])('appear as text in %s', async (line, expected) => {
    const { out } = await run(line);
    expect(out).toMatch(expected);
    expect(out).not.toContain('\u001b');
  });

  it('leave the plain output of root causes unchanged', async () => {
    expect((await real.run(['dead', 'reasons', 'named'])).out).toMatch(/^3\t\S+\t\S+\tbounced\n$/);
  });
});

it('sets the thresholds of a topic, turns them off and resets them', async () => {
  await run('topic create alarming --alert-wait none');
  expect((await run('topic show alarming')).out).toMatch(/alert wait +none\n/);
  expect((await run('topic set alarming --alert-wait default')).out).toContain('none → 10m');
  expect((await real.client.topics.get('alarming')).settings.alerts).toBeUndefined();
  expect((await run('topic set alarming --alert-dead-share 0.25')).out).toContain('0.1 → 0.25');
});

describe('unique jobs', () => {
  it('are dropped or replaced, counted, and exported with their rule', async () => {
    await run('topic create unique unique-copy');
    const publish = async (rest: string): Promise<string> =>
      (await run(`publish unique --dedup-id x --dedup-until started ${rest}`)).out;
    expect(await publish('a')).toContain('Published job');
    expect(await publish('b')).toContain('Published nothing');
    expect(await publish('c --on-duplicate replace --max-crashes 2')).toContain('Replaced job');
    expect((await run('topic show unique')).out).toMatch(
      /duplicates dropped +1\njobs replaced +1\n/,
    );
    const { out } = await real.run(['peek', 'unique', '--export', '-']);
    await real.run(['publish', 'unique-copy', '--messages'], { stdin: [out] });
    expect(await real.client.topic('unique-copy').receive()).toMatchObject([
      { body: 'c', dedupUntil: 'started', maxCrashes: 2 },
    ]);
  });

  it.each([
    ['--dedup-until finished', 'Add --dedup-id'],
    ['--dedup-id x --on-duplicate replace', 'Pass --dedup-until started'],
    ['--name a -a name=b', 'different job names'],
  ])('are not published with %s', async (flags, hint) => {
    expect(await run(`publish t x ${flags}`)).toMatchObject({
      code: 2,
      err: expect.stringContaining(hint),
    });
  });

  it('are printed by consume with the body that replaced a prefetched one', async () => {
    await run('topic create debounced');
    const topic = real.client.topic('debounced');
    const unique = { dedupId: 'x', dedupUntil: 'started', onDuplicate: 'replace' } as const;
    await topic.publishMany([{ body: 'first' }, { body: 'old', ...unique }]);
    let printed = '';
    const stdout = new Writable({
      write(chunk: Buffer, _encoding, done): void {
        printed += chunk.toString();
        if (printed === 'first\n') void topic.publish('new', unique).finally(done);
        else done();
      },
    });
    const ran = await real.run(['consume', 'debounced', '-n', '2'], { stdout });
    expect({ ...ran, out: printed }).toEqual({ code: 0, out: 'first\nnew\n', err: '' });
  });
});

it('shows the origin of a copied dead letter, removals and a missing target', async () => {
  await run('topic create bills.dead');
  await run('topic create bills --copy-dead-to bills.dead --dead-retention-messages 0');
  const fail = async (): Promise<void> => {
    await run('publish bills a --dedup-id bill-1 --dedup-until finished');
    await (await real.client.topic('bills').receive())[0]?.reject('declined');
  };
  await fail();
  const [copy] = await real.client.topic('bills.dead').receive();
  expect((await run(`show bills.dead ${copy?.id}`)).out).toMatch(
    /copy of +a dead letter \(cause: rejected\)\norigin dedup id +bill-1\n/,
  );
  const stdin = ['topics: { bills: { deadRetention: { maxMessages: 0 }, maxCrashes: 2 } }\n...\n'];
  const planned = await real.run(['apply', '-f', '-', '--dry-run', '--prune'], { stdin });
  expect(planned.out).toContain('maxCrashes');
  expect(planned.out).not.toMatch(/copyDeadTo|bills\.dead/);
  expect(await real.run(['apply', '-f', '-'], { stdin })).toMatchObject({ code: 0 });
  await run('topic delete bills.dead --yes');
  await fail();
  expect(await run('topic show bills')).toMatchObject({
    out: expect.stringMatching(/dead letters removed +2\ndead letters not copied +1\n/),
    err: expect.stringContaining('topic "bills.dead" does not exist'),
  });
  await run('topic set bills --copy-dead-to none --dead-retention-messages none');
  const { settings } = await real.client.topics.get('bills');
  expect([settings.copyDeadTo, settings.deadRetention]).toEqual([undefined, undefined]);
});
