import { describe, expect, test } from '@jest/globals';
import { MachineWorld, ack, bodiesOf } from './machine-world.ts';

describe('When leadership moves', () => {
  test('all waits end', async () => {
    const world = await MachineWorld.start();
    const waiting = [world.receive(), world.receive()];
    world.settle();
    world.enterTerm(false);
    expect(waiting.map(({ outcome }) => outcome)).toEqual([{ kind: 'moved' }, { kind: 'moved' }]);
    expect(world.receives.count).toBe(0);
  });

  test('they end also when this node leads again in another term', async () => {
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

  test('one that settled something tells it', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive({ settle: [ack(world.lease())] });
    world.settle();
    world.enterTerm(false);
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [{ ok: true, already: false }] });
  });

  test('one that settled something does not deny what is ready', async () => {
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

  test('one that does not wait hears of it, and not that there is nothing', async () => {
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

  test('one that was on its way is unknown', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive();
    world.enterTerm(false);
    expect(receive.outcome).toBeUndefined();
    world.offered[0]?.lose();
    expect(receive.outcome).toEqual({ kind: 'unknown' });
  });

  test('one that was on its way gets what the next leader commits, or nothing was leased', async () => {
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

  test('one that was on its way is unknown when nobody says for a second what came of it', async () => {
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

  test('a node that follows refuses', async () => {
    const world = await MachineWorld.start();
    world.enterTerm(false);
    const receive = world.receive();
    expect(receive.outcome).toEqual({ kind: 'group-refused', reason: 'not-leader' });
  });

  test('one that is handing over is tried again when it leads on', async () => {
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

  test('one that was on its way when its time was over ends empty, though the hand-over fails', async () => {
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

describe('A leader that has not applied all entries of the terms before', () => {
  test('does not say that a topic is not there before a quorum has confirmed', async () => {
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
