import { describe, expect, it } from '@jest/globals';
import { encodeCommand } from '@rrmq/queue';
import { createServingGroup } from '@rrmq/queue/internal';
import { type GroupGauges, NodeTimers, type PeerGauges, logIndex, nodeId } from '@rrmq/raft';
import { startNode, until } from './support/node-under-test.ts';
import { TestGroup } from './support/test-group.ts';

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

describe('a node below the lowest served version', () => {
  const ADVICE =
    'This node does not serve until it reaches cluster version 28. If "rrmq cluster status" shows a lower version, roll this node back to release 0.2.0, run "rrmq cluster finalize", and upgrade it again. Or make it the leader with "rrmq cluster transfer --to ID", which raises the version permanently.';

  async function startAt21() {
    const group = await TestGroup.start(21, 28);
    const queue = group.machine;
    const serving = createServingGroup(group, queue, new NodeTimers());
    const node = await startNode({}, { group: serving, admin: group, queue });
    return {
      node,
      group,
      raise: () =>
        new Promise((resolve) => {
          group.propose(encodeCommand({ kind: 'raise-version', version: 28 }), resolve);
        }),
      /** Makes node 2 the leader, with an optional hold. */
      follow(held?: number) {
        group.overrides = { role: 'follower', leader: group.status().members[1] };
        const members = [{ id: nodeId(2), offer: { supported: 28, held } }];
        group.gaugeOverrides = { versions: { current: 21, members } };
      },
      [Symbol.asyncDispose]: () => node[Symbol.asyncDispose](),
    };
  }

  it('tells probes and clients to finalize while its leader holds the version', async () => {
    await using run = await startAt21();
    const { node } = run;
    run.follow(21);
    for (const path of ['/readyz', '/readyz?for=rollout'])
      expect(JSON.parse((await node.call('GET', path)).text)).toEqual({
        ready: false,
        reason: ADVICE,
      });
    const { text } = await node.call('GET', '/v1/topics');
    expect(JSON.parse(text)).toMatchObject({ code: 'member-outdated', detail: ADVICE });

    await run.raise();
    for (const path of ['/readyz', '/v1/topics'])
      expect(await node.call('GET', path)).toMatchObject({ status: 200 });
  });

  it('sends a read to a leader that does not hold the version', async () => {
    await using run = await startAt21();
    run.follow();
    expect(await run.node.call('GET', '/v1/topics')).toMatchObject({ status: 307 });
  });

  it('does not blame the version before it has received any entry', async () => {
    await using run = await startAt21();
    run.follow();
    run.group.overrides = { ...run.group.overrides, applied: logIndex(0) };
    expect((await run.node.call('GET', '/readyz')).text).toContain('is not receiving the log');
  });

  it('makes requests wait on the leader until the version has risen', async () => {
    await using run = await startAt21();
    const { node, group } = run;
    const responses = [
      node.call('PUT', '/v1/topics/a', {}),
      node.call('PUT', '/topic', { topic: 'b' }),
      node.call('GET', '/v1/topics'),
    ];
    await until(() => node.arrived === responses.length && group.reads > 1);
    expect(group.machine.topicsCreated).toBe(0);
    await run.raise();
    expect((await Promise.all(responses)).map(({ status }) => status)).toEqual([201, 200, 200]);
  });
});
