import { describe, expect, it, jest } from '@jest/globals';
import { nodeId } from '@rrmq/raft';
import { EventStream } from '../src/wire/event-stream.ts';
import { EventClient } from './support/event-client.ts';
import { CALL, JOB, JobCalls, type Json, RUN, SIGNAL } from './support/job-calls.ts';
import { until } from './support/node-under-test.ts';
import { bearerOf } from './support/v1-topic-calls.ts';

const FLOW = 'flows/flow-1';
const WAIT = { topic: 'orders', id: '1-1' };
const DONE = { event: 'done' };

const publishFlow = (t: JobCalls, fields: object = {}) =>
  t.ok('POST', 'flows', { messages: [{ name: 'a', topic: 'orders', body: 1 }], ...fields });

/** Returns the last event before `done`. */
async function lastOf(stream: EventClient): Promise<Json | undefined> {
  let last: Json | undefined;
  for (let next = await stream.next(); next['event'] !== 'done'; next = await stream.next())
    last = next;
  return last;
}

describe('watching a job', () => {
  it('reports each change of its state, progress and steps, also without retention', async () => {
    await using t = await JobCalls.start({ retention: null });
    await t.publish({ dedupId: 'd', delayMs: 10 });
    using stream = await t.watch('topics/orders/messages/dedup:d');
    expect(await stream.next()).toEqual({
      event: 'change',
      ...WAIT,
      state: 'delayed',
      failures: 0,
      steps: [],
    });
    let token = '';
    const lease = async () => (token = await t.lease());
    const changes: [() => Promise<unknown>, Json][] = [
      [() => t.advance(10), { state: 'ready' }],
      [() => t.ok('PATCH', JOB, { delayMs: 10 }), { state: 'delayed' }],
      [() => t.ok('PATCH', JOB, { delayMs: 0 }), { state: 'ready' }],
      [lease, { state: 'leased' }],
      [() => t.settle('release', token), { state: 'ready' }],
      [lease, { state: 'leased' }],
      [() => t.settle('nack', token, { delayMs: 0 }), { state: 'ready', failures: 1 }],
      [lease, { state: 'leased' }],
      [() => t.settle('progress', token, { progress: 50 }), { progress: 50 }],
      [() => t.record(token, [RUN]), { failures: 0, steps: [{ state: 'completed' }] }],
      [() => t.record(token, [CALL, SIGNAL], { suspend: true }), { state: 'waiting' }],
      [() => t.lease('mails'), { steps: [{}, { child: { state: 'leased' } }, {}] }],
      [() => t.ok('POST', `${JOB}/signals`, { name: SIGNAL.name }), { state: 'ready' }],
      [lease, { state: 'leased' }],
      [
        () => t.settle('ack', token, { result: 7 }),
        { state: 'completed', result: 7, steps: [{}, {}, {}] },
      ],
    ];
    for (const [change, status] of changes) {
      await change();
      expect(await stream.next()).toMatchObject(status);
    }
    expect(await stream.next()).toEqual(DONE);
  });

  it.each<[string, object, (t: JobCalls) => Promise<unknown>, Json]>([
    ['an ack', {}, (t) => t.complete(7), { state: 'completed', result: 7 }],
    ['a plain ack', {}, (t) => t.complete(undefined), { state: 'completed' }],
    ['a pop', {}, (t) => t.node.call('GET', '/message/orders'), { state: 'completed' }],
    ['a reject', {}, (t) => t.fail(), { state: 'dead', reason: 'card declined' }],
    [
      'an expired lease',
      { maxFailures: 1 },
      (t) => t.lease().then(() => t.advance(30_000)),
      { state: 'dead', reason: 'The lease of the last attempt expired.' },
    ],
    [
      'a dead-letter topic',
      { deadLetterTo: { topic: 'failed' } },
      (t) => t.fail(),
      { state: 'dead', topic: 'failed', reason: 'card declined' },
    ],
    [
      'a cancellation',
      {},
      (t) => t.ok('DELETE', JOB),
      { state: 'removed', reason: 'The job was cancelled.' },
    ],
    [
      'a purge',
      {},
      (t) => t.ok('POST', 'topics/orders/purge', {}),
      { state: 'removed', reason: 'The job was purged.' },
    ],
    [
      'expiry',
      { ttlMs: 1000, onExpiry: 'discard' },
      (t) => t.advance(1000),
      { state: 'removed', reason: 'The job expired.' },
    ],
    [
      'an eviction',
      { limits: { maxMessages: 1, overflow: 'drop-oldest' } },
      (t) => t.publish(),
      { state: 'removed' },
    ],
  ])('ends with %s', async (_, settings, end, status) => {
    await using t = await JobCalls.start({ retention: null, ...settings });
    await t.publish();
    using stream = await t.watch(JOB);
    await end(t);
    expect(await lastOf(stream)).toMatchObject({ id: '1-1', ...status });

    // After a failover, the watch continues on a node that had no watcher when the job ended.
    await using other = await JobCalls.start({ retention: null, ...settings });
    await other.publish();
    await end(other);
    using late = await other.watch(JOB);
    expect(await lastOf(late)).toMatchObject({ id: '1-1', ...status });
  });

  it('finds an ack that arrived in a snapshot, but not through another topic', async () => {
    await using t = await JobCalls.start({ retention: null });
    await using ahead = await JobCalls.start({ retention: null });
    for (const each of [t, ahead]) await each.publish();
    await ahead.complete(undefined);
    await ahead.advance(3_600_000);
    await t.node.group.machine.flush();
    using stream = await t.watch(JOB);
    const finishInstall = await t.node.group.install(ahead.node.group);
    await finishInstall();
    expect(await lastOf(stream)).toMatchObject({ state: 'completed', partial: true });
    for (const path of ['mails/messages/1-1', 'orders/messages/1-2'])
      expect(await t.node.call('GET', `/v1/topics/${path}/watch`)).toMatchObject({ status: 404 });
  });

  it('reports a dead letter that has been discarded', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    await t.fail();
    await t.ok('DELETE', JOB);
    using stream = await t.watch(JOB);
    expect(await lastOf(stream)).toMatchObject({ state: 'dead', partial: true });
  });

  it('keeps a result with line breaks in one event', async () => {
    await using t = await JobCalls.start();
    await t.publish();
    const body = `{"tokens":["${await t.lease()}"],"result":[1,\r\n\n"a\\n"]}`;
    await t.ok('POST', 'topics/orders/ack', body, { 'Content-Type': 'application/json' });
    using stream = await t.watch(JOB);
    expect(await lastOf(stream)).toMatchObject({ result: [1, 'a\n'] });
  });
});

describe('watching a flow', () => {
  it('reports its steps, and its outcome even if the flow is deleted at once', async () => {
    await using t = await JobCalls.start();
    await publishFlow(t, { dedupId: 'd', retentionMs: 0 });
    using stream = await t.watch('flows/dedup:d');
    expect(await stream.next()).toMatchObject({ state: 'running', steps: [{ state: 'ready' }] });
    const token = await t.lease();
    expect(await stream.next()).toMatchObject({ steps: [{ state: 'leased' }] });
    await t.settle('progress', token, { progress: 50 });
    expect(await stream.next()).toMatchObject({ steps: [{ progress: 50 }] });
    await t.settle('ack', token);
    expect(await lastOf(stream)).toMatchObject({ id: 'flow-1', state: 'completed' });
  });
});

describe('waiting for many jobs', () => {
  it('sends each outcome as soon as it is known, and an error affects only its own wait', async () => {
    await using t = await JobCalls.start();
    await publishFlow(t);
    await t.publish({ dedupId: 'a/b' });
    await t.ok('POST', 'flows', { messages: [{ name: 'a', topic: 'failed', body: 1 }] });
    const errors = [
      [{ topic: 'orders', id: 'nonsense' }, 'unknown-message'],
      [{ topic: 'orders', id: '0-0' }, 'unknown-message'],
      [{ topic: 'orders', id: '3-1' }, 'unknown-message'],
      [{ topic: 'missing', id: '1-1' }, 'unknown-topic'],
      [{ topic: 'mails', id: '2-1' }, 'no-retention'],
      [{ topic: 'failed', id: '3-1' }, 'forbidden'],
      [{ id: 'flow-2' }, 'forbidden'],
      [{ id: 'flow-3' }, 'unknown-flow'],
    ] as const;
    const head = await bearerOf(t.node, 'receive:orders', 'receive:mails', 'receive:missing');
    using stream = await t.waitForMany(
      [{ id: 'flow-1' }, { topic: 'orders', id: 'dedup:a/b' }, ...errors.map(([wait]) => wait)],
      head,
    );
    for (const [at, [, code]] of errors.entries())
      expect(await stream.next()).toMatchObject({ index: at + 2, error: { code } });
    const slow = await t.lease();
    await t.complete(7);
    expect(await stream.next()).toMatchObject({ event: 'outcome', index: 1, job: { result: 7 } });
    await t.settle('ack', slow);
    expect(await lastOf(stream)).toMatchObject({ index: 0, flow: { state: 'completed' } });
  });

  it('gets all of 300 outcomes from a topic that retains one, before and after the acks', async () => {
    await using t = await JobCalls.start({ retention: { maxMessages: 1 } });
    const numbers = Array.from({ length: 300 }, (_, at) => at);
    await t.ok('POST', 'topics/orders/messages', { messages: numbers.map((body) => ({ body })) });
    const waits = numbers.map((at) => ({ topic: 'orders', id: `1-${at + 1}` }));
    using early = await t.waitForMany(waits);
    const { messages } = await t.ok('POST', 'topics/orders/receive', { max: 300 });
    await t.ok('POST', 'topics/orders/settle', {
      ack: (messages as Json[]).map(({ token, body }) => ({ token, result: body })),
    });
    using late = await t.waitForMany(waits);
    for (const stream of [early, late]) {
      const jobs: unknown[] = [];
      for (const _ of numbers) {
        const { index, job } = await stream.next();
        jobs[Number(index)] = job;
      }
      expect(jobs).toMatchObject(numbers.map((result) => ({ state: 'completed', result })));
    }
  });

  it('stops reading jobs while its client does not read, and then continues', async () => {
    await using t = await JobCalls.start();
    await t.publish({ body: 'x'.repeat(250_000) });
    const waits = Array.from({ length: 160 }, () => WAIT);
    const token = await t.lease();
    using slow = await t.waitForMany(waits);
    slow.response.pause();
    const { outcome } = await t.wait(JOB);
    const writes = jest.spyOn(EventStream.prototype, 'write');
    await t.settle('ack', token);
    // Waits are woken in order, so each wait of the stream has had its turn by now.
    expect((await outcome)['state']).toBe('completed');
    expect(writes.mock.calls.length).toBeLessThan(waits.length / 2);
    writes.mockRestore();
    slow.response.resume();
    await until(() => slow.isOver);
    expect(slow.events.map(({ type }) => type)).toEqual([...waits.map(() => 'outcome'), 'done']);
  });
});

describe('every stream of jobs and flows', () => {
  const openAll = ({ node: { port } }: JobCalls, head: object = {}, query = '') =>
    Promise.all([
      EventClient.open(port, `/v1/${JOB}/watch${query}`, head),
      EventClient.open(port, `/v1/${FLOW}/watch${query}`, head),
      EventClient.open(port, `/v1/waits${query}`, head, { waits: [WAIT] }),
    ]);
  const COMPLETED = [
    { state: 'completed' },
    { state: 'completed' },
    { job: { state: 'completed' } },
  ];

  it.each<[string, string, (t: JobCalls) => unknown]>([
    [
      'its token is revoked',
      'unauthorized',
      (t) => t.ok('DELETE', `tokens/${t.node.group.machine.tokens.list()[0]?.id}`),
    ],
    ['its node stops', 'shutting-down', (t) => t.node.server.stop()],
    [
      'its node is cut off from the leader',
      'no-leader',
      (t) => (t.node.group.overrides = { role: 'follower', leader: undefined }),
    ],
  ])('ends when %s', async (_, code, end) => {
    await using t = await JobCalls.start();
    await publishFlow(t);
    const streams = await openAll(t, await bearerOf(t.node, 'receive:orders'));
    await end(t);
    for (const stream of streams)
      expect(await stream.end()).toMatchObject({ code, retryable: code !== 'unauthorized' });
    await until(() => t.node.server.outcomeWaits === 0);
  });

  it('reveals nothing more once the job has left the scopes of its token', async () => {
    await using t = await JobCalls.start();
    await publishFlow(t);
    const [job, flow, many] = await openAll(t, await bearerOf(t.node, 'receive:orders'));
    await t.ok('POST', 'topics/orders/moves', { to: 'mails' });
    for (const problem of [await job.end(), await flow.end(), (await many.next())['error']])
      expect(problem).toMatchObject({ code: 'forbidden' });
  });

  it('is served by a follower, and sees an outcome that arrives in a snapshot', async () => {
    await using t = await JobCalls.start();
    await using ahead = await JobCalls.start();
    for (const each of [t, ahead]) await publishFlow(each);
    await ahead.complete(7);
    const { group } = t.node;
    await group.machine.flush();
    group.overrides = { role: 'follower' };
    const streams = await openAll(t);
    await (
      await group.install(ahead.node.group)
    )();
    expect(await Promise.all(streams.map(lastOf))).toMatchObject(COMPLETED);
  });

  it('is forwarded with consistency=leader', async () => {
    await using leader = await JobCalls.start();
    await using follower = await JobCalls.start();
    await publishFlow(leader);
    const { port } = leader.node;
    const address = { ip: '127.0.0.1', port, internalPort: port };
    follower.node.group.overrides = { role: 'follower', leader: { id: nodeId(2), address } };
    const streams = await openAll(follower, {}, '?consistency=leader');
    await leader.complete(7);
    expect(await Promise.all(streams.map(lastOf))).toMatchObject(COMPLETED);
  });

  it('counts toward a limit until its client disconnects', async () => {
    await using t = await JobCalls.start({}, { outcomeWaitsMax: 3 });
    await publishFlow(t);
    const watch = jest.spyOn(t.node.group.machine, 'watchOutcomes');
    const streams = await openAll(t);
    expect(await t.state(`${JOB}/watch`)).toBe('overloaded');
    for (const stream of streams) stream[Symbol.dispose]();
    await until(() => t.node.server.outcomeWaits === 0);
    expect(watch).toHaveBeenLastCalledWith(undefined);
  });
});
