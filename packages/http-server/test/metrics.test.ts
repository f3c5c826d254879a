/** @real-clock A test blocks the event loop, and expects the node to measure that delay. */
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it, jest } from '@jest/globals';
import { type Family, parseExposition } from './support/exposition.ts';
import { type NodeUnderTest, startNode } from './support/node-under-test.ts';

async function scrape(node: NodeUnderTest, headers: object = {}): Promise<Map<string, Family>> {
  const answer = await node.call('GET', '/metrics', undefined, headers);
  expect(answer.status).toBe(200);
  expect(answer.headers['content-type']).toBe('text/plain; version=0.0.4; charset=utf-8');
  return parseExposition(answer.text);
}

/** The value with these labels and no others. */
function valueOf(families: Map<string, Family>, name: string, labels: object = {}) {
  return families.get(name)?.samples.find((each) => isDeepStrictEqual(each.labels, labels))?.value;
}

const publish = (node: NodeUnderTest, topic: string) =>
  node.call('PUT', '/message', { topic, message: 'm' });

describe('/metrics', () => {
  it('reports request, Raft, log, store, topic and process metrics in the Prometheus format', async () => {
    await using node = await startNode();
    const name = 'a "b"\\c\nd é';
    await node.call('PUT', '/topic', { topic: name });
    await publish(node, name);
    await publish(node, 'nowhere');
    await node.call('POST', `/v1/topics/${encodeURIComponent(name)}/receive`, { waitMs: 0 });
    const found = await scrape(node);
    expect(
      valueOf(found, 'rrmq_http_requests_total', { call: 'seed.publish', status: '200' }),
    ).toBe(1);
    expect(
      valueOf(found, 'rrmq_http_requests_total', { call: 'seed.publish', status: '404' }),
    ).toBe(1);
    expect(valueOf(found, 'rrmq_http_requests_total', { call: 'receive', status: '200' })).toBe(1);
    expect(valueOf(found, 'rrmq_topic_messages', { topic: name, state: 'leased' })).toBe(1);
    expect(valueOf(found, 'rrmq_topic_published_total', { topic: name })).toBe(1);
    expect(valueOf(found, 'rrmq_raft_leader')).toBe(1);
    expect(valueOf(found, 'rrmq_raft_applied_index')).toBeGreaterThan(2);
    expect(valueOf(found, 'rrmq_log_bytes')).toBe(4096);
    expect(valueOf(found, 'rrmq_store_dirty_bytes')).toBe(7);
    expect(valueOf(found, 'process_resident_memory_bytes')).toBeGreaterThan(1e6);
  });

  it('reports event loop delay', async () => {
    await using node = await startNode();
    const untilMs = performance.now() + 800;
    while (performance.now() < untilMs); // the sampling timer, due within 500 ms, fires only after this
    await new Promise((resolve) => setTimeout(resolve));
    const found = await scrape(node);
    const max = valueOf(found, 'rrmq_event_loop_delay_max_seconds');
    expect(max).toBeGreaterThan(0.25);
    const samples = found.get('rrmq_event_loop_delay_seconds')?.samples ?? [];
    expect(samples.find(({ name }) => name.endsWith('_sum'))?.value).toBeGreaterThanOrEqual(
      max ?? 1,
    );
    expect(samples.find(({ labels }) => labels['le'] === '0.2')?.value).toBeLessThan(
      samples.at(-1)?.value ?? 0,
    );
  });

  it('has a duration histogram with cumulative buckets', async () => {
    await using node = await startNode();
    for (let i = 0; i < 3; i += 1) await node.call('GET', '/status');
    const found = await scrape(node);
    const samples = found.get('rrmq_http_request_duration_seconds')?.samples ?? [];
    const values = samples
      .filter(({ labels }) => labels['le'] !== undefined)
      .map(({ value }) => value);
    expect(values).toEqual(values.toSorted((a, b) => a - b));
    expect([values.at(-1), samples.at(-1)?.value]).toEqual([3, 3]);
    expect(samples.find(({ name }) => name.endsWith('_sum'))?.value).toBeGreaterThan(0);
  });

  it('labels 100 topics individually and sums the rest in counters that never decrease', async () => {
    await using node = await startNode();
    await node.call('PUT', '/topic', { topic: 'other' });
    for (let i = 0; i < 102; i += 1) await node.call('PUT', '/topic', { topic: `t${i}` });
    for (const topic of ['other', 't0', 't99', 't100', 't101']) await publish(node, topic);
    const others = { topic: 'other' };
    const first = await scrape(node);
    const published = first.get('rrmq_topic_published_total')?.samples ?? [];
    expect(published).toHaveLength(101);
    expect(published.map(({ value }) => value).reduce((a, b) => a + b)).toBe(5);
    expect(valueOf(first, 'rrmq_topic_published_total', others)).toBe(3);
    expect(valueOf(first, 'rrmq_topics')).toBe(103);
    await node.call('DELETE', '/v1/topics/t101');
    await node.call('DELETE', '/v1/topics/t0');
    await node.call('PUT', '/topic', { topic: 'new' });
    expect(valueOf(await scrape(node), 'rrmq_topic_published_total', others)).toBe(3);
    await publish(node, 't100');
    const second = await scrape(node);
    expect(valueOf(second, 'rrmq_topic_published_total', others)).toBe(4);
    expect(valueOf(second, 'rrmq_topic_messages', { ...others, state: 'ready' })).toBe(3);
    expect(valueOf(second, 'rrmq_topic_published_total', { topic: 't100' })).toBeUndefined();
    expect(valueOf(second, 'rrmq_topic_published_total', { topic: 'new' })).toBe(0);
  });

  it('reads an unlabeled topic again only after it has changed', async () => {
    await using node = await startNode();
    await Promise.all(
      Array.from({ length: 1000 }, (_, i) =>
        node.group.run({ kind: 'create-topic', topic: `t${i}` }),
      ),
    );
    // The history reads new topics a second after their creation, unless a request makes it read them now.
    await node.call('GET', '/v1/history');
    const stats = jest.spyOn(node.group.machine, 'stats');
    await scrape(node);
    expect(stats.mock.calls.length).toBeGreaterThanOrEqual(1000);
    for (const topic of ['t998', 't5', 't999']) await publish(node, topic);
    await node.call('DELETE', '/v1/topics/t999');
    stats.mockClear();
    const found = await scrape(node);
    expect(stats.mock.calls.length).toBeLessThan(110);
    const others = { topic: 'other' };
    expect(valueOf(found, 'rrmq_topic_messages', { ...others, state: 'ready' })).toBe(1);
    expect(valueOf(found, 'rrmq_topic_published_total', others)).toBe(1);
    expect(valueOf(found, 'rrmq_topics')).toBe(999);
  });

  it('omits values that this node does not know', async () => {
    await using node = await startNode();
    node.group.gaugeOverrides = { peers: [], freeBytes: undefined };
    const found = await scrape(node);
    const unknown = ['rrmq_raft_peer_live', 'rrmq_raft_peer_lag_entries', 'rrmq_disk_free_bytes'];
    for (const name of [...unknown, 'rrmq_topic_messages']) {
      expect([name, found.get(name)?.samples ?? []]).toEqual([name, []]);
    }
  });

  it('counts clients that disconnected', async () => {
    await using node = await startNode();
    await node.call('PUT', '/topic', { topic: 't' });
    const socket = node.connect();
    const body = '{"waitMs":50000}';
    socket.write(
      `POST /v1/topics/t/receive HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    );
    while (node.server.waitingReceives === 0) await new Promise((resolve) => setImmediate(resolve));
    expect(valueOf(await scrape(node), 'rrmq_receives_waiting')).toBe(1);
    socket.destroy();
    while (node.server.waitingReceives > 0) await new Promise((resolve) => setImmediate(resolve));
    const gone = { call: 'receive', status: 'gone' };
    expect(valueOf(await scrape(node), 'rrmq_http_requests_total', gone)).toBe(1);
  });
});
