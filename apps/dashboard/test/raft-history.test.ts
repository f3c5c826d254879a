import { describe, expect, it } from '@jest/globals';
import { type RaftEvent, spansOf, termsOf, withEvents } from '../src/cluster/raft-history.ts';

const event = (ms: number, node: number, kind: string, fields: object = {}): RaftEvent => ({
  number: ms,
  at: new Date(ms).toISOString(),
  node,
  kind,
  ...fields,
});

const role = (
  ms: number,
  node: number,
  [name, term, leader = null]: [string, number, (number | null)?],
) => event(ms, node, 'role-changed', { role: name, term, leader });

const led = [role(10, 1, ['leader', 1, 1]), role(11, 2, ['follower', 1, 1])];
const elected = [role(5030, 2, ['candidate', 2]), role(5040, 2, ['leader', 2, 2])];
const asked = role(5025, 2, ['pre-candidate', 1]);
const died = [event(5000, 2, 'stream-lost', { peer: 1 }), event(5002, 2, 'peer-gone', { peer: 1 })];

describe('a failover', () => {
  it.each([
    ['of a dead leader lasts from the broken connection', [...died, asked], 'gone', 40],
    ['of a silent leader lasts from the timeout', [asked], 'silent', 15],
    ['that was asked for lasts from the call for votes', [], 'handed-over', 10],
    [
      'does not begin with a connection that broke long before',
      [event(900, 2, 'stream-lost', { peer: 1 }), asked],
      'silent',
      15,
    ],
  ])('%s', (_, signs, cause, tookMs) => {
    expect(termsOf([...led, ...signs, ...elected])).toEqual([
      { term: 1, leader: 1, electedMs: 10, failover: undefined },
      { term: 2, leader: 2, electedMs: 5040, failover: { from: 1, cause, tookMs } },
    ]);
  });

  it('is timed by the clock of the new leader alone', () => {
    const early = [event(2000, 3, 'peer-gone', { peer: 1 }), role(2040, 3, ['follower', 2, 2])];
    expect(termsOf([...led, ...early, ...died, asked, ...elected])[1]).toMatchObject({
      electedMs: 5040,
      failover: { tookMs: 40 },
    });
  });

  it('has no time when the new leader has restarted meanwhile', () => {
    const started = event(5000, 2, 'started', { role: 'follower', term: 1, leader: null });
    expect(termsOf([...led, started, asked, ...elected])[1]?.failover).toBeUndefined();
  });
});

describe('the lane of a node', () => {
  const statesOf = (events: RaftEvent[]) =>
    spansOf(1, events).map(({ state, fromMs }) => `${state} ${fromMs}`);

  it('shows it gone until it starts again', () => {
    const started = event(9000, 1, 'started', { role: 'follower', term: 1, leader: null });
    expect(statesOf([...led, ...died, ...elected, started])).toEqual([
      'leader 10',
      'gone 5002',
      'follower 9000',
    ]);
  });

  it('ends the lead of one that hangs when another one leads', () => {
    expect(statesOf([...led, asked, ...elected])).toEqual(['leader 10', 'unknown 5040']);
  });

  it('is drawn from what others say when its own events died with it', () => {
    expect(statesOf([...led.slice(1), ...died])).toEqual(['leader 11', 'gone 5002']);
  });
});

describe('events', () => {
  it('that a second node tells again are kept once, in the order of time', () => {
    expect(withEvents([...died, ...elected], [...led, ...died])).toEqual([
      ...led,
      ...died,
      ...elected,
    ]);
  });

  it('are bounded', () => {
    const many = Array.from({ length: 5000 }, (_, ms) => event(ms, 1, 'stalled'));
    expect(withEvents([], many)).toEqual(many.slice(-2000));
  });
});
