import { afterAll, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { THIS_RELEASE } from '@rrmq/test-support/program';
import { planSite } from '../support/peer-site.ts';
import { RELEASE, describeUpgrade, provideBuild, removeBuilds } from '../support/releases.ts';

afterAll(removeBuilds);

const HOLD = ['--hold-version', 'current'];

describeUpgrade('an upgrade from the latest release', () => {
  it('wiped and removed nodes rejoin during a rolling upgrade', async () => {
    const earlier = await provideBuild(RELEASE.commit);
    await using site = await planSite(3);
    const { cluster } = site;
    const peers = ['--peers', cluster.indexes.map(site.address).join()];
    const start = (index: number, release: string) =>
      cluster.spawnWith(index, [...peers, ...site.place(index), ...HOLD], release);
    const settles = (ids: number[]) =>
      Promise.all(cluster.indexes.map((index) => site.hasMembers(index, ids)));
    const rejoins = async (index: number, release: string, ids: number[]): Promise<void> => {
      start(index, release);
      await settles(ids);
    };
    await using client = connect(cluster.urls, { timeoutMs: 30_000 });
    for (const index of cluster.indexes) start(index, earlier);
    await settles([1, 2, 3]);
    await client.topics.create('kept');

    await site.wipe(0);
    await rejoins(0, THIS_RELEASE, [2, 3, 4]);
    await cluster.node(0).kill();
    await client.cluster.removeMembers([4]);
    expect(await start(0, THIS_RELEASE).exited).toMatchObject({ code: 7 });
    await rejoins(0, THIS_RELEASE, [2, 3, 5]);
    await site.wipe(1);
    await rejoins(1, earlier, [3, 5, 6]);

    // The last founder finds only peers of the earlier release, none of which has the ID that it expects.
    await cluster.node(0).kill();
    start(0, earlier);
    await settles([3, 5, 6]);
    await site.wipe(2);
    await rejoins(2, THIS_RELEASE, [5, 6, 7]);
    expect(await client.topics.get('kept')).toMatchObject({ name: 'kept' });
  });
});
