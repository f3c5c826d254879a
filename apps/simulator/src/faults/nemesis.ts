import type { NodeEvent, NodeId } from '@rrmq/raft';
import type { SimRandom } from '@rrmq/raft/testing';
import type { Boot, Cluster, Range, SimQueueHost } from '../cluster.ts';
import type { Coverage } from '../coverage.ts';
import { maybePick, pick } from '../random.ts';
import { Damage, Supervisor } from './damage.ts';
import { Members } from './members.ts';

/** One way in which things go wrong. */
export interface Fault {
  readonly name: string;
  /** How often it is picked, relative to the others of its family. */
  readonly weight: number;
  /** Everything random about it comes from `random`, which is its own. */
  readonly inject: (nemesis: Nemesis, random: SimRandom) => void;
}

/** Faults that a seed has all of, or none. */
export interface Family {
  readonly name: string;
  /** The share of the seeds that have it. */
  readonly chance: number;
  readonly faults: readonly [Fault, ...Fault[]];
  /** Its faults come at this pace and by a schedule of their own, in ms; default: among those of the other families. */
  readonly everyMs?: number;
  /** They may destroy what a node's disk holds. */
  readonly isDestructive?: boolean;
}

export function fault(name: string, weight: number, inject: Fault['inject']): Fault {
  return { name, weight, inject };
}

/** The next node that has an event of this kind loses power a moment later. */
export function crashOn(kind: NodeEvent['kind']): Fault['inject'] {
  return (nemesis, random) =>
    nemesis.trigger((id, event) => {
      if (event.kind === kind) nemesis.crashSoon(random, id);
      return event.kind === kind;
    });
}

/** How long something stays down, paused or cut off. */
const LASTS_MS: Range = [20, 2_500];

/** How often `when` checks its condition. */
const POLL_MS = 5;

/** A trigger that has not fired by then is dropped. */
const TRIGGER_MS = 5_000;

/** The critical moment after an event lasts this long. */
export const MOMENT_MS = 20;

type Address = ReturnType<Cluster['addressOf']>;
type Network = Cluster['network']['faults'];

/** Waits for an event of a node. */
interface Trigger {
  readonly untilMs: number;
  /** Returns true when it has fired, and is to be removed. */
  readonly fire: (id: NodeId, event: NodeEvent) => boolean;
}

/** Options of a slow disk. */
interface Slowness {
  /** Durable writes of the store take so long; default: as long as those of the log. */
  readonly storeMs?: Range;
  /** So does opening a state, as that of a large one; default: no time. */
  readonly openMs?: Range;
  readonly lastsMs?: Range;
}

/** The means to break a cluster. When it stops, all faults are healed at once. */
export class Nemesis {
  readonly cluster: Cluster;
  readonly members: Members;
  readonly coverage: Coverage;
  readonly supervisor: Supervisor;
  readonly damage: Damage;
  readonly #stores: ReadonlyMap<number, SimQueueHost>;
  /** How the network is while no fault changes it. */
  readonly #usual: Network;
  readonly #healers = new Set<() => void>();
  /** Which fault changed a thing last. */
  readonly #owners = new Map<string, () => void>();
  #triggers: Trigger[] = [];
  #isOver = false;
  #hangsUntilMs = 0;

  constructor(cluster: Cluster, stores: ReadonlyMap<number, SimQueueHost>, coverage: Coverage) {
    this.cluster = cluster;
    this.members = new Members(cluster);
    this.coverage = coverage;
    this.supervisor = new Supervisor(cluster, coverage);
    this.#stores = stores;
    this.#usual = { ...cluster.network.faults };
    this.damage = new Damage(this);
  }

  get leader(): Boot | undefined {
    return this.cluster.leader;
  }

  /** Acts after `ms`, unless all faults have ended by then. */
  later(ms: number, act: () => void): void {
    this.cluster.world.after(ms, () => {
      if (!this.#isOver) act();
    });
  }

  /** Acts once, when the condition holds, if that happens within `ms`. */
  when(condition: () => boolean, ms: number, act: () => void): void {
    if (condition()) return act();
    if (ms > 0) this.later(POLL_MS, () => this.when(condition, ms - POLL_MS, act));
    return undefined;
  }

  /** Heals after a random while, and at the latest when all faults end. */
  healLater(random: SimRandom, heal: () => void, [least, most]: Range = LASTS_MS): void {
    this.#healers.add(heal);
    this.cluster.world.after(random.between(least, most), () => {
      if (this.#healers.delete(heal)) heal();
    });
  }

  /** Like `healLater`, for something that a later fault may change, too: then only the later one heals it. */
  healLaterAs(what: string, random: SimRandom, heal: () => void, range: Range = LASTS_MS): void {
    const healIfLast = (): void => {
      if (this.#owners.get(what) === healIfLast) heal();
    };
    this.#owners.set(what, healIfLast);
    this.healLater(random, healIfLast, range);
  }

  /** Ends the process of a node. */
  end(id: NodeId, how: 'crash' | 'kill'): void {
    const core = this.cluster.bootOf(id)?.core;
    if (core !== undefined) this.coverage.ending(core);
    this.cluster[how](id);
  }

  /** The process of a node ends, and comes back after a while. */
  down(random: SimRandom, id: NodeId, how: 'crash' | 'kill'): void {
    this.end(id, how);
    this.healLater(random, () => this.cluster.start(id));
  }

  /** A moment from now a node loses power, and is back a moment later. */
  crashSoon(random: SimRandom, id: NodeId): void {
    const downMs = random.next() * 10 * MOMENT_MS;
    this.later(random.next() * MOMENT_MS, () => {
      this.end(id, 'crash');
      this.cluster.world.after(downMs, () => this.cluster.start(id));
    });
  }

  /** Changes a property of the network for a while. */
  degrade(random: SimRandom, what: keyof Network, value: number): void {
    this.cluster.network.faults[what] = value;
    this.healLaterAs(`network ${what}`, random, () => {
      this.cluster.network.faults[what] = this.#usual[what];
    });
  }

  /** SIGSTOP, and SIGCONT after a while. */
  pause(random: SimRandom, id: NodeId): void {
    this.cluster.pause(id);
    this.healLaterAs(`process ${id}`, random, () => this.cluster.resume(id));
  }

  /** Durable writes of a node, of its log and of its store, take so long for a while. */
  slowDisk(
    random: SimRandom,
    id: NodeId,
    diskMs: Range,
    { storeMs = diskMs, openMs = [0, 0], lastsMs = LASTS_MS }: Slowness = {},
  ): void {
    const { cluster } = this;
    const setTimes = (ms: Range, ofStore: Range, ofOpening: Range): void => {
      const store = this.storeOf(id);
      if (store === undefined) return;
      store.diskMs = ofStore;
      store.openMs = ofOpening;
      cluster.setDiskMs(id, ms);
    };
    setTimes(diskMs, storeMs, openMs);
    const heal = (): void => {
      setTimes(cluster.usualDiskMs, cluster.usualDiskMs, [0, 0]);
      const longestMs = Math.max(diskMs[1], storeMs[1], openMs[1]);
      this.#hangsUntilMs = Math.max(this.#hangsUntilMs, cluster.world.now() + longestMs);
    };
    this.healLaterAs(`disk ${id}`, random, heal, lastsMs);
  }

  /** Cuts a node off, until the returned function is called. */
  isolate(id: NodeId): () => void {
    return this.partition(this.addressesOf([id]), this.addressesOf(this.allBut(id)));
  }

  /** Cuts all links between two sides, until the returned function is called. */
  partition(here: readonly Address[], there: readonly Address[]): () => void {
    const { network } = this.cluster;
    network.partition(here, there);
    return () => {
      for (const one of here) {
        for (const other of there) {
          network.unblock(one, other);
          network.unblock(other, one);
        }
      }
    };
  }

  /** Writes that began while a disk was slow are over by then. */
  get hangsUntilMs(): number {
    return this.#hangsUntilMs;
  }

  /** Where the node keeps its state; `undefined` once it has retired. */
  storeOf(id: NodeId): SimQueueHost | undefined {
    return this.has(id) ? this.#stores.get(id) : undefined;
  }

  /** The node has not retired. */
  has(id: NodeId): boolean {
    return this.cluster.ids.includes(id);
  }

  /** Passes the events of all nodes to `fire`, until it returns true or `ms` are over. */
  trigger(fire: Trigger['fire'], ms = TRIGGER_MS): void {
    this.#triggers.push({ untilMs: this.cluster.world.now() + ms, fire });
  }

  event(id: NodeId, event: NodeEvent): void {
    if (event.kind === 'opened') this.damage.opened(id);
    if (this.#isOver || this.#triggers.length === 0) return;
    const nowMs = this.cluster.world.now();
    const waiting = this.#triggers.filter(({ untilMs }) => untilMs > nowMs);
    const fired = waiting.find(({ fire }) => fire(id, event));
    this.#triggers = waiting.filter((trigger) => trigger !== fired);
  }

  anyNode(random: SimRandom): NodeId {
    return pick(random, this.cluster.ids);
  }

  anyFollower(random: SimRandom): NodeId | undefined {
    return maybePick(random, this.allBut(this.leader?.core.id));
  }

  allBut(id: NodeId | undefined): NodeId[] {
    return this.cluster.ids.filter((other) => other !== id);
  }

  addressesOf(ids: readonly NodeId[]): Address[] {
    return ids.map((id) => this.cluster.addressOf(id));
  }

  /** Heals everything: the network is whole and reliable, and all processes run. */
  stop(): void {
    this.#isOver = true;
    for (const heal of this.#healers) heal();
    this.#healers.clear();
    const { network } = this.cluster;
    network.heal();
    Object.assign(network.faults, { drop: 0, duplicate: 0, reorder: 0, minMs: 0.1, maxMs: 1 });
    for (const id of this.cluster.ids) {
      this.cluster.resume(id);
      this.cluster.start(id);
    }
  }
}
