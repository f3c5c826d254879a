import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, get } from 'node:http';
import { type RequestOptions, get as getTls } from 'node:https';
import { text } from 'node:stream/consumers';
import { describe, expect, it } from '@jest/globals';
import { startEmbedded } from '@rrmq/test-support/embedded';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { Authority } from '../support/authority.ts';
import { v1 } from '../support/v1-calls.ts';

/** Sends a Query request with `GET`, and returns the status and the body. */
async function query(url: string, fields: string, options: RequestOptions = {}): Promise<string> {
  const send = url.startsWith('https:') ? getTls : get;
  const request = send(`${url}/?${fields}`, { agent: false, ...options });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}`;
}

const CREATE = 'Action=CreateQueue&QueueName=orders';
const SEND = 'Action=SendMessage&QueueUrl=orders&MessageBody=';
const RECEIVE = 'Action=ReceiveMessage&QueueUrl=orders&MaxNumberOfMessages=10';

async function waitingReceives(url: string): Promise<number> {
  const metrics = await (await fetch(`${url}/metrics`)).text();
  return Number(/^rrmq_receives_waiting (\d+)/m.exec(metrics)?.[1]);
}

describe('SQS requests', () => {
  it('work at a follower, also while the leader fails', async () => {
    await using cluster = await TestCluster.start(3);
    const { index } = await cluster.leader();
    const url = cluster.url((index + 1) % 3);
    const page = { 'User-Agent': 'Mozilla/5.0', 'Accept-Language': 'en' };
    expect(await query(url, CREATE, { headers: { ...page, Origin: 'http://a.example' } })).toMatch(
      /^403/,
    );
    expect(await query(url, CREATE, { headers: { ...page, Origin: url } })).toContain(
      `<QueueUrl>${url}/000000000000/orders</QueueUrl>`,
    );

    const waiting = query(url, `${RECEIVE}&WaitTimeSeconds=20`);
    await until('the receive waits', async () => (await waitingReceives(cluster.url(index))) === 1);
    cluster.node(index).signal('SIGSTOP');
    // The follower cannot know whether the stalled leader applied this write, so it must not send the write again.
    const unknown = await query(url, `${SEND}first`);
    expect(await waiting).toMatch(/^200 .*<ReceiveMessageResult\/>/);
    await cluster.node(index).kill();
    expect(await query(url, `${SEND}second`)).toMatch(/^200/);
    const { stats } = (await v1(url, 'GET', 'topics/orders')).body;
    // On a busy machine, the election can finish before the follower gets the first request.
    expect(unknown).toMatch(/^200|^503 .*<Type>Receiver<\/Type><Code>ServiceUnavailable</);
    expect(stats).toMatchObject({ published: unknown.startsWith('200') ? 2 : 1 });
  });

  it('wait for the first election', async () => {
    await using cluster = await TestCluster.plan(3);
    await cluster.startAll([0]);
    const created = query(cluster.url(0), CREATE);
    await cluster.startAll([1, 2]);
    expect(await created).toMatch(/^200/);
  });

  it('work in the embedded queue', async () => {
    await using queue = await startEmbedded();
    await query(queue.url, CREATE);
    await query(queue.url, `${SEND}hello`);
    expect(await query(queue.url, RECEIVE)).toContain('<Body>hello</Body>');
  });
});

(Authority.isPossible ? describe : describe.skip)('SQS requests with TLS', () => {
  it('keep their host when they are forwarded', async () => {
    using authority = new Authority();
    await using cluster = await TestCluster.plan(3, authority.flags);
    await cluster.startAll();
    const options = {
      ca: readFileSync(authority.caFile),
      servername: '',
      headers: { Host: 'queue.example' },
    };
    for (const url of cluster.urls)
      expect(await query(url.replace('http:', 'https:'), CREATE, options)).toContain(
        '<QueueUrl>https://queue.example/000000000000/orders</QueueUrl>',
      );
  });
});
