import { describe, expect, it } from '@jest/globals';
import {
  type Newcomer,
  type PeerProbe,
  clusterIdOf,
  membersOf,
  nextStep,
} from '../../src/founding/next-step.ts';

const at = (ip: string) => ({ ip, port: 7001, internalPort: 7101 });
const [a, b, c, d] = [at('a'), at('b'), at('c'), at('d')];
const list = [a, b, c];

const step = (node: Partial<Newcomer>, ...seen: PeerProbe[]) =>
  nextStep(
    {
      address: c,
      first: list,
      proposal: undefined,
      wasRejected: false,
      hasRequestedJoin: false,
      hasMetCluster: false,
      bootstrap: 'unanimous',
      ...node,
    },
    seen,
  );

const voters = membersOf(list).map((each) => ({ ...each, role: 'voter' }));

function member(view: object = {}): PeerProbe {
  const usual = {
    clusterId: clusterIdOf(membersOf(list)),
    node: 1,
    indexes: { last: 2 },
    ready: true,
    members: voters,
  };
  return { kind: 'member', url: 'http://a:7001', view: { ...usual, ...view } };
}

const waiting = (address: typeof a, proposal?: (typeof a)[]): PeerProbe => ({
  kind: 'waiting',
  url: '',
  address,
  proposal,
});

const begun = member({ indexes: { last: 1 }, ready: false });
const silent: PeerProbe = { kind: 'silent', url: '', why: 'timeout' };
const locked: PeerProbe = { kind: 'locked', url: 'http://a:7001' };

describe('a listed node without data', () => {
  it('proposes its list first', () => {
    expect(step({})).toEqual({ kind: 'propose', first: list });
  });

  it.each<[string, PeerProbe[], string]>([
    ['all others propose the same list', [waiting(a, list), waiting(b, list)], 'found'],
    ['one has begun and the other proposes the list', [begun, waiting(b, list)], 'found'],
    ['all others are silent', [silent, silent], 'wait'],
    ['one is silent', [waiting(a, list), silent], 'wait'],
    ['one has begun and the other is silent', [begun, silent], 'wait'],
    ['one may not bootstrap', [waiting(a, list), waiting(b)], 'wait'],
    ['one has a different list', [waiting(a, list), waiting(b, [b, a, c])], 'wait'],
    ['one requires a token', [locked, waiting(b, list)], 'join'],
  ])('decides correctly when %s', (_, probes, kind) => {
    expect(step({ proposal: list }, ...probes).kind).toBe(kind);
  });

  it('does not need to reach itself', () => {
    expect(step({ first: [c], proposal: [c] }, silent).kind).toBe('found');
  });

  it('can be forced past silent members, but not past a member with data', () => {
    expect(step({ bootstrap: 'forced' }, silent, silent).kind).toBe('found');
    expect(step({ bootstrap: 'forced' }, member({ ready: false })).kind).toBe('wait');
  });

  it('only joins if it may never bootstrap', () => {
    const node = { bootstrap: 'never' } as const;
    expect(step(node, waiting(a, list), waiting(b, list)).kind).toBe('wait');
    expect(step({ ...node, first: [c] }).kind).toBe('wait');
    expect(step({ ...node, first: 1 }, waiting(c)).kind).toBe('wait');
    expect(step(node, member())).toMatchObject({ kind: 'join', replaces: 3 });
  });
});

describe('a node without data', () => {
  it('starts under its listed ID if the cluster is already running', () => {
    expect(step({}, member())).toEqual({ kind: 'found', first: list });
  });

  it.each([
    [['voter'], { kind: 'found' }],
    [['voter', 'learner'], { kind: 'found' }],
    [['voter', 'voter'], { kind: 'join', replaces: 3 }],
  ])('keeps its listed ID only while the cluster needs most founders: %j added', (roles, next) => {
    const added = roles.map((role, index) => ({
      id: 4 + index,
      address: at(`new-${index}`),
      role,
    }));
    expect(step({}, member({ members: [...voters, ...added] }))).toMatchObject(next);
  });

  it.each<[(boolean | undefined)[], number, string]>([
    [[true], 0, 'join'],
    [[false, true], 0, 'join'],
    [[undefined, true], 0, 'join'],
    [[false, false], 0, 'found'],
    [[false, false], 2, 'found'],
    [[undefined, undefined], 2, 'join'],
  ])('with the reports hasRun=%j and %i added voters, decides to %s', (reports, count, kind) => {
    const added = [4, 5].slice(0, count).map((id) => ({ id, address: at(`${id}`), role: 'voter' }));
    const probes = reports.map((hasRun) =>
      member({ members: [...voters.slice(0, 2), { ...voters[2], hasRun }, ...added] }),
    );
    expect(step({}, ...probes).kind).toBe(kind);
  });

  it('does not vote in a cluster that has lost its leader', () => {
    expect(step({}, member({ ready: false })).kind).toBe('wait');
  });

  it('does not bootstrap after a cluster it has seen becomes unreachable', () => {
    expect(step({ hasMetCluster: true }).kind).toBe('wait');
    expect(step({ hasMetCluster: true, first: 1 }, waiting(c)).kind).toBe('wait');
    expect(step({ hasMetCluster: true }, member()).kind).toBe('found');
  });

  it('joins and never bootstraps if it is not listed', () => {
    expect(step({ address: d }, member())).toEqual({ kind: 'join', url: 'http://a:7001' });
    expect(step({ address: d }).kind).toBe('wait');
  });

  it('replaces the member at its address and never bootstraps if it was rejected', () => {
    expect(step({ wasRejected: true }, member())).toMatchObject({ kind: 'join', replaces: 3 });
    expect(step({ wasRejected: true }).kind).toBe('wait');
  });

  it('replaces an earlier replacement whose ID differs from its list position', () => {
    const members = [...voters.slice(0, 2), { id: 4, address: c, role: 'voter' }];
    expect(step({}, member({ members }))).toMatchObject({ kind: 'join', replaces: 4 });
  });

  it('does not replace itself if it has already asked to join', () => {
    const members = [...voters, { id: 4, address: d, role: 'learner' }];
    expect(step({ address: d, hasRequestedJoin: true }, member({ members }))).toEqual({
      kind: 'join',
      url: 'http://a:7001',
    });
  });
});

describe('nodes behind one DNS name', () => {
  it('propose nothing unless exactly the expected number respond', () => {
    expect(step({ first: 3 }, waiting(a), waiting(c)).kind).toBe('wait');
    expect(step({ first: 3 }, ...[a, b, c, d].map((each) => waiting(each))).kind).toBe('wait');
    expect(step({ first: 3 }, waiting(c), waiting(a), waiting(b), waiting(b))).toEqual({
      kind: 'propose',
      first: list,
    });
  });

  it('bootstrap only when all proposed members have made the same proposal', () => {
    const node = { first: 3, proposal: list };
    const two = [waiting(a, list), waiting(c, list)];
    expect(step(node, ...two, waiting(b)).kind).toBe('wait');
    expect(step(node, ...two, waiting(b, [b, c, d]), waiting(d, [b, c, d])).kind).toBe('wait');
    expect(step(node, ...two, waiting(b, list))).toEqual({ kind: 'found', first: list });
  });

  it('found nothing beside a silent address unless forced, but still join', () => {
    const agreed = list.map((each) => waiting(each, list));
    const node = { first: 3, proposal: list };
    expect(step({ first: 3 }, ...agreed, silent).kind).toBe('wait');
    expect(step(node, ...agreed, silent).kind).toBe('wait');
    expect(step({ ...node, bootstrap: 'forced' }, ...agreed, silent).kind).toBe('found');
    expect(step({ first: 3, bootstrap: 'forced' }, waiting(c), silent).kind).toBe('wait');
    expect(step({ first: 3, address: d }, member(), silent).kind).toBe('join');
  });

  it('follow a node that has already bootstrapped', () => {
    const node = { first: 3, proposal: list };
    expect(step({ first: 3 }, begun)).toEqual({ kind: 'propose', first: list });
    expect(step(node, begun, silent).kind).toBe('wait');
    expect(step(node, begun, waiting(b, list))).toEqual({ kind: 'found', first: list });
    expect(step({ first: 3, address: d }, begun).kind).toBe('wait');
  });
});
