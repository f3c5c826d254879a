import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, jest } from '@jest/globals';
import { RaftError, type StartRaftOptions } from '../../src/index.ts';
import { ListMachine, LocalCluster, until } from '../support/local-cluster.ts';

const failure = (code: string, text: string, outcome = 'none') => ({
  name: 'RaftError',
  code,
  outcome,
  message: expect.stringContaining(text),
});

const machineWith = (methods: object): ListMachine => Object.assign(new ListMachine(), methods);

describe('starting a node', () => {
  it.each<[object, string]>([
    [{ id: '1' }, `Option "id" must be an integer from 1 to 2147483647, but it is '1'.`],
    [{ id: 7 }, 'must include the address of this node, which has ID 7'],
    [{ peers: ['127.0.0.1:7001'] }, 'Option "peers" must be an object such as'],
    [{ peers: { a: '127.0.0.1:7001' } }, 'must be positive integers'],
    [{ peers: { 1: 'http://127.0.0.1:7001' } }, 'must be "host:port"'],
    [{ peers: { 1: '127.0.0.1:70000' } }, 'must be "host:port"'],
    [{ peers: { 1: 'localhost:7001', 2: 'LOCALHOST:7001' } }, 'Two nodes in "peers"'],
    [{ listenHost: 'node.invalid' }, 'Option "secret" is required'],
    [{ secret: 'short' }, 'must be a string with at least 16 characters.'],
    [{ tls: { key: 'a', cert: 'b', ca: 'c' } }, 'in PEM format'],
    [{ directory: undefined }, 'Option "directory" must be a non-empty string'],
    [{ timeout: 5 }, 'Option "timeout" does not exist'],
    [{ timeoutMs: Infinity }, 'Option "timeoutMs" must be an integer'],
    [{ join: true }, 'at least one running member'],
    [{ machine: { apply() {}, snapshot() {} } }, 'must have a method named restore'],
    [{ machine: machineWith({ apply: async () => 1 }) }, 'machine.apply() must be synchronous'],
  ])('rejects the options %j', async (options, text) => {
    await using cluster = await LocalCluster.plan(1);
    await expect(cluster.start(1, options as StartRaftOptions)).rejects.toMatchObject(
      failure('invalid-options', text),
    );
  });

  it.each<[string, object]>([
    ['snapshot is an instance of Map, which JSON cannot represent', { snapshot: () => new Map() }],
    ['snapshot.at[0] is an instance of Date', { snapshot: () => ({ at: [new Date()] }) }],
    ['snapshot is undefined', { snapshot: () => undefined }],
    ['machine.snapshot() returned a promise', { snapshot: () => Promise.resolve([]) }],
    ['machine.restore() failed', { restore: () => JSON.parse('') as unknown }],
  ])('reports "%s", and starts once the machine is fixed', async (text, methods) => {
    await using cluster = await LocalCluster.plan(1);
    await expect(cluster.start(1, { machine: machineWith(methods) })).rejects.toMatchObject(
      failure('machine-failed', text),
    );
    expect(await (await cluster.start(1)).raft.propose('a')).toBe(1);
  });

  it('rejects a directory, port or machine that another node uses', async () => {
    await using cluster = await LocalCluster.start(1);
    const { machine, raft } = cluster.node(1);
    await expect(cluster.start(1)).rejects.toMatchObject(
      failure('directory-locked', cluster.directoryOf(1)),
    );
    await expect(cluster.start(1, { directory: cluster.directoryOf(2) })).rejects.toMatchObject(
      failure('listen-failed', cluster.addressOf(1)),
    );
    await expect(cluster.start(2, { machine })).rejects.toThrow('Create a machine for each node.');
    await raft.propose('a');
    await raft.stop();
    for (const other of [
      { id: 2, peers: cluster.peersOf(2) },
      { peers: { 1: cluster.addressOf(2) } },
    ]) {
      await expect(cluster.start(1, other)).rejects.toMatchObject(
        failure('wrong-directory', `belongs to node 1 at ${cluster.addressOf(1)}`),
      );
    }
    expect(await (await cluster.start(1, { machine })).raft.propose('b')).toBe(2);
  });

  it.each<[string, (file: string) => void, string]>([
    [
      'changed',
      (file) => writeFileSync(file, readFileSync(file, 'utf8').replace('blue', 'glue')),
      'snapshot-1 is corrupt',
    ],
    ['empty', (file) => writeFileSync(file, ''), 'snapshot-1 is corrupt'],
    ['missing', (file) => rmSync(file), 'is damaged'],
  ])(
    'rejects a snapshot file that is %s, and accepts it once it is repaired',
    async (_, damage, text) => {
      await using cluster = await LocalCluster.start(1);
      await cluster.node(1).raft.propose('blue');
      await cluster.node(1).raft.stop();
      const file = join(cluster.directoryOf(1), 'snapshot-1');
      const intact = readFileSync(file);
      damage(file);
      await expect(cluster.start(1)).rejects.toMatchObject(failure('corrupt-data', text));
      writeFileSync(file, intact);
      writeFileSync(`${file}.tmp`, 'left by a crash');
      expect((await cluster.start(1)).machine.items).toEqual(['blue']);
      expect(readdirSync(cluster.directoryOf(1))).not.toContain('snapshot-1.tmp');
    },
  );
});

describe('a running node', () => {
  it('rejects invalid commands, survives an apply that throws, and finishes proposals before it stops', async () => {
    await using cluster = await LocalCluster.start(1);
    const { raft } = cluster.node(1);
    const cyclic: unknown[] = [];
    cyclic.push(cyclic);
    for (const command of [
      undefined,
      1n,
      NaN,
      new Set(),
      [undefined],
      cyclic,
      'é'.repeat(2_097_152),
    ]) {
      await expect(raft.propose(command as string)).rejects.toMatchObject(
        failure('invalid-command', 'had no effect'),
      );
    }
    const results = await Promise.allSettled(
      ['a', 'invalid', 'b'].map((item) => raft.propose(item)),
    );
    const reason = {
      ...failure('apply-failed', 'The item is invalid', 'unknown'),
      cause: expect.any(RangeError),
    };
    expect(results).toMatchObject([{ value: 1 }, { reason }, { value: 2 }]);
    expect(await Promise.all([raft.propose('c'), raft.stop(), raft.stop()])).toEqual([
      3,
      undefined,
      undefined,
    ]);
    await expect(raft.propose('d')).rejects.toMatchObject(failure('stopped', 'had no effect'));
    await expect(raft.read()).rejects.toBeInstanceOf(RaftError);
  });

  it('times out without a leader, and bounds its pending proposals', async () => {
    await using cluster = await LocalCluster.plan(3);
    const { raft } = await cluster.start(1, { timeoutMs: 50 });
    const reason = failure(
      'timeout',
      `No leader is known. Check that a majority of ${cluster.addressOf(1)}`,
    );
    const large = 'x'.repeat(4_000_000);
    const results = await Promise.allSettled(Array.from({ length: 17 }, () => raft.propose(large)));
    expect(results.slice(-2)).toMatchObject([
      { reason },
      { reason: failure('overloaded', 'too many') },
    ]);
    await expect(raft.read()).rejects.toMatchObject(reason);
    await expect(raft.removeMember(2)).rejects.toMatchObject(reason);
  });

  it('explains in a timeout that it was started without join', async () => {
    await using cluster = await LocalCluster.start(1);
    const { raft, events } = await cluster.start(2, { timeoutMs: 50 });
    await until('node 1 rejects node 2', () =>
      events.some(({ kind }) => kind === 'refused-by-peer'),
    );
    await expect(raft.propose('a')).rejects.toMatchObject(failure('timeout', '`join: true`'));
  });

  it('stops when apply returns a promise, and keeps the command for a fixed machine', async () => {
    await using cluster = await LocalCluster.plan(1);
    const machine = machineWith({ apply: () => Promise.reject(new Error('late')) });
    const { raft, failures, events } = await cluster.start(1, { machine });
    await expect(raft.propose('a')).rejects.toMatchObject(
      failure('stopped', 'returned a promise', 'unknown'),
    );
    await until('the failure is reported', () => failures.length > 0);
    expect(failures).toMatchObject([
      failure('machine-failed', 'machine.apply() returned a promise'),
    ]);
    expect(failures).toMatchObject([{ cause: { message: 'late' } }]);
    expect(events.filter(({ kind }) => kind === 'apply-failed')).toMatchObject([
      { error: { message: 'late' } },
    ]);
    await cluster.start(1);
    expect(await cluster.itemsOf(1)).toEqual(['a']);
  });

  it('reports an exception from apply on every node', async () => {
    await using cluster = await LocalCluster.start(3);
    await expect(cluster.node(2).raft.propose('invalid')).rejects.toThrow('The item is invalid');
    for (const id of [1, 2, 3]) await cluster.itemsOf(id);
    for (const id of [1, 2, 3]) {
      const { raft, events } = cluster.node(id);
      await raft.stop();
      expect(events.filter(({ kind }) => kind === 'apply-failed')).toMatchObject([
        { error: expect.any(RangeError), isAwaited: id === 2 },
      ]);
    }
  });

  it('reports a failed final snapshot before stop resolves, and exceptions during the replay', async () => {
    await using cluster = await LocalCluster.plan(1);
    const machine = new ListMachine();
    const { raft, failures } = await cluster.start(1, { machine });
    await expect(raft.propose('invalid')).rejects.toThrow('The item is invalid');
    machine.snapshot = () => JSON.parse('') as string[];
    await raft.stop();
    expect(failures).toMatchObject([failure('machine-failed', 'machine.snapshot() failed')]);

    using warnings = jest.spyOn(process, 'emitWarning').mockReturnValue();
    const restarted = await cluster.start(1, { onEvent: undefined });
    await expect(restarted.raft.propose('invalid')).rejects.toThrow('The item is invalid');
    // Only the replayed command causes a warning, because the caller has received the other exception.
    expect(warnings.mock.calls).toEqual([
      [
        expect.stringContaining('machine.apply() threw on node 1 at log entry'),
        { type: 'RaftWarning', detail: expect.stringContaining('The item is invalid.') },
      ],
    ]);
  });

  it('survives an apply that throws an object without a prototype', async () => {
    const cause = Object.assign(Object.create(null) as object, { status: 409 });
    const apply = (): never => {
      throw cause;
    };
    await using cluster = await LocalCluster.start(1, { machine: machineWith({ apply }) });
    await expect(cluster.node(1).raft.propose('a')).rejects.toMatchObject(
      failure('apply-failed', 'status: 409', 'unknown'),
    );
  });

  it('stops without losing commands when a snapshot has too many bytes to be read back', async () => {
    await using cluster = await LocalCluster.plan(1);
    const machine = new ListMachine();
    const { raft, failures } = await cluster.start(1, { machine });
    await raft.propose('a');
    // Each character takes three bytes, so the JSON fits in a string, but its encoding does not.
    machine.snapshot = () => ['€'.repeat(2 ** 29 / 3)];
    await raft.stop();
    expect(failures).toMatchObject([failure('machine-failed', 'exceeds the limit of 512 MiB')]);
    await cluster.start(1);
    expect(await cluster.itemsOf(1)).toEqual(['a']);
  });

  it('stops when it cannot write a snapshot', async () => {
    await using cluster = await LocalCluster.start(1, { snapshotAfterBytes: 16_384 });
    const { raft, failures } = cluster.node(1);
    mkdirSync(join(cluster.directoryOf(1), 'snapshot-1.tmp'));
    await raft.propose('x'.repeat(20_000));
    await until('the failure is reported', () => failures.length > 0);
    expect(failures).toMatchObject([failure('disk-failed', 'snapshot-1.tmp')]);
    await expect(raft.read()).rejects.toMatchObject(failure('stopped', 'This node has failed.'));
  });
});
