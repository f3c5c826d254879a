/** @real-clock The lease thread cannot share the clock of the test. */
import { expect, it } from '@jest/globals';
import { TOKEN_LENGTH } from '@rrmq/contract';
import { LeaseThread, SharedLeaseTable } from '../src/consuming/leases/lease-thread.ts';
import { until } from './support/fixture.ts';
import { V1Node, json } from './support/v1-node.ts';

it('the lease thread extends through a follower on new connections while the leader is silent', async () => {
  const sockets = new Set<unknown>();
  await using leader = await V1Node.start(() => undefined);
  await using follower = await V1Node.start((_, response) => {
    sockets.add(response.socket);
    json(response, 200, {});
  });
  const thread = new LeaseThread({
    nodes: () => [leader.url, follower.url],
    headers: {},
    logins: new Map(),
    network: { tls: {}, proxies: undefined },
  });
  const table = new SharedLeaseTable(1);
  table.add('T'.repeat(TOKEN_LENGTH), undefined);
  const unwatch = thread.watch({
    ...table.shared,
    path: '/extend',
    leaseMs: 100,
    blockedMsMax: Infinity,
  });
  await until(() => follower.seen.length >= 3);
  unwatch();
  thread.stop();
  expect(sockets.size).toBe(follower.seen.length);
});
