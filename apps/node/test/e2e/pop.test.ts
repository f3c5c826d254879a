import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { pop } from '@rrmq/test-support/root-api-calls';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

const MESSAGES = 200;
const POPPERS = 16;

/** Both tests share one cluster, and each uses a separate topic. The second test kills leaders. */
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start(3);
});

afterAll(() => cluster[Symbol.asyncDispose]());

describe('pop', () => {
  it('never returns the same message to concurrent callers', async () => {
    await fill('quiet');
    const taken: unknown[] = [];
    let unknown = 0;
    const popper = async (): Promise<void> => {
      let leader = await cluster.leader();
      for (;;) {
        const { status, body } = await pop(cluster.url(leader.index), 'quiet');
        if (status === 404) return;
        if (status === 200) taken.push(body['message']);
        else {
          unknown += 1;
          // A stall can cause an election, and a follower would refuse every further pop.
          leader = await cluster.leader();
        }
      }
    };
    await Promise.all(Array.from({ length: POPPERS }, popper));
    expect(new Set(taken).size).toBe(taken.length);
    expect(taken.length).toBeGreaterThanOrEqual(MESSAGES - unknown);
  });

  it('is at-most-once across failovers, and only loses a message after an unknown outcome', async () => {
    await fill('shaken');
    const taken: string[] = [];
    const outcomes = { unknown: 0, none: 0 };
    let isEmpty = false;

    const popper = async (): Promise<void> => {
      while (!isEmpty) {
        const { index } = await cluster.leader();
        const { status, body } = await pop(cluster.url(index), 'shaken');
        if (status === 200) taken.push(String(body['message']));
        else if (status === 404) isEmpty = true;
        else if (status === 400 || status === 503) outcomes.none += 1;
        else outcomes.unknown += 1;
      }
    };
    const poppers = Array.from({ length: 4 }, popper);
    for (const share of [1 / 4, 1 / 2]) await killWhen(() => taken.length > MESSAGES * share);
    await Promise.all(poppers);

    const lost = messages().filter((message) => !taken.includes(message));
    expect(new Set(taken).size).toBe(taken.length);
    expect(lost.length).toBeLessThanOrEqual(outcomes.unknown);
  });
});

const messages = (): string[] => Array.from({ length: MESSAGES }, (_, i) => `m${i}`);

async function fill(topic: string): Promise<void> {
  await using client = connect(cluster.urls);
  await client.topics.create(topic);
  await Promise.all(messages().map((message) => client.topic(topic).publish(message)));
}

/** Kills the leader as soon as the condition holds, and starts it again. */
async function killWhen(isTime: () => boolean): Promise<void> {
  await until('the time to kill', () => isTime());
  const { index } = await cluster.leader();
  await cluster.node(index).kill();
  await cluster.spawn(index).logged('listening');
}
