import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import type { Reply } from '../../src/replica/calls.ts';
import { Proposer } from '../../src/replica/proposer.ts';
import { SimProcess } from '../../src/testing/sim-process.ts';
import { SimClock, SimWorld } from '../../src/testing/sim-world.ts';

const RETRY: Reply = { kind: 'retry', text: 'Not now.' };
const UNKNOWN: Reply = { kind: 'unknown', text: 'No reply.' };

/** A proposer in virtual time, whose submissions the test answers in any order. */
function setUp() {
  const world = new SimWorld();
  const sent: { batch: string; reply: (reply: Reply) => void }[] = [];
  const proposer = new Proposer({
    sender: 'me',
    boot: 2,
    timers: new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 })).timers,
    timeoutMs: 1_000,
    submit: (batch) => new Promise((reply) => void sent.push({ batch, reply })),
    hasLeader: () => true,
    hasPassed: () => true,
    timedOut: () => ({ code: 'timeout', text: 'Too late.' }),
  });
  const advance = async (ms: number): Promise<void> => {
    let isDue = false;
    world.after(ms, () => (isDue = true));
    const isDone = (): boolean => isDue;
    do await setImmediate();
    while (!isDone() && world.step());
  };
  const propose = (command: string) => proposer.propose(command).catch((error: unknown) => error);
  return { proposer, sent, advance, propose };
}

describe('the proposer', () => {
  it.each([
    [RETRY, 'none'],
    [UNKNOWN, 'unknown'],
  ])('after the reply %j, times out with the outcome %s', async (reply, outcome) => {
    const { sent, advance, propose } = setUp();
    const result = propose('a');
    await advance(990);
    sent[0]?.reply(reply);
    await advance(100);
    expect(await result).toMatchObject({ code: 'timeout', outcome });
    expect(sent).toHaveLength(1);
  });

  it('never resends a command that failed with the outcome none, even if replies arrive out of order', async () => {
    const { proposer, sent, advance, propose } = setUp();
    const [first] = [propose('a')];
    await advance(500);
    void propose('b');
    sent[0]?.reply(RETRY);
    await advance(100);
    proposer.leaderChanged();
    await advance(390);
    sent[2]?.reply(RETRY);
    sent[1]?.reply(RETRY);
    await advance(100);
    expect(await first).toMatchObject({ outcome: 'none' });
    expect(sent.slice(1).map(({ batch }) => batch)).toEqual([
      '[["me",2,2],["a","b"]]',
      '[["me",2,2],["a","b"]]',
      '[["me",2,3],["b"]]',
    ]);
  });

  it('ignores the batch of an earlier boot with the same sequence number', async () => {
    const { proposer, advance, propose } = setUp();
    const result = propose('a');
    await advance(1);
    proposer.applied(['me', 1, 1], [{ status: 'fulfilled', value: 'old' }]);
    proposer.applied(['me', 2, 1], [{ status: 'fulfilled', value: 'new' }]);
    expect(await result).toBe('new');
  });

  it('reports a full disk at once, and a result that a snapshot has skipped', async () => {
    const { proposer, sent, advance, propose } = setUp();
    const refused = propose('a');
    await advance(1);
    sent[0]?.reply({ kind: 'rejected', code: 'disk-full', text: 'Full.' });
    expect(await refused).toMatchObject({ code: 'disk-full', outcome: 'none' });
    const skipped = propose('b');
    await advance(1);
    proposer.restored();
    expect(await skipped).toMatchObject({ code: 'result-lost', outcome: 'unknown' });
  });
});
