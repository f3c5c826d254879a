import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { MemberView } from '@rrmq/client';
import { FakeNode } from './support/fake-node.ts';
import { runUntilRefused } from './support/refusals.ts';
import { ClosedPipe, type RunResult, rrmq, type RunOptions } from './support/shell.ts';

let node: FakeNode;

beforeEach(async () => {
  node = await FakeNode.start();
});

afterEach(() => node.close());

function onNode(args: string[], around: RunOptions = {}): Promise<RunResult> {
  return rrmq(args, { url: node.url, ...around });
}

const address = { ip: '10.0.0.2', port: 7002, internalPort: 7102 };
const members: MemberView[] = [
  { id: 1, url: 'http://10.0.0.1:7001', address, role: 'voter', isLeader: true, hasRun: true },
  {
    id: 2,
    url: 'http://10.0.0.2:7002',
    address,
    role: 'voter',
    isLeader: false,
    hasRun: true,
    state: 'replicate',
    match: 9,
    lagEntries: 0,
    live: false,
    room: false,
  },
  {
    id: 3,
    url: 'http://10.0.0.3:7003',
    address,
    role: 'learner',
    isLeader: false,
    hasRun: true,
    promoting: true,
    replaces: 2,
    state: 'snapshot',
    match: 0,
    lagEntries: 9,
    live: true,
    room: true,
  },
];

const configuration = {
  members: [],
  voters: [1],
  outgoing: [],
  learners: [4],
  promoting: [],
  nextId: 5,
};
const added = { id: 4, clusterId: 'c', clusterEpoch: 1, members: [], configuration };

describe('rrmq cluster status', () => {
  beforeEach(() => {
    const disk = { freeBytes: 2048, logBytes: 1, dirtyBytes: 0 };
    node.view = { members, node: 1, leader: 1, disk };
  });

  it('prints one line per member when piped', async () => {
    const { code, out } = await onNode(['cluster', 'status']);
    expect(code).toBe(0);
    expect(out.split('\n')).toEqual([
      '1\thttp://10.0.0.1:7001\tvoter, leader\t-\t9\t0\t2.0 KiB free\t0.0',
      '2\thttp://10.0.0.2:7002\tvoter\tsilent\t9\t0\tfull\t-',
      '3\thttp://10.0.0.3:7003\tlearner, to replace 2\tsnapshot\t0\t9\tok\t-',
      '',
    ]);
  });

  it('draws a table with a summary on a terminal', async () => {
    const ran = await onNode(['cluster', 'status'], { isTerminal: true, env: { NO_COLOR: '1' } });
    expect(ran.out).toContain(
      'Cluster c0ffee, as reported by node 1\nTerm 3, leader 1, 3 members (2 voting)',
    );
    expect(ran.out).toMatch(/^ 2 .* unreachable/m);
  });

  it.each([
    [120, true, ['id url role state match lag disk lag (s)']],
    [80, false, ['id url role state match lag disk free lag (s)']],
    [80, true, ['id url role', 'id state match lag disk lag (s)']],
  ])(
    'truncates nothing at %i columns (replacement: %s)',
    async (columns, isReplacing, headings) => {
      node.view = {
        ...node.view,
        members: members.map(({ promoting, ...each }) => ({
          ...each,
          lagMs: 0,
          ...(isReplacing && promoting && { promoting }),
        })),
      };
      const around = { isTerminal: true, env: { NO_COLOR: '1' }, size: { columns, rows: 24 } };
      const { out } = await onNode(['cluster', 'status'], around);
      expect(out).not.toContain('…');
      expect(out.replaceAll(/ +/g, ' ').match(/^id .*/gm)).toEqual(headings);
    },
  );

  it('adds the lag in seconds, rounded up, only if the cluster has a learner', async () => {
    const lagging = members.map((member) => ({ ...member, lagMs: member.id === 3 ? 1201 : 0 }));
    const lastColumns = async (shown: MemberView[]) => {
      node.view = { members: shown, node: 1, leader: 1 };
      const { out } = await onNode(['cluster', 'status']);
      return out
        .trim()
        .split('\n')
        .map((line) => line.split('\t')[7]);
    };
    expect(await lastColumns(lagging)).toEqual(['0.0', '0.0', '1.3']);
    expect(await lastColumns(lagging.slice(0, 2))).toEqual([undefined, undefined]);
  });

  it('shows placeholders for values that the responding node does not know', async () => {
    const unseen = { ...members[1], match: 0, room: true } as never;
    node.view = { members: [members[0], unseen] as never, node: 2, role: 'follower', leader: 1 };
    const { out } = await onNode(['cluster', 'status']);
    expect(out.split('\n').map((line) => line.split('\t').slice(3))).toEqual([
      ['-', '-', '-', '-'],
      ['silent', '0', '0', '?'],
      [],
    ]);
  });

  it('prints one object as json and one line as jsonl', async () => {
    const view = node.clusterView();
    expect(JSON.parse((await onNode(['cluster', 'status', '-o', 'json'])).out)).toEqual(view);
    expect((await onNode(['cluster', 'status', '-o', 'jsonl'])).out).toBe(
      `${JSON.stringify(view)}\n`,
    );
  });

  it('exits with 4 when there is no leader or no node responds', async () => {
    node.role = 'Follower';
    node.view = {};
    const ran = await onNode(['cluster', 'status']);
    expect(ran).toMatchObject({
      code: 4,
      err: expect.stringContaining('the cluster has no leader'),
    });
    const around = { url: 'http://127.0.0.1:1' };
    expect(await rrmq(['cluster', 'status', '--timeout', '100ms'], around)).toMatchObject({
      code: 4,
      out: '',
    });
  });

  it('refreshes with --watch until stopped', async () => {
    const stop = new AbortController();
    let shown = 0;
    const stdout = new ClosedPipe(3, () => {
      if (++shown === 3) stop.abort();
    });
    const watching = ['cluster', 'status', '--watch', '--interval', '1ms', '-o', 'jsonl'];
    expect(await onNode(watching, { stop: stop.signal, stdout })).toMatchObject({ code: 0 });
    expect(shown).toBe(3);
  });
});

describe('cluster changes', () => {
  it('add a node', async () => {
    node.v1 = () => ({ status: 201, body: added });
    const ran = await onNode(['cluster', 'add', '10.0.0.4:7004:7104', '--replaces', '2']);
    expect(ran).toEqual({ code: 0, out: '4\n', err: '' });
    await onNode(['cluster', 'add', '[fd00::4]:7004', '--as', 'learner']);
    await onNode(['cluster', 'add', 'node-4.local:7004:7104']);
    expect(node.v1Requests.map(({ body }) => JSON.parse(body) as object)).toEqual([
      {
        address: { ip: '10.0.0.4', port: 7004, internalPort: 7104 },
        as: 'voter',
        replaces: 2,
      },
      { address: { ip: 'fd00::4', port: 7004, internalPort: 7004 }, as: 'learner' },
      { address: { ip: 'node-4.local', port: 7004, internalPort: 7104 }, as: 'voter' },
    ]);
  });

  it('report the result of adding a node on a terminal', async () => {
    node.v1 = () => ({ status: 201, body: added });
    const around = { isTerminal: true, env: { NO_COLOR: '1' } };
    expect((await onNode(['cluster', 'add', 'a:1'], around)).out).toContain(
      'Added node 4. It will become a voter once it has caught up.\n',
    );
    node.v1 = () => ({ status: 200, body: added });
    expect((await onNode(['cluster', 'add', 'a:1'], around)).out).toContain(
      'Node 4 is already a member.\n',
    );
  });

  it('remove and promote members and print the new membership', async () => {
    node.v1 = () => ({ status: 200, body: node.clusterView() });
    const removed = await onNode(['cluster', 'remove', '4', '5']);
    expect(removed).toMatchObject({ code: 0, out: expect.stringMatching(/^7\thttp/) });
    await onNode(['cluster', 'promote', '2']);
    expect(node.v1Requests.map(({ call }) => call)).toEqual([
      'DELETE /v1/cluster/members/4,5',
      'POST /v1/cluster/members/2/promote',
    ]);
  });

  it('transfer leadership', async () => {
    node.v1 = () => ({ status: 200, body: { leader: 2 } });
    expect(await onNode(['cluster', 'transfer'])).toMatchObject({ code: 0, out: '2\n' });
    const shown = await onNode(['cluster', 'transfer'], { isTerminal: true });
    expect(shown.out).toBe('Node 2 is now the leader.\n');
    const ran = await onNode(['cluster', 'transfer', '--to', '2', '-o', 'json']);
    expect(JSON.parse(ran.out)).toEqual({ leader: 2 });
    expect(node.v1Requests.map(({ body }) => body)).toEqual(['{}', '{}', '{"target":2}']);
  });

  it.each([
    ['would-lose-quorum', 1, 'Restart the nodes that are down'],
    ['unauthorized', 1, '--token-file'],
    ['admin-token-required', 1, "on the leader's machine"],
    ['unknown-member', 1, 'rrmq cluster status'],
  ] as const)('on the error %s, exit with %i and a hint', async (problem, code, next) => {
    node.v1 = () => problem;
    const ran = await onNode(['cluster', 'remove', '2']);
    expect(ran.code).toBe(code);
    expect(ran.err).toContain(`error: Scripted ${problem}. [${problem}]\nnext: `);
    expect(ran.err).toContain(next);
  });

  it('do not retry a transfer with an unknown outcome, and exit with 5', async () => {
    node.v1 = () => 'not-committed-in-time';
    const ran = await onNode(['cluster', 'transfer']);
    expect(ran.code).toBe(5);
    expect(ran.err).toContain('Check whether the request took effect');
    expect(node.v1Requests).toHaveLength(1);
  });

  it('exit with 4 if there is no leader before the timeout', async () => {
    node.v1 = () => 'no-leader';
    const ran = await runUntilRefused(() =>
      onNode(['cluster', 'remove', '2', '--timeout', '200ms']),
    );
    expect(ran.code).toBe(4);
  });
});

describe('the admin token', () => {
  it('comes from a file or the environment, and is never shown', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'rrmq-cli-'));
    try {
      const file = join(folder, 'token');
      await writeFile(file, 'from-file\n');
      node.v1 = () => 'unauthorized';
      const env = { RRMQ_URL: node.url, RRMQ_ADMIN_TOKEN: 'from-environment' };
      const runs = [
        await rrmq(['cluster', 'remove', '2', '--token-file', file], { env }),
        await rrmq(['cluster', 'remove', '2'], { env }),
      ];
      const sent = node.v1Requests.map(({ authorization }) => authorization);
      expect(sent).toEqual(['Bearer from-file', 'Bearer from-environment']);
      for (const { out, err } of runs) expect(out + err).not.toMatch(/from-(file|env)/);
      await writeFile(file, ' \n');
      const empty = await rrmq(['cluster', 'remove', '2', '--token-file', file], { env });
      expect(empty).toMatchObject({
        code: 2,
        err: expect.stringContaining('does not contain a valid token'),
      });
    } finally {
      await rm(folder, { recursive: true });
    }
  });
});
