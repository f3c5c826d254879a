import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

const MIB = 2 ** 20;

const bodyOf = (number: number): string => `${number}`.padEnd(MIB / 2, '.');

describe('a node whose backlog was purged', () => {
  it('shrinks its state file while idle, despite a kill -9 during the copy', async () => {
    const flags = ['--keep-log-bytes', '0', '--reclaim-after-ms', '300'];
    await using cluster = await TestCluster.start(1, flags);
    await using client = connect(cluster.urls, { timeoutMs: 30_000 });
    const directory = cluster.dataDirectory(0);
    const stateBytes = () => statSync(join(directory, 'state-1.mdb')).size;
    const [kept, backlog] = [client.topic<string>('kept'), client.topic<string>('backlog')];
    await client.topics.create('kept');
    await client.topics.create('backlog');
    const bodies = Array.from({ length: 24 }, (_, number) => bodyOf(number));
    for (const body of bodies) await kept.publish(body);
    // Bodies reach the state file when their log segment is about to be compacted.
    while (stateBytes() < 48 * MIB) await backlog.publish(bodyOf(0));
    await client.topics.purge('backlog');

    await until(
      'a copy or a smaller state file',
      () => existsSync(join(directory, 'state-1.receiving.mdb')) || stateBytes() < 16 * MIB,
    );
    await cluster.node(0).kill();
    // On a busy machine, the copy can finish before the kill.
    const hasFinished = stateBytes() < 16 * MIB;
    const node = cluster.spawn(0);
    await until('a smaller state file', () => stateBytes() < 16 * MIB);
    if (!hasFinished) await node.logged('space-reclaimed');

    const received: string[] = [];
    while (received.length < bodies.length)
      received.push(...(await kept.receive({ max: 4 })).map(({ body }) => body));
    expect(received.every((body, number) => body === bodies[number])).toBe(true);
    const stores = readdirSync(directory).filter((name) => name.startsWith('state-'));
    expect(stores).toEqual(['state-1.mdb', 'state-1.mdb-lock']);
  });
});
