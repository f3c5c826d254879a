import { MemoryStoreHost, QueueMachine, type QueueResult } from '@rrmq/queue';
import {
  type SimBoot,
  type SimCluster,
  type SimClusterOptions,
  type SimMachineHost,
  type SimProcess,
  SimRandom,
} from '@rrmq/raft/testing';
import { isWorkflowSeed } from './seeds.ts';

export type Cluster = SimCluster<QueueResult, QueueMachine>;
export type Boot = SimBoot<QueueResult, QueueMachine>;

export type Core = Boot['core'];

/** The least and the most. */
export type Range = readonly [number, number];

type Options = SimClusterOptions<QueueResult, QueueMachine>;

/** With less free than this, a simulated node takes nothing that makes the state grow. */
export const RESERVE_BYTES = 65_536;

/** Room that a simulated node holds back for a full disk: that of some small segments. */
const BALLAST_BYTES = 65_536;

/** A chunk that holds the state of any seed. */
const WHOLE_STATE_BYTES = 200_000;

/** What a chunk of a snapshot may carry. A brief seed has no time for a state in hundreds of chunks. */
const CHUNK_BYTES = {
  usual: [40, 200, 1_000, WHOLE_STATE_BYTES],
  brief: [4_000, WHOLE_STATE_BYTES],
} as const;

/** So much of the log is kept for peers that live and lag: little, or more than there ever is. */
const LAG_BYTES = { little: 8_192, all: 16_777_216 } as const;

/** Elections of half of the seeds have the default timing, those of the others twice or four times it. */
const SLOWNESS = [1, 1, 2, 4] as const;
/** With the default timing: as often as by default, or half as often. */
const HEARTBEAT_MS = [50, 100] as const;
export const TIMING = {
  electionTimeoutMinMs: 300,
  electionTimeoutMaxMs: 600,
} as const;

/** What a seed decides about its cluster; the store of each node is put into `stores`. */
export function optionsOf(
  seed: number,
  families: readonly string[],
  stores: Map<number, SimQueueHost>,
): SeedOptions {
  const options = usualOptions(seed, families, stores);
  return isWorkflowSeed(seed) ? briefOptions(options) : options;
}

type SeedOptions = Omit<Options, 'onEvent' | 'onNodeFailed'>;

/** A full minute of the wall clocks, at which cron schedules are due, comes so long after simulated time begins. */
const FIRST_MINUTE_MS = 40_000;

/** A seed of a few seconds needs quick elections, early flushes and snapshots, and a full minute within its time. */
function briefOptions(usual: SeedOptions): SeedOptions {
  const random = new SimRandom(usual.seed ^ 0xb21ef);
  const aheadMs = FIRST_MINUTE_MS - random.between(1_000, 5_000);
  const flush = { flushEntries: random.pick([8, 25]), flushAfterMs: random.pick([500, 2_000]) };
  return {
    ...usual,
    size: usual.size === 5 && random.chance(0.75) ? 3 : usual.size,
    node: {
      ...usual.node,
      timing: { ...TIMING, heartbeatMs: 100 },
      limits: {},
      flush: { ...usual.node?.flush, ...flush },
      keepLogBytes: 0,
      keepLogBytesMax: LAG_BYTES.all,
      segmentBytes: { first: 4_096, later: 8_192 },
    },
    clock: () => {
      const { skewMs = 0, rate = 1 } = usual.clock?.() ?? {};
      return { skewMs: skewMs + aheadMs, rate };
    },
  };
}

function usualOptions(
  seed: number,
  families: readonly string[],
  stores: Map<number, SimQueueHost>,
): SeedOptions {
  const losses = families.includes('losses');
  const clocks = families.includes('clocks');
  // Snapshots are installed only if the log is compacted past a follower that is away for some seconds.
  const installs = families.includes('installs');
  const random = new SimRandom(seed ^ 0x5eed);
  const small = random.chance(installs ? 0 : 0.5);
  const diskMs: Range = random.pick([
    [0.05, 0.5],
    [0.1, 3],
    [1, 40],
  ]);
  // Small ones, so that a snapshot is many chunks on their way and may break off between them.
  const chunkBytes = CHUNK_BYTES[isWorkflowSeed(seed) ? 'brief' : 'usual'];
  const chunkPayloadBytes = random.pick<number>(installs ? [WHOLE_STATE_BYTES] : chunkBytes);
  return {
    size: random.pick(installs ? [3] : [3, 3, 3, 5, 1]),
    seed,
    machines: (ofNode, id) => {
      const host = new SimQueueHost(ofNode, diskMs, chunkPayloadBytes);
      stores.set(id, host);
      return host;
    },
    hashOf: contentHash,
    network: {
      drop: losses ? random.next() * 0.05 : 0,
      duplicate: losses ? random.next() * 0.05 : 0,
      reorder: losses ? random.next() * 0.05 : 0,
      minMs: 0.1,
      maxMs: random.pick([1, 5, 20]),
    },
    diskMs,
    node: {
      timing: timingOf(seed, random.pick(SLOWNESS)),
      limits: small
        ? {
            appendBytesMax: 200,
            // Many: a follower whose disk is slow holds much that it has not acknowledged.
            appendsInFlightMax: random.pick([1, 2, 4, 32]),
            windowBytes: 2_000,
            // From a generator of its own, which shifts no other choice of the seed.
            uncommittedBytesMax: new SimRandom(seed ^ 0xb07d).pick([2_000, 20_000, 67_108_864]),
          }
        : {},
      // Often enough that logs are compacted, and peers that lag behind need a snapshot.
      flush: {
        flushBytes: random.pick([4_000, 20_000, 200_000]),
        flushEntries: random.pick(installs ? [20] : [20, 100, 1_000]),
        flushAfterMs: random.pick(installs ? [200] : [200, 2_000, 30_000]),
        // Little: nothing is applied while a slow store takes a flush.
        dirtyBytesMax: new SimRandom(seed ^ 0xd1f7).pick([250_000, 33_554_432]),
      },
      ...retentionOf(seed, random.pick(installs ? [0] : [0, 8_192, 65_536]), chunkPayloadBytes),
      segmentBytes: random.pick([
        { first: 4_096, later: 8_192 },
        { first: 16_384, later: 65_536 },
      ]),
      reserveBytes: RESERVE_BYTES,
      ballastBytes: random.pick([0, BALLAST_BYTES]),
    },
    clock: () => ({
      skewMs: clocks ? random.between(-5_000, 5_000) : 0,
      rate: clocks ? 1 + (random.next() - 0.5) * 0.02 : 1,
    }),
    drain,
  };
}

/**
 * A peer that lives and lags, over a slow disk perhaps, may get a snapshot before long. What is kept must last for the
 * time that one takes, or it never catches up: little is enough where a snapshot is a single chunk.
 */
const retentionOf = (seed: number, keepLogBytes: number, chunkBytes: number) => {
  const isBrief = chunkBytes === WHOLE_STATE_BYTES && new SimRandom(seed ^ 0x7a65).chance(0.7);
  const { little, all } = LAG_BYTES;
  return { keepLogBytes, keepLogBytesMax: Math.max(keepLogBytes, isBrief ? little : all) };
};

const timingOf = (seed: number, slowness: number) => ({
  heartbeatMs: new SimRandom(seed ^ 0xbea7).pick(HEARTBEAT_MS) * slowness,
  electionTimeoutMinMs: TIMING.electionTimeoutMinMs * slowness,
  electionTimeoutMaxMs: TIMING.electionTimeoutMaxMs * slowness,
});

/**
 * Hashes the history of a machine and its counters: a node that restarted from an incomplete store has the right
 * history and the wrong content. A whole number below 2^32.
 */
export function contentHash(machine: QueueMachine): number {
  let hash = machine.stateHash >>> 0;
  const mix = (count: number): void => {
    hash = Math.imul(hash ^ count, 0x9e37_79b1);
    hash = (hash ^ (hash >>> 15)) >>> 0;
  };
  mix(machine.nextDue() ?? 0);
  if (machine.tokens.required) mix(1);
  for (const { createdAt } of machine.tokens.list()) mix(createdAt);
  for (const { nextAt = 0, doneThrough, counts } of machine.schedules.after('')) {
    for (const count of [nextAt, doneThrough, counts.published, counts.missed, counts.refused])
      mix(count);
  }
  for (const topic of machine.topics()) {
    mix(machine.available(topic));
    const stats = machine.stats(topic);
    if (stats === undefined) continue;
    for (const count of Object.values(stats)) if (typeof count === 'number') mix(count);
    for (const count of Object.values(stats.discarded)) mix(count);
  }
  return hash;
}

/** Operations of a store that reach a disk. */
const DURABLE = new Set(['flush', 'keep', 'commit']);

/** How long a store leaves the disk to others when it rests, in ms: as on a real disk. */
const REST_MS = 50;

/** Where the queue of one node keeps its state, over a store in memory that forgets what was not flushed. */
export class SimQueueHost implements SimMachineHost<QueueMachine> {
  #stores: MemoryStoreHost;
  readonly #newStores: () => MemoryStoreHost;
  readonly #chunkPayloadBytes: number;
  /** A durable operation takes so long, uniform between the two, from now on. */
  diskMs: Range;
  /** Opening a state takes so long, uniform between the two, as that of a large one does; 0 while nobody says otherwise. */
  openMs: Range = [0, 0];
  #process: SimProcess | undefined;

  /** `chunkPayloadBytes`: the most that one chunk of a snapshot carries. */
  constructor(random: SimRandom, diskMs: Range, chunkPayloadBytes: number) {
    this.diskMs = diskMs;
    this.#chunkPayloadBytes = chunkPayloadBytes;
    this.#newStores = () =>
      new MemoryStoreHost({
        delay: ({ kind }) => {
          if (kind === 'rest') return this.#process?.delay(REST_MS);
          if (!DURABLE.has(kind) && (kind !== 'open' || this.openMs[1] === 0)) return undefined;
          const [least, most] = kind === 'open' ? this.openMs : this.diskMs;
          return this.#process?.delay(least + random.next() * (most - least));
        },
      });
    this.#stores = this.#newStores();
  }

  boot(process: SimProcess): QueueMachine {
    this.#process = process;
    const chunkPayloadBytes = this.#chunkPayloadBytes;
    return new QueueMachine({ host: this.#stores.mount(), chunkPayloadBytes });
  }

  crash(): void {
    this.#stores.crash();
  }

  kill(): void {
    this.#stores.kill();
  }

  /** All that was kept is gone. Only while no process uses it. */
  wipe(): void {
    this.#stores = this.#newStores();
  }

  /** The next operation of this kind fails with `code`. */
  failNext(kind: 'commit' | 'flush' | 'keep', code: 'EIO' | 'ENOSPC'): void {
    this.#stores.failNext(kind, code);
  }

  /** Cancels the failures that have not happened yet. */
  failNever(): void {
    this.#stores.failNever();
  }
}

/** So often the event loop gets a turn, for signals and messages from the parent process. */
const EVENT_LOOP_EVERY = 4096;

let drained = 0;

/** Turns of the event loop come at the same events of a seed, whatever was run before: uncaught errors surface in them. */
export async function beginDraining(): Promise<void> {
  drained = 0;
  await eventLoopTurn();
  // From here on promises are being handled, as `drain` needs it, whoever called.
  await Promise.resolve();
}

export async function eventLoopTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/**
 * Resolves when no promise can go on any more. A tick that is asked for while promises are handled comes after the
 * last of them; that saves a turn of the event loop, which costs more than a simulated event. To be called while
 * promises are handled: in a callback of the event loop the tick would come before the first of them.
 */
function drain(): Promise<void> {
  drained += 1;
  if (drained % EVENT_LOOP_EVERY === 0) return eventLoopTurn();
  return new Promise(resolveLater);
}

function resolveLater(resolve: () => void): void {
  process.nextTick(resolve);
}
