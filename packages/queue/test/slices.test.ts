import assert from 'node:assert/strict';
import { describe, expect, it } from '@jest/globals';
import { type Command, type QueueMachine, VERSION_MAX, encodeCommand } from '@rrmq/queue';
import { withoutLocalFields } from '@rrmq/queue/testing';
import { logIndex, logTime } from '@rrmq/raft';
import { MESSAGES_PER_SLICE } from '../src/lifecycle/slices.ts';
import { findViolations } from './checks/invariants.ts';
import {
  chunksOf,
  create,
  install,
  machineAfter,
  portrait,
  publish,
  run,
} from './support/commands.ts';
import { MachineTarget } from './support/machine-target.ts';
import { receiveOf, settingsWith } from './support/script.ts';

const BATCH = 200;
const SUBSCRIBERS = ['a', 'b', 'c'];

const makeMessages = (firstKey: number) =>
  Array.from({ length: BATCH }, (_, index) => ({
    contentType: '',
    body: `order ${index}`,
    key: `key ${firstKey + index}`,
  }));

const publishBatch = (firstKey: number) =>
  ({
    kind: 'publish',
    topic: 'source',
    producer: undefined,
    messages: makeMessages(firstKey),
  }) as const;

/** Opens a machine whose subscribers are full, and leases a job of the topic `t`. */
async function start() {
  const settings = settingsWith({ limits: { maxMessages: BATCH, overflow: 'drop-oldest' } });
  const commands: Command[] = [
    { kind: 'raise-version', version: VERSION_MAX },
    ...['t', 'source', ...SUBSCRIBERS].map(create),
    ...SUBSCRIBERS.flatMap((topic): Command[] => [
      { kind: 'update-topic', topic, settings },
      { kind: 'subscribe', topic, source: 'source', filter: [], whenFull: 'dead-letter' },
    ]),
    publishBatch(0),
    publish('t', 'job'),
  ];
  // The end of a flush empties a key cache of this size.
  const machine = await machineAfter(commands, { keyCacheBytes: 1 });
  const received = run(machine, receiveOf());
  assert(received.ok && received.kind === 'received' && received.deliveries[0]);
  return { machine, token: received.deliveries[0].token };
}

const startEntry = (machine: QueueMachine, command: Command, at = 0) =>
  machine.applyInSlices(encodeCommand(command), logTime(at), logIndex(machine.appliedIndex + 1));

/** Returns the number of messages that have ever been added or evicted. */
const countWork = (machine: QueueMachine): number =>
  machine
    .topics()
    .flatMap((topic) => machine.stats(topic) ?? [])
    .reduce((sum, { published, discarded }) => sum + published + discarded.overflow, 0);

const listMessages = (machine: QueueMachine): string[] =>
  machine
    .topics()
    .flatMap((topic) => new MachineTarget(machine).messages(topic))
    .map(({ message }) => `${message.sequence}, ${message.key}, ${message.body.toString()}`);

const ackWithFollowUps = (token: Buffer) => ({
  action: 'ack' as const,
  token,
  publish: makeMessages(BATCH / 2).map((message) => ({ topic: 'source', message })),
});

describe('a large fan-out', () => {
  it.each<[string, (token: Buffer) => Command]>([
    ['a publish', () => publishBatch(BATCH / 2)],
    ['an idempotent publish', () => ({ kind: 'once', key: 'k', command: publishBatch(BATCH / 2) })],
    ['an ack', (token) => ({ kind: 'settle', topic: 't', settle: [ackWithFollowUps(token)] })],
    ['a receive', (token) => ({ ...receiveOf(), settle: [ackWithFollowUps(token)] })],
  ])('of %s pauses, and reads or a flush that ends do not change its effect', async (_, build) => {
    const { machine: uninterrupted } = await start();
    const { machine, token } = await start();
    const expected = run(uninterrupted, build(token));
    const before = machine.reached;
    const workBefore = countWork(machine);
    const flushed = machine.flush(Promise.resolve());
    const slices = startEntry(machine, build(token));
    const work: number[] = [];
    let slice = slices.next();
    for (; slice.done !== true; slice = slices.next()) {
      work.push(countWork(machine) - workBefore);
      listMessages(machine);
      expect(await flushed).toBe(before.index);
      expect(machine.isPartlyApplied).toBe(true);
      expect(machine.reached).toEqual(before);
      expect(findViolations(machine)).toEqual([]);
    }
    expect(work).toEqual([1, 2, 3, 4].map((count) => count * MESSAGES_PER_SLICE));
    expect(withoutLocalFields(slice.value)).toEqual(expected);
    for (const each of [machine, uninterrupted]) run(each, { kind: 'advance' });
    await machine.flush();
    expect(portrait(machine)).toEqual(portrait(uninterrupted));
    expect(listMessages(machine)).toEqual(listMessages(uninterrupted));
  });

  it('is flushed in several turns, during which the machine reports that it computes', async () => {
    const { machine } = await start();
    const flushed = machine.flush();
    const seen = [machine.isFlushComputing];
    while (machine.flushedIndex < machine.appliedIndex && !seen.includes(true)) {
      await Promise.resolve();
      seen.push(machine.isFlushComputing);
    }
    await flushed;
    expect([seen[0], seen.at(-1), machine.isFlushComputing]).toEqual([false, true, false]);
  });

  it('allows no flush and no other entry until it ends or a snapshot replaces it', async () => {
    const { machine } = await start();
    const { machine: leader } = await start();
    startEntry(machine, publishBatch(BATCH)).next();
    await expect(machine.flush()).rejects.toThrow('a part of an entry');
    expect(() => run(machine, { kind: 'advance' })).toThrow('must be fully applied');
    run(leader, publishBatch(BATCH));
    await leader.flush();
    await install(machine, await chunksOf(leader), 2);
    expect(machine.isPartlyApplied).toBe(false);
    expect(portrait(machine)).toEqual(portrait(leader));
  });
});

it.each([
  ['evictions', {}, { maxMessages: 1000, overflow: 'drop-oldest' }],
  ['delays', { delayMs: 1 }, {}],
  ['expiries', { ttlMs: 1 }, {}],
] as const)('pauses during the %s of an advance command', async (_, options, limits) => {
  const messages = Array.from({ length: 1000 }, () => ({ contentType: '', body: '', ...options }));
  const batch = { ...publishBatch(0), messages };
  const machine = await machineAfter([
    { kind: 'raise-version', version: VERSION_MAX },
    ...['source', 'a'].map(create),
    { kind: 'update-topic', topic: 'a', settings: settingsWith({ limits }) },
    { kind: 'subscribe', topic: 'a', source: 'source', filter: [], whenFull: 'refuse' },
    batch,
    batch,
  ]);
  const pauses = [...startEntry(machine, { kind: 'advance' }, 1)];
  expect(pauses).toHaveLength(1000 / MESSAGES_PER_SLICE);
});
