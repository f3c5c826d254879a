import { readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { type RrmqClient, connect } from '@rrmq/client';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { accountFor } from '../support/accounting.ts';
import { Load } from '../support/load.ts';
import { rrmq } from '../support/rrmq.ts';

const TOPICS = ['a', 'b', 'ü/.. c'];

describe('a backup of a cluster', () => {
  it('taken under load contains every previously acked message, and restores into an empty cluster', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    await using fresh = await TestCluster.start(3, STEADY_LEADER);
    await using load = await Load.start(cluster.urls, TOPICS);
    await load.ackedMore(40);
    expect(await load.client.pop('a')).toBe('a:0');
    const acked = ackedIn(load);
    const file = cluster.folder.file('backup');
    const saved = await rrmq(cluster.urls, ['backup', 'save', file, '-o', 'json']);
    expect(saved.code).toBe(0);
    await load.ackedMore(20);
    await load.stop();

    const verified = await rrmq(['http://127.0.0.1:1'], ['backup', 'verify', file, '-o', 'json']);
    expect(verified).toMatchObject({ code: 0, stdout: saved.stdout });
    const restored = await rrmq(fresh.urls, ['backup', 'restore', file]);
    expect(restored).toMatchObject({ code: 0 });
    expect(await rrmq(fresh.urls, ['backup', 'resume'])).toMatchObject({ code: 0 });

    await using client = connect(fresh.urls);
    const names: string[] = [];
    for await (const { name } of client.topics.list()) names.push(name);
    expect(names).toEqual(TOPICS);
    for (const [topic, sent] of load.sent) {
      const popped = await popAll(client, topic);
      const first = topic === 'a' ? 1 : 0;
      const end = first + popped.length;
      expect(popped).toEqual(sent.slice(first, end).map(({ message }) => message));
      expect(end).toBeGreaterThanOrEqual(acked.get(topic) ?? Infinity);
    }
    // The source cluster keeps working and still has its data.
    await load.client.topic('a').publish('late');
    expect(await load.client.pop('a')).toBe('a:1');
    // The restored cluster works too.
    await client.topic('b').publish('new');
    expect(await client.pop('b')).toBe('new');
  });

  it('is rejected without data loss if it is corrupt or the target cluster has topics', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    await using load = await Load.start(cluster.urls, TOPICS);
    await load.ackedMore(40);
    const file = cluster.folder.file('backup');
    expect(await rrmq(cluster.urls, ['backup', 'save', file])).toMatchObject({ code: 0 });
    const again = await rrmq(cluster.urls, ['backup', 'save', file]);
    expect(again.code).not.toBe(0);
    expect(again.stderr).toContain(file);

    const flipped = cluster.folder.file('flipped');
    const bytes = readFileSync(file);
    const middle = bytes.length >> 1;
    bytes[middle] = (bytes[middle] ?? 0) ^ 0x01;
    writeFileSync(flipped, bytes);
    for (const command of ['verify', 'restore']) {
      const refused = await rrmq(cluster.urls, ['backup', command, flipped]);
      expect(refused).toMatchObject({ code: 1, stdout: '' });
      expect(refused.stderr).toContain('The backup is corrupt or incomplete');
    }
    const cut = cluster.folder.file('cut');
    writeFileSync(cut, readFileSync(file).subarray(0, -1));
    expect(await rrmq([], ['backup', 'verify', cut])).toMatchObject({ code: 1, stdout: '' });

    const refused = await rrmq(cluster.urls, ['backup', 'restore', file]);
    expect(refused).toMatchObject({ code: 1, stdout: '' });
    expect(refused.stderr).toContain('not-empty');
    await load.ackedMore(20);
    await load.stop();
    const accounts = await accountFor(load.client, load.sent);
    expect(accounts.flatMap(({ faults }) => faults)).toEqual([]);
  });
});

/** Returns the number of messages acknowledged so far on each topic. */
function ackedIn(load: Load): Map<string, number> {
  return new Map(
    [...load.sent].map(([topic, sent]) => [
      topic,
      sent.filter(({ ackedAtMs }) => ackedAtMs !== undefined).length,
    ]),
  );
}

async function popAll(client: RrmqClient, topic: string): Promise<string[]> {
  const popped: string[] = [];
  for (;;) {
    const message = await client.pop<string>(topic);
    if (message === undefined) return popped;
    popped.push(message);
  }
}
