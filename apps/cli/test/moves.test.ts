import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { RealNodes } from './support/real-nodes.ts';

let real: RealNodes;

beforeAll(async () => {
  real = await RealNodes.start();
});

afterAll(() => real[Symbol.asyncDispose]());

/** Runs a command line whose words have no spaces. */
const run = (line: string) => real.run(line.split(' '));

const settingsOf = async (topic: string) => (await real.client.topics.get(topic)).settings;

describe('rrmq topic', () => {
  it('sets, shows and removes tags, a delay, a dead-letter topic and switches', async () => {
    await run('topic create plain');
    const flags = '--late-acks on --dedup-strict on --delay 1m --tag a=1 --tag b=2';
    await run(`topic create all ${flags} --dead-letter-to plain --on-copied remove-all`);
    const changed = await run('topic set all --restart-ttl on --remove-tag a --tag c=3');
    expect(changed.out).toMatch(/tag a\s+1 → none/);
    expect(await settingsOf('all')).toEqual({
      ...(await settingsOf('plain')),
      deadLetterTo: { topic: 'plain', restartTtl: true },
      lateAcks: true,
      dedupStrict: true,
      delayMs: 60_000,
      onCopied: 'remove-all',
      tags: { b: '2', c: '3' },
    });
    expect((await run('topic show all')).out).toMatch(/dead-letter to\s+plain\n[^]*tag c\s+3/);
    const off = '--late-acks off --dedup-strict off --delay none --remove-tag b --remove-tag c';
    await run(`topic set all ${off} --dead-letter-to none --on-copied keep`);
    expect(await settingsOf('all')).toEqual(await settingsOf('plain'));
  });

  it.each([
    ['--dead-letter-to typo', '`rrmq topic create typo`'],
    ['--restart-ttl on', 'Add --dead-letter-to'],
    ['--tag aws:x=1', 'Invalid value for --tag'],
  ])('explains what is wrong with %s', async (flags, text) => {
    expect((await run(`topic create wrong ${flags}`)).err).toContain(text);
  });
});

describe('rrmq move', () => {
  it('returns a message whose origin and typed attributes the CLI shows and imports', async () => {
    await run('topic create failed copy');
    await run('topic create orders --dead-letter-to failed');
    const orders = real.client.topic('orders');
    const typedAttributes = { total: { type: 'Number', value: '12' } };
    await orders.publish('tea', { typedAttributes });
    await (await orders.receive())[0]?.reject('no stock');

    const { out: line } = await run('peek failed -o jsonl');
    const { id } = JSON.parse(line) as { id: string };
    const { out } = await run(`show failed ${id}`);
    expect(out).toMatch(/origin\s+orders[^]*no stock[^]*attribute total \(Number\)\s+12/);
    expect((await run('peek failed -o table')).out).toMatch(/origin[^]*orders[^]*no stock/i);
    await real.run(['publish', 'copy', '--messages'], { stdin: [line] });
    const received = await run('receive copy --same-key -o jsonl');
    expect(JSON.parse(received.out)).toMatchObject({ typedAttributes });

    expect(await run('move start failed')).toMatchObject({ code: 0, out: '1\n' });
    expect(await orders.receive()).toMatchObject([{ body: 'tea' }]);
  });

  it('fails if the task fails or is cancelled', async () => {
    await run('topic create from to');
    await real.client.topic('from').publishMany(Array.from({ length: 500 }, () => ({ body: 1 })));
    const failed = await run('move start from');
    expect([failed.code, failed.err]).toEqual([1, expect.stringContaining('has no origin')]);
    const slow = run('move start from --to to --rate 1');
    await until('the second task', async () => (await real.client.topic('from').moves.list())[1]);
    expect((await run('move cancel from')).code).toBe(0);
    expect((await slow).err).toContain('it was cancelled');
    const listed: unknown = JSON.parse((await run('move ls from -o json')).out);
    expect(listed).toMatchObject([{ state: 'cancelled', to: 'to' }, { failure: 'no-origin' }]);
    expect((await run('move cancel from')).code).toBe(3);
  });
});
