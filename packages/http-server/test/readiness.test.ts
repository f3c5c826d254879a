import { describe, expect, it } from '@jest/globals';
import { type GroupGauges, type PeerGauges, logIndex, nodeId } from '@rrmq/raft';
import { startNode } from './support/node-under-test.ts';

const peer = (id: number, more: Partial<PeerGauges> = {}): PeerGauges => ({
  id: nodeId(id),
  state: 'replicate',
  match: logIndex(5),
  lagEntries: 0,
  inflightAppends: 0,
  inflightBytes: 0,
  connected: true,
  queuedBytes: 0,
  live: true,
  room: true,
  reached: { index: logIndex(5), hash: 1 },
  ...more,
});

const silent = { live: false };

/** Each problem, the check that reports it, and the expected detail. */
const troubles: [check: string, words: string, gauges: Partial<GroupGauges>][] = [
  [
    'quorum',
    'Node 2 is not responding. One more failure will stop all writes.',
    { peers: [peer(2, silent), peer(3)] },
  ],
  ['log', 'The slowest log sync in the last minute took 2500 ms.', { syncMsMax: 2500 }],
  [
    'disk',
    'There is not enough disk space for more messages (70 bytes free).',
    { hasRoom: false, freeBytes: 70 },
  ],
  [
    'lag',
    'This node has 1001 committed entries left to apply.',
    { committed: logIndex(1001), applied: logIndex(0) },
  ],
  [
    'clocks',
    'Some clocks differ from the rest of the cluster: node 2 by -3600 s.',
    { differingClocks: [{ id: nodeId(2), aheadMs: -3_600_000 }] },
  ],
  [
    'lag',
    'Node 3 is 2000 entries behind the leader.',
    { peers: [peer(2), peer(3, { lagEntries: 2000 })] },
  ],
];

describe('/readyz?verbose', () => {
  it.each(troubles)(
    'reports a failed %s check (%s) while the node keeps serving',
    async (name, detail, gauges) => {
      await using node = await startNode();
      const voters = [1, 2, 3].map((id) => nodeId(id));
      const { configuration } = node.group.status();
      node.group.overrides = { configuration: { ...configuration, voters } };
      node.group.gaugeOverrides = gauges;
      const answer = await node.call('GET', '/readyz?verbose');
      expect(answer.status).toBe(200);
      const { ready, checks } = JSON.parse(answer.text) as {
        ready: boolean;
        checks: { ok: boolean }[];
      };
      expect(ready).toBe(true);
      expect(checks.filter(({ ok }) => !ok)).toEqual([{ name, ok: false, blocks: false, detail }]);
    },
  );

  it('reports when the cluster can tolerate one more failure', async () => {
    await using node = await startNode();
    const voters = [1, 2, 3, 4, 5].map((id) => nodeId(id));
    const { configuration } = node.group.status();
    node.group.overrides = { configuration: { ...configuration, voters } };
    node.group.gaugeOverrides = { peers: [peer(2), peer(3), peer(4), peer(5, silent)] };
    const { text } = await node.call('GET', '/readyz?verbose');
    expect(text).toContain('Node 5 is not responding. The cluster can tolerate one more failure.');
  });
});
