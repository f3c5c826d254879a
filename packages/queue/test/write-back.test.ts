import { deepEqual, equal } from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import { describe, expect, it } from '@jest/globals';
import {
  type Command,
  MemoryStoreHost,
  NodeStoreHost,
  QueueMachine,
  type StoreHost,
} from '@rrmq/queue';
import * as fc from 'fast-check';
import { ROW_BYTES } from '../src/state/persistence/rows.ts';
import { pageKeyOf } from '../src/store/message-page.ts';
import { findViolations } from './checks/invariants.ts';
import {
  chunksOf,
  create,
  install,
  machineAfter,
  openMachine,
  pop,
  portrait,
  publish,
  run,
  someCommand,
  type TopicCommand,
} from './support/commands.ts';
import { tempFolder } from './support/temp-folder.ts';
import { TestLog, openLogged } from './support/test-log.ts';

type Step =
  | { readonly kind: 'command'; readonly command: TopicCommand }
  | { readonly kind: 'flush' | 'start-flush' | 'restart' | 'install' };

/** The key of the first topic's first page. */
const pageOfFirst = pageKeyOf({ slot: 1, start: 0 });

const someSteps: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    {
      weight: 12,
      arbitrary: someCommand.map((command) => ({ kind: 'command' as const, command })),
    },
    { weight: 2, arbitrary: fc.constant({ kind: 'flush' as const }) },
    { weight: 2, arbitrary: fc.constant({ kind: 'start-flush' as const }) },
    { weight: 1, arbitrary: fc.constant({ kind: 'restart' as const }) },
    { weight: 1, arbitrary: fc.constant({ kind: 'install' as const }) },
  ),
  { maxLength: 150, size: 'max' },
);

/** A machine with a log. It can stop and then recover from the store and the remaining log. */
class Node {
  readonly #log: TopicCommand[] = [];
  readonly #commands = new TestLog();
  readonly #host: () => StoreHost;
  #generation = 1;
  #flush: Promise<unknown> = Promise.resolve();
  machine: QueueMachine;

  private constructor(host: () => StoreHost) {
    this.#host = host;
    this.machine = new QueueMachine({ host: host(), producersMax: 3 });
  }

  static async start(host: () => StoreHost): Promise<Node> {
    const node = new Node(host);
    await openLogged(node.machine, node.#commands);
    return node;
  }

  run(command: TopicCommand) {
    this.#log.push(command);
    return run(this.machine, command, this.#log.length);
  }

  async startFlush(): Promise<void> {
    await this.#flush;
    this.#flush = this.machine.flush();
  }

  async flush(): Promise<void> {
    await this.startFlush();
    await this.#flush;
    equal(this.machine.flushedIndex, this.machine.appliedIndex);
    equal(this.machine.dirtyBytes, 0);
  }

  /** Restarts the machine and replays the unflushed entries. */
  async restart(stop: 'close' | 'crash'): Promise<void> {
    if (stop === 'close') await this.machine.close();
    this.#flush = Promise.resolve();
    this.machine = new QueueMachine({ host: this.#host(), producersMax: 3 });
    await openLogged(this.machine, this.#commands, this.#generation);
    equal(this.machine.flushedIndex, this.machine.appliedIndex);
    deepEqual(findViolations(this.machine), []);
    this.#replay();
  }

  /** Installs the machine's own snapshot as if a peer had sent it, and replays the later entries. */
  async install(): Promise<void> {
    await this.#flush;
    const chunks = await chunksOf(this.machine);
    this.#generation += 1;
    await install(this.machine, chunks, this.#generation);
    this.#replay();
  }

  #replay(): void {
    for (let at = this.machine.appliedIndex + 1; at <= this.#log.length; at += 1) {
      const command = this.#log[at - 1];
      if (command !== undefined) run(this.machine, command, at);
    }
  }
}

async function behavesAsInMemory(steps: readonly Step[], node: Node, crash?: () => void) {
  const reference = await openMachine({ producersMax: 3 });
  let at = 0;
  for (const step of steps) {
    if (step.kind === 'command') {
      at += 1;
      deepEqual(node.run(step.command), run(reference, step.command, at));
    } else if (step.kind === 'start-flush') await node.startFlush();
    else if (step.kind === 'flush') await node.flush();
    else if (step.kind === 'install') await node.install();
    else {
      crash?.();
      await node.restart(crash === undefined ? 'close' : 'crash');
    }
    expect(portrait(node.machine)).toEqual(portrait(reference));
  }
  expect(findViolations(node.machine)).toEqual([]);
  await node.flush();
  await node.machine.close();
}

describe('write-back', () => {
  it('is invisible on disk, with flushes, restarts and snapshot installs at any point', async () => {
    await fc.assert(
      fc.asyncProperty(someSteps, async (steps) => {
        const folder = tempFolder();
        await behavesAsInMemory(steps, await Node.start(() => new NodeStoreHost(folder)));
      }),
      { numRuns: 15 },
    );
  });

  it('is invisible in memory, with crashes at any point during slow flushes', async () => {
    await fc.assert(
      fc.asyncProperty(someSteps, fc.infiniteStream(fc.nat({ max: 3 })), async (steps, delays) => {
        const delay = async () => {
          const turnsMax = Number(delays.next().value);
          for (let turns = 0; turns < turnsMax; turns += 1) await Promise.resolve();
        };
        const host = new MemoryStoreHost({ delay });
        const node = await Node.start(() => host.mount());
        await behavesAsInMemory(steps, node, () => host.crash());
      }),
      { numRuns: 80 },
    );
  });

  it('never writes a message that was popped before the flush', async () => {
    const sizes: number[] = [];
    const host = new MemoryStoreHost({
      delay: ({ kind, changes }) => {
        if (kind === 'commit') sizes.push(changes);
      },
    });
    const machine = await openMachine({ host });
    const history: Command[] = [create('t')];
    for (let i = 0; i < 100; i += 1) history.push(publish('t', 'hi'), pop('t'));
    for (const command of history) run(machine, command);
    await machine.flush();
    expect(sizes).toEqual([2]); // the topic and the meta record
    expect(machine.stats('t')).toMatchObject({ ready: 0, bytes: 0, published: 100, acked: 100 });
  });

  it('writes only the topics and producers that have changed', async () => {
    const sizes: number[] = [];
    const host = new MemoryStoreHost({
      delay: ({ kind, changes }) => {
        if (kind === 'commit') sizes.push(changes);
      },
    });
    const machine = await openMachine({ host });
    for (let i = 0; i < 50; i += 1) {
      run(machine, create(`t${i}`));
      run(machine, publish(`t${i}`, 'hi', [`p${i}`, 0, 1]));
    }
    await machine.flush();
    run(machine, publish('t7', 'hi', ['p7', 0, 2]));
    await machine.flush();
    run(machine, pop('t9'));
    await machine.flush();
    while (sizes.length < 4) await host.turn();
    // At first, each topic has four entries: its record, its messages, its producer and its log reference. At the end
    // the log is compacted, which moves the bodies of 49 topics and removes the log references of all 50.
    expect(sizes).toEqual([201, 4, 3, 99]);
  });

  it.each<['commit' | 'flush', 'crash' | 'kill', number]>([
    ['commit', 'crash', 2],
    ['commit', 'kill', 2],
    ['flush', 'crash', 2],
    ['flush', 'kill', 4],
  ])('stopped before the %s by a %s, it recovers at index %i', async (kind, end, index) => {
    let isSlow = false;
    const host = new MemoryStoreHost({
      delay: async (operation) =>
        isSlow && operation.kind === kind ? new Promise<void>(() => undefined) : undefined,
    });
    const machine = await machineAfter([create('t'), publish('t', 'one')], { host: host.mount() });
    await machine.flush();
    const history = [pop('t'), publish('t', 'two', ['p', 0, 1])];
    for (const command of history) run(machine, command);
    isSlow = true;
    void machine.flush();
    for (let i = 0; i < 20; i += 1) await Promise.resolve();
    host[end]();
    isSlow = false;
    const again = await openMachine({ host: host.mount() });
    expect([again.appliedIndex, again.flushedIndex]).toEqual([index, index]);
    expect(findViolations(again)).toEqual([]);
    for (const command of history.slice(index - 2)) run(again, command);
    expect(portrait(again)).toEqual(portrait(machine));
    host.crash();
    const last = await openMachine({ host: host.mount() });
    expect(last.appliedIndex).toBe(index);
  });

  it('counts changes as dirty until they are durable', async () => {
    let release = (): void => undefined;
    const gate = new Promise<void>((resolve) => {
      release = resolve;
    });
    const host = new MemoryStoreHost({
      delay: async ({ kind }) => (kind === 'flush' ? gate : undefined),
    });
    const machine = await openMachine({ host });
    expect(machine.dirtyBytes).toBe(0);
    run(machine, create('t'));
    run(machine, publish('t', 'x'.repeat(1000)));
    const dirty = machine.dirtyBytes;
    expect(dirty).toBeGreaterThan(2500);
    const flushed = machine.flush();
    expect(machine.dirtyBytes).toBe(dirty);
    run(machine, publish('t', 'y'.repeat(1000)));
    expect(machine.dirtyBytes).toBeGreaterThan(dirty + 500);
    release();
    await flushed;
    expect(machine.dirtyBytes).toBeLessThan(dirty + 1);
    run(machine, pop('t'));
    run(machine, pop('t'));
    await machine.flush();
    expect(machine.dirtyBytes).toBe(0);
  });

  it('counts the attributes of messages and their copies, even after a failed flush', async () => {
    const host = new MemoryStoreHost();
    const machine = await machineAfter([create('t'), create('u')], { host });
    run(machine, { kind: 'subscribe', topic: 'u', source: 't', filter: [], whenFull: 'refuse' });
    const attributes = [['note', 'é'.repeat(8000)]] as const;
    const messages = [{ contentType: 'text/plain', body: 'x', attributes }];
    run(machine, { kind: 'publish', topic: 't', producer: undefined, messages });
    const dirty = machine.dirtyBytes;
    expect(dirty).toBeGreaterThan(2 * 16_000);
    host.failNext('commit', 'ENOSPC');
    await expect(machine.flush()).rejects.toMatchObject({ code: 'ENOSPC' });
    expect(machine.dirtyBytes).toBe(dirty);
    await machine.flush();
    expect(machine.dirtyBytes).toBe(0);
  });

  it('counts data that a failed flush may have left in the store until it is removed', async () => {
    const host = new MemoryStoreHost();
    const machine = await openMachine({ host });
    for (const topic of ['t', 'u']) run(machine, create(topic));
    await machine.flush();
    for (let i = 0; i < 10; i += 1) run(machine, publish('t', 'x'.repeat(1000)));
    run(machine, publish('u', ''));
    host.failNext('commit', 'ENOSPC');
    await expect(machine.flush()).rejects.toMatchObject({ code: 'ENOSPC' });
    const dirty = machine.dirtyBytes;
    for (let i = 0; i < 10; i += 1) run(machine, pop('t'));
    // Ten removals from one page replace the ten messages.
    const bodies = 10 * JSON.stringify('x'.repeat(1000)).length;
    expect(dirty - machine.dirtyBytes).toBe(bodies / 2 - ROW_BYTES);
    run(machine, { kind: 'delete-topic', topic: 't' });
    expect(machine.dirtyBytes).toBeGreaterThan(0);
  });

  it.each(['commit', 'flush'] as const)(
    'loses nothing when a %s finds the disk full',
    async (kind) => {
      const host = new MemoryStoreHost();
      const machine = await openMachine({ host });
      const reference = await openMachine();
      const both = (command: Command) =>
        expect(run(machine, command)).toEqual(run(reference, command));
      both(create('t'));
      for (let i = 0; i < 10; i += 1) both(publish('t', `${i}`, ['p', 0, i + 1]));
      await machine.flush();
      both(pop('t'));
      both(publish('t', 'more', ['p', 0, 11]));
      const dirty = machine.dirtyBytes;
      for (let again = 0; again < 3; again += 1) {
        host.failNext(kind, 'ENOSPC');
        const flush = machine.flush();
        both(pop('t'));
        both(publish('t', 'meanwhile', ['q', again, 1]));
        await expect(flush).rejects.toMatchObject({ code: 'ENOSPC' });
        expect(machine.dirtyBytes).toBeGreaterThan(dirty);
        expect(findViolations(machine)).toEqual([]);
      }
      await machine.flush();
      expect(machine.dirtyBytes).toBe(0);
      host.crash();
      const again = await openMachine({ host });
      expect(portrait(again)).toEqual(portrait(reference));
      expect(findViolations(again)).toEqual([]);
      while (reference.available('t') > 0)
        expect(run(again, pop('t'))).toEqual(run(reference, pop('t')));
    },
  );

  it('does not resurrect a message that a failed flush committed and that was later removed', async () => {
    const host = new MemoryStoreHost();
    const machine = await machineAfter([create('t')], { host });
    const messages = [
      { contentType: '', body: Buffer.from('delayed'), delayMs: 5 },
      { contentType: '', body: Buffer.from('ready') },
    ];
    run(machine, { kind: 'publish', topic: 't', producer: undefined, messages });
    host.failNext('flush', 'ENOSPC');
    await expect(machine.flush()).rejects.toMatchObject({ code: 'ENOSPC' });
    expect(run(machine, pop('t'))).toMatchObject({ message: { sequence: 2 } });
    run(machine, { kind: 'advance' }, 5);
    expect(findViolations(machine)).toEqual([]);
    expect(run(machine, pop('t'), 5)).toMatchObject({ message: { sequence: 1 } });
    await machine.flush();
    run(machine, { kind: 'purge', topic: 't', state: 'all' }, 5);
    expect(machine.stats('t')).toMatchObject({ acked: 2, discarded: { purged: 0 } });
    expect(findViolations(machine)).toEqual([]);
  });

  it('restores producers in publish order after a restart', async () => {
    const host = new MemoryStoreHost();
    const history = [create('t'), publish('t', '1', ['a', 0, 1]), publish('t', '2', ['b', 3, 1])];
    const machine = await machineAfter([...history, publish('t', '3', ['a', 0, 2])], {
      host,
      producersMax: 2,
    });
    await machine.flush();
    await machine.close();
    const again = await openMachine({ host, producersMax: 2 });
    expect(run(again, publish('t', '3', ['a', 0, 2]))).toMatchObject({
      duplicate: true,
      firstSequence: 3,
    });
    expect(run(again, publish('t', '2', ['b', 3, 1]))).toMatchObject({ duplicate: true });
    expect(run(again, publish('t', '4', ['c', 0, 1]))).toMatchObject({ duplicate: false });
    expect(run(again, publish('t', '2', ['b', 3, 2]))).toMatchObject({ code: 'producer-gap' });
    expect(run(again, publish('t', '5', ['a', 0, 3]))).toMatchObject({ duplicate: false });
  });

  it('throws when the store has lost or corrupted a message', async () => {
    const host = new MemoryStoreHost();
    const machine = await machineAfter([create('t'), publish('t', 'one'), publish('t', 'two')], {
      host,
    });
    await machine.flush();
    const key = pageOfFirst;
    host.damage(key, (value) => {
      value.writeUInt8(value.readUInt8(5) ^ 1, 5);
      return value;
    });
    expect(() => run(machine, pop('t'))).toThrow('wrong checksum');
    host.damage(key, () => undefined);
    const again = await openMachine({ host });
    expect(() => run(again, pop('t'))).toThrow('2 ready messages are missing');
  });

  it('reports corruption found by any read, even if the caller catches the error', async () => {
    const host = new MemoryStoreHost();
    const failures: string[] = [];
    const machine = await machineAfter([create('t'), publish('t', 'one')], {
      host,
      onFailure: ({ name }) => void failures.push(name),
    });
    await machine.flush();
    host.damage(pageOfFirst, (value) => {
      value.writeUInt8(value.readUInt8(5) ^ 1, 5);
      return value;
    });
    expect(() => machine.message('t', 1)).toThrow('wrong checksum');
    expect(() => machine.peek('t', { state: 'ready', after: 0, limit: 1 })).toThrow(
      'wrong checksum',
    );
    expect(() => machine.activity('t', 0)).toThrow('wrong checksum');
    expect(failures).toEqual(['StoreCorrupt', 'StoreCorrupt', 'StoreCorrupt']);
  });

  it('rejects a store with an unknown format', async () => {
    const host = new MemoryStoreHost();
    const machine = await machineAfter([create('t')], { host });
    await machine.flush();
    const key = Buffer.from([1]);
    host.damage(key, (value) => {
      const end = value.length - 4;
      value.writeUInt16LE(99, 1);
      value.writeUInt32LE(crc32(value.subarray(0, end), crc32(key)), end);
      return value;
    });
    await expect(openMachine({ host })).rejects.toThrow(
      'the cluster is at version 99, but this release supports versions up to',
    );
  });
});
