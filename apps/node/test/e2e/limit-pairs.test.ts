// Each limit is safe alone. These tests combine two at their maximums, on a node with a small heap.
import { once } from 'node:events';
import { type Socket, connect } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Program } from '@rrmq/test-support/program';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { receive, v1 } from '../support/v1-calls.ts';

const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

let cluster: TestCluster;
let node: Program;
const sockets: Socket[] = [];

async function ok(method: string, path: string, body?: object): Promise<Record<string, unknown>> {
  const response = await v1(cluster.url(0), method, path, body);
  expect(response.body).not.toHaveProperty('code');
  return response.body;
}

/** Sends a request, reads the response up to `marker`, and then stops reading. Resolves to the status. */
async function open(path: string, body = '', marker = '\r\n\r\n'): Promise<number> {
  const socket = connect(cluster.ports[0] ?? 0, '127.0.0.1');
  sockets.push(socket);
  await once(socket, 'connect');
  const content = body && `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n`;
  socket.write(
    `${body ? 'POST' : 'GET'} ${path.startsWith('?') ? '/' : '/v1/'}${path} HTTP/1.1\r\nHost: localhost\r\n${content}\r\n${body}`,
  );
  return new Promise((resolve, reject) => {
    let status = 0;
    let tail = '';
    socket
      .on('error', reject)
      .on('close', () => reject(new Error(`The connection closed. ${node.stderr}`)));
    socket.on('data', (chunk: Buffer) => {
      status ||= Number(chunk.toString('latin1', 9, 12));
      const seam = tail + chunk.toString('latin1', 0, marker.length);
      tail = seam.slice(0, tail.length) + chunk.subarray(-marker.length).toString('latin1');
      if (status === 200 && !seam.includes(marker) && !chunk.includes(marker)) return;
      socket.pause();
      resolve(status);
    });
  });
}

/** Sends requests in bursts, and returns how many were admitted. All others must be refused as overloaded. */
async function countAdmitted(
  bursts: number,
  size: number,
  send: (at: number) => Promise<number>,
): Promise<number> {
  const statuses: number[] = [];
  for (let burst = 0; burst < bursts; burst += 1)
    statuses.push(...(await Promise.all(times(size, send))));
  expect(statuses.filter((status) => status !== 200 && status !== 503)).toEqual([]);
  await ok('POST', 'topics/jobs/messages', { body: 'The node still works.' });
  return statuses.filter((status) => status === 200).length;
}

/** Creates a job with the most steps, each with the longest reason, and returns its path. */
async function createLongJob(): Promise<string> {
  await ok('POST', 'topics/jobs/messages', { body: 1 });
  const [job] = await receive(cluster.url(0), 'jobs', {});
  const error = { message: '’'.padEnd(510, 'x') };
  for (let batch = 0; batch < 8; batch += 1) {
    const steps = times(250, (at) => ({
      name: `${batch}-${at}`,
      kind: 'run',
      error,
      caught: true,
    }));
    await ok('POST', 'topics/jobs/steps', { token: job?.token, steps });
  }
  return `topics/jobs/messages/${job?.id}`;
}

const createTopic = (name: string) =>
  ok('PUT', `topics/${name}`, { leaseMs: 600_000, retention: { completedMs: 600_000 } });

/** Returns a request body that waits for the most jobs. The last wait fails, which shows that all have been read. */
const waitsFor = (make: (at: number) => object): string =>
  JSON.stringify({ waits: [...times(999, make), { id: 'unknown' }] });

describe('a node with a heap of 256 MiB', () => {
  beforeEach(async () => {
    cluster = await TestCluster.plan(1);
    node = new Program(
      [cluster.configFile, '0', '--data-dir', cluster.dataDirectory(0), '--log-format', 'json'],
      {
        cwd: cluster.folder.path,
        env: { NODE_OPTIONS: '--max-old-space-size=256' },
      },
    );
    await node.logged('listening');
    await until('the node has its newest version', async () =>
      JSON.stringify((await ok('GET', 'cluster'))['clusterVersion'] ?? null).includes('"complete"'),
    );
    await createTopic('jobs');
  });

  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy();
    await node.kill();
    await cluster[Symbol.asyncDispose]();
  });

  it('serves the most watchers of the longest job', async () => {
    const job = await createLongJob();
    expect(await countAdmitted(51, 100, () => open(`${job}/watch`, '', ']}\n\n'))).toBe(5000);
  });

  it('serves many watchers and the most waits of the largest flow', async () => {
    const messages = times(1000, (at) => ({ name: `${at}`, topic: 'jobs', body: 1 }));
    const id = String((await ok('POST', 'flows', { messages }))['id']);
    expect(await countAdmitted(3, 100, () => open(`flows/${id}/watch`, '', ']}\n\n'))).toBe(300);
    const body = waitsFor(() => ({ id }));
    expect(await countAdmitted(1, 198, () => open('waits', body, 'outcome'))).toBe(198);
  });

  it('admits only its limit from a burst of the largest waits', async () => {
    for (let batch = 0; batch < 200; batch += 1)
      await ok('POST', 'topics/jobs/messages', { messages: times(1000, () => ({ body: 1 })) });
    const bodies = times(400, (batch) =>
      waitsFor((at) => ({ topic: 'jobs', id: `1-${(batch % 200) * 1000 + at + 1}` })),
    );
    expect(await countAdmitted(1, 400, (at) => open('waits', bodies[at], 'outcome'))).toBe(200);
  });

  it('admits fewer waits with the longest topic name', async () => {
    const topic = 'x'.repeat(4096);
    await createTopic(topic);
    await ok('POST', `topics/${topic}/messages`, { body: 1 });
    const body = waitsFor(() => ({ topic, id: '2-1' }));
    expect(await countAdmitted(3, 10, () => open('waits', body, 'outcome'))).toBe(22);
  });

  it('serves a burst of the largest SQS receives to clients that do not read', async () => {
    for (let count = 0; count < 120; count += 1)
      await ok('POST', 'topics/jobs/messages', { body: '’'.padEnd(1_000_000, 'x') });
    // Each response holds five messages. The long poll gives a slow node 30 seconds for the burst instead of 10.
    const query =
      '?Action=ReceiveMessage&QueueUrl=/000000000000/jobs&MaxNumberOfMessages=10&WaitTimeSeconds=20';
    expect(await countAdmitted(1, 24, () => open(query))).toBe(24);
    expect(await ok('GET', 'topics/jobs')).toMatchObject({ stats: { leased: 120 } });
  });

  it('refuses some polls for the most and largest results if their clients do not read', async () => {
    await ok('POST', 'topics/jobs/messages', { messages: times(100, () => ({ body: 1 })) });
    const jobs = await receive(cluster.url(0), 'jobs', { max: 100 });
    for (const { token } of jobs)
      await ok('POST', 'topics/jobs/ack', { tokens: [token], result: 'x'.repeat(65_534) });
    const body = JSON.stringify({ ids: jobs.map(({ id }) => id) });
    const admitted = await countAdmitted(1, 100, () => open('topics/jobs/results', body));
    expect(admitted).toBeGreaterThan(20);
    expect(admitted).toBeLessThan(100);
  });
});
