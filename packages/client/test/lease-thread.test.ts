/** @real-clock The lease thread cannot share the clock of the test. */
import { expect, it, jest } from '@jest/globals';
import { TOKEN_LENGTH } from '@rrmq/contract';
import { LeaseThread, SharedLeaseTable } from '../src/consuming/leases/lease-thread.ts';
import { until } from './support/fixture.ts';
import { V1Node, json } from './support/v1-node.ts';

/** Starts a thread that extends one lease, as if the main thread were blocked. */
function watchLease(urls: readonly string[]): Disposable {
  const thread = new LeaseThread({
    nodes: () => urls,
    headers: {},
    logins: new Map(),
    network: { tls: {}, proxies: undefined },
  });
  const table = new SharedLeaseTable(1, thread.trackBlocking(Infinity, false));
  table.add('T'.repeat(TOKEN_LENGTH), undefined);
  const unwatch = thread.watch({
    ...table.shared,
    topic: 't',
    path: '/extend',
    extendForMs: Infinity,
    leaseMs: 100,
    blockedMsMax: Infinity,
  });
  return {
    [Symbol.dispose]: () => {
      unwatch();
      thread.stop();
    },
  };
}

it('the lease thread extends through a follower on new connections while the leader is silent', async () => {
  const sockets = new Set<unknown>();
  await using leader = await V1Node.start(() => undefined);
  await using follower = await V1Node.start((_, response) => {
    sockets.add(response.socket);
    json(response, 200, {});
  });
  using _ = watchLease([leader.url, follower.url]);
  await until(() => follower.seen.length >= 3);
  expect(sockets.size).toBe(follower.seen.length);
});

it('the lease thread causes one warning with the reason if its extensions keep failing', async () => {
  const emitWarning = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  await using node = await V1Node.start((_, response) => json(response, 403, {}));
  using _ = watchLease([node.url]);
  await until(() => node.seen.length >= 10 && emitWarning.mock.calls.length > 0);
  const detail = `${node.url} responded with status 403.`;
  expect(emitWarning.mock.calls).toEqual([
    [expect.any(String), { type: 'RrmqWarning', code: 'RRMQ_LEASE_THREAD_FAILED', detail }],
  ]);
});
