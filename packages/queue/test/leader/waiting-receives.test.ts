import { describe, expect, test } from '@jest/globals';
import { MachineWorld, ack, bodiesOf } from '../support/machine-world.ts';

describe('a receive', () => {
  test('gets ready messages immediately', async () => {
    const world = await MachineWorld.start();
    world.publish(['a', 'b']);
    world.settle();
    const receive = world.receive({ max: 5 });
    world.settle();
    expect(bodiesOf(receive)).toEqual(['a', 'b']);
    expect(world.entries).toEqual(['publish', 'receive']);
  });

  test('without a wait returns empty after a quorum confirms the leader, and writes no entry', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive({ waitMs: 0 });
    expect(receive.outcome).toBeUndefined();
    world.turn();
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [] });
    expect(world.entries).toEqual([]);
  });

  test('that is waiting gets its lease in the same batch as the publish', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive();
    world.settle();
    world.publish(['a']);
    world.turn();
    expect(bodiesOf(receive)).toEqual(['a']);
    expect(world.batches).toEqual([['publish', 'receive']]);
  });

  test('confirms leadership only when it times out, and then returns empty without an entry', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive({ waitMs: 500 });
    world.pass(499);
    expect(world.reads).toEqual([]);
    world.pass(1);
    expect(receive.outcome).toBeUndefined();
    world.answerReads();
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [] });
    expect([world.entries, world.receives.count]).toEqual([[], 0]);
  });

  test('that times out early still waits for a quorum to confirm the leader', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive({ waitMs: 5 });
    world.pass(10);
    expect(receive.outcome).toBeUndefined();
    world.settle();
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [] });
  });

  test('ends as soon as receiving is paused, with its settlements or an error', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const waiting = [world.receive({ settle: [ack(world.lease())] }), world.receive()];
    world.settle();
    expect(world.receives.count).toBe(2);
    world.run({ kind: 'pause-topic', topic: 't', receiving: true });
    world.answerReads();
    expect(waiting.map(({ outcome }) => outcome)).toEqual([
      { kind: 'empty', settled: [{ ok: true, already: false }] },
      { kind: 'refused', code: 'paused' },
    ]);
    expect(world.receives.count).toBe(0);
  });

  test('is rejected if the topic does not exist or is paused for receiving', async () => {
    const world = await MachineWorld.start();
    const nowhere = world.receive({ topic: 'nowhere' });
    world.run({ kind: 'pause-topic', topic: 't', publishing: false, receiving: true });
    const paused = world.receive();
    world.settle();
    expect(nowhere.outcome).toEqual({ kind: 'refused', code: 'unknown-topic' });
    expect(paused.outcome).toEqual({ kind: 'refused', code: 'paused' });
  });

  test('ends when its topic is deleted', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive();
    world.settle();
    world.run({ kind: 'delete-topic', topic: 't' });
    world.answerReads();
    expect(receive.outcome).toEqual({ kind: 'refused', code: 'unknown-topic' });
  });

  test('gets messages that become ready after a release, a delay or a lease expiry', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.publish(['b'], { delayMs: 400 });
    world.settle();
    const token = world.lease();
    const [first, second, third] = [world.receive(), world.receive(), world.receive()];
    world.settle();
    world.run({ kind: 'settle', topic: 't', settle: [{ action: 'release', token }] });
    world.settle();
    expect(bodiesOf(first)).toEqual(['a']);
    world.pass(400);
    world.run({ kind: 'advance' });
    world.settle();
    expect(bodiesOf(second)).toEqual(['b']);
    world.nowMs += 40_000;
    world.run({ kind: 'advance' });
    world.settle();
    expect(bodiesOf(third)).toEqual(['a']);
  });

  test('keeps waiting for a delayed message without writing an entry', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive();
    world.settle();
    const delayed = { contentType: 't', body: 'a', delayMs: 10 };
    world.run({ kind: 'publish', topic: 't', producer: undefined, messages: [delayed] });
    expect([world.offered.length, receive.outcome]).toEqual([0, undefined]);
  });

  test('includes a secret until the log has one', async () => {
    const world = await MachineWorld.start();
    world.publish(['a', 'b']);
    world.settle();
    world.receive();
    const [first] = world.offered;
    expect(first?.command).toMatchObject({ kind: 'receive', secret: Buffer.alloc(16, 7) });
    world.settle();
    world.receive();
    expect(world.offered[0]?.command).not.toHaveProperty('secret');
  });
});

describe('a receive without a wait', () => {
  test('Q19 gets messages that earlier receives requested but left because of their size', async () => {
    const world = await MachineWorld.start();
    const [a, b, c, d, e] = ['a', 'b', 'c', 'd', 'e'].map((body) => body.repeat(3_000_000));
    world.publish([a, b, c, d, e].map(String));
    world.settle();
    const asked = Array.from({ length: 4 }, () => world.receive({ max: 1000, waitMs: 0 }));
    world.settle();
    expect(asked.map(bodiesOf)).toEqual([[a, b], [c, d], [e], undefined]);
    expect(asked[3]?.outcome).toEqual({ kind: 'empty', settled: [] });
    expect(world.entries).toEqual(['publish', 'receive', 'receive', 'receive']);
  });

  test('continues past expired messages, even a full command budget of them', async () => {
    const world = await MachineWorld.start();
    world.publish(
      Array.from({ length: 1000 }, () => 'old'),
      { ttlMs: 5 },
    );
    world.publish(['a']);
    world.settle();
    world.nowMs += 10;
    const receive = world.receive({ waitMs: 0 });
    world.settle();
    expect(bodiesOf(receive)).toEqual(['a']);
  });

  test('Q20 waits for a purge to finish, and gets only messages published after it started', async () => {
    const world = await MachineWorld.start();
    for (let n = 0; n < 3; n += 1) world.publish(Array.from({ length: 1000 }, () => 'purged'));
    world.settle();
    world.run({ kind: 'purge', topic: 't', state: 'all' });
    world.batches.length = 0;
    const before = [world.receive({ waitMs: 0 }), world.receive({ waitMs: 0, max: 9 })];
    world.publish(['new']);
    world.settle();
    expect(before.map(({ outcome }) => outcome)).toEqual([undefined, undefined]);
    expect(world.entries).toEqual(['publish']);
    while (world.machine.isPurging('t')) world.run({ kind: 'advance' });
    world.settle();
    expect(bodiesOf(before[0] ?? world.receive())).toEqual(['new']);
    expect(before[1]?.outcome).toEqual({ kind: 'empty', settled: [] });
  });

  test('applies its settlements during a purge, and leases no purged messages', async () => {
    const world = await MachineWorld.start();
    for (let n = 0; n < 2; n += 1) world.publish(Array.from({ length: 1000 }, () => 'x'));
    world.settle();
    const token = world.lease();
    world.run({ kind: 'purge', topic: 't', state: 'ready' });
    const receive = world.receive({ waitMs: 0, settle: [ack(token)] });
    world.settle();
    expect(world.machine.stats('t')).toMatchObject({ acked: 1, leased: 0 });
    expect(receive.outcome).toBeUndefined();
    while (world.machine.isPurging('t')) world.run({ kind: 'advance' });
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [{ ok: true, already: false }] });
  });
});

describe('Waiting', () => {
  test('is first come, first served', async () => {
    const world = await MachineWorld.start();
    const waiting = Array.from({ length: 5 }, () => world.receive());
    world.settle();
    for (const body of ['a', 'b', 'c', 'd', 'e']) world.publish([body]);
    world.turn();
    expect(waiting.map(bodiesOf)).toEqual([['a'], ['b'], ['c'], ['d'], ['e']]);
    expect(world.batches).toHaveLength(1);
  });

  test('serves as many waiters as a publish has messages for', async () => {
    const world = await MachineWorld.start();
    const waiting = [world.receive({ max: 2 }), world.receive({ max: 2 }), world.receive()];
    world.settle();
    world.publish(['a', 'b', 'c']);
    world.settle();
    expect(waiting.map(bodiesOf)).toEqual([['a', 'b'], ['c'], undefined]);
    expect(world.entries).toEqual(['publish', 'receive', 'receive']);
  });

  test('keeps the position of a waiter whose command leased nothing', async () => {
    const world = await MachineWorld.start();
    const first = world.receive();
    const second = world.receive();
    world.settle();
    // A pop in the same batch takes the message before the receive.
    const pop = { kind: 'pop', topic: 't' } as const;
    world.run({
      kind: 'publish',
      topic: 't',
      producer: undefined,
      messages: [{ contentType: 't', body: 'x' }],
    });
    world.run(pop);
    world.settle();
    expect([first.outcome, second.outcome]).toEqual([undefined, undefined]);
    world.publish(['a']);
    world.settle();
    expect([bodiesOf(first), bodiesOf(second)]).toEqual([['a'], undefined]);
  });

  test('writes nothing, however many receives wait', async () => {
    const world = await MachineWorld.start();
    const waiting = Array.from({ length: 1000 }, () => world.receive({ waitMs: 20_000 }));
    world.settle();
    for (let round = 0; round < 100; round += 1) {
      world.progress();
      world.pass(100);
    }
    expect([world.entries, world.receives.count]).toEqual([[], 1000]);
    world.pass(10_000);
    world.answerReads();
    expect(waiting.every(({ outcome }) => outcome?.kind === 'empty')).toBe(true);
    expect([world.entries, world.timersWaiting]).toEqual([[], 0]);
  });

  test('is bounded', async () => {
    const world = await MachineWorld.start({ waitersMax: 2 });
    const [first] = [world.receive(), world.receive()];
    const third = world.receive();
    expect(third.outcome).toEqual({ kind: 'too-many' });
    first?.leave();
    expect(world.receive().outcome).toBeUndefined();
  });

  test('on one topic is not ended by messages in another', async () => {
    const world = await MachineWorld.start();
    world.run({ kind: 'create-topic', topic: 'u' });
    const here = world.receive();
    const there = world.receive({ topic: 'u' });
    world.settle();
    world.publish(['a'], {}, 'u');
    world.settle();
    expect([bodiesOf(here), bodiesOf(there)]).toEqual([undefined, ['a']]);
  });

  test('proposes no receive after a publish that cannot serve it', async () => {
    const world = await MachineWorld.start();
    const settings = world.machine.topic('t')?.settings;
    if (settings === undefined) throw new Error('there is a topic');
    const limits = { ...settings.limits, maxInFlight: 1 };
    world.run({ kind: 'update-topic', topic: 't', settings: { ...settings, limits } });
    world.publish(['a']);
    world.settle();
    world.lease();
    world.receive();
    world.settle();
    world.batches.length = 0;
    world.publish(['b']);
    world.settle();
    expect(world.entries).toEqual(['publish']);
  });
});

describe('settlements inside a receive', () => {
  test('are applied immediately, in the same entry as the receive', async () => {
    const world = await MachineWorld.start();
    world.publish(['a', 'b']);
    world.settle();
    const token = world.lease();
    world.batches.length = 0;
    const receive = world.receive({ settle: [ack(token)] });
    world.settle();
    expect(bodiesOf(receive)).toEqual(['b']);
    expect(receive.outcome).toMatchObject({ settled: [{ ok: true, already: false }] });
    expect(world.entries).toEqual(['receive']);
  });

  test('are reported with an empty result, and are applied once', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive({ settle: [ack(world.lease())], waitMs: 100 });
    world.settle();
    expect(world.machine.stats('t')).toMatchObject({ acked: 1, leased: 0 });
    world.pass(100);
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [{ ok: true, already: false }] });
  });

  test('are reported with messages that arrive later', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive({ settle: [ack(world.lease())] });
    world.settle();
    world.publish(['b']);
    world.settle();
    expect(bodiesOf(receive)).toEqual(['b']);
    expect(receive.outcome).toMatchObject({ settled: [{ ok: true, already: false }] });
  });

  test('unblock messages for earlier waiters first', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const token = world.lease();
    const before = world.receive();
    world.settle();
    const receive = world.receive({ settle: [{ action: 'release', token }] });
    world.settle();
    expect([bodiesOf(before), bodiesOf(receive)]).toEqual([['a'], undefined]);
  });

  test('are applied as soon as the leader is confirmed', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive({ settle: [ack(world.lease())], waitMs: 0 });
    world.offered[0]?.refuse('unconfirmed');
    world.answerReads();
    expect(receive.outcome).toBeUndefined();
    world.pass(20);
    world.settle();
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [{ ok: true, already: false }] });
  });

  test('are applied before the response, even if the wait times out during a leadership transfer', async () => {
    const world = await MachineWorld.start();
    world.publish(['a']);
    world.settle();
    const receive = world.receive({ settle: [ack(world.lease())], waitMs: 10 });
    world.offered[0]?.refuse('transferring');
    world.pass(10);
    world.answerReads();
    expect(receive.outcome).toBeUndefined();
    world.pass(10);
    world.settle();
    expect(receive.outcome).toEqual({ kind: 'empty', settled: [{ ok: true, already: false }] });
  });

  test('can be as many as a command allows', async () => {
    const world = await MachineWorld.start();
    world.publish(['a', 'b']);
    world.settle();
    const settle = Array.from({ length: 1000 }, () => ack(Buffer.alloc(28)));
    const receive = world.receive({ settle });
    world.settle();
    expect(bodiesOf(receive)).toEqual(['a']);
    expect(world.entries).toEqual(['publish', 'receive']);
  });
});

describe('a disconnected client', () => {
  test('gets no leases', async () => {
    const world = await MachineWorld.start();
    const receive = world.receive();
    world.settle();
    receive.leave();
    world.publish(['a']);
    world.settle();
    expect(world.entries).toEqual(['publish']);
    expect(world.machine.stats('t')).toMatchObject({ ready: 1, leased: 0 });
  });

  test('has its in-flight leases released for the next waiter', async () => {
    const world = await MachineWorld.start();
    const gone = world.receive();
    world.settle();
    world.publish(['a']);
    gone.leave();
    const next = world.receive();
    world.settle();
    expect(gone.outcome).toBeUndefined();
    expect(bodiesOf(next)).toEqual(['a']);
    expect(world.machine.stats('t')).toMatchObject({ leased: 1, failed: 0, delivered: 2 });
    expect(world.entries).toEqual(['publish', 'receive', 'settle', 'receive']);
  });
});

test('stopping the node ends all waits', async () => {
  const world = await MachineWorld.start();
  const receive = world.receive();
  world.settle();
  world.receives.stop();
  const stopping = { kind: 'group-refused', reason: 'stopping' };
  expect([receive.outcome, world.receive().outcome]).toEqual([stopping, stopping]);
  expect(world.timersWaiting).toBe(0);
});
