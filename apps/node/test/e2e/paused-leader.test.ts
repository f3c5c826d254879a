import { describe, expect, it } from '@jest/globals';
import { type Answer, call, createTopic, pop, publish } from '@rrmq/test-support/root-api-calls';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { takeOne } from '../support/take-one.ts';

const PAUSE_MS = 3_000;
const ANSWER_MS_MAX = 20_000;

describe('SIGSTOP of the leader', () => {
  it('causes a failover, and the resumed node serves nothing stale, even for requests sent during the pause', async () => {
    await using cluster = await TestCluster.start(3);
    const { index: sleeper, term } = await cluster.leader();
    const sleeperUrl = cluster.url(sleeper);
    await createTopic(sleeperUrl, 't');
    for (const message of ['m1', 'm2', 'm3']) await publish(sleeperUrl, 't', message);

    cluster.node(sleeper).signal('SIGSTOP');
    const stoppedAtMs = performance.now();
    const asked = Promise.all([
      ...Array.from({ length: 5 }, () => pop(sleeperUrl, 't', ANSWER_MS_MAX)),
      ...Array.from({ length: 5 }, (_, i) => publishSlowly(sleeperUrl, `late-${i}`)),
    ]);
    const { index: successor, term: nextTerm } = await cluster.leader(PAUSE_MS * 5, sleeper);
    expect(nextTerm).toBeGreaterThan(term);
    const taken = [];
    for (let i = 0; i < 2; i += 1) taken.push(await takeOne(cluster.url(successor), 't'));
    expect(taken).toEqual(['m1', 'm2']);
    await until('the pause is over', () => performance.now() - stoppedAtMs >= PAUSE_MS);

    cluster.node(sleeper).signal('SIGCONT');
    const answers = await asked;
    expect(answers.filter(({ status }) => status === 200)).toEqual([]);
    expect(await cluster.settledRole(sleeper)).toBe('Follower');
    // The resumed node neither popped nor published anything, so only the third message is left.
    const { index: leader } = await cluster.leader();
    expect(await takeOne(cluster.url(leader), 't')).toBe('m3');
    expect((await pop(cluster.url(leader), 't')).status).toBe(404);
  });
});

const publishSlowly = (url: string, message: string): Promise<Answer> =>
  call(`${url}/message`, 'PUT', { topic: 't', message }, ANSWER_MS_MAX);
