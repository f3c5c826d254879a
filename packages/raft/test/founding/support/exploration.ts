// Tries every short sequence of faults and repairs on a `Site`. The checks use only what the disks
// hold and what the operator has done, and none of the decision functions.
import { createHash } from 'node:crypto';
import { allVoters } from '../../../src/core/configuration.ts';
import {
  type Decisions,
  type Machine,
  type Observer,
  type Setup,
  Site,
  addressOf,
  isNode,
  without,
} from './site.ts';

export interface Start extends Setup {
  /** Whether a majority has used `--force-bootstrap` once, and the last founder has never run. */
  readonly hasLateFounder?: boolean;
}

interface State {
  readonly machines: Machine[];
  /** The instance IDs of the members that the operator has removed. */
  readonly retired: string[];
}

/** Changes the site. Returns false if the event is impossible in this state. */
type Event = (site: Site, retired: string[]) => boolean | void;

/** Enough to grow from one voter to three, or from three to five. */
const ADDED_MACHINES_MAX = 2;

/** Returns the number of distinct states. Throws with the shortest sequence that breaks a rule. */
export function explore(start: Start, depth: number, decisions: Decisions): number {
  const play = (before: State, path: readonly string[], event: Event): State | undefined => {
    const machines = before.machines.map((each) => ({
      ...each,
      process: each.process && { ...each.process },
    }));
    const retired = [...before.retired];
    const site: Site = new Site(
      machines,
      start,
      decisions,
      watchSafety(() => site),
    );
    try {
      if (event(site, retired) === false) return undefined;
      site.settle();
      checkLeaders(site);
    } catch (error) {
      throw new Error(`${path.join(', ')}: ${String(error)}`, { cause: error });
    }
    return { machines, retired };
  };
  const seen = new Set<string>();
  let frontier = [{ state: { machines: [], retired: [] } as State, path: [] as string[] }];
  for (let level = 0; level <= depth; level += 1) {
    frontier = frontier.flatMap((from) => {
      const events = level === 0 ? { found: foundCluster(start) } : listEvents(from.state, start);
      return Object.entries(events).flatMap(([name, event]) => {
        const path = [...from.path, name];
        const state = play(from.state, path, event);
        if (state === undefined) return [];
        const key = createHash('sha1').update(JSON.stringify(state)).digest('base64');
        if (seen.has(key)) return [];
        seen.add(key);
        play(state, [...path, 'the faults end'], endFaults);
        return level < depth ? [{ state, path }] : [];
      });
    });
  }
  return seen.size;
}

const foundCluster =
  ({ founders, hasLateFounder }: Start): Event =>
  (site) => {
    const machines = Array.from({ length: founders }, () => site.addMachine());
    if (hasLateFounder) bootstrapWithoutLast(site, machines);
    site.settle();
    if (site.leaders.length !== 1) throw new Error('no cluster starts');
  };

function bootstrapWithoutLast(site: Site, machines: readonly Machine[]): void {
  const first = machines.map(({ ip }) => addressOf(ip));
  for (const machine of machines) machine.process = undefined;
  for (const machine of machines.slice(0, -1)) site.startAsFounder(machine, first);
}

function listEvents({ machines }: State, start: Start): Record<string, Event> {
  const events: Record<string, Event> = { restore: (site) => restore(site, start) };
  if (machines.length < start.founders + ADDED_MACHINES_MAX) {
    events['add a voter'] = (site) => void site.addMachine();
    events['add a standby'] = (site) => {
      const leader = site.leaders.find(({ isCutOff }) => !isCutOff);
      return leader !== undefined && site.join(site.addMachine(true), leader);
    };
  }
  for (const [index, { ip }] of machines.entries()) {
    for (const [name, event] of Object.entries(MACHINE_EVENTS)) {
      events[name.replace('%', ip)] = (site, retired) => {
        const machine = site.machines[index];
        return machine !== undefined && event(machine, site, retired);
      };
    }
  }
  return events;
}

const MACHINE_EVENTS: Record<
  string,
  (machine: Machine, ...rest: Parameters<Event>) => boolean | void
> = {
  'wipe %': (machine) => wipe(machine, false),
  'rebuild % with a wrong secret': (machine) => wipe(machine, true),
  'stop %': (machine) => void (machine.process = undefined),
  'restart %': (machine) => void (machine.process = {}),
  'move % across the partition': (machine) => void (machine.isCutOff = !machine.isCutOff),
  'remove %': (machine, site, retired) => {
    retired.push(machine.disk?.identity.instanceId ?? '');
    return remove(machine, site, false);
  },
  'drop %': (machine, site) =>
    !machine.isStandby && machine.process?.leader === undefined && remove(machine, site, true),
  'force a new cluster on %': force,
};

function wipe(machine: Machine, hasWrongSecret: boolean): void {
  Object.assign(machine, {
    process: {},
    disk: undefined,
    isRejected: false,
    rejoin: undefined,
    hasWrongSecret,
  });
}

function remove({ ip }: Machine, site: Site, mayRejoin: boolean): boolean {
  const [leader] = site.leaders;
  const member = leader?.disk.configuration.members.find(({ address }) => address.ip === ip);
  if (leader === undefined || member === undefined) return false;
  const next = without(leader.disk.configuration, member.id);
  const dropped = [...(next.dropped ?? []), member.id];
  return site.commit(leader, mayRejoin ? { ...next, dropped } : next);
}

/** Stops every node, and restores a backup into a new cluster on the founders' machines. */
function restore(site: Site, { founders }: Start): boolean {
  for (const machine of site.machines) machine.process = undefined;
  for (const machine of site.machines.slice(0, founders)) wipe(machine, false);
  site.settle();
  const [leader] = site.leaders;
  const founding = leader?.disk.configuration.founding;
  if (leader === undefined || founding === undefined) return false;
  return site.commit(leader, {
    ...leader.disk.configuration,
    founding: { ...founding, isRestored: true },
  });
}

/** Stops every node, and recovers from a node of the latest epoch, as the manual says. */
function force(machine: Machine, site: Site): boolean {
  const { disk } = machine;
  const own = disk?.configuration.members.find(({ id }) => id === disk.identity.nodeId);
  if (disk === undefined || own === undefined || disk.last <= 1 || machine.isRejected) return false;
  const clusterEpoch = disk.identity.clusterEpoch + 1;
  if (site.machines.some((each) => (each.disk?.identity.clusterEpoch ?? 0) >= clusterEpoch))
    return false;
  for (const each of site.machines) each.process = undefined;
  const { nextId, founding } = disk.configuration;
  const configuration = { ...allVoters([own]), nextId, founding };
  machine.disk = {
    ...disk,
    identity: { ...disk.identity, clusterEpoch },
    configuration,
    last: disk.last + 1,
  };
  machine.process = {};
  return true;
}

/** Names the history that a disk belongs to, or returns `undefined` if the disk has no data. */
function historyOf({ disk }: Machine): string | undefined {
  const founding = disk?.configuration.founding;
  return founding && `${founding.id}/${disk?.identity.clusterEpoch}`;
}

/** Returns the newest configuration of the machine's history. */
function newestConfiguration(site: Site, machine: Machine) {
  const disks = site.machines.flatMap((each) =>
    historyOf(each) === historyOf(machine) ? (each.disk ?? []) : [],
  );
  return disks.toSorted((a, b) => b.last - a.last)[0]?.configuration;
}

function watchSafety(getSite: () => Site): Observer {
  return {
    startsAsFounder({ ip, isCutOff }, id) {
      const remembers = ({ disk, process, isCutOff: side }: Machine): boolean =>
        side === isCutOff && process?.leader !== undefined && disk?.met[id] !== undefined;
      if (getSite().listed.some(remembers)) throw new Error(`${ip} starts under a used ID`);
    },
    founds(nodes) {
      // Decision 0032 allows a second cluster only after all machines in `--peers` were empty.
      const holders = nodes.map(({ disk }) => disk.startedBeside);
      if (!holders.includes(undefined))
        throw new Error(`a node founds a cluster beside ${holders[0]}`);
    },
    givesUp(node, peer) {
      const own = node.disk.configuration.founding;
      const isMember = newestConfiguration(getSite(), node)?.members.some(
        ({ id }) => id === node.disk.identity.nodeId,
      );
      if (own === undefined || isMember !== true) return;
      const other = peer.disk.configuration.founding;
      if (other === undefined || other.atMs >= own.atMs)
        throw new Error(`${node.ip} gives up its data for ${peer.ip}, whose cluster is not older`);
      if (own.isRestored && peer.process.leader === undefined)
        throw new Error(`the leftover ${peer.ip} stops a restored cluster`);
    },
  };
}

/** Checks that each history has at most one leader, and has one if a majority is working. */
function checkLeaders(site: Site): void {
  const led = site.leaders.map(historyOf);
  if (new Set(led).size < led.length) throw new Error('one history has two leaders');
  const nodes = site.machines.filter(isNode).filter((each) => historyOf(each) !== undefined);
  for (const node of nodes.filter((each) => !led.includes(historyOf(each)))) {
    const voters = newestConfiguration(site, node)?.voters ?? [];
    const working = nodes
      .filter(
        (each) => historyOf(each) === historyOf(node) && voters.includes(each.disk.identity.nodeId),
      )
      .filter((each) => each.isCutOff === node.isCutOff && !each.hasWrongSecret);
    if (2 * working.length > voters.length)
      throw new Error(`the majority around ${node.ip} has no leader`);
  }
}

/** Heals the network, corrects the secrets and starts all machines. Every node must then rejoin. */
function endFaults(site: Site, retired: readonly string[]): void {
  for (const machine of site.machines) {
    if (machine.hasWrongSecret || machine.process === undefined) machine.process = {};
    machine.hasWrongSecret = false;
    machine.isCutOff = false;
  }
  site.settle();
  const [leader, ...others] = site.leaders;
  if (others.length > 0) return checkSeparate(site);
  // A node can find only a cluster that has a leader, and a member in `--peers`.
  if (leader === undefined || site.listed.every(({ process }) => process?.leader === undefined))
    return undefined;
  const { voters, members } = leader.disk.configuration;
  for (const machine of site.machines) {
    const { ip, disk, isStandby, process } = machine;
    if (isStandby || retired.includes(disk?.identity.instanceId ?? 'none')) continue;
    // Only the operator may discard the data of another history.
    const joined = disk?.joined && `${disk.joined}/${disk.identity.clusterEpoch}`;
    if ((historyOf(machine) ?? joined ?? historyOf(leader)) !== historyOf(leader)) continue;
    const isVoter = members.some(({ id, address }) => address.ip === ip && voters.includes(id));
    if (!isVoter || process?.leader !== leader.ip) throw new Error(`${ip} does not rejoin`);
  }
  return undefined;
}

/** Checks that two clusters keep serving only after a forced recovery or without any contact. */
function checkSeparate(site: Site): void {
  if (site.leaders.some(({ disk }) => disk.identity.clusterEpoch > 1)) return;
  for (const { ip, disk } of site.leaders) {
    const claimed = disk.configuration.members.map(({ address }) => address.ip);
    const rival = site.machines.find(
      (each) => claimed.includes(each.ip) && (each.process?.leader ?? ip) !== ip,
    );
    if (rival !== undefined) throw new Error(`the clusters of ${ip} and ${rival.ip} both serve`);
  }
}
