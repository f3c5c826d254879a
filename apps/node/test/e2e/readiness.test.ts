import { expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { JoinedNode } from '../support/joined-node.ts';

const awaitStatus = (url: string, status: number): Promise<string> =>
  until(`${status} from ${url}`, async () => {
    const response = await fetch(url);
    return response.status === status ? response.text() : undefined;
  });

it('a refusal by a stray node is a warning, and a learner without a leader is not ready', async () => {
  await using cluster = await TestCluster.plan(3);
  await cluster.startAll([0, 1]);
  await cluster.leader();
  await using learner = new JoinedNode(cluster.folder, 'learner');
  await learner.join(cluster.url(0), ['--as', 'learner']);
  await awaitStatus(`${learner.url}/readyz`, 200);

  await using stray = new JoinedNode(cluster.folder, 'stray');
  await stray.start(['--peers', `127.0.0.1:${cluster.ports.slice(4).join(':')}`]);
  for (const index of [0, 1]) {
    await cluster.node(index).logged('refused-by-peer');
    for (const query of ['', '&for=rollout', '&for=ordered']) {
      const body = await awaitStatus(`${cluster.url(index)}/readyz?verbose${query}`, 200);
      expect(body).toContain('{"name":"peers","ok":false,"blocks":false,"detail":"node 3 rejected');
    }
  }

  // Unlike an exit, a pause closes no port, so the learner notices only the silence.
  for (const index of [0, 1]) cluster.node(index).signal('SIGSTOP');
  const body = await awaitStatus(`${learner.url}/readyz?verbose`, 503);
  expect(body).toContain('{"name":"leader","ok":false,"blocks":true');
  for (const index of [0, 1]) cluster.node(index).signal('SIGCONT');
  await awaitStatus(`${learner.url}/readyz`, 200);
});
