import { describe, expect, it } from '@jest/globals';
import type { Member } from '../../src/core/configuration.ts';
import { nodeId } from '../../src/core/numbers.ts';
import { findExclusion, findExclusionInRefusal } from '../../src/founding/exclusion.ts';
import { findOlderCluster } from '../../src/founding/rivals.ts';
import { type Standing, parseStanding } from '../../src/transport/standing.ts';

/** Creates a member at host `ip`. An instance ID such as `a2` stands for the second disk of host `a`. */
const member = (id: number, ip: string, instanceId?: string): Member => ({
  id: nodeId(id),
  address: { ip, port: 1, internalPort: 2 },
  instanceId,
});

const founded = (id: string, atMs: number, isConfirmed = true) => ({ id, atMs, isConfirmed });

/** Returns the standing of `self`, whose cluster also has the members `others`. */
function standing(self: Member, others: Member[], more: Partial<Standing>): Standing {
  return {
    clusterId: 'list',
    clusterEpoch: 1,
    nodeId: self.id,
    instanceId: self.instanceId ?? '',
    address: { ip: self.address.ip, port: 2 },
    members: [self, ...others],
    isFounder: false,
    isBlank: false,
    isServing: false,
    ...more,
  };
}

const [a1, b1, c1] = [member(1, 'a', 'a1'), member(2, 'b', 'b1'), member(3, 'c', 'c1')];
const [a2, b2, unmetC] = [member(1, 'a', 'a2'), member(2, 'b', 'b2'), member(3, 'c')];

/** The survivor of the first cluster. */
const survivor = (more: Partial<Standing> = {}, others = [a1, b1]) =>
  standing(c1, others, { founding: founded('first', 100), ...more });

/** A wiped node that has founded a second cluster together with another wiped node. */
const wiped = (more: Partial<Standing> = {}, others = [b2, unmetC]) =>
  standing(a2, others, { founding: founded('second', 200), ...more });

const early = { founding: founded('second', 50) };
const unrecorded = { founding: undefined };
const restored = standing(b1, [a1, c1], { founding: founded('first', 100) });

describe('two clusters at the same addresses', () => {
  it.each<[string, Standing, Standing]>([
    ['was founded later', wiped(), survivor()],
    ['has a slow clock and its founder runs', wiped({ ...early, isFounder: true }), survivor()],
    [
      'is still being founded',
      wiped({ founding: founded('second', 200, false), isFounder: true }),
      survivor(),
    ],
    ['meets a cluster without an identity', wiped(), survivor(unrecorded)],
    ['meets a restored disk of the first cluster', wiped(), restored],
    ['meets the forced survivor', wiped(), survivor({ clusterEpoch: 2 }, [])],
    [
      'meets a forced survivor without an identity',
      wiped(),
      survivor({ ...unrecorded, clusterEpoch: 2 }, []),
    ],
    [
      'has another list and is claimed by a running cluster',
      wiped({ clusterId: 'other' }),
      survivor({ isServing: true }),
    ],
  ])('only the second stops if it %s', (_, second, first) => {
    expect(findOlderCluster(second, first)?.seenAt).toEqual(first.address);
    expect(findOlderCluster(first, second)).toBeUndefined();
  });

  it.each<[string, Standing, Standing]>([
    ['the disks and the clocks disagree about the order', wiped(early), survivor()],
    ['the second was founded by an older release', wiped(unrecorded), survivor()],
    ['the operator has forced the second', wiped({ clusterEpoch: 2 }, []), survivor()],
    [
      'an idle cluster with another list claims the address',
      wiped({ clusterId: 'other' }),
      survivor(),
    ],
    [
      'the list of one names a node of an unrelated cluster',
      wiped({ clusterId: 'other' }),
      survivor({ isServing: true }, []),
    ],
    ['the survivor knows that it was removed', wiped(), survivor({ members: [a1, b1] })],
    ['the survivor has no history', wiped(), survivor({ ...unrecorded, isBlank: true })],
  ])('neither stops if %s', (_, second, first) => {
    expect(findOlderCluster(second, first)).toBeUndefined();
    expect(findOlderCluster(first, second)).toBeUndefined();
  });
});

describe('a healthy cluster', () => {
  // The member at host `a` has been replaced, and host `c` has been removed.
  const healthy = standing(member(4, 'a', 'a2'), [b1], { founding: founded('first', 100) });
  const older = { seenAt: { ip: 'z', port: 2 }, members: [] };

  it.each<[string, Standing, Standing]>([
    ['a removed member', healthy, survivor()],
    ['a removed member that lacks the identity', healthy, survivor(unrecorded)],
    ['a removed member that has stopped', healthy, survivor({ supersededBy: older })],
    ['a deposed first leader', healthy, survivor({ founding: founded('lost', 1, false) })],
    [
      'a member from before force-new-cluster',
      { ...healthy, clusterEpoch: 2 },
      survivor({ founding: founded('lost', 1) }),
    ],
  ])('is not stopped by %s', (_, self, peer) => {
    expect(findOlderCluster(self, peer)).toBeUndefined();
  });

  it('stops when a current member reports an older cluster', () => {
    expect(findOlderCluster(healthy, { ...restored, supersededBy: older })).toBe(older);
  });
});

const fromBackup = (id: string, atMs: number) => ({
  founding: { ...founded(id, atMs), isRestored: true } as const,
});

describe('a cluster that was restored from a backup', () => {
  it('gives way only to a working majority', () => {
    const self = wiped({ ...fromBackup('second', 200), isFounder: true });
    expect(findOlderCluster(self, survivor())).toBeUndefined();
    expect(findOlderCluster(self, survivor({ isServing: true }))).toBeDefined();
  });

  it.each([50, 200])(
    'never stops an original with the same host names, if its clock said %i',
    (atMs) => {
      const copy = wiped({ ...fromBackup('second', atMs), isServing: true }, [
        b2,
        member(3, 'c', 'c2'),
      ]);
      expect(findOlderCluster(survivor({ isFounder: true }), copy)).toBeUndefined();
    },
  );

  it('still stops an accidental successor', () => {
    expect(findOlderCluster(wiped(), survivor(fromBackup('first', 100)))).toBeDefined();
  });
});

describe('a member with data', () => {
  const removed = { code: 'removed', text: '' } as const;
  const rest = standing(a1, [b1], {
    founding: founded('first', 100),
    isServing: true,
    nextId: nodeId(4),
  });

  it.each<[string | undefined, Partial<Standing>]>([
    ['removed', {}],
    ['dropped', { dropped: [c1.id] }],
    ['instance', { members: [a1, member(3, 'c', 'c0')] }],
    [undefined, { members: [a1, unmetC] }],
    [undefined, { nextId: c1.id }],
    [undefined, { nextId: undefined, dropped: [c1.id] }],
    [undefined, { isServing: false }],
    [undefined, { clusterEpoch: 2 }],
    [undefined, { founding: founded('second', 200) }],
  ])('is excluded as %s by a peer with %j', (code, peer) => {
    expect(findExclusion(survivor(), { ...rest, ...peer })?.code).toBe(code);
  });

  it('believes a refusal only if it comes from its own cluster', () => {
    const older = { ...rest, nextId: undefined };
    expect(findExclusionInRefusal(survivor(), removed)).toBeUndefined();
    expect(findExclusion(survivor(), { ...older, ...early }, removed)).toBeUndefined();
    expect(findExclusion(survivor(), older, removed)?.code).toBe('removed');
    expect(findExclusionInRefusal(survivor(unrecorded), removed)).toEqual(removed);
  });

  it('is not stopped by a moved copy of itself', () => {
    const supersededBy = { seenAt: { ip: 'z', port: 2 }, members: [] };
    expect(
      findOlderCluster(survivor(), survivor({ clusterEpoch: 2, supersededBy })),
    ).toBeUndefined();
  });
});

describe('a standing', () => {
  it('survives encoding, even with fields from a later release', () => {
    expect(parseStanding(JSON.stringify({ ...wiped(), later: 1 }))).toMatchObject({ nodeId: 1 });
  });

  it.each([{ members: [null] }, { members: 3 }, { founding: { id: 'x' } }, { address: null }])(
    'with %j is rejected',
    (wrong) => {
      expect(parseStanding(JSON.stringify({ ...wiped(), ...wrong }))).toBeUndefined();
    },
  );
});
