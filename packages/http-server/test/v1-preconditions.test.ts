import { describe, expect, it } from '@jest/globals';
import { type NodeUnderTest, startNode } from './support/node-under-test.ts';
import { json, refusal } from './support/v1-topic-calls.ts';

const SCHEDULE = '/v1/schedules/s';
const SUBSCRIPTION = '/v1/topics/orders/subscriptions/source';

const scheduleOf = (body: string) => ({ topic: 'orders', everyMs: 1000, message: { body } });

const RESOURCES = [
  {
    kind: 'schedule',
    path: SCHEDULE,
    bodyOf: scheduleOf,
    list: ['/v1/schedules', 'schedules'],
    use: (node: NodeUnderTest) => node.call('POST', `${SCHEDULE}/run`),
  },
  {
    kind: 'subscription',
    path: SUBSCRIPTION,
    bodyOf: (value: string) => ({ filter: { name: value } }),
    list: ['/v1/topics/orders/subscriptions', 'sources'],
    use: (node: NodeUnderTest) =>
      node.call('POST', '/v1/topics/source/messages', { body: 1, attributes: { name: 'a' } }),
  },
] as const;

async function withTopics(): Promise<NodeUnderTest> {
  const node = await startNode();
  for (const topic of ['orders', 'source']) await node.call('PUT', `/v1/topics/${topic}`, {});
  return node;
}

describe.each(RESOURCES)('the ETag of a $kind', ({ kind, path, bodyOf, list, use }) => {
  const put = (node: NodeUnderTest, value: string, headers: Record<string, string> = {}) =>
    node.call('PUT', path, bodyOf(value), headers);
  const create = async (node: NodeUnderTest) => String((await put(node, 'a')).headers.etag);

  it('is in the response and in lists, and does not change with use', async () => {
    await using node = await withTopics();
    const { headers, text } = await put(node, 'a');
    expect(headers.etag).toMatch(/^"[\w-]{22}"$/);
    expect(json(text)['etag']).toBe(headers.etag);
    expect((await use(node)).status).toBeLessThan(300);
    const listed = json((await node.call('GET', list[0])).text)[list[1]];
    expect(listed).toMatchObject([{ etag: headers.etag }]);
  });

  it('lets only one of several concurrent changes succeed', async () => {
    await using node = await withTopics();
    const race = async (values: string[], headers: Record<string, string>) => {
      const responses = await Promise.all(values.map((value) => put(node, value, headers)));
      return responses.map(({ status }) => status).toSorted((a, b) => a - b);
    };
    expect(await race(['x', 'y', 'z'], { 'If-None-Match': '*' })).toEqual([201, 412, 412]);
    expect(await race(['b', 'c', 'd'], { 'If-Match': await create(node) })).toEqual([
      200, 412, 412,
    ]);
    expect(await race(['e', 'f', 'g'], { 'If-Match': '*' })).toEqual([200, 200, 200]);
  });

  it('protects a recreated resource from an old client', async () => {
    await using node = await withTopics();
    const old = { 'If-Match': await create(node) };
    expect((await node.call('DELETE', path, undefined, old)).status).toBe(200);
    expect(await refusal(put(node, 'b', old))).toEqual([412, 'version-mismatch']);
    await put(node, 'b');
    expect(await refusal(put(node, 'c', old))).toEqual([412, 'version-mismatch']);
    const deletion = node.call('DELETE', path, undefined, old);
    expect(await refusal(deletion)).toEqual([412, 'version-mismatch']);
  });

  it('is compared as for topics', async () => {
    await using node = await withTopics();
    const etag = await create(node);
    const errorOf = (headers: Record<string, string>) => refusal(put(node, 'a', headers));
    expect((await put(node, 'a', { 'If-Match': `"x", ${etag}` })).status).toBe(200);
    expect(await errorOf({ 'If-Match': `W/${etag}` })).toEqual([412, 'version-mismatch']);
    expect(await errorOf({ 'If-None-Match': `W/${etag}` })).toEqual([412, `${kind}-exists`]);
    expect(await errorOf({ 'If-Match': etag.slice(1) })).toEqual([400, 'invalid-parameter']);
  });

  it('makes a request conditional only in a cluster that has the feature', async () => {
    await using node = await withTopics();
    const etag = await create(node);
    node.group.awaitUpgrade({ supported: 9 });
    const response = await put(node, 'b', { 'If-Match': etag });
    expect(json(response.text)).toMatchObject({
      code: 'member-outdated',
      detail: expect.stringContaining('needs cluster version 10'),
    });
  });
});

describe('a schedule', () => {
  it('checks If-Match when it is paused or resumed, and keeps its ETag', async () => {
    await using node = await withTopics();
    const etag = String((await node.call('PUT', SCHEDULE, scheduleOf('a'))).headers.etag);
    for (const action of ['pause', 'resume']) {
      const post = (tag: string) =>
        node.call('POST', `${SCHEDULE}/${action}`, undefined, { 'If-Match': tag });
      expect(await refusal(post('"other"'))).toEqual([412, 'version-mismatch']);
      expect(await post(etag)).toMatchObject({ status: 200, headers: { etag } });
    }
  });

  it('reports in a dry run the ETag that it would get', async () => {
    await using node = await withTopics();
    const trial = await node.call('PUT', `${SCHEDULE}?dryRun=true`, scheduleOf('a'));
    const { headers } = await node.call('PUT', SCHEDULE, scheduleOf('a'));
    expect([json(trial.text)['etag'], trial.headers.etag]).toEqual([headers.etag, undefined]);
  });
});
