import { describe, expect, test } from '@jest/globals';
import { MachineWorld, ack, bodiesOf } from '../support/machine-world.ts';

describe('when leadership changes', () => {
  test('all waits end', async () => {
    const world = await MachineWorld.start();
    const waiting = [world.receive(), world.receive()];
    world.settle();
    world.enterTerm(false);
    expect(waiting.map(({ outcome }) => outcome)).toEqual([{ kind: 'moved' }, { kind: 'moved' }]);
    expect(world.receives.count).toBe(0);
  });

  test('waits also end if this node becomes the leader again in a later term', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive();
    world.settle();
    world.enterTerm(true);
    expect(receive.outcome).toEqual({ kind: 'moved' });
    const next = world.receive();
    world.settle();
    world.publish(['a']);
    world.settle();
    expect(bodiesOf(next)).toEqual(['a']);
  });

  test('a receive reports the settlements that it applied', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive({ settle: [ack(world.lease())] });
    world.settle();
    world.enterTerm(false);
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [{ ok: true, already: false }] });
  });

  test('a receive that applied settlements does not return empty while messages are ready', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive({ settle: [ack(world.lease())] });
    world.settle();
    world.publish(['b']);
    world.offered[1]?.refuse('transferring');
    world.turn();
    world.offered[0]?.refuse('transferring');
    world.enterTerm(false);
    expect(receive.outcome).toEqual({ kind: 'unknown' });
  });

  test('a receive without a wait reports the change instead of returning empty', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive({ waitMs: 0 });
    world.answerReads();
    world.offered[0]?.refuse('transferring');
    expect(receive.outcome).toBeUndefined();
    world.enterTerm(false);
    expect(receive.outcome).toEqual({ kind: 'moved' });
  });

  test('an in-flight receive has an unknown outcome', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive();
    world.enterTerm(false);
    expect(receive.outcome).toBeUndefined();
    world.offered[0]?.lose();
    expect(receive.outcome).toEqual({ kind: 'unknown' });
  });

  test('an in-flight receive gets the outcome that the next leader commits', async () => {
    for (const fate of ['commit', 'replace'] as const) {
      const world = await MachineWorld.start();
      world.publish(['a']);
      world.settle();
      const receive = world.receive();
      const later = world.loseLead();
      expect(receive.outcome).toBeUndefined();
      later[fate]();
      expect(receive.outcome?.kind).toBe(fate === 'commit' ? 'received' : 'moved');
      expect(world.machine.stats('t')?.leased).toBe(fate === 'commit' ? 1 : 0);
      expect(world.timersWaiting).toBe(0);
    }
  });

  test('an in-flight receive gets its messages although its earlier read is refused', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive({ waitMs: 0 });
    const messages = [{ contentType: '', body: 'a' }];
    world.run({ kind: 'publish', topic: 't', producer: undefined, messages });
    const later = world.loseLead();
    world.answerReads({ kind: 'refused', reason: 'not-leader' });
    expect(receive.outcome).toBeUndefined();
    later.commit();
    expect(bodiesOf(receive)).toEqual(['a']);
  });

  test('an in-flight receive has an unknown outcome if none is reported within a second', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive({ waitMs: 0 });
    const later = world.loseLead();
    world.pass(1000);
    expect(receive.outcome).toEqual({ kind: 'unknown' });
    later.commit();
    expect(world.receives.count).toBe(0);
  });

  test('a follower rejects receives', async () => {
    const world = await MachineWorld.start();
    world.enterTerm(false);
    const receive = world.receive();
    expect(receive.outcome).toEqual({ kind: 'group-refused', reason: 'not-leader' });
  });

  test('a receive during a leadership transfer is retried if the node stays the leader', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive();
    world.settle();
    world.publish(['a']);
    world.offered[1]?.refuse('transferring');
    world.settle();
    world.pass(20);
    world.settle();
    expect(bodiesOf(receive)).toEqual(['a']);
  });

  test('an in-flight receive that has timed out returns empty if the transfer fails', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive({ waitMs: 500 });
    world.settle();
    world.publish(['a']);
    world.pass(500);
    while (world.offered.length > 0) world.offered[0]?.refuse('transferring');
    world.pass(1000);
    world.settle();
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [] });
    expect([world.receives.count, world.timersWaiting]).toEqual([0, 0]);
  });
});

describe('a leader that has not applied all entries of earlier terms', () => {
  test('does not report an unknown topic before a quorum has confirmed it as the leader', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive({ topic: 'u' });
    world.run({
      kind: 'publish',
      topic: 't',
      producer: undefined,
      messages: [{ contentType: '', body: 'x' }],
    });
    expect(receive.outcome).toBeUndefined();
    world.run({ kind: 'create-topic', topic: 'u' });
    world.publish(['a'], {}, 'u');
    world.settle();
    expect(bodiesOf(receive)).toEqual(['a']);
  });
});
