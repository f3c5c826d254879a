import { describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { errorOf } from './support/fixture.ts';
import { V1Node, problem } from './support/v1-node.ts';

const startRefusing = (): Promise<V1Node> =>
  V1Node.startAlone((_, response) => problem(response, 'forbidden'));

describe('A client', () => {
  it.each([
    [{ adminToken: 'admin' }, 'admin'],
    [{ adminToken: 'admin', token: 'client' }, 'client'],
    [{ token: 'client\n' }, 'client'],
    [{ adminToken: '\uFEFFadmin\r\n' }, 'admin'],
  ])('with %j authenticates ordinary requests as %s', async (tokens, expected) => {
    await using node = await startRefusing();
    await using client = connect(node.url, tokens);
    const topic = client.topic('t');
    const calls = [topic.publish(1), topic.receive(), client.pop('t'), topic.consume(() => 1).done];
    await Promise.all(calls.map((call) => errorOf(call)));
    const sent = new Set(node.seen.map(({ headers }) => headers.authorization));
    expect([...sent]).toEqual([`Bearer ${expected}`]);
  });

  const BOTH = { publishing: true, receiving: true };

  it.each<[object, (client: RrmqClient) => Promise<unknown>]>([
    [{ receiving: true }, ({ topics }) => topics.pause('t')],
    [{ publishing: true }, ({ topics }) => topics.pause('t', { only: 'publishing' })],
    [BOTH, ({ topics }) => topics.pause('t', { both: true })],
    [BOTH, ({ topics }) => topics.resume('t')],
    [{ receiving: true, key: 'k' }, ({ topics }) => topics.resume('t', { key: 'k' })],
    [{ receiving: true }, ({ topics }) => topics.resume('t', { only: 'receiving' })],
  ])('names the sides of a pause or a resume, as in %j', async (body, call) => {
    await using node = await startRefusing();
    await using client = connect(node.url);
    await errorOf(call(client));
    expect(node.seen.map((each): unknown => JSON.parse(each.body))).toEqual([body]);
  });

  it.each(['pause', 'resume'] as const)(
    'does not %s a whole topic for an undefined key',
    async (name) => {
      await using node = await startRefusing();
      await using client = connect(node.url);
      const own = { key: undefined as never };
      for (const options of [own, Object.create(own) as typeof own]) {
        const error = await errorOf(client.topics[name]('t', options));
        expect([error.code, node.seen]).toEqual(['invalid-parameter', []]);
      }
    },
  );

  it.each<[unknown]>([['orders.*'], [[]], [['orders.*']]])(
    'does not take %j for the options of a subscription',
    async (keys) => {
      await using node = await startRefusing();
      await using client = connect(node.url);
      const error = await errorOf(client.topics.subscribe('t', 's', keys as never));
      expect([error.code, node.seen]).toEqual(['invalid-parameter', []]);
      expect(error.message).toContain('topics.subscribe(topic, source, { filter })');
    },
  );

  it('pauses a topic if Array.map() passes an index as the options', async () => {
    await using node = await startRefusing();
    await using client = connect(node.url);
    await errorOf(client.topics.pause('t', 0 as never));
    expect(node.seen).toHaveLength(1);
  });

  it.each<[object, (client: RrmqClient, options: never) => Promise<unknown>]>([
    [{ state: 'dead', dryRun: true }, ({ topics }, options) => topics.purge('t', options)],
    [
      { max: 1, to: 'other', fromStep: 'pay', ratePerSecond: 2, dryRun: true },
      (client, options) => client.topic('t').deadLetters.redrive(options),
    ],
    [
      { to: 'other', ratePerSecond: 2 },
      (client, options) => client.topic('t').moves.start(options),
    ],
    [
      { filter: { region: ['eu'] }, deadLetterTo: 'other', recordSource: true, ifNoneMatch: '*' },
      ({ topics }, options) => topics.subscribe('t', 's', options),
    ],
  ])('treats the inherited options %j like own ones', async (own, call) => {
    await using node = await startRefusing();
    await using client = connect(node.url);
    for (const options of [own, Object.create(own) as object])
      await errorOf(call(client, options as never));
    const sent = node.seen.map(({ call: target, headers, body }) => ({
      target,
      condition: headers['if-none-match'],
      body: JSON.parse(body) as unknown,
    }));
    expect(sent).toEqual([sent[0], sent[0]]);
    expect(own).toMatchObject({ ...(sent[0]?.body as object) });
  });

  it.each([
    [{}, 'true'],
    [{ paused: false }, 'false'],
  ])('restores with %j as paused=%s', async (options, paused) => {
    await using node = await startRefusing();
    await using client = connect(node.url);
    await errorOf(client.backup.restore([Buffer.from('backup')], options));
    expect(node.seen.map(({ call }) => call)).toEqual([`POST /v1/backup?paused=${paused}`]);
  });
});
