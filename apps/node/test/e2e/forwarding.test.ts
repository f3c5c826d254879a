import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { Authority } from '../support/authority.ts';
import { settledWith } from '../support/settled-cluster.ts';
import { receive, v1 } from '../support/v1-calls.ts';

interface Stats {
  readonly ready: number;
  readonly leased: number;
  readonly published: number;
  readonly failed: number;
}

/** The tests without TLS share one cluster, and each uses a separate topic. The last one kills the majority. */
let cluster: TestCluster;
let topics = 0;

beforeAll(async () => {
  cluster = await TestCluster.start(3);
});

afterAll(() => cluster[Symbol.asyncDispose]());

async function statsOf(url: string, topic: string): Promise<Stats> {
  return (await v1(url, 'GET', `topics/${topic}`)).body['stats'] as Stats;
}

/** Creates a topic and returns it with the leader's index and a follower's URL. */
async function withTopic() {
  const { index } = await cluster.leader();
  const url = cluster.url((index + 1) % cluster.size);
  const topic = `t${++topics}`;
  expect((await v1(url, 'PUT', `topics/${topic}`, {})).status).toBe(201);
  return { index, url, topic };
}

describe('through a follower', () => {
  it('a graceful leader shutdown causes no failed or duplicated publishes', async () => {
    const { index, url, topic } = await withTopic();
    const statuses: number[] = [];
    const end = new AbortController();
    const publishing = (async () => {
      while (!end.signal.aborted) {
        const { status } = await v1(url, 'POST', `topics/${topic}/messages`, {
          body: statuses.length,
        });
        statuses.push(status);
      }
    })();
    const more = async (count: number): Promise<void> => {
      const enough = statuses.length + count;
      await until('more publishes', () => statuses.length >= enough);
    };
    await more(20);
    cluster.node(index).signal('SIGTERM');
    await cluster.node(index).exited;
    await more(20);
    end.abort();
    await publishing;
    expect(new Set(statuses)).toEqual(new Set([201]));
    expect((await statsOf(url, topic)).published).toBe(statuses.length);
    await cluster.startAll([index]);
    await cluster.settledRole(index);
  });

  it('Q11 a consumer that disconnects during a long poll leaves the message for the next consumer', async () => {
    const { url, topic } = await withTopic();
    const gone = new AbortController();
    const waiting = fetch(`${url}/v1/topics/${topic}/receive`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ waitMs: 30_000 }),
      signal: gone.signal,
    }).catch(() => 'gone');
    // Let a second, shorter long poll finish so that the first one is certain to be waiting.
    const second = receive(url, topic, { waitMs: 1000 });
    await second;
    gone.abort();
    expect(await waiting).toBe('gone');
    await v1(url, 'POST', `topics/${topic}/messages`, { body: 'a' });
    expect(await receive(url, topic, { waitMs: 20_000 })).toMatchObject([{ body: 'a' }]);
    expect(await statsOf(url, topic)).toMatchObject({ leased: 1, ready: 0, failed: 0 });
  });

  it('a write forwarded to a hung leader fails with an unknown outcome after the failover', async () => {
    const { index, url, topic } = await withTopic();
    cluster.node(index).signal('SIGSTOP');
    const beganMs = performance.now();
    const answer = await v1(url, 'POST', `topics/${topic}/messages`, { body: 'a' });
    expect([answer.status, answer.body['code']]).toEqual([504, 'not-committed-in-time']);
    expect(performance.now() - beganMs).toBeLessThan(20_000);
    expect((await v1(url, 'POST', `topics/${topic}/messages`, { body: 'b' })).status).toBe(201);
    cluster.node(index).signal('SIGCONT');
    expect(await receive(url, topic, { max: 9, waitMs: 0 })).toMatchObject([{ body: 'b' }]);
    await cluster.settledRole(index);
  });

  it('a request waits for a majority, and reports that it had no effect if there is none', async () => {
    const { index, url, topic } = await withTopic();
    // Kill the leader last. Otherwise the other follower could elect this one before being killed.
    const others = cluster.indexes.filter((each) => each !== index && cluster.url(each) !== url);
    for (const each of [...others, index]) await cluster.node(each).kill();
    // Wait until the follower notices. A request forwarded to the dead leader would have an unknown outcome.
    await until(
      'the follower misses its leader',
      async () => (await fetch(`${url}/readyz`)).status === 503,
    );
    const publish = (timeoutMs: number) =>
      v1(url, 'POST', `topics/${topic}/messages?timeoutMs=${timeoutMs}`, { body: timeoutMs });
    const refused = await publish(500);
    expect([refused.status, refused.body['outcome']]).toEqual([503, 'none']);
    const waiting = publish(30_000);
    await cluster.spawn(index).logged('listening');
    const { status } = await waiting;
    // If the election takes ten seconds on a slow machine, the response is 503.
    expect([201, 503]).toContain(status);
    const { published } = await statsOf(url, topic);
    expect(published).toBe(status === 201 ? 1 : 0);
  });
});

(Authority.isPossible ? describe : describe.skip)('with TLS', () => {
  it("a follower verifies its leader against the cluster's CA", async () => {
    using authority = new Authority();
    await using secured = await TestCluster.plan(3, authority.flags);
    await secured.startAll();
    const urls = secured.urls.map((url) => url.replace('http:', 'https:'));
    const ca = readFileSync(authority.caFile);
    await using client = connect(urls, { ca });
    await settledWith(client, [1, 2, 3]);
    await client.topics.create('t');
    const statuses = urls.map(
      (url) =>
        new Promise<number | undefined>((resolve, reject) => {
          get(`${url}/v1/topics/t`, { ca, agent: false }, (answer) => {
            answer.resume();
            resolve(answer.statusCode);
          }).on('error', reject);
        }),
    );
    expect(await Promise.all(statuses)).toEqual([200, 200, 200]);
  });
});
