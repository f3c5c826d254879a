import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { receive, v1 } from '../support/v1-calls.ts';

/** Heartbeats are so rare that a follower which depended on them would miss the timeout in one of two rounds. */
const RARE_HEARTBEATS = ['--heartbeat-ms', '10000', '--election-timeout-ms', '30000'];
const WAIT_MS = 6000;
const ROUNDS = [1, 2];

let cluster: TestCluster;
let leader: string;
let follower: string;

beforeAll(async () => {
  cluster = await TestCluster.start(3, RARE_HEARTBEATS);
  const { index } = await cluster.leader();
  [leader, follower] = [cluster.url(index), cluster.url((index + 1) % 3)];
  await v1(leader, 'PUT', 'topics/t', { retention: { maxMessages: 10 } });
  await v1(leader, 'PUT', 'topics/empty', {});
});

afterAll(() => cluster[Symbol.asyncDispose]());

/** Waits until the leader has stopped the commit notices that followed the follower's last read. */
const outlastNotices = () => receive(leader, 'empty', { waitMs: 700 });

describe.each(ROUNDS)('a follower does not wait for a heartbeat (round %i)', (round) => {
  it('to end a wait for a job', async () => {
    await v1(leader, 'POST', 'topics/t/messages', { body: round });
    const [job] = await receive(leader, 't', {});
    const waiting = v1(follower, 'GET', `topics/t/messages/${job?.id}?waitMs=${WAIT_MS}`);
    await outlastNotices();
    await v1(leader, 'POST', 'topics/t/ack', { tokens: [job?.token] });
    expect((await waiting).body).toMatchObject({ state: 'completed' });
  });

  it('to reach the index that a local read asks for', async () => {
    await outlastNotices();
    const { headers } = await v1(leader, 'PUT', `topics/new-${round}`, {});
    const query = `consistency=local&minIndex=${headers.get('rrmq-index')}`;
    const signal = AbortSignal.timeout(WAIT_MS);
    const response = await fetch(`${follower}/v1/topics/new-${round}?${query}`, { signal });
    expect(response.status).toBe(200);
  });

  it('to refuse a revoked token', async () => {
    const { body } = await v1(leader, 'POST', 'tokens', { name: 'app', scopes: ['admin'] });
    const headers = { authorization: `Bearer ${String(body['token'])}` };
    const read = async () =>
      (await fetch(`${follower}/v1/topics/t?consistency=local`, { headers })).status;
    expect(await read()).toBe(200);
    await outlastNotices();
    await v1(leader, 'DELETE', `tokens/${String(body['id'])}`);
    await until('the token is refused', async () => (await read()) === 401, WAIT_MS);
  });
});
