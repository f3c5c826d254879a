import { rmSync, writeFileSync } from 'node:fs';
import type { ClusterView } from '@rrmq/contract';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';

/** Plans `size` machines, whose nodes start with `--peers`. */
export async function planSite(size: number) {
  const cluster = await TestCluster.plan(size);
  const address = (index: number) =>
    `127.0.0.1:${cluster.ports[2 * index]}:${cluster.ports[2 * index + 1]}`;
  const directory = (index: number) => cluster.folder.file(`data-${index}`);
  const place = (index: number) => ['--advertise', address(index), '--data-dir', directory(index)];
  /** Carries the admin token once `secret` has created it. */
  const headers: Record<string, string> = {};
  return {
    cluster,
    headers,
    address,
    directory,
    place,
    start: (index: number, listed: number[], ...flags: string[]) =>
      cluster.spawnWith(index, ['--peers', listed.map(address).join(), ...place(index), ...flags]),
    async wipe(index: number) {
      await cluster.node(index).kill();
      rmSync(directory(index), { recursive: true });
    },
    /** Waits until the node has a leader and exactly these members. A number stands for a voter. */
    hasMembers: (index: number, expected: (number | 'learner')[]) =>
      until(`the members ${expected.join()} at machine ${index}`, async () => {
        const response = await fetch(`${cluster.url(index)}/v1/cluster`, { headers }).catch(
          () => undefined,
        );
        if (response?.status !== 200) return undefined;
        const view = (await response.json()) as ClusterView;
        const seen = view.members.map(({ id, role }) => (role === 'voter' ? id : role));
        const isCurrent =
          view.ready &&
          view.isSettled &&
          view.indexes.committed === view.indexes.last &&
          view.foundingId !== undefined;
        return isCurrent && seen.join() === expected.join() ? view : undefined;
      }),
    secret(flag: string, letter: string) {
      const file = cluster.folder.file(`${letter}.secret`);
      writeFileSync(file, letter.repeat(32), { mode: 0o600 });
      if (flag === '--admin-token-file') headers['authorization'] = `Bearer ${letter.repeat(32)}`;
      return [flag, file];
    },
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}
