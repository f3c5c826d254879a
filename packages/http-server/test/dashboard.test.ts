import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import type { ClusterSample, NodeReport } from '@rrmq/contract/internal';
import { nodeId } from '@rrmq/raft';
import { term } from '@rrmq/raft/internal';
import { EventClient } from './support/event-client.ts';
import { type NodeUnderTest, startNode, until } from './support/node-under-test.ts';

const dashboardFolder = mkdtempSync(join(tmpdir(), 'rrmq-dashboard-'));
writeFileSync(join(dashboardFolder, 'index.html'), '<title>RRMQ</title>');
afterAll(() => rmSync(dashboardFolder, { recursive: true }));

const get = (node: NodeUnderTest, path: string, headers = {}) =>
  node.call('GET', path, undefined, headers);

/** Makes the nodes members of one cluster, led by the first one. */
function form(...nodes: NodeUnderTest[]): void {
  const members = nodes.map(({ port }, index) => ({
    id: nodeId(index + 1),
    address: { ip: '127.0.0.1', port, internalPort: port },
  }));
  for (const [index, { group }] of nodes.entries()) {
    const configuration = { ...group.status().configuration, members };
    const role = index === 0 ? 'leader' : 'follower';
    group.overrides = { id: nodeId(index + 1), role, leader: members[0], members, configuration };
    if (index > 0) group.behaviour = 'not-leader';
  }
}

describe('the files of the dashboard', () => {
  it('are served with a strict policy, compression and revalidation', async () => {
    await using node = await startNode({}, { dashboardFolder });
    form(node);
    const { text, headers } = await get(node, '/ui/');
    expect(text).toBe('<title>RRMQ</title>');
    expect(headers['content-security-policy']).toContain("default-src 'none'; script-src 'self';");
    expect(headers['content-security-policy']).toContain(
      `connect-src 'self' http://127.0.0.1:${node.port};`,
    );
    expect(await get(node, '/ui/', { 'If-None-Match': headers.etag })).toMatchObject({
      status: 304,
    });
    expect(
      (await get(node, '/ui/', { 'Accept-Encoding': 'br, gzip' })).headers['content-encoding'],
    ).toBe('gzip');
    expect((await get(node, '/ui/', { 'Accept-Encoding': 'gzip;q=0' })).text).toBe(text);
  });

  it.each(['/ui/index.html', '/ui/../package.json', '/ui/%2e%2e/main.js'])(
    'do not include %s',
    async (path) => {
      await using node = await startNode({}, { dashboardFolder });
      expect(await get(node, path)).toMatchObject({ status: 404 });
    },
  );

  it.each([
    ['a link from another site', { 'Sec-Fetch-Site': 'cross-site' }],
    ['a proxy', { 'X-Forwarded-For': '192.0.2.1' }],
    ['a foreign name that leads here', { Host: 'evil.example' }],
  ])('are served to %s, which may log in with a token', async (_, headers) => {
    await using open = await startNode({}, { dashboardFolder });
    await using locked = await startNode({}, { dashboardFolder, adminToken: 'admin' });
    expect([
      (await get(open, '/ui/', headers)).status,
      (await get(locked, '/ui/', headers)).status,
    ]).toEqual([200, 200]);
  });

  it('are where / redirects browsers, but not programs', async () => {
    await using node = await startNode({}, { dashboardFolder });
    const person = { Accept: 'text/html,*/*;q=0.8', 'Accept-Language': 'en' };
    expect(await get(node, '/', person)).toMatchObject({
      status: 302,
      headers: { location: 'ui/' },
    });
    // The headers that Java's HttpURLConnection sends.
    expect((await get(node, '/', { Accept: 'text/html, image/gif, */*; q=.2' })).text).toContain(
      '"name":"RRMQ"',
    );
  });
});

describe('without an admin token', () => {
  it.each([
    ['the dashboard', () => ({ 'Sec-Fetch-Site': 'same-origin' }), true],
    [
      'the dashboard of another member',
      (other: number) => ({ Origin: `http://localhost:${other}` }),
      true,
    ],
    ['a page of another port', () => ({ Origin: 'http://localhost:5173' }), false],
    ['a page of a listed site', () => ({ Origin: 'https://app.example.com' }), false],
    ['a link', () => ({ 'Sec-Fetch-Site': 'none' }), false],
    [
      'a page under a name that leads here',
      () => ({
        Host: 'evil.example',
        Origin: 'http://evil.example',
        'Sec-Fetch-Site': 'same-origin',
      }),
      false,
    ],
    [
      'the dashboard through a proxy',
      () => ({ 'Sec-Fetch-Site': 'same-origin', Via: '1.1 proxy' }),
      false,
    ],
  ])('%s counts as an operator: %#', async (_, headersOf, isOperator) => {
    await using node = await startNode({}, { allowOrigins: ['https://app.example.com'] });
    await using other = await startNode();
    form(node, other);
    const headers = headersOf(other.port);
    expect((await get(node, '/v1/tokens', headers)).status).toBe(isOperator ? 200 : 403);
    expect((await get(node, '/v1/caller', headers)).text.includes('"admin"')).toBe(isOperator);
  });
});

describe('an allowed page', () => {
  it('can read a response that a follower relayed from the leader', async () => {
    await using leader = await startNode();
    await using follower = await startNode({}, { allowOrigins: ['https://app.example.com'] });
    form(leader, follower);
    const headers = { Origin: 'https://app.example.com', 'RRMQ-Forward': 'always' };
    expect(await follower.call('PUT', '/v1/topics/orders', {}, headers)).toMatchObject({
      status: 201,
      headers: { 'access-control-allow-origin': headers.Origin, vary: 'Origin' },
    });
  });

  it('finds out that it needs a token without getting an error', async () => {
    await using node = await startNode({}, { adminToken: 'admin' });
    await node.group.run({ kind: 'require-tokens', required: true });
    expect(JSON.parse((await get(node, '/v1/caller')).text)).toEqual({
      scopes: [],
      hasToken: false,
      adminTokenSet: true,
    });
  });
});

describe('watching the cluster', () => {
  const vote = ({ group }: NodeUnderTest) => {
    for (const watcher of group.watchers)
      watcher({ kind: 'voted', term: term(4), candidate: nodeId(1) });
  };
  const samplesOf = ({ events }: EventClient) =>
    events.map(({ data }) => JSON.parse(data) as ClusterSample);

  it('a node keeps its last 500 events and returns those after a given number', async () => {
    await using node = await startNode();
    for (let count = 0; count < 600; count += 1) vote(node);
    const { events } = JSON.parse((await get(node, '/v1/node')).text) as NodeReport;
    expect(events).toHaveLength(500);
    expect(
      JSON.parse((await get(node, `/v1/node?after=${events[497]?.number}`)).text),
    ).toMatchObject({ events: events.slice(-2) });
  });

  it('reports every member, including one that is down, and each event once', async () => {
    await using first = await startNode();
    const second = await startNode();
    form(first, second);
    await first.group.run({ kind: 'create-topic', topic: 'orders' });
    await first.group.publish('orders', [{ contentType: '', body: '' }]);
    using client = await EventClient.open(first.port, '/v1/cluster/watch');
    vote(second);
    await until(() => samplesOf(client).at(-1)?.members[1]?.report?.role === 'follower');
    await second[Symbol.asyncDispose]();
    await until(() => samplesOf(client).at(-1)?.members[1]?.problem !== undefined);
    const all = ['1 started', '2 started', '2 voted'];
    const told = (watcher: EventClient) =>
      samplesOf(watcher).flatMap(({ events }) => events.map(({ node, kind }) => `${node} ${kind}`));
    expect(told(client)).toEqual(all);
    expect(samplesOf(client)[0]?.totals).toMatchObject({ topics: 1, ready: 1, published: 1 });

    using later = await EventClient.open(first.port, '/v1/cluster/watch');
    await until(() => later.events.length > 0);
    expect(told(later)).toEqual(all);
  });
});
