import { describe, expect, it } from '@jest/globals';
import { MemoryStoreHost, QueueMachine, StateDiverged, encodeCommand } from '@rrmq/queue';
import { StateComparer } from '@rrmq/queue/internal';
import { type Configuration, type LogIndex, logIndex, logTime, nodeId } from '@rrmq/raft';
import { LeaderWorld } from '../support/leader-world.ts';

/** The leader's state hash after an entry, and a diverged hash. */
const ours = (index: number): number => 10 * index;
const other = (index: number): number => 10 * index + 1;

interface Peer {
  readonly id: number;
  readonly hashAt: (index: number) => number;
  /** The peer's applied index. Defaults to the leader's. */
  readonly index?: number;
  readonly live?: boolean;
}

/** The leader is node 1. */
class ComparedWorld extends LeaderWorld {
  index = 1;
  peers: readonly Peer[] = [];
  readonly odd: StateDiverged[] = [];
  readonly doubts: (readonly number[])[] = [];
  readonly #configuration: Configuration;

  constructor(voters: readonly number[], outgoing: readonly number[] = []) {
    super();
    this.#configuration = {
      members: [],
      voters: voters.map(nodeId),
      outgoing: outgoing.map(nodeId),
      learners: [],
      promoting: [],
      nextId: nodeId(99),
    };
    const reached = () => ({ index: logIndex(this.index), hash: ours(this.index) });
    new StateComparer({
      group: this,
      admin: { gauges: () => ({ peers: this.peers.map((peer) => this.#gaugesOf(peer)) }) },
      queue: {
        get reached() {
          return reached();
        },
        stateHashAt: (index: LogIndex) => (index > this.index ? undefined : ours(index)),
      },
      onOdd: (error) => this.odd.push(error),
      onDoubt: (others) => this.doubts.push(others),
    }).start();
    this.progress();
  }

  override status() {
    return { ...super.status(), id: nodeId(1), configuration: this.#configuration };
  }

  /** Applies entries and advances time to the next comparison. */
  goOn(): void {
    this.pass(1000);
    this.index += 10;
    this.progress();
  }

  #gaugesOf({ id, hashAt, index = this.index, live = true }: Peer) {
    return { id: nodeId(id), live, reached: { index: logIndex(index), hash: hashAt(index) } };
  }
}

describe('StateComparer', () => {
  it('writes nothing while all nodes agree', () => {
    const world = new ComparedWorld([1, 2, 3]);
    world.peers = [
      { id: 2, hashAt: ours },
      { id: 3, hashAt: ours, index: 1 },
    ];
    for (let i = 0; i < 5; i += 1) world.goOn();
    expect([world.offered, world.odd, world.doubts]).toEqual([[], [], []]);
  });

  it.each([
    ['3 nodes, one follower has diverged', [1, 2, 3], [3]],
    ['5 nodes, two have diverged', [1, 2, 3, 4, 5], [4, 5]],
    ['3 nodes and a diverged learner', [1, 2, 3], [4]],
  ])('writes its hash to the log when a majority agrees: %s', (_, voters, odd) => {
    const world = new ComparedWorld(voters);
    const ids = new Set([...voters.slice(1), ...odd]);
    world.peers = [...ids].map((id) => ({ id, hashAt: odd.includes(id) ? other : ours }));
    world.goOn();
    expect(world.offered.map(({ command }) => command)).toEqual([
      { kind: 'compare-states', index: world.index, hash: ours(world.index) },
    ]);
    expect(world.odd).toEqual([]);
  });

  it.each([
    ['3 nodes', [1, 2, 3], [], [2, 3]],
    ['5 nodes, one agrees with the leader', [1, 2, 3, 4, 5], [], [3, 4, 5]],
    ['3 nodes that replace others', [1, 2, 3], [1, 4, 5], [2, 3, 4, 5]],
  ])('stops the leader when a majority disagrees: %s', (_, voters, outgoing, odd) => {
    const world = new ComparedWorld(voters, outgoing);
    const ids = new Set([...voters, ...outgoing]);
    world.peers = [...ids].slice(1).map((id) => ({ id, hashAt: odd.includes(id) ? other : ours }));
    world.goOn();
    world.goOn();
    expect(world.odd).toHaveLength(1);
    expect(world.odd[0]).toBeInstanceOf(StateDiverged);
    expect(world.offered).toEqual([]);
  });

  it('stops no node without a majority, reports that once, and decides when a majority responds', () => {
    for (const third of [ours, other]) {
      const world = new ComparedWorld([1, 2, 3]);
      world.peers = [
        { id: 2, hashAt: other },
        { id: 3, hashAt: ours, live: false },
      ];
      for (let i = 0; i < 5; i += 1) world.goOn();
      expect([world.offered, world.odd, world.doubts]).toEqual([[], [], [[2]]]);
      world.peers = [
        { id: 2, hashAt: other },
        { id: 3, hashAt: third },
      ];
      world.goOn();
      expect(world.offered).toHaveLength(third === ours ? 1 : 0);
      expect(world.odd).toHaveLength(third === ours ? 0 : 1);
    }
  });

  it('ignores peers that only agreed before the difference was seen', () => {
    const world = new ComparedWorld([1, 2, 3]);
    world.peers = [
      { id: 2, hashAt: other },
      { id: 3, hashAt: ours, index: 5 },
    ];
    world.goOn();
    expect([world.offered, world.odd]).toEqual([[], []]);
    world.peers = [
      { id: 2, hashAt: other },
      { id: 3, hashAt: ours, index: 12 },
    ];
    world.goOn();
    expect(world.offered).toHaveLength(1);
    expect(world.doubts).toEqual([]);
  });

  it('compares nothing while the log is idle', () => {
    const world = new ComparedWorld([1, 2, 3]);
    world.peers = [
      { id: 2, hashAt: other },
      { id: 3, hashAt: ours },
    ];
    world.pass(60_000);
    world.progress();
    expect(world.offered).toEqual([]);
    expect(world.timersStarted).toBe(0);
  });
});

async function someMachine(host = new MemoryStoreHost()) {
  const machine = new QueueMachine({ host });
  await machine.open(1);
  const apply = (command: Buffer) => {
    const index = logIndex(machine.appliedIndex + 1);
    return machine.apply(Buffer.from(command), logTime(0), index);
  };
  const create = (topic: string) => apply(encodeCommand({ kind: 'create-topic', topic }));
  return { machine, apply, create };
}

describe('the compare-states command', () => {
  it('has no effect on a machine with the same hash', async () => {
    const { machine, apply, create } = await someMachine();
    create('a');
    const { reached } = machine;
    create('b');
    const result = apply(encodeCommand({ kind: 'compare-states', ...reached }));
    expect(result).toEqual({ ok: true, kind: 'states-compared' });
  });

  it('stops a machine with a different hash, even if it has applied nothing since it started', async () => {
    const host = new MemoryStoreHost();
    const { machine, apply, create } = await someMachine(host);
    create('a');
    const { index, hash } = machine.reached;
    const another = encodeCommand({ kind: 'compare-states', index, hash: hash + 1 });
    await machine.flush();
    expect(() => apply(another)).toThrow(StateDiverged);
    await machine.close();
    const again = await someMachine(host);
    expect(again.machine.reached).toEqual({ index, hash });
    expect(() => again.apply(another)).toThrow(StateDiverged);
  });

  it('has no effect on a machine that does not have the hash for that index', async () => {
    const { apply, create } = await someMachine();
    create('a');
    const unknown = encodeCommand({ kind: 'compare-states', index: 7, hash: 1 });
    expect(apply(unknown).ok).toBe(true);
  });
});
