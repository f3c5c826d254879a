import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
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

describe('rrmq pop', () => {
  beforeEach(() => void node.topics.set('t', ['1', 'two\nlines', '3']));

  it.each([
    ['one', [], '1\n', 0],
    ['at most n', ['-n', '2'], '1\ntwo\nlines\n', 0],
    ['fewer when there are fewer', ['-n', '9'], '1\ntwo\nlines\n3\n', 0],
    ['all', ['--all'], '1\ntwo\nlines\n3\n', 0],
    ['jsonl', ['-n2', '-o', 'jsonl'], '{"message":"1"}\n{"message":"two\\nlines"}\n', 0],
    ['json', ['-n1', '-o', 'json'], '[\n  {"message":"1"}\n]\n', 0],
  ])('prints %s', async (_what, args, out, code) => {
    expect(await onNode(['pop', 't', ...args])).toEqual({ code, out, err: '' });
  });

  it('exits with 3 on an empty topic, or 0 with --all', async () => {
    node.topics.set('t', []);
    const ran = await onNode(['pop', 't']);
    expect(ran).toEqual({
      code: 3,
      out: '',
      err: expect.stringContaining('has no jobs to pop'),
    });
    expect((await onNode(['pop', 't', '--all', '-o', 'json'])).out).toBe('[]\n');
    expect((await onNode(['pop', 'nowhere', '--all'])).code).toBe(3);
  });

  it('stops popping when its output is closed', async () => {
    const ran = await onNode(['pop', 't', '--all'], { stdout: new ClosedPipe(1) });
    expect(ran).toMatchObject({ code: 0, err: '' });
    expect(node.topics.get('t')).toEqual(['3']);
  });

  it('exits with 5 and reports the lost message when writing the output fails', async () => {
    const stdout = new ClosedPipe(1, undefined, 'ENOSPC');
    const ran = await onNode(['pop', 't', '--all'], { stdout });
    expect(ran).toMatchObject({ code: 5, err: expect.stringContaining('ENOSPC') });
    expect(ran.err).toContain('The last job popped from "t" is lost.');
    expect(node.topics.get('t')).toEqual(['3']);
  });

  it('prints earlier messages and exits with 5 when the outcome of a pop is unknown', async () => {
    node.beforeAnswer = () => {
      if (node.topics.get('t')?.length === 2) node.refusals.push('not-committed-in-time');
    };
    const ran = await onNode(['pop', 't', '--all']);
    expect(ran).toMatchObject({ code: 5, out: '1\n' });
  });

  it('escapes control characters on a terminal', async () => {
    node.topics.set('t', ['a\u001b]0;x\u0007b\tc']);
    const ran = await onNode(['pop', 't'], { isTerminal: true });
    expect(ran.out).toBe('a\\u001b]0;x\\u0007b\tc\n');
  });
});

describe('rrmq status', () => {
  it('shows a row for each node', async () => {
    const ran = await rrmq(['status', '--url', `${node.url},http://127.0.0.1:1`]);
    const rows = ran.out.split('\n').map((line) => line.split('\t'));
    expect(rows[0]).toEqual(['7', node.url, 'Leader', '3', 'reachable', expect.any(String)]);
    expect(rows[1]).toEqual(['-', 'http://127.0.0.1:1', '-', '-', 'unreachable', '-']);
    expect(ran.code).toBe(0);
  });

  it('prints every field with -o json', async () => {
    const ran = await onNode(['status', '-o', 'json']);
    expect(JSON.parse(ran.out)).toEqual([
      {
        node: 7,
        url: node.url,
        reachable: true,
        role: 'Leader',
        term: 3,
        latencyMs: expect.any(Number),
        error: null,
      },
    ]);
  });

  it('discovers and shows the other members through one node', async () => {
    const leader = await FakeNode.start();
    try {
      node.role = 'Follower';
      const member = { ...leader.clusterView().members[0], isLeader: true };
      const dead = { ...member, id: 9, url: 'http://127.0.0.1:1', isLeader: false };
      node.view = { node: 2, leader: 7, members: [member as never, dead as never] };
      const ran = await onNode(['status']);
      expect(ran).toMatchObject({ code: 0, err: '' });
      const rows = ran.out
        .trim()
        .split('\n')
        .map((line) => line.split('\t').slice(0, 3));
      expect(rows).toEqual([
        ['2', node.url, 'Follower'],
        ['7', leader.url, 'Leader'],
        ['9', 'http://127.0.0.1:1', '-'],
      ]);
    } finally {
      await leader.close();
    }
    const alone = await onNode(['status']);
    expect(alone).toMatchObject({ code: 4 });
    expect(alone.err).toContain('The leader, node 7 at http://127.0.0.1');
  });

  it('exits with 4 when there is no leader or no node responds', async () => {
    node.role = 'Follower';
    expect(await onNode(['status'])).toMatchObject({
      code: 4,
      err: expect.stringContaining('None of the reachable nodes is the leader.'),
    });
    const ran = await rrmq(['status'], { url: 'http://127.0.0.1:1' });
    expect(ran).toMatchObject({ code: 4, err: expect.stringContaining('No node is reachable.') });
  });

  it('refreshes with --watch until stopped', async () => {
    const stop = new AbortController();
    let shown = 0;
    const stdout = new ClosedPipe(3, () => {
      if (++shown === 3) stop.abort();
    });
    const around = { stop: stop.signal, stdout };
    const ran = await onNode(['status', '--watch', '--interval', '1ms', '-o', 'jsonl'], around);
    expect(ran).toMatchObject({ code: 0, err: '' });
    expect(shown).toBe(3);
  });
});

describe('an unreachable cluster', () => {
  it('causes exit code 4 and a hint', async () => {
    const around = { url: 'http://127.0.0.1:1' };
    const ran = await runUntilRefused(() =>
      rrmq(['topic', 'create', 'x', '--timeout', '200ms'], around),
    );
    expect(ran.code).toBe(4);
    expect(ran.err).toContain('[unreachable]\nnext: Start a local cluster with `rrmq dev`');
    expect(ran.err).toContain(
      'No node is reachable (1 tried). Cannot connect to http://127.0.0.1:1: ',
    );
  });
});
