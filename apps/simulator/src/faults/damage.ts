import { LogCorrupt, type NodeId } from '@rrmq/raft';
import { DIRECTORY, type SimRandom, lastFrame } from '@rrmq/raft/testing';
import type { Boot, Cluster, Core, SimQueueHost } from '../cluster.ts';
import type { Coverage } from '../coverage.ts';
import { maybePick, pick } from '../random.ts';
import type { Members } from './members.ts';

/** The time until a process that ended is restarted. */
const RESTART_MS = 300;

/** Restarts processes that ended because of a fault. Any other end of a process is a bug. */
export class Supervisor {
  readonly #cluster: Cluster;
  readonly #coverage: Coverage;
  /** Nodes whose disk has too little room. */
  readonly full = new Set<NodeId>();
  /** The file with a flipped bit, by node. */
  readonly flipped = new Map<NodeId, string>();
  /** Nodes that reported the damage; they are not restarted. */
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
    // Only simulated faults make such an error.
    if (code === 'EIO') this.#coverage.add('write-failed');
    else if (code === 'ENOSPC' && this.full.has(id)) this.#coverage.add('no-room-to-go-on');
    else return false;
    this.#cluster.world.after(RESTART_MS, () => this.#cluster.start(id));
    return true;
  }
}

/** Until operators see to a node whose disk is bad, in ms. */
const NOTICED_MS = [100, 3_000] as const;

/** A fault that finds the cluster in no state for it waits for a better moment, so often and so long. */
const ATTEMPTS = 50;
const ATTEMPT_MS = 100;

/** Offsets that are drawn until one may be damaged. */
const FLIPS_TRIED = 16;

/** Part of the flips that may hit a place where nothing was written. */
const EMPTY = 0.2;

/** What `Damage` needs of `Nemesis`. */
interface Site {
  readonly cluster: Cluster;
  readonly members: Members;
  readonly coverage: Coverage;
  readonly supervisor: Supervisor;
  readonly leader: Boot | undefined;
  /** Unless all faults are over by then. */
  later(ms: number, act: () => void): void;
  end(id: NodeId, how: 'crash' | 'kill'): void;
  storeOf(id: NodeId): SimQueueHost | undefined;
}

/** The node that was damaged, until it is replaced or has turned out to be whole. */
interface Damaged {
  readonly id: NodeId;
}

/**
 * Faults that destroy what was durable. No consensus survives the loss of a majority's disks, so there is one such node
 * at a time, only among at least three voters and while no other change of membership is under way; until it is
 * replaced by a new member it is never elected and never counted: what it held is on a quorum less one, and any
 * quorum of the others includes one of those.
 */
export class Damage {
  readonly #nemesis: Site;
  #damaged: Damaged | undefined;

  constructor(nemesis: Site) {
    this.#nemesis = nemesis;
  }

  /** The disk of a node is replaced by an empty one. Under its old id it is refused; a new node takes its place. */
  wipe(random: SimRandom): void {
    this.#whenSurvivable(random, ATTEMPTS, ({ id }) => {
      const { cluster } = this.#nemesis;
      const [founder, ...others] = cluster.founders;
      // With an empty disk, the one node of a config file begins that cluster of one anew, and there is nobody whom it
      // could ask: its operators must know.
      if (id === founder && others.length === 0) return this.#over();
      this.#nemesis.end(id, 'crash');
      cluster.wipe(id);
      this.#nemesis.storeOf(id)?.wipe();
      cluster.world.after(random.between(...NOTICED_MS), () => cluster.start(id));
      cluster.world.after(2 * random.between(...NOTICED_MS), () => this.#replace(id, random));
      return undefined;
    });
  }

  /**
   * Flips one bit of a file while its node is down, but never in the last frame of the log: that is the one
   * place where damage cannot be told from a write that was cut off by a loss of power, so the product does not
   * promise to notice it.
   */
  flip(random: SimRandom): void {
    this.#whenSurvivable(random, ATTEMPTS, (damaged) => {
      const { id } = damaged;
      this.#nemesis.end(id, random.chance(0.5) ? 'crash' : 'kill');
      void this.#flipOne(id, random);
      const { cluster } = this.#nemesis;
      const downMs = random.between(...NOTICED_MS);
      cluster.world.after(downMs, () => cluster.start(id));
      cluster.world.after(downMs + random.between(...NOTICED_MS), () =>
        this.#inspect(damaged, random),
      );
    });
  }

  /** A node has read its whole log, and found nothing wrong. */
  opened(id: NodeId): void {
    const { supervisor, coverage } = this.#nemesis;
    if (!supervisor.flipped.has(id) || supervisor.refusing.has(id)) return;
    supervisor.flipped.delete(id);
    this.#over();
    coverage.add('flip-without-effect');
  }

  async #flipOne(id: NodeId, random: SimRandom): Promise<void> {
    const disk = this.#nemesis.cluster.diskOf(id);
    const last = await lastFrame(disk.mount(), DIRECTORY);
    const files = [...(disk.image().get(DIRECTORY) ?? [])].filter(([, { length }]) => length > 0);
    if (last === undefined || files.length === 0) return this.#over();
    for (let attempt = 0; attempt < FLIPS_TRIED; attempt += 1) {
      const [name, contents] = pick(random, files);
      const offset = someOffset(contents, random);
      if (name === last.file && offset >= last.from && offset < last.to) continue;
      disk.flipBit(`${DIRECTORY}/${name}`, offset, random.between(0, 7));
      this.#nemesis.supervisor.flipped.set(id, name);
      return undefined;
    }
    return this.#over();
  }

  /** Replaces a damaged node once it refuses to start. */
  #inspect(damaged: Damaged, random: SimRandom): void {
    const { supervisor, cluster } = this.#nemesis;
    if (this.#damaged !== damaged) return;
    if (supervisor.refusing.has(damaged.id)) return this.#replace(damaged.id, random);
    // Paused, or down for another reason: it has not been able to tell.
    cluster.world.after(NOTICED_MS[1], () => this.#inspect(damaged, random));
  }

  #replace(id: NodeId, random: SimRandom): void {
    const { members, coverage, supervisor } = this.#nemesis;
    members.replace(id, random, () => {
      coverage.add('node-replaced');
      supervisor.flipped.delete(id);
      supervisor.refusing.delete(id);
      this.#over();
    });
  }

  #over(): void {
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

  /** The members of which one may lose its disk now. */
  #candidates(): readonly NodeId[] {
    const { cluster, members } = this.#nemesis;
    if (this.#damaged !== undefined || !members.isQuiet) return [];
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

/** Prefers bytes that were written: much of a segment is preallocated and empty. */
function someOffset(contents: Buffer, random: SimRandom): number {
  const offset = random.between(0, contents.length - 1);
  if (random.chance(EMPTY)) return offset;
  const isWritten = (byte: number): boolean => byte !== 0;
  const after = contents.subarray(offset).findIndex(isWritten);
  return after < 0 ? Math.max(0, contents.findLastIndex(isWritten)) : offset + after;
}
