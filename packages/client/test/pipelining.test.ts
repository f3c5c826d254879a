import type { ServerResponse } from 'node:http';
import { describe, expect, it } from '@jest/globals';
import { type ConnectOptions, type PublishOptions, connect } from '@rrmq/client';
import type { ProblemCode } from '@rrmq/contract';
import { errorOf, until } from './support/fixture.ts';
import { V1Node, json, problem } from './support/v1-node.ts';

/** One message of this size justifies another request. */
const PADDING = 'x'.repeat(128 * 1024);

/** Starts a node whose responses the test chooses. A request is named by its message and step, as in `a 0/1`. */
async function start(options: ConnectOptions = {}) {
  const open = new Map<string, ServerResponse>();
  const requests: string[] = [];
  const node = await V1Node.start(({ body, headers }, response) => {
    const letters = [...body.matchAll(/"(\w)xxx/g)].map(([, letter]) => letter).join('');
    const step = [headers['producer-epoch'], headers['producer-sequence']].join('/');
    requests.push(`${letters} ${step}`);
    open.set(`${letters} ${step}`, response);
  });
  let responses = 0;
  const client = connect(node.url, {
    timeoutMs: 600_000,
    answerTimeoutMs: 600_000,
    retryDelayMs: 1,
    onRequest: ({ call }) => (responses += call === 'publishMessages' ? 1 : 0),
    ...options,
  });
  const arrival = (name: string): Promise<void> => until(() => open.has(name));
  /** Waits for a request, ends it, and waits until the client has seen the result. */
  const answer = async (name: string, result: 'published' | 'lost' | ProblemCode) => {
    await arrival(name);
    const [response, before] = [open.get(name) as ServerResponse, responses];
    open.delete(name);
    if (result === 'lost') response.destroy();
    else if (result === 'published') json(response, 201, { messages: [RECEIPT] });
    else problem(response, result);
    await until(() => responses > before);
  };
  /** Publishes a message with a key, and returns once the client has had the chance to send it. */
  const publish = async (letter: string, more: PublishOptions = {}) => {
    const call = client.topic('t').publish(letter + PADDING, { key: 'k', ...more });
    call.catch(() => undefined);
    await new Promise((resolve) => setImmediate(resolve));
    return { call };
  };
  const dispose = async (): Promise<void> => {
    await client.close();
    await node[Symbol.asyncDispose]();
  };
  return { requests, arrival, answer, publish, [Symbol.asyncDispose]: dispose };
}

const RECEIPT = { id: '1-1', sequence: 1, duplicate: false };

describe('a pipelined publish', () => {
  it('is sent without waiting, up to maxConcurrentPublishes', async () => {
    await using test = await start({ maxConcurrentPublishes: 2 });
    for (const letter of 'abc') await test.publish(letter);
    await test.answer('b 0/2', 'published');
    await test.arrival('a 0/1');
    expect(test.requests).toHaveLength(2);
    await test.answer('a 0/1', 'published');
    await test.answer('c 0/3', 'published');
  });

  it('is retried with the same step after its response was lost', async () => {
    await using test = await start();
    for (const letter of 'abc') await test.publish(letter);
    await test.answer('b 0/2', 'lost');
    await test.answer('c 0/3', 'published');
    await test.answer('a 0/1', 'published');
    await test.answer('b 0/2', 'published');
    expect(test.requests).toHaveLength(4);
  });

  it('is sent in a new epoch, with the later ones, after a rejection', async () => {
    await using test = await start();
    for (const letter of 'abcd') await test.publish(letter);
    await test.answer('b 0/2', 'producer-sequence-gap');
    await test.answer('c 0/3', 'lost');
    await test.arrival('d 0/4');
    const rest = ['a 0/1', 'b 1/1', 'c 1/2', 'd 1/3'];
    for (const name of rest) await test.answer(name, 'published');
    expect(test.requests.slice(4)).toEqual(rest.slice(1));
  });

  it('is never sent in a new epoch if it may have taken effect', async () => {
    await using test = await start();
    const [a, b] = [await test.publish('a'), await test.publish('b')];
    await test.answer('b 0/2', 'lost');
    await test.answer('a 0/1', 'lost');
    await test.answer('a 0/1', 'disk-full');
    await until(() => test.requests.length === 4);
    const retry = test.requests[3] ?? '';
    await test.answer(retry, 'producer-sequence-gap');
    expect(retry).toBe('b 0/2');
    const errors = [await errorOf(a.call), await errorOf(b.call)];
    expect(errors).toMatchObject([{ outcome: 'unknown' }, { outcome: 'unknown' }]);
  });

  it('keeps the request before it alive when that publish is aborted', async () => {
    await using test = await start();
    const controller = new AbortController();
    const a = await test.publish('a', { signal: controller.signal });
    const b = await test.publish('b');
    await test.arrival('a 0/1');
    controller.abort();
    expect(await errorOf(a.call)).toMatchObject({ code: 'aborted', outcome: 'unknown' });
    await test.answer('a 0/1', 'published');
    await test.answer('b 0/2', 'published');
    expect(await b.call).toEqual(RECEIPT);
  });

  it('has no effect if it is aborted after a rejection, while it waits for its turn', async () => {
    await using test = await start();
    const controller = new AbortController();
    await test.publish('a');
    const b = await test.publish('b', { signal: controller.signal });
    await test.answer('b 0/2', 'overloaded');
    controller.abort();
    expect(await errorOf(b.call)).toMatchObject({ code: 'aborted', outcome: 'none' });
    await test.publish('c');
    await test.answer('a 0/1', 'published');
    await test.answer('c 1/1', 'published');
    expect(test.requests).toHaveLength(3);
  });

  it('times out by itself while the request before it is in flight', async () => {
    await using test = await start();
    await test.publish('a');
    const b = await test.publish('b', { timeoutMs: 50 });
    expect(await errorOf(b.call)).toMatchObject({ code: 'timeout' });
    await test.answer('a 0/1', 'published');
  });
});

describe('a publish is not pipelined', () => {
  it.each<[string, ConnectOptions, PublishOptions, string]>([
    ['with a dedup ID', {}, { dedupId: 'd' }, 'b /'],
    ['with a longer timeout than the one before it', {}, { timeoutMs: 700_000 }, 'b 0/2'],
    ['by an ordered client', { ordered: true }, {}, 'b 0/2'],
  ])('%s', async (_, options, fields, name) => {
    await using test = await start(options);
    await test.publish('a');
    await test.publish('b', fields);
    // A retry takes long enough for a pipelined request to arrive.
    await test.answer('a 0/1', 'overloaded');
    await test.answer('a 0/1', 'published');
    await test.answer(name, 'published');
    expect(test.requests).toEqual(['a 0/1', 'a 0/1', name]);
  });
});
