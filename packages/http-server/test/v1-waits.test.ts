import { describe, expect, it, jest } from '@jest/globals';
import { nodeId } from '@rrmq/raft';
import { ReadPacer } from '../src/node/read-pacer.ts';
import { type Answer, until } from './support/node-under-test.ts';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const MESSAGE = '/v1/topics/orders/messages/1-1';
const FLOW = '/v1/flows/flow-1';
const BOTH = [MESSAGE, FLOW];

interface Job extends AsyncDisposable {
  readonly t: TopicCalls;
  /** The lease token of the message `1-1`, which is the only step of `flow-1`. */
  readonly tokens: readonly string[];
  /** Sends a long poll, and resolves once it is waiting. */
  wait(path: string, head?: object): Promise<{ readonly answer: Promise<Answer> }>;
}

async function start(limits: object = {}): Promise<Job> {
  const t = await TopicCalls.start({ retention: { maxMessages: 10 } }, limits);
  const { node } = t;
  await node.call('POST', '/v1/flows', { messages: [{ name: 'a', topic: 'orders', body: 1 }] });
  return {
    t,
    tokens: (await t.receive()).messages.map(({ token }) => token),
    async wait(path, head) {
      const before = node.server.outcomeWaits;
      const answer = node.call('GET', `${path}?waitMs=55000`, undefined, head);
      await until(() => node.server.outcomeWaits > before);
      return { answer };
    },
    [Symbol.asyncDispose]: () => t[Symbol.asyncDispose](),
  };
}

const stateOf = async (answer: Promise<Answer>): Promise<unknown> => {
  const { state, code } = json((await answer).text);
  return state ?? code;
};

describe('a long poll for a message or a flow', () => {
  it.each<[string, (job: Job) => Promise<unknown>, string[]]>([
    ['an ack', ({ t, tokens }) => t.post('ack', { tokens }), ['completed', 'completed']],
    ['a reject', ({ t, tokens }) => t.post('reject', { tokens }), ['dead', 'failed']],
    ['a cancellation', ({ t }) => t.node.call('DELETE', MESSAGE), ['unknown-message', 'cancelled']],
    ['a purge', ({ t }) => t.post('purge'), ['unknown-message', 'failed']],
    [
      'the deletion of the topic',
      async ({ t: { node } }) => {
        await node.call('DELETE', '/v1/topics/orders');
        await node.group.run({ kind: 'advance' });
      },
      ['unknown-topic', 'failed'],
    ],
    ['a shutdown', ({ t }) => t.node.server.stop(), ['shutting-down', 'shutting-down']],
  ])('is ended by %s', async (_, end, states) => {
    await using job = await start();
    const waits = [await job.wait(MESSAGE), await job.wait(FLOW)];
    await end(job);
    expect(await Promise.all(waits.map(({ answer }) => stateOf(answer)))).toEqual(states);
    expect(job.t.node.server.outcomeWaits).toBe(0);
  });

  it('reads nothing while other messages finish, and keeps waiting after a retry', async () => {
    await using job = await start();
    const { t, tokens } = job;
    const { answer } = await job.wait(MESSAGE);
    using reads = jest.spyOn(ReadPacer.prototype, 'run');
    await t.settle({ ack: await t.lease(2, 3) });
    await t.settle({ tokens, delayMs: 0 }, 'nack');
    const [retry] = (await t.receive()).messages;
    expect(reads).not.toHaveBeenCalled();
    await t.settle({ tokens: [retry?.token], result: 7 }, 'ack');
    expect(json((await answer).text)).toMatchObject({ result: 7, failures: 1 });
    expect(reads).toHaveBeenCalledTimes(1);
  });

  it('fails as soon as the retention is removed', async () => {
    await using job = await start();
    const { answer } = await job.wait(MESSAGE);
    await job.t.node.call('PATCH', '/v1/topics/orders', { retention: null });
    expect(await refusal(answer)).toEqual([409, 'no-retention']);
  });

  it('keeps waiting after another topic is deleted', async () => {
    await using job = await start();
    const { t, tokens } = job;
    await t.node.call('PUT', '/v1/topics/other', {});
    const { answer } = await job.wait(MESSAGE);
    await t.node.call('DELETE', '/v1/topics/other');
    await t.post('ack', { tokens });
    expect(await stateOf(answer)).toBe('completed');
  });

  it.each(['waitMs=0', 'waitMs=10', 'waitMs=55000&timeoutMs=300'])(
    'returns the current state after %s',
    async (query) => {
      await using job = await start();
      const answers = BOTH.map((path) => stateOf(job.t.node.call('GET', `${path}?${query}`)));
      expect(await Promise.all(answers)).toEqual(['leased', 'running']);
    },
  );

  it.each(BOTH)('of %s returns at once if the job has finished', async (path) => {
    await using job = await start({ outcomeWaitsMax: 0 });
    await job.t.post('ack', { tokens: job.tokens });
    expect(await stateOf(job.t.node.call('GET', `${path}?waitMs=55000`))).toBe('completed');
  });

  it.each(['55001', '-1', '5s'])('rejects waitMs=%s', async (waitMs) => {
    await using job = await start();
    const answer = job.t.node.call('GET', `${MESSAGE}?waitMs=${waitMs}`);
    expect(await refusal(answer)).toEqual([400, 'invalid-parameter']);
  });

  it('counts toward a limit until its client disconnects', async () => {
    await using job = await start({ outcomeWaitsMax: 1 });
    const { node } = job.t;
    const watch = jest.spyOn(node.group.machine, 'watchOutcomes');
    const socket = node.connect();
    socket.write(`GET ${MESSAGE}?waitMs=55000 HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    await until(() => node.server.outcomeWaits === 1);
    expect(await refusal(node.call('GET', `${FLOW}?waitMs=1`))).toEqual([503, 'overloaded']);
    socket.destroy();
    await until(() => node.server.outcomeWaits === 0);
    expect(watch).toHaveBeenLastCalledWith(undefined);
  });

  it.each(BOTH)('of %s ends when its token is deleted', async (path) => {
    await using job = await start();
    const { node } = job.t;
    const { answer } = await job.wait(path, await bearerOf(node, 'receive:orders'));
    await node.call('DELETE', `/v1/tokens/${node.group.machine.tokens.list()[0]?.id}`);
    expect(await refusal(answer)).toEqual([401, 'unauthorized']);
  });

  it.each(BOTH)('of %s sees an outcome that arrives in a snapshot', async (path) => {
    await using job = await start();
    await using ahead = await start();
    await ahead.t.post('ack', { tokens: ahead.tokens });
    const { group } = job.t.node;
    await group.machine.flush();
    group.overrides = { role: 'follower' };
    const { answer } = await job.wait(path);
    const adopt = await group.install(ahead.t.node.group);
    await adopt();
    expect(await stateOf(answer)).toBe('completed');
  });

  it('with consistency=leader is forwarded, and waits on the leader', async () => {
    await using leader = await start();
    await using follower = await TopicCalls.start();
    const { port, server } = leader.t.node;
    const address = { ip: '127.0.0.1', port, internalPort: port };
    follower.node.group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
    const path = `${MESSAGE}?waitMs=55000&consistency=leader`;
    const answer = follower.node.call('GET', path, undefined, { 'RRMQ-Forward': 'always' });
    await until(() => server.outcomeWaits === 1);
    await leader.t.post('ack', { tokens: leader.tokens });
    expect(await stateOf(answer)).toBe('completed');
  });
});
