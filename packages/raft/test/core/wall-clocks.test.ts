import { describe, expect, it } from '@jest/globals';
import type { ClockStep } from '../../src/core/entries.ts';
import type { VersionOffer } from '../../src/core/versions.ts';
import { CoreNetwork, type CoreNetworkOptions } from './support/core-network.ts';

const HOUR_MS = 3_600_000;

/** Creates nodes whose state machines report their applied index. */
class ClockNetwork extends CoreNetwork {
  constructor(options: CoreNetworkOptions = {}) {
    super(options);
    this.connect();
    this.elect(1);
  }

  override tick(ms: number, stepMs = 5): void {
    for (let passed = 0; passed < ms; passed += stepMs) {
      super.tick(stepMs, stepMs);
      for (const { core, noOps } of this.nodes) {
        const reached = { index: core.applied, hash: 0 };
        core.setMachine({ blocked: false, reached, aheadMs: clocksOf(noOps).at(-1)?.aheadMs ?? 0 });
      }
    }
  }

  /** Sets the wall clocks of these nodes forward, or back. */
  setClocks(ms: number, ...ids: readonly number[]): void {
    for (const id of ids) this.node(id).wallOffsetMs += ms;
  }

  get leader(): number {
    return this.leaders[0] ?? 0;
  }

  /** Returns the last entry's timestamp minus the unadjusted wall time. */
  get aheadMs(): number {
    const { core } = this.node(this.leader);
    return (core.entriesFrom(core.last, 1)?.[0]?.atOf(core.last) ?? 0) - this.wallMs(0);
  }

  get steps(): ClockStep[] {
    return clocksOf(this.node(this.leader).noOps);
  }
}

const clocksOf = (noOps: readonly (number | ClockStep)[]): ClockStep[] =>
  noOps.flatMap((each) => (typeof each === 'number' ? [] : [each]));

/** Tells the leader that a member announces other versions. Returns a function that advances time. */
function withOffer(network: ClockNetwork, offer: VersionOffer): (ms: number) => void {
  network.core(1).peerConnected(network.node(3).id, offer);
  return (ms) => network.tick(ms);
}

/** Matches a value within the accuracy of a clock reading. */
const about = (ms: number): unknown => expect.closeTo(ms, -2.2);

describe('wall clocks', () => {
  it.each([1, 3])('time steps forward when the clocks of all %i nodes did', (voters) => {
    const network = new ClockNetwork({ voters });
    network.tick(5_000);
    expect(network.steps).toEqual([]);
    network.setClocks(8 * HOUR_MS, ...network.nodes.map(({ id }) => id));
    network.tick(3_000);
    expect(network.steps).toEqual([{ steppedMs: about(8 * HOUR_MS), aheadMs: 0 }]);
    network.propose(1, 'a');
    expect(network.aheadMs).toEqual(about(8 * HOUR_MS));
    const { last } = network.core(1);
    network.tick(60_000, 50);
    expect(network.core(1).last).toBe(last);
  });

  it.each([1, 3])(
    'a backward step of all %i clocks is recorded as an offset, and log time keeps advancing',
    (voters) => {
      const network = new ClockNetwork({ voters });
      const all = network.nodes.map(({ id }) => id);
      network.tick(3_000);
      network.setClocks(-HOUR_MS, ...all);
      network.tick(3_000);
      expect(network.steps).toEqual([{ steppedMs: 0, aheadMs: about(HOUR_MS) }]);
      network.propose(1, 'a');
      expect(network.aheadMs).toEqual(about(0));
      network.tick(60_000, 50);
      expect(network.steps).toHaveLength(1);
      network.setClocks(HOUR_MS, ...all);
      network.tick(3_000);
      expect(network.steps.slice(1)).toEqual([{ steppedMs: about(0), aheadMs: about(0) }]);
      network.propose(1, 'b');
      expect(network.aheadMs).toEqual(about(0));
    },
  );

  it.each([1, 3])('beAhead moves log time ahead exactly once, with %i nodes', (voters) => {
    const network = new ClockNetwork({ voters });
    const all = network.nodes.map(({ id }) => id);
    network.core(1).beAhead(HOUR_MS);
    network.tick(5_000);
    expect(network.steps).toEqual([{ steppedMs: about(HOUR_MS), aheadMs: about(HOUR_MS) }]);
    network.propose(1, 'a');
    expect(network.aheadMs).toEqual(about(HOUR_MS));
    network.core(1).beAhead(HOUR_MS / 2);
    network.tick(60_000, 50);
    expect(network.steps).toHaveLength(1);
    network.setClocks(2 * HOUR_MS, ...all);
    network.tick(3_000);
    expect(network.steps.slice(1)).toEqual([{ steppedMs: about(HOUR_MS), aheadMs: 0 }]);
  });

  it.each([1, 2])('one wrong clock out of three has no effect, on node %i', (id) => {
    const network = new ClockNetwork();
    network.tick(3_000);
    const { last } = network.core(1);
    network.setClocks(HOUR_MS, id);
    network.tick(60_000, 50);
    expect(network.core(1).last).toBe(last);
    network.propose(1, 'a');
    expect(network.aheadMs).toEqual(about(0));
    network.setClocks(-HOUR_MS, id);
    network.tick(10_000, 50);
    expect(network.node(1).differingClocks).toEqual([[{ id, aheadMs: about(HOUR_MS) }], []]);
  });

  it('a leader that started with a wrong clock is corrected by the majority', () => {
    const network = new ClockNetwork({ wallOffsets: { 1: -HOUR_MS } });
    network.tick(3_000);
    network.propose(1, 'a');
    expect(network.aheadMs).toEqual(about(0));
  });

  it('nothing is written while no majority agrees', () => {
    const network = new ClockNetwork();
    network.tick(3_000);
    network.setClocks(HOUR_MS, 2);
    network.setClocks(-HOUR_MS, 3);
    const isolated = network.isolate(2);
    network.tick(10_000, 50);
    expect(network.steps).toEqual([]);
    isolated();
  });

  it('a clock step takes effect only when its entry is committed', () => {
    const network = new ClockNetwork();
    network.tick(3_000);
    network.hold(({ kind }) => kind === 'append-entries');
    network.setClocks(8 * HOUR_MS, 1, 2, 3);
    network.tick(3_000);
    const { last, committed } = network.core(1);
    expect(last).toBe(committed + 1);
    const told = network.sentOf('heartbeat', 1).at(-1)?.now ?? 0;
    expect(told - network.wallMs(0)).toEqual(about(0));
    network.release();
    network.tick(200);
    const later = network.sentOf('heartbeat', 1).at(-1)?.now ?? 0;
    expect(later - network.wallMs(0)).toEqual(about(8 * HOUR_MS));
  });

  it.each([5, 6])('the leader reads the clock of a member with version %i', (supported) => {
    const network = new ClockNetwork();
    const tick = withOffer(network, { supported });
    const before = network.sentOf('clock-request', 1).length;
    network.setClocks(HOUR_MS, 3);
    tick(10_000);
    expect(network.sentOf('clock-request', 1).slice(before)).toContainEqual(
      expect.objectContaining({ to: 3 }),
    );
    expect(network.node(1).differingClocks).toEqual([[{ id: 3, aheadMs: about(HOUR_MS) }]]);
  });

  it.each([{ supported: 3 }, { supported: 6, held: 3 }])(
    'a member that offers %j receives only gaps',
    (offer) => {
      const network = new ClockNetwork();
      const tick = withOffer(network, offer);
      tick(3_000);
      network.setClocks(-HOUR_MS, 1, 2, 3);
      tick(5_000);
      expect(network.node(1).noOps).toHaveLength(1);
      network.setClocks(2 * HOUR_MS, 1, 2, 3);
      tick(5_000);
      expect(network.node(1).noOps.slice(1)).toEqual([about(HOUR_MS)]);
      network.propose(1, 'a');
      expect(network.aheadMs).toEqual(about(HOUR_MS));
    },
  );

  it('a member that restarts with a lower version also receives only gaps', () => {
    const network = new ClockNetwork();
    network.tick(3_000);
    const tick = withOffer(network, { supported: 3 });
    network.setClocks(-HOUR_MS, 1, 2, 3);
    tick(5_000);
    expect(network.steps).toEqual([]);
  });

  it.each([
    [
      'counts the downtime',
      600_000,
      { steppedMs: expect.closeTo(600_000, -4), aheadMs: about(HOUR_MS) },
    ],
    ['does not count a correction of the clocks', HOUR_MS, { steppedMs: 0, aheadMs: 0 }],
  ])('log time that is ahead %s during a restart of all nodes', (_, movedMs, step) => {
    const network = new ClockNetwork();
    network.tick(3_000);
    network.setClocks(-HOUR_MS, 1, 2, 3);
    network.tick(3_000);
    network.setClocks(movedMs, 1, 2, 3);
    for (const node of network.nodes) node.restart();
    network.tick(10_000);
    expect(network.steps.at(-1)).toEqual(step);
  });

  it('the leader reports each jump once', () => {
    const network = new ClockNetwork();
    const jumps = [HOUR_MS, -HOUR_MS, HOUR_MS / 2];
    for (const ms of [0, ...jumps]) {
      network.setClocks(ms, 1, 2, 3);
      network.tick(3_000);
    }
    expect(network.node(1).clockJumps).toEqual(jumps.map(about));
  });
});
