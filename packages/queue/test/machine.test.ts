import { describe, expect, it } from '@jest/globals';
import { commandEffect, messageId } from '@rrmq/queue';
import { ReferenceModel } from '@rrmq/queue/testing';
import { logIndex, logTime } from '@rrmq/raft';
import * as fc from 'fast-check';
import { RESULTS_PER_PRODUCER_MAX } from '../src/limits.ts';
import { findViolations } from './checks/invariants.ts';
import {
  type TopicCommand,
  create,
  machineAfter,
  openMachine,
  pop,
  publish,
  run,
  someCommand,
  someHistory,
} from './support/commands.ts';

describe('a queue', () => {
  it('matches the reference model for any history', async () => {
    await fc.assert(
      fc.asyncProperty(someHistory, async (history) => {
        const machine = await openMachine();
        const reference = new ReferenceModel();
        const results = history.map((command, at) => run(machine, command, at));
        expect(results).toEqual(history.map((command, at) => reference.run(command, at)));
        expect(machine.topics()).toEqual(reference.topics());
        for (const topic of reference.topics()) {
          expect(machine.available(topic)).toBe(reference.available(topic));
        }
        expect(findViolations(machine)).toEqual([]);
      }),
      { numRuns: 300 },
    );
  });

  it('has the same hash for the same log, and a different hash for a different log', async () => {
    const hashOf = async (history: readonly TopicCommand[]) =>
      (await machineAfter(history)).stateHash;
    await fc.assert(
      fc.asyncProperty(someHistory, someCommand, async (history, last) => {
        const hash = await hashOf(history);
        expect(await hashOf(history)).toBe(hash);
        expect(await hashOf([...history, last])).not.toBe(hash);
      }),
    );
  });

  it('delivers messages in publish order across many chunks', async () => {
    const machine = await machineAfter([create('t')]);
    const texts = Array.from({ length: 5000 }, (_, i) => `message ${i}`);
    const popped: string[] = [];
    const popOne = (): void => {
      const result = run(machine, pop('t'));
      if (result.ok && result.kind === 'popped') popped.push(result.message.body.toString());
    };
    for (const [i, text] of texts.entries()) {
      run(machine, publish('t', text));
      if (i % 3 === 0) popOne();
    }
    expect(findViolations(machine)).toEqual([]);
    while (machine.available('t') > 0) popOne();
    expect(popped).toEqual(texts.map((text) => JSON.stringify(text)));
    expect(machine.stats('t')).toMatchObject({ ready: 0, bytes: 0, published: 5000, acked: 5000 });
  });

  it('keeps topics of any name in creation order, numbered from 1', async () => {
    const names = ['10', '__proto__', '9', 'constructor', '😀/ %2F', ' '];
    const machine = await openMachine();
    const numbers = names.map((name) => run(machine, create(name)));
    expect(machine.topics()).toEqual(names);
    expect(numbers).toEqual(
      names.map((_, i) => ({ ok: true, kind: 'topic-created', topicNumber: i + 1 })),
    );
    expect(machine.has('toString')).toBe(false);
    expect(messageId(2, 1041)).toBe('2-1041');
  });

  it('classifies pops as freeing disk space, and other commands as using it', () => {
    const effects = [pop('t'), create('t'), publish('t', 'x')].map((each) => commandEffect(each));
    expect(effects).toEqual(['shrinks', 'grows', 'grows']);
  });

  it('remembers the last 100,000 idempotency keys', async () => {
    const machine = await machineAfter([create('t')]);
    const once = (key: number) =>
      run(machine, { kind: 'once', key: `${key}`, command: publish('t', 'x') });
    for (let key = 1; key <= 100_001; key += 1) once(key);
    expect(once(2)).toMatchObject({ firstSequence: 2 });
    expect(once(1)).toMatchObject({ firstSequence: 100_002 });
  });

  it('throws if an entry is applied twice or log time decreases', async () => {
    const machine = await openMachine();
    machine.termStart(logTime(5), 100, logIndex(3));
    const command = Buffer.alloc(0);
    expect(() => machine.apply(command, logTime(5), logIndex(3))).toThrow('exactly once');
    expect(() => machine.apply(command, logTime(4), logIndex(4))).toThrow('never decrease');
  });
});

describe('producer steps', () => {
  const first = { firstSequence: 1, count: 1 };

  it.each<[string, [string, number, number][], object]>([
    ['the first step is published', [['p', 0, 1]], { ...first, duplicate: false }],
    [
      'the next step is published',
      [
        ['p', 0, 1],
        ['p', 0, 2],
      ],
      { firstSequence: 2, duplicate: false },
    ],
    [
      'a retry returns the original message',
      [
        ['p', 0, 1],
        ['p', 0, 1],
      ],
      { ...first, duplicate: true },
    ],
    [
      'an older retry does too',
      [
        ['p', 0, 1],
        ['p', 0, 2],
        ['p', 0, 1],
      ],
      { ...first, duplicate: true },
    ],
    ['an unknown producer begins with 1', [['p', 0, 2]], { code: 'producer-gap' }],
    [
      'a step is missing',
      [
        ['p', 0, 1],
        ['p', 0, 3],
      ],
      { code: 'producer-gap' },
    ],
    [
      'a new epoch begins with 1',
      [
        ['p', 0, 1],
        ['p', 5, 2],
      ],
      { code: 'producer-gap' },
    ],
    [
      'a new epoch starts over',
      [
        ['p', 0, 1],
        ['p', 5, 1],
      ],
      { firstSequence: 2, duplicate: false },
    ],
    [
      'an earlier epoch is fenced',
      [
        ['p', 5, 1],
        ['p', 4, 2],
      ],
      { code: 'stale-producer' },
    ],
    [
      'producers are independent',
      [
        ['p', 0, 1],
        ['q', 0, 1],
      ],
      { firstSequence: 2, duplicate: false },
    ],
  ])('%s', async (_, steps, expected) => {
    const machine = await machineAfter([create('t')]);
    const results = steps.map((step) => run(machine, publish('t', 'hi', step)));
    expect(results.at(-1)).toMatchObject(expected);
    expect(findViolations(machine)).toEqual([]);
  });

  it('are counted per topic, and a rejected publish does not use up a step', async () => {
    const machine = await machineAfter([create('t')]);
    expect(run(machine, publish('u', 'hi', ['p', 0, 1]))).toMatchObject({ code: 'unknown-topic' });
    run(machine, create('u'));
    expect(run(machine, publish('t', 'hi', ['p', 0, 1]))).toMatchObject({ topicNumber: 1 });
    expect(run(machine, publish('u', 'hi', ['p', 0, 1]))).toMatchObject({ duplicate: false });
  });

  it('are recognized as retries after the message was popped', async () => {
    const machine = await machineAfter([create('t'), publish('t', 'hi', ['p', 0, 1]), pop('t')]);
    expect(run(machine, publish('t', 'hi', ['p', 0, 1]))).toMatchObject({ duplicate: true });
    expect(machine.available('t')).toBe(0);
  });

  it('keep their recent results, and an older retry is rejected', async () => {
    const machine = await machineAfter([create('t')]);
    for (let sequence = 1; sequence <= RESULTS_PER_PRODUCER_MAX + 1; sequence += 1) {
      run(machine, publish('t', 'hi', ['p', 0, sequence]));
    }
    const repeat = (sequence: number) => run(machine, publish('t', 'hi', ['p', 0, sequence]));
    expect(repeat(2)).toMatchObject({ duplicate: true, firstSequence: 2 });
    expect(repeat(1)).toEqual({ ok: false, code: 'stale-producer' });
    expect(machine.available('t')).toBe(RESULTS_PER_PRODUCER_MAX + 1);
  });

  it('are evicted for the least recently active producer, which is then rejected', async () => {
    const steps: [string, number, number][] = [
      ['a', 0, 1],
      ['b', 0, 1],
      ['a', 0, 2],
      ['c', 0, 1],
    ];
    const history = [create('t'), ...steps.map((step) => publish('t', 'hi', step))];
    const machine = await machineAfter(history, { producersMax: 2 });
    expect(run(machine, publish('t', 'hi', ['a', 0, 2]))).toMatchObject({ duplicate: true });
    expect(run(machine, publish('t', 'hi', ['b', 0, 2]))).toMatchObject({ code: 'producer-gap' });
    expect(findViolations(machine)).toEqual([]);
  });
});
