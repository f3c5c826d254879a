import { describe, expect, it } from '@jest/globals';
import { type PeerProbe, nextStep } from '../../src/founding/next-step.ts';
import { findOlderCluster } from '../../src/founding/rivals.ts';
import { type Start, explore } from './support/exploration.ts';
import { DECISIONS, type Decisions } from './support/site.ts';

const DEPTH = Number(process.env['RRMQ_REPAIR_DEPTH'] ?? 3);

const ONE = { founders: 1, usesExpect: false };
const THREE = { founders: 3, usesExpect: false };

describe(`every sequence of ${DEPTH} faults and repairs`, () => {
  it.each<[string, Start]>([
    ['a single server', ONE],
    ['three listed founders', THREE],
    ['a founder that is late', { ...THREE, hasLateFounder: true }],
    ['--expect 1', { ...ONE, usesExpect: true }],
    ['--expect 3', { ...THREE, usesExpect: true }],
  ])('is safe and heals with %s', (_, start) => {
    expect(explore(start, DEPTH, DECISIONS)).toBeGreaterThan(100);
  });
});

function withoutReports(probe: PeerProbe): PeerProbe {
  if (probe.kind !== 'member') return probe;
  const members = probe.view.members.map((each) => ({ ...each, hasRun: undefined }));
  return { ...probe, view: { ...probe.view, members } };
}

describe('the exploration', () => {
  it.each<[string, Start, Partial<Decisions>]>([
    [
      'starts under a used ID',
      THREE,
      { nextStep: (node, probes) => nextStep(node, probes.map(withoutReports)) },
    ],
    [
      'founds a cluster beside',
      { ...ONE, usesExpect: true },
      {
        nextStep: (node, probes) =>
          nextStep(
            node,
            probes.filter(({ kind }) => kind !== 'silent'),
          ),
      },
    ],
    [
      'stops a restored cluster',
      ONE,
      { findOlderCluster: (self, peer) => findOlderCluster(self, { ...peer, isServing: true }) },
    ],
    ['does not rejoin', THREE, { findExclusion: () => undefined }],
  ])('reports "%s" if a decision lacks a fact', (violation, start, faulty) => {
    expect(() => explore(start, 3, { ...DECISIONS, ...faulty })).toThrow(violation);
  });
});
