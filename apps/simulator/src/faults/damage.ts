import { LogCorrupt, type NodeId } from '@rrmq/raft';
import type { SimRandom } from '@rrmq/raft/testing';
import { DIRECTORY, lastFrame } from '@rrmq/raft/testing/internal';
import type { Boot, Cluster, Core, SimQueueHost } from '../cluster.ts';
import type { Coverage } from '../coverage.ts';
import { maybePick, pick } from '../random.ts';
import type { MembershipChanges } from './membership-changes.ts';

/** Delay before restarting a process that exited. */
const RESTART_MS = 300;

/** Restarts processes that exited because of an injected fault. Any other exit is a bug. */
export class Supervisor {
  readonly #cluster: Cluster;
  readonly #coverage: Coverage;
  /** Nodes whose disks are currently full. */
  readonly full = new Set<NodeId>();
  /** The name of the corrupted file on each node that has one. */
  readonly flipped = new Map<NodeId, string>();
  /** Nodes that detected the corruption and refuse to start. They are not restarted. */
  readonly refusing = new Set<NodeId>();

  constructor(cluster: Cluster, coverage: Coverage) {
    this.#cluster = cluster;
    this.#coverage = coverage;
  }

  isExpected(id: NodeId, error: unknown): boolean {
    if (error instanceof LogCorrupt && this.flipped.get(id) === error.file) {
      if (!this.refusing.has(id)) this.#coverage.add('corruption-refused');
      this.refusing.add(id);
      return true;
    }
    const code = error instanceof Error && 'code' in error ? error.code : undefined;
    // Only injected faults produce these error codes.
    if (code === 'EIO') this.#coverage.add('write-failed');
    else if (code === 'ENOSPC' && this.full.has(id)) this.#coverage.add('no-room-to-go-on');
    else return false;
    this.#cluster.world.after(RESTART_MS, () => this.#cluster.start(id));
    return true;
  }
}

/** Range of delays before the simulated operator reacts to a damaged disk. */
const REACTION_MS = [100, 3_000] as const;

/** Maximum number of retries for a fault that cannot be injected safely in the cluster's current state. */
const ATTEMPTS = 50;
const ATTEMPT_MS = 100;

/** Maximum number of random offsets to try when looking for a byte that is safe to corrupt. */
const FLIP_ATTEMPTS = 16;

/** Fraction of bit flips that may hit the unwritten part of a file. */
const UNWRITTEN_CHANCE = 0.2;

/** The parts of `Nemesis` that `Damage` depends on. */
interface DamageContext {
  readonly cluster: Cluster;
  readonly members: MembershipChanges;
  readonly coverage: Coverage;
  readonly supervisor: Supervisor;
  readonly leader: Boot | undefined;
  /** Calls `act` after `ms`, unless the fault phase has ended by then. */
  later(ms: number, act: () => void): void;
  terminate(id: NodeId, how: 'crash' | 'kill'): void;
  storeOf(id: NodeId): SimQueueHost | undefined;
}

/** A damaged node that has not yet been replaced or found to be intact. */
interface Damaged {
  readonly id: NodeId;
}

/**
 * Injects faults that destroy durable data.
 *
 * Raft cannot survive losing a majority of disks, so only one node is damaged at a time. The cluster must also have at
 * least three voters and no membership change in progress.
 *
 * The damaged node is never elected or counted toward a quorum before it is replaced. No committed entry is lost,
 * because the other nodes that acknowledged the entry still store it. Every quorum of the remaining nodes includes at
 * least one node that has the entry.
 */
export class Damage {
  readonly #nemesis: DamageContext;
  #damaged: Damaged | undefined;

  constructor(nemesis: DamageContext) {
    this.#nemesis = nemesis;
  }

  /**
   * Erases a node's disk and restarts the node under the same ID. The other nodes must reject the erased node, which is
   * then replaced with a new node.
   */
  wipe(random: SimRandom): void {
    this.#whenSurvivable(random, ATTEMPTS, ({ id }) => {
      const { cluster } = this.#nemesis;
      const [founder, ...others] = cluster.founders;
      // Skip a node that started the cluster on its own. With an empty disk, that node would bootstrap a new
      // single-node cluster, because its config lists no peers to contact. Operators must prevent that themselves.
      if (id === founder && others.length === 0) return this.#finish();
      this.#nemesis.terminate(id, 'crash');
      cluster.wipe(id);
      this.#nemesis.storeOf(id)?.wipe();
      cluster.world.after(random.between(...REACTION_MS), () => cluster.start(id));
      cluster.world.after(2 * random.between(...REACTION_MS), () => this.#replace(id, random));
      return undefined;
    });
  }

  /**
   * Flips one bit in a file while its node is down. The last frame of the log is never corrupted, because RRMQ cannot
   * distinguish corruption there from a write that was torn by a power loss.
   */
  flip(random: SimRandom): void {
    this.#whenSurvivable(random, ATTEMPTS, (damaged) => {
      const { id } = damaged;
      this.#nemesis.terminate(id, random.chance(0.5) ? 'crash' : 'kill');
      void this.#flipOne(id, random);
      const { cluster } = this.#nemesis;
      const downMs = random.between(...REACTION_MS);
      cluster.world.after(downMs, () => cluster.start(id));
      cluster.world.after(downMs + random.between(...REACTION_MS), () =>
        this.#inspect(damaged, random),
      );
    });
  }

  /** Records that a node has read its whole log without finding corruption. */
  opened(id: NodeId): void {
    const { supervisor, coverage } = this.#nemesis;
    if (!supervisor.flipped.has(id) || supervisor.refusing.has(id)) return;
    supervisor.flipped.delete(id);
    this.#finish();
    coverage.add('flip-without-effect');
  }

  async #flipOne(id: NodeId, random: SimRandom): Promise<void> {
    const disk = this.#nemesis.cluster.diskOf(id);
    const last = await lastFrame(disk.mount(), DIRECTORY);
    const files = [...(disk.image().get(DIRECTORY) ?? [])].filter(([, { length }]) => length > 0);
    if (last === undefined || files.length === 0) return this.#finish();
    for (let attempt = 0; attempt < FLIP_ATTEMPTS; attempt += 1) {
      const [name, contents] = pick(random, files);
      const offset = pickOffset(contents, random);
      if (name === last.file && offset >= last.from && offset < last.to) continue;
      disk.flipBit(`${DIRECTORY}/${name}`, offset, random.between(0, 7));
      this.#nemesis.supervisor.flipped.set(id, name);
      return undefined;
    }
    return this.#finish();
  }

  /** Waits until a damaged node refuses to start, and then replaces it. */
  #inspect(damaged: Damaged, random: SimRandom): void {
    const { supervisor, cluster } = this.#nemesis;
    if (this.#damaged !== damaged) return;
    if (supervisor.refusing.has(damaged.id)) return this.#replace(damaged.id, random);
    // The node has not checked its log yet, because it is paused or down for another reason.
    cluster.world.after(REACTION_MS[1], () => this.#inspect(damaged, random));
  }

  #replace(id: NodeId, random: SimRandom): void {
    const { members, coverage, supervisor } = this.#nemesis;
    members.replace(id, random, () => {
      coverage.add('node-replaced');
      supervisor.flipped.delete(id);
      supervisor.refusing.delete(id);
      this.#finish();
    });
  }

  #finish(): void {
    this.#damaged = undefined;
    this.#nemesis.members.isOnHold = false;
  }

  #whenSurvivable(random: SimRandom, attempts: number, inject: (damaged: Damaged) => void): void {
    const id = maybePick(random, this.#candidates());
    if (id !== undefined) {
      const damaged = { id };
      this.#damaged = damaged;
      this.#nemesis.members.isOnHold = true;
      inject(damaged);
    } else if (attempts > 0) {
      this.#nemesis.later(ATTEMPT_MS, () => this.#whenSurvivable(random, attempts - 1, inject));
    }
  }

  /** Returns the members whose disk can safely be damaged right now. */
  #candidates(): readonly NodeId[] {
    const { cluster, members } = this.#nemesis;
    if (this.#damaged !== undefined || !members.isIdle) return [];
    const cores = cluster.running.map(({ core }) => core);
    const leader = this.#nemesis.leader?.core;
    if (leader === undefined || cores.length < cluster.ids.length) return [];
    const { configuration } = leader;
    const { voters, promoting } = configuration;
    if (!cores.every((core) => agrees(core, leader))) return [];
    if (voters.length < 3 || promoting.length > 0) return [];
    return configuration.members.map(({ id }) => id).filter((id) => cluster.ids.includes(id));
  }
}

function agrees(core: Core, leader: Core): boolean {
  return core.isSettled && core.configurationIndex === leader.configurationIndex;
}

/** Picks an offset to corrupt. Prefers written bytes, because much of a segment is preallocated and empty. */
function pickOffset(contents: Buffer, random: SimRandom): number {
  const offset = random.between(0, contents.length - 1);
  if (random.chance(UNWRITTEN_CHANCE)) return offset;
  const isWritten = (byte: number): boolean => byte !== 0;
  const after = contents.subarray(offset).findIndex(isWritten);
  return after < 0 ? Math.max(0, contents.findLastIndex(isWritten)) : offset + after;
}
