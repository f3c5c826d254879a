import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RealNodes } from './support/real-nodes.ts';

const UNCHANGED = { code: 0, out: '', err: '' };
const PLAIN = { limit: 100, periodMs: 60_000 };
const CALLS = { ...PLAIN, unit: 'calls' };
const TOKENS = { limit: 1000, periodMs: 60_000, unit: 'tokens', defaultCost: 10 };
const TOKENS_TEXT = '1000 tokens/min, default cost 10';

const OWNER = { rate: [CALLS, { ...TOKENS, burst: 500 }] };

describe('rrmq apply with shared rates', () => {
  let nodes: RealNodes;
  beforeAll(async () => {
    nodes = await RealNodes.start(1);
  });
  afterAll(() => nodes[Symbol.asyncDispose]());

  const apply = (file: object | string, ...options: string[]) =>
    nodes.run(['apply', '-f', '-', '--yes', ...options], {
      stdin: [typeof file === 'string' ? file : JSON.stringify(file)],
    });
  const exportTopics = async (): Promise<unknown> =>
    (JSON.parse((await nodes.run(['export', '-o', 'json'])).out) as { topics: object }).topics;

  it.each<[string, object, object]>([
    ['creates an owner first', { z: {} }, { a: { rateFrom: 'm' }, m: OWNER }],
    [
      'creates an owner whose dead letters go to a topic that shares its rates',
      { z: {} },
      { a: { rateFrom: 'm' }, m: { ...OWNER, deadLetterTo: { topic: 'a' } } },
    ],
    [
      'gives a topic its rates before a new topic shares them',
      { m: {} },
      { a: { rateFrom: 'm' }, m: { ...OWNER, deadLetterTo: { topic: 'a' } } },
    ],
    [
      'swaps the owner and a sharing topic',
      { a: OWNER, b: { rateFrom: 'a' }, c: { rateFrom: 'a' } },
      { a: { rateFrom: 'c' }, b: { rateFrom: 'c' }, c: OWNER },
    ],
    ['prunes an owner last', { a: OWNER, b: { rateFrom: 'a' }, z: {} }, { z: {} }],
    ['prunes an owner after its topic has left it', { a: OWNER, b: { rateFrom: 'a' } }, { b: {} }],
    [
      'removes rates after pruning the topic that shares them',
      { a: OWNER, b: { rateFrom: 'a' } },
      { a: { leaseMs: 5000 } },
    ],
  ])('%s, and applying the export changes nothing', async (_, before, after) => {
    for (const topics of [{ empty: {} }, before, after])
      expect(await apply({ topics }, '--prune')).toMatchObject({ code: 0 });
    expect(await exportTopics()).toEqual(after);
    expect(await apply((await nodes.run(['export'])).out, '--prune')).toEqual(UNCHANGED);
  });

  it('treats other spellings of the same rates and costs as no change', async () => {
    const file = (a: unknown, b: unknown, cost: object) => ({
      topics: { a: { rate: a }, b: { rate: b } },
      schedules: { s: { topic: 'b', cron: '@yearly', message: { cost } } },
    });
    const first = file(PLAIN, [TOKENS], { tokens: 5, images: 1 });
    expect(await apply(first, '--prune')).toMatchObject({ code: 0 });
    const respelled = file([PLAIN], { ...TOKENS, burst: 100 }, { images: 1, tokens: 5 });
    expect(await apply(respelled)).toEqual(UNCHANGED);
    const { out } = await nodes.run(['export']);
    expect(out).toContain('images: 1');
    expect(await apply(out)).toEqual(UNCHANGED);
  });

  it.each<[object, string]>([
    [{ c: { rateFrom: 'missing' } }, 'The topic "missing" does not exist'],
    [{ c: { rateFrom: 'b' } }, 'shares the rates of topic "b", which must therefore have a "rate"'],
    [{ a: {} }, 'The topic "b" shares the rates of topic "a"'],
    [{ c: { rate: PLAIN, rateFrom: 'a' } }, 'rateFrom cannot be combined with rate'],
    [{ c: { rate: [{ ...PLAIN, unit: 'tokens' }] } }, 'rate.0.defaultCost is required'],
    [{ c: { rate: { ...PLAIN, limit: 1.5 } } }, 'rate.limit must be an integer'],
  ])('refuses %j before it changes anything', async (topics, text) => {
    const before = { a: OWNER, b: { rateFrom: 'a' } };
    await apply({ topics: before }, '--prune');
    const { code, err } = await apply({ topics: { ...topics, added: {} } });
    expect([code === 0, err]).toEqual([false, expect.stringContaining(text)]);
    expect(await exportTopics()).toEqual(before);
  });

  it('counts the jobs of an owner that it would prune', async () => {
    await apply({ topics: { a: OWNER, b: { rateFrom: 'a' } } }, '--prune');
    await nodes.run(['publish', 'a', 'x']);
    const { out } = await apply({ topics: { z: {} } }, '--prune', '--dry-run');
    expect(out).toContain('delete topic "a" and its 1 job');
  });

  it.each<[string, object]>([
    ['take its rates from', { a: {}, added: {} }],
    ['prune', { added: {} }],
  ])(
    'refuses to %s the owner of a hidden topic before it changes anything',
    async (how, topics) => {
      const before = { a: OWNER, b: { rateFrom: 'a' } };
      await apply({ topics: before }, '--prune');
      const name = how.replaceAll(' ', '-');
      const { token } = await nodes.client.tokens.create({ name, scopes: ['manage:a*'] });
      for (const option of ['--dry-run', '--yes']) {
        const { code, err } = await nodes.run(['apply', '-f', '-', '--prune', option], {
          env: { RRMQ_TOKEN: token },
          stdin: [JSON.stringify({ topics })],
        });
        expect([code === 0, err]).toEqual([false, expect.stringContaining('another topic shares')]);
      }
      expect(await exportTopics()).toEqual(before);
    },
  );

  it('needs the manage scope on a new owner, but not on the present one', async () => {
    await apply({ topics: { a: OWNER, b: { rateFrom: 'a' }, c: {} } }, '--prune');
    const scopes = ['manage:b', 'manage:c'];
    const { token } = await nodes.client.tokens.create({ name: 'team', scopes });
    const env = { RRMQ_TOKEN: token };
    const applyAsTeam = (text: string) => nodes.run(['apply', '-f', '-'], { env, stdin: [text] });
    expect(await applyAsTeam((await nodes.run(['export'], { env })).out)).toEqual(UNCHANGED);
    const { err } = await applyAsTeam('topics: { c: { rateFrom: a } }');
    expect(err).toContain('manage:a');
  });
});

it('sets, shows and removes rates with the options of `rrmq topic`', async () => {
  await using nodes = await RealNodes.start(1);
  const topic = (...args: string[]) => nodes.run(['topic', ...args]);
  await topic('create', 'model', '--rate', '100 calls/min', '--rate', TOKENS_TEXT);
  await topic('create', 'summaries', '--rate-from', 'model');
  const { out } = await topic('show', 'summaries');
  expect(out).toContain('rate from\tmodel\n');
  expect(out).toContain('0 of 100 calls in the last 1m; 0 of 1000 tokens in the last 1m');
  expect((await topic('set', 'model', '--burst', '5')).err).toContain('with several rates');
  expect((await topic('set', 'model', '--rate', 'none')).err).toContain('[rate-in-use]');
  expect((await topic('set', 'model', '--rate', TOKENS_TEXT, '--burst', '5')).out).toBe(
    'rate\t100 calls/1m, burst 10; 1000 tokens/1m, default cost 10, burst 100 → 1000 tokens/1m, default cost 10, burst 5\n',
  );
  expect((await topic('set', 'model', '--burst', 'default')).out).toMatch(/burst 100\n$/);
  expect((await topic('set', 'summaries', '--rate-from', 'none')).out).toBe(
    'rate from\tmodel → none\n',
  );
});

it('keeps the cost of a job through an export and an import, even above the limit', async () => {
  await using nodes = await RealNodes.start(1);
  await nodes.run(['topic', 'create', 'free']);
  await nodes.run(['topic', 'create', 'model', '--rate', TOKENS_TEXT]);
  const costs = ['--cost', 'tokens=5000', '--cost', 'images=2'];
  expect((await nodes.run(['publish', 'model', 'x', ...costs])).err).toContain('cost-above-limit');
  await nodes.run(['publish', 'free', 'x', ...costs]);
  expect((await nodes.run(['show', 'free', '1-1'])).out).toContain('images=2, tokens=5000');
  const exported = await nodes.run(['peek', 'free', '-o', 'jsonl']);
  const imported = await nodes.run(['publish', 'model', '--messages'], { stdin: [exported.out] });
  expect(imported).toMatchObject({ code: 0 });
  const { out } = await nodes.run(['receive', 'model', '-o', 'jsonl']);
  expect(JSON.parse(out)).toMatchObject({ cost: { images: 2, tokens: 5000 } });
});
