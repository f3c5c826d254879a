import { describe, expect, it } from '@jest/globals';
import { EntryBatch, EntryType } from '../../src/core/entries.ts';
import {
  type LogIndex,
  incarnation,
  logIndex,
  logTime,
  nodeId,
  term,
} from '../../src/core/numbers.ts';
import type { Raft } from '../../src/core/raft.ts';
import type { Rpc, VoteReply } from '../../src/core/rpc.ts';
import { Safety } from '../../src/testing/safety.ts';
import { Stage } from '../scenarios/support/stage.ts';
import { type Lies, liar } from '../support/liar.ts';

/** Returns three nodes with identical, fully committed logs. */
async function settledStage(): Promise<Stage> {
  const stage = new Stage(1);
  await stage.begin();
  await stage.commit(3);
  await stage.converge();
  return stage;
}

/** Returns a function that runs the checks while a core starts reporting false values. */
function saidOf(stage: Stage, core: Raft, lies: Lies, before: Lies = {}): () => void {
  const { safety } = stage.cluster;
  const told: Lies = { ...before };
  const lying = liar(core, told);
  safety.observe(lying);
  for (const name of Object.keys(before)) Reflect.deleteProperty(told, name);
  Object.assign(told, lies);
  return () => safety.observe(lying);
}

const grant = (from: number, to: number, ofTerm: number): VoteReply => ({
  kind: 'vote-reply',
  from: nodeId(from),
  to: nodeId(to),
  term: term(ofTerm),
  incarnation: incarnation(1),
  pre: false,
  granted: true,
  wallMs: 0,
});

describe('the safety checks detect a node that', () => {
  it.each<[string, (core: Raft) => Lies, string]>([
    ['goes back in its term', ({ term: of }) => ({ term: term(of - 1) }), 'went back to term'],
    ['takes back a commit', () => ({ committed: logIndex(1) }), 'lowered its commit index'],
    [
      'applies what is not committed',
      ({ last }) => ({ applied: logIndex(last + 1) }),
      'does not hold',
    ],
    ['leads a term that has a leader', () => ({ role: 'leader' }), 'are both leader of term'],
    [
      'leads without the votes of a quorum',
      ({ term: of }) => ({ role: 'leader', term: term(of + 1) }),
      'without the votes of a quorum',
    ],
    [
      'is leader although the committed configuration excludes it',
      ({ term: of }) => ({ role: 'leader', term: term(of + 1), id: nodeId(9) }),
      'node 9 is leader but not a voter',
    ],
    [
      'is leader although no configuration ever included it',
      ({ term: of, last }) => ({
        role: 'leader',
        term: term(of + 1),
        id: nodeId(9),
        last: logIndex(last + 1),
        configurationIndex: logIndex(last + 1),
      }),
      'node 9 is leader but was never a voter',
    ],
    [
      'leads without a committed entry',
      ({ term: of }) => ({
        role: 'leader',
        term: term(of + 1),
        durable: logIndex(0),
        termAt: () => term(of + 1),
      }),
      'lacks the committed entry',
    ],
    [
      'commits what no leader committed',
      ({ last }) => ({ committed: logIndex(last + 9), last: logIndex(last + 9) }),
      'a snapshot of entries that were never committed',
    ],
  ])('%s', async (_, lies, words) => {
    const stage = await settledStage();
    const { core } = stage.node(stage.other(stage.leaderId));
    expect(saidOf(stage, core, lies(core))).toThrow(words);
  });

  it('truncates its own log as a leader', async () => {
    const stage = await settledStage();
    const { core } = stage.leader;
    const longer = { last: logIndex(core.last + 1) };
    expect(saidOf(stage, core, {}, longer)).toThrow('truncated its own log');
  });

  it('has a different entry with the same index and term', async () => {
    const stage = await settledStage();
    const { core } = stage.node(stage.other(stage.leaderId));
    const other = (first: number) =>
      EntryBatch.encode(
        {
          groupId: 1,
          first: logIndex(first),
          term: core.term,
          at: logTime(0),
          type: EntryType.command,
        },
        [Buffer.from('another one')],
      );
    const lying = liar(core, { entriesFrom: (from) => [other(from)] });
    expect(() => stage.cluster.safety.observe(lying)).toThrow('the logs of node');
  });

  it('commits an entry of another term', async () => {
    const stage = await settledStage();
    const { core } = stage.node(stage.other(stage.leaderId));
    const later = term(core.term + 1);
    const lies: Lies = { term: later, durable: logIndex(0), termAt: () => later };
    const lying = liar(core, lies);
    expect(() => stage.cluster.safety.observe(lying)).toThrow('committed a different entry');
  });

  it('replaces its voters in one step', async () => {
    const stage = await settledStage();
    const { core } = stage.leader;
    const lies: Lies = {
      configuration: { ...core.configuration, voters: [core.id] },
      configurationIndex: logIndex(core.last + 1),
      last: logIndex(core.last + 1),
    };
    expect(saidOf(stage, core, lies)).toThrow('changed the voters from 1,2,3 to');
  });

  it('appends a configuration before the previous one is committed', async () => {
    const stage = await settledStage();
    const { core } = stage.leader;
    const { configuration } = core;
    const later = (by: number): Lies => ({
      configuration: { ...configuration },
      configurationIndex: logIndex(core.last + by),
      last: logIndex(core.last + 2),
    });
    expect(saidOf(stage, core, later(2), later(1))).toThrow('before it was committed');
  });

  it('counts replicas of an entry of an earlier term', async () => {
    const stage = await settledStage();
    const { core } = stage.leader;
    const { term: of, committed } = core;
    const lies: Lies = { durable: logIndex(0), termAt: () => term(of - 1) };
    const before: Lies = { committed: logIndex(committed - 1), applied: logIndex(committed - 1) };
    expect(saidOf(stage, core, lies, before)).toThrow(
      `entry ${committed} of an earlier term by counting replicas`,
    );
  });

  it('uses a configuration older than one that it knows to be committed', async () => {
    const stage = await settledStage();
    await stage.isVoter(await stage.join());
    await stage.converge();
    const { core } = stage.node(stage.other(stage.leaderId));
    expect(saidOf(stage, core, { configurationIndex: logIndex(1) })).toThrow(
      'uses configuration 1,',
    );
  });

  it('uses a configuration whose entry was truncated', async () => {
    const stage = await settledStage();
    const { core } = stage.node(stage.other(stage.leaderId));
    const { last } = core;
    expect(saidOf(stage, core, { configurationIndex: logIndex(last + 1) })).toThrow(
      `its log ends at ${last}`,
    );
  });

  it('sends a snapshot with the wrong configuration', async () => {
    const stage = await settledStage();
    await stage.isVoter(await stage.join());
    await stage.converge();
    const { core } = stage.leader;
    const named = (configurationIndex: LogIndex): Rpc => ({
      kind: 'install-snapshot',
      from: core.id,
      to: stage.other(core.id),
      term: core.term,
      incarnation: incarnation(0),
      snapshot: {
        id: 1,
        index: core.committed,
        term: core.term,
        at: logTime(0),
        configuration: Buffer.alloc(0),
        configurationIndex,
      },
      chunk: 0,
      last: true,
      data: Buffer.alloc(1),
    });
    const { safety } = stage.cluster;
    expect(() => safety.sent(named(core.configurationIndex), core)).not.toThrow();
    expect(() => safety.sent(named(logIndex(1)), core)).toThrow('names configuration 1,');
  });

  it('participates after its disk was wiped', async () => {
    const stage = await settledStage();
    const { core } = stage.node(stage.other(stage.leaderId));
    const { safety } = stage.cluster;
    safety.wiped(core.id);
    safety.promises.log(core.id).forget();
    expect(() => safety.sent(grant(core.id, 6, core.term), core)).toThrow(
      'after its disk was wiped',
    );
  });

  it('has a different configuration than other nodes for the same entry', async () => {
    const stage = await settledStage();
    await stage.isVoter(await stage.join());
    await stage.converge();
    const { core } = stage.node(stage.other(stage.leaderId));
    const configuration = { ...core.configuration, voters: [core.id] };
    expect(saidOf(stage, core, { configuration })).toThrow(
      'has a different configuration for entry',
    );
  });

  it('is leader without a committed configuration', async () => {
    const stage = await settledStage();
    await stage.isVoter(await stage.join());
    await stage.converge();
    const { core } = stage.node(stage.other(stage.leaderId));
    const lies: Lies = {
      role: 'leader',
      term: term(core.term + 1),
      configurationIndex: logIndex(0),
      applied: logIndex(0),
      committed: logIndex(0),
    };
    const { safety } = stage.cluster;
    expect(() => safety.observe(liar(core, lies))).toThrow('lacks the committed configuration');
  });

  it('votes twice in a term, or in an earlier one', async () => {
    const { leader, cluster } = await settledStage();
    const { safety } = cluster;
    const { core } = leader;
    safety.promises.log(core.id).forget();
    safety.sent(grant(core.id, 6, 9), core);
    expect(() => safety.sent(grant(core.id, 7, 9), core)).toThrow('votes for 6 and 7 in term 9');
    expect(() => safety.sent(grant(core.id, 6, 8), core)).toThrow(
      'votes in term 8 after voting in term 9',
    );
  });

  it('applies a different command or reaches a different state', () => {
    const safety = new Safety();
    safety.applied(nodeId(1), logIndex(1), Buffer.from('one'));
    safety.reached(nodeId(1), logIndex(1), 1);
    expect(() => safety.applied(nodeId(2), logIndex(1), Buffer.from('two'))).toThrow(
      'node 2 applied a different command at index 1',
    );
    expect(() => safety.reached(nodeId(2), logIndex(1), 2)).toThrow('diverges at index 1');
  });
});
