import { describe, expect, it } from '@jest/globals';
import { parseBody, publishFlowBodySchema } from '@rrmq/contract/internal';
import * as fc from 'fast-check';
import { parseFlowBody } from '../src/calls/flows/flow-fast-path.ts';
import { JsonBytes } from '../src/json/parse-json.ts';
import { TopicCalls, bearerOf, json, refusal } from './support/v1-topic-calls.ts';

const step = (name: string, fields: object = {}) => ({
  name,
  topic: 'orders',
  body: name,
  ...fields,
});
const flow = (...messages: object[]) => ({ messages });

const publish = ({ node }: TopicCalls, flows: readonly unknown[], head: object = {}) =>
  node.call('POST', '/v1/flows/batch', { flows }, head);

const itemsOf = async (answer: Promise<{ text: string }>) =>
  json((await answer).text)['flows'] as unknown[];

const bodiesOf = async (t: TopicCalls) =>
  (await t.peek('state=ready')).messages.map(({ body }) => body);

describe('a batch of flows', () => {
  it('takes one log entry, and keeps the bodies as they were sent', async () => {
    await using t = await TopicCalls.start();
    t.batches();
    const big = '{ "n": 9007199254740993 }';
    const text = JSON.stringify({ flows: [flow(step('a')), flow(step('b', { body: 'BIG' }))] });
    const head = { 'Content-Type': 'application/json' };
    const answer = t.node.call('POST', '/v1/flows/batch', text.replace('"BIG"', big), head);
    expect(await itemsOf(answer)).toEqual([
      { published: { id: 'flow-1', messages: [{ name: 'a', topic: 'orders', id: '1-1' }] } },
      { published: { id: 'flow-2', messages: [{ name: 'b', topic: 'orders', id: '1-2' }] } },
    ]);
    expect(t.batches()).toHaveLength(1);
    expect((await t.get('messages/1-2')).text).toContain(big);
  });

  it.each([
    ['an unknown field', 'invalid-body', { ...flow(step('x')), colour: 'red' }],
    ['no steps', 'invalid-body', flow()],
    ['a cycle', 'invalid-body', flow(step('x', { after: ['x'] }))],
    ['a distant time', 'invalid-body', flow(step('x', { deliverAt: '2999-01-01T00:00:00Z' }))],
    ['a forbidden topic', 'forbidden', flow(step('x'), step('y', { topic: 'secrets' }))],
    ['a missing topic', 'unknown-topic', flow(step('x'), step('y', { topic: 'missing' }))],
    ['a full topic', 'topic-full', flow(step('x'), step('y'), step('z'))],
  ])('gives a flow with %s its usual error, also in a repeated request', async (_, code, bad) => {
    await using t = await TopicCalls.start({ limits: { maxMessages: 2 } });
    const token = await bearerOf(t.node, 'publish:orders', 'publish:missing');
    const error = json((await t.node.call('POST', '/v1/flows', bad, token)).text);
    expect(error).toMatchObject({ code });
    const send = () =>
      itemsOf(
        publish(t, [flow(step('a')), bad, flow(step('b'))], { ...token, 'Idempotency-Key': 'k' }),
      );
    const items = await send();
    expect(items).toMatchObject([
      { published: { id: 'flow-1' } },
      { error },
      { published: { id: 'flow-2' } },
    ]);
    expect(await send()).toEqual(items);
    expect(await bodiesOf(t)).toEqual(['a', 'b']);
  });

  it('writes nothing for a token that may publish none of its flows', async () => {
    await using t = await TopicCalls.start();
    const token = await bearerOf(t.node, 'publish:mails');
    t.batches();
    const { status, text } = await publish(t, [flow(step('a'))], token);
    expect([status, json(text)['code']]).toEqual([403, 'forbidden']);
    expect(t.batches()).toEqual([]);
  });

  it('repeats the description of a duplicate after the first flow is gone', async () => {
    await using t = await TopicCalls.start({ dedupMs: 1000 });
    const unique = (name: string) => ({ ...flow(step(name)), dedupId: 'd', retentionMs: 0 });
    const send = () => itemsOf(publish(t, [unique('a'), unique('b')], { 'Idempotency-Key': 'k' }));
    const items = await send();
    expect(items[1]).toEqual({
      published: {
        id: 'flow-1',
        messages: [{ name: 'a', topic: 'orders', id: '1-1' }],
        duplicate: true,
      },
    });
    await t.node.call('DELETE', '/v1/flows/flow-1');
    t.node.group.nowMs += 2000;
    await t.node.group.run({ kind: 'advance' });
    expect((await t.node.call('GET', '/v1/flows/flow-1')).status).toBe(404);
    expect(await send()).toEqual(items);
  });

  const steps = (count: number, fields?: object) =>
    Array.from({ length: count }, (_, at) => step(`s${at}`, fields));
  const dense = flow(
    step('root'),
    ...steps(60, { after: Array.from({ length: 100 }, () => 'root') }),
  );
  const attributes = { note: 'x'.repeat(2000) };

  it.each([
    ['flows', Array.from({ length: 101 }, () => flow(step('a')))],
    ['steps', [flow(...steps(501)), flow(...steps(500))]],
    ['dependencies', [dense, dense]],
    ['inherited attributes', [1, 2].map(() => ({ ...flow(...steps(300)), attributes }))],
  ])('is refused as a whole if it has too many %s', async (_, flows) => {
    await using t = await TopicCalls.start();
    expect(await refusal(publish(t, flows))).toEqual([400, 'invalid-body']);
    expect(await bodiesOf(t)).toEqual([]);
    expect(await itemsOf(publish(t, flows.slice(0, 1)))).toMatchObject([{ published: {} }]);
  });
});

describe('the fast path for flows', () => {
  const mostly = <Value>(valid: fc.Arbitrary<Value>, ...others: unknown[]) =>
    fc.oneof({ weight: 12, arbitrary: valid }, fc.constantFrom(...others));
  const name = mostly(
    fc.constantFrom('a', 'é'),
    '',
    '\ud800',
    'é'.repeat(65),
    'x'.repeat(2000),
    1,
    null,
  );
  const someStep = fc
    .tuple(
      fc.record({ name, topic: name, body: fc.constant(new JsonBytes(Buffer.from('1'), 0, 1)) }),
      fc.record(
        { after: mostly(fc.array(name, { maxLength: 2 }), 'a', null) },
        { requiredKeys: [] },
      ),
      mostly(fc.constant({}), { priority: -1 }, { colour: 'red' }, { bodyBase64: '' }),
    )
    .map((parts) => Object.assign({}, ...parts) as object);

  it('agrees with the schema', () => {
    const bodies = fc
      .tuple(
        fc.array(mostly(someStep, null, {}), { maxLength: 2 }),
        mostly(fc.constant({}), { key: '' }),
      )
      .map(([messages, fields]) => ({ messages, ...(fields as object) }));
    fc.assert(
      fc.property(bodies, (body) => {
        expect(parseFlowBody(body)).toEqual(parseBody(publishFlowBodySchema, body));
      }),
      { numRuns: 1000 },
    );
  });
});
