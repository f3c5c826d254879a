import { describe, expect, it } from '@jest/globals';
import { StoreDamaged, VersionUnsupported } from '@rrmq/queue';
import { RecordUnsupported } from '@rrmq/queue/internal';
import { type Configuration, LogCorrupt, nodeId } from '@rrmq/raft';
import { membersOf, term } from '@rrmq/raft/internal';
import { findDamagedPart } from '../src/repair/damage.ts';
import { waitForPermit } from '../src/repair/permit-wait.ts';
import {
  type CheckState,
  type Permit,
  RepairPermits,
  refused,
  refusedForNow,
} from '../src/repair/repair-permits.ts';
import { NO_LEADER } from '../src/repair/repair-requests.ts';

const addressOf = (id: number) => ({ ip: '127.0.0.1', port: id, internalPort: id });

/** Returns the leader, node 1, of a healthy cluster whose facts a test can change. */
function leaderOf(size: number) {
  const ids = Array.from({ length: size }, (_, at) => nodeId(at + 1));
  const facts = {
    term: 1,
    nowMs: 0,
    version: 22,
    started: ids,
    down: 0,
    silent: 0,
    lagging: 0,
    damaged: [] as number[],
    checks: {} as Record<number, CheckState>,
    change: {} as Partial<Configuration>,
  };
  const rounds = new Set<string>();
  const base = {
    members: membersOf(ids.map(addressOf)),
    voters: ids,
    outgoing: [],
    learners: [],
    promoting: [],
    nextId: nodeId(9),
  };
  const permits = new RepairPermits({
    status: () => ({
      id: nodeId(1),
      role: 'leader',
      term: term(facts.term),
      ready: true,
      configuration: { ...base, ...facts.change },
    }),
    gauges: () => ({
      startedMembers: facts.started,
      versions: { current: facts.version },
      peers: ids
        .slice(1)
        .map((id) => ({ id, live: id !== facts.down, lagMs: id === facts.lagging ? 60_000 : 0 })),
    }),
    async askVoter({ id }, round) {
      if (facts.damaged.includes(id)) return 'failed';
      if (id === facts.silent) return 'silent';
      if (round === undefined) return 'idle';
      rounds.add(round);
      return facts.checks[id] ?? 'passed';
    },
    nowMs: () => facts.nowMs,
  });
  const ask = async (id: number) =>
    (await permits.decide({ address: addressOf(id), version: 22 })).kind;
  return { facts, rounds, permits, ask };
}

describe('the request of the last voter to give up its data', () => {
  it.each<[string, string, number, Partial<ReturnType<typeof leaderOf>['facts']>]>([
    ['allowed', 'both others have passed', 3, {}],
    ['allowed', 'three of five have passed', 5, { down: 2 }],
    ['pending', 'a check is running', 3, { checks: { 2: 'running' } }],
    ['pending', 'the members are changing', 3, { change: { outgoing: [nodeId(1), nodeId(2)] } }],
    ['refused', 'it is alone', 1, {}],
    ['refused', 'there are two voters', 2, {}],
    ['refused', 'a voter is down', 3, { down: 2 }],
    ['refused', 'a voter lags', 3, { lagging: 2 }],
    ['refused', 'a voter knows of damage', 3, { damaged: [2] }],
    ['refused', 'a voter finds damage only now', 3, { checks: { 2: 'failed' } }],
    ['refused', 'only two of four have passed', 4, { checks: { 2: 'failed' } }],
    ['refused', 'the leader is damaged', 5, { damaged: [1] }],
    ['refused', 'the cluster has never met it', 3, { started: [nodeId(1), nodeId(2)] }],
    ['refused', 'its release is too old', 3, { version: 23 }],
    [
      'refused',
      'another replacement is stuck',
      5,
      { change: { promoting: [{ id: nodeId(6), replaces: nodeId(4) }] } },
    ],
  ])('is %s if %s', async (kind, _, size, facts) => {
    const leader = leaderOf(size);
    Object.assign(leader.facts, facts);
    expect(await leader.ask(size)).toBe(kind);
  });

  it.each<[string, boolean, number, Partial<ReturnType<typeof leaderOf>['facts']>]>([
    ['a voter is silent', false, 3, { silent: 2 }],
    ['a voter lags', false, 3, { lagging: 2 }],
    ['a damaged leader can hand over', false, 5, { damaged: [1] }],
    ['a silent voter could complete the majority', false, 5, { damaged: [3], silent: 2 }],
    ['a majority is damaged', true, 3, { damaged: [2] }],
    ['there are two voters', true, 2, {}],
    ['its release is too old', true, 3, { version: 23 }],
  ])('is refused if %s, and needs an operator: %s', async (_, needsOperator, size, facts) => {
    const leader = leaderOf(size);
    Object.assign(leader.facts, facts);
    const permit = await leader.permits.decide({ address: addressOf(size), version: 22 });
    expect(permit).toMatchObject({ kind: 'refused', needsOperator });
  });

  it('is allowed for one node at a time, each after new checks', async () => {
    const { facts, rounds, ask } = leaderOf(5);
    facts.damaged = [4, 5];
    expect(await Promise.all([ask(5), ask(4), ask(5)])).toEqual(['allowed', 'pending', 'allowed']);
    facts.nowMs += 31_000;
    expect([await ask(4), await ask(5), rounds.size]).toEqual(['allowed', 'pending', 2]);
    facts.term += 1;
    expect([await ask(4), rounds.size]).toEqual(['allowed', 3]);
  });
});

describe('a node that cannot start, and would be allowed after an hour', () => {
  const [lasting, passing] = [refused('lasting'), refusedForNow('passing')];

  it.each<[string, Permit, Permit, Permit | undefined]>([
    ['outwaits a missing leader', NO_LEADER, NO_LEADER, undefined],
    ['outwaits a lagging voter', passing, passing, undefined],
    ['keeps waiting if a leader withdraws a lasting obstacle', lasting, passing, undefined],
    ['gives up at a lasting obstacle', NO_LEADER, lasting, lasting],
    ['gives up although the other damaged nodes have exited', lasting, NO_LEADER, lasting],
  ])('%s', async (_, first, later, outcome) => {
    let nowMs = 0;
    const refusal = await waitForPermit({
      patienceMs: Infinity,
      async ask() {
        if (nowMs > 3_600_000) return { kind: 'allowed' };
        return nowMs < 10_000 ? first : later;
      },
      onWaiting: () => undefined,
      nowMs: () => nowMs,
      sleep: async (ms) => void (nowMs += ms),
    });
    expect(refusal).toBe(outcome);
  });
});

const logError = (why: string, isUnsupported = false) =>
  new LogCorrupt({ file: '1.log', offset: 0, index: 1, why }, { isUnsupported });

describe('findDamagedPart', () => {
  it.each<[Error, string | undefined]>([
    [logError('the file is missing'), 'log'],
    [new StoreDamaged('page 2 is malformed'), 'store'],
    [logError('log format version 9 is not supported by this release', true), undefined],
    [new RecordUnsupported('the record has version 9'), undefined],
    [new VersionUnsupported('the cluster is at version 99'), undefined],
    [Object.assign(new Error('EIO'), { errno: -5, code: 'EIO', syscall: 'write' }), undefined],
  ])('classifies %p as %s', (error, part) => {
    expect(findDamagedPart(error)).toBe(part);
  });
});
