import type { NodeId } from '@rrmq/raft';
import type { SimRandom } from '@rrmq/raft/testing';
import { maybePick } from '../random.ts';
import { type Family, type Fault, type Nemesis, fault } from './nemesis.ts';

/** Two nodes of which the second cannot hear the first: nothing gets through in this direction. */
type Cut = readonly [from: NodeId, to: NodeId];

export const PARTITIONS: Family = {
  name: 'partitions',
  chance: 0.6,
  faults: [
    fault('split', 3, split),
    fault('isolate-leader', 1, isolateLeader),
    fault('one-way', 3, oneWay),
    fault('bridge', 2, bridge),
    fault('chain', 2, chain),
    fault('pairs', 2, pairs),
    fault('heal', 2, ({ cluster }) => cluster.network.heal()),
  ],
};

function split(nemesis: Nemesis, random: SimRandom): void {
  const here = shuffled(nemesis, random);
  const there = here.splice(random.between(0, here.length));
  cut(nemesis, random, apart(here, there));
}

function isolateLeader(nemesis: Nemesis, random: SimRandom): void {
  const id = nemesis.leader?.core.id;
  if (id !== undefined) cut(nemesis, random, apart([id], nemesis.allBut(id)));
}

function oneWay(nemesis: Nemesis, random: SimRandom): void {
  const [from, ...others] = shuffled(nemesis, random);
  // One link, or everything that the node says, or everything that it should hear.
  const some = random.chance(0.5) ? others.slice(0, 1) : others;
  const deaf = random.chance(0.5);
  if (from === undefined) return;
  const cuts = some.map((to): Cut => (deaf ? [to, from] : [from, to]));
  cut(nemesis, random, cuts);
}

/** Two halves that hear one node in common. */
function bridge(nemesis: Nemesis, random: SimRandom): void {
  const [, ...here] = shuffled(nemesis, random);
  const there = here.splice(Math.ceil(here.length / 2));
  cut(nemesis, random, apart(here, there));
}

/** Each node hears only the ones before and after it. */
function chain(nemesis: Nemesis, random: SimRandom): void {
  const ids = shuffled(nemesis, random);
  const cuts = ids.flatMap((from, rank) =>
    ids.filter((_, other) => Math.abs(other - rank) > 1).map((to): Cut => [from, to]),
  );
  cut(nemesis, random, cuts);
}

/** Some pairs cannot reach each other, in either direction. */
function pairs(nemesis: Nemesis, random: SimRandom): void {
  const ids = shuffled(nemesis, random);
  const cuts = ids.flatMap((one, rank) =>
    ids
      .slice(rank + 1)
      .filter(() => random.chance(0.3))
      .flatMap((other) => apart([one], [other])),
  );
  cut(nemesis, random, cuts);
}

/** Blocks links for a while. Where cuts overlap, the first one that heals opens the link. */
function cut(nemesis: Nemesis, random: SimRandom, cuts: readonly Cut[]): void {
  const { cluster } = nemesis;
  const links = cuts.map(([from, to]) => [cluster.addressOf(from), cluster.addressOf(to)] as const);
  for (const [from, to] of links) cluster.network.block(from, to);
  nemesis.healLater(random, () => {
    for (const [from, to] of links) cluster.network.unblock(from, to);
  });
}

function apart(here: readonly NodeId[], there: readonly NodeId[]): Cut[] {
  return here.flatMap((one) =>
    there.flatMap((other): Cut[] => [
      [one, other],
      [other, one],
    ]),
  );
}

function shuffled({ cluster }: Nemesis, random: SimRandom): NodeId[] {
  return cluster.ids
    .map((id) => ({ id, rank: random.next() }))
    .toSorted((one, other) => one.rank - other.rank)
    .map(({ id }) => id);
}

/** Besides these moments, such a network loses, doubles and reorders a little all the time. */
export const LOSSES: Family = {
  name: 'losses',
  chance: 0.6,
  faults: [raise('drop'), raise('duplicate'), raise('reorder')],
};

function raise(rate: 'drop' | 'duplicate' | 'reorder'): Fault {
  return fault(rate, 1, (nemesis, random) => nemesis.degrade(random, rate, random.next() * 0.4));
}

/** Links that are slow, full or cut and opened again; nothing is lost but what was on its way. */
export const LINKS: Family = {
  name: 'links',
  chance: 0.5,
  faults: [
    fault('slow-node', 2, slowNode),
    fault('slow-network', 1, (nemesis, random) =>
      nemesis.degrade(random, 'maxMs', random.between(20, 300)),
    ),
    // Wide enough that the backlog clears soon after the faults end.
    fault('narrow-network', 1, (nemesis, random) =>
      nemesis.degrade(random, 'bytesPerMs', random.between(30, 300)),
    ),
    fault('clog', 2, clog),
    fault('reset', 2, reset),
  ],
};

function slowNode(nemesis: Nemesis, random: SimRandom): void {
  const { cluster } = nemesis;
  const address = cluster.addressOf(nemesis.anyNode(random));
  cluster.network.slow(address, random.between(5, 400));
  nemesis.healLaterAs(`slow ${address.ip}`, random, () => cluster.network.slow(address, 0));
}

function clog(nemesis: Nemesis, random: SimRandom): void {
  const { network } = nemesis.cluster;
  const [from, to] = nemesis.addressesOf(twoOf(nemesis, random));
  const isBothWays = random.chance(0.5);
  if (from === undefined || to === undefined) return;
  network.stall(from, to);
  if (isBothWays) network.stall(to, from);
  nemesis.healLaterAs(`link ${from.ip} ${to.ip}`, random, () => {
    network.unstall(from, to);
    network.unstall(to, from);
  });
}

function reset(nemesis: Nemesis, random: SimRandom): void {
  const [one, other] = nemesis.addressesOf(twoOf(nemesis, random));
  if (one !== undefined && other !== undefined) nemesis.cluster.network.reset(one, other);
}

/** Two different nodes, where there are two. */
function twoOf(nemesis: Nemesis, random: SimRandom): NodeId[] {
  const one = nemesis.anyNode(random);
  const other = maybePick(random, nemesis.allBut(one));
  return other === undefined ? [one] : [one, other];
}

/** Offsets in a frame, its length included, as the transport lays out a greeting. */
const TYPE = 5;
const LEAST_VERSION = 6;
const MOST_VERSION = 8;
const GREETINGS_END = 10;
/** Types of the frames that begin with a greeting. */
const HELLO = 64;
const CHALLENGE = 67;

/** One that no program speaks yet. */
const LATER_VERSION = 99;

/**
 * There is one version of the protocol so far. The least that can be tried is a node of a later one that speaks no
 * other: it is refused, the others go on, and when it is downgraded it takes part again.
 */
export const VERSIONS: Family = {
  name: 'versions',
  chance: 0.15,
  faults: [fault('unknown-version', 1, upgrade)],
};

function upgrade(nemesis: Nemesis, random: SimRandom): void {
  const { network } = nemesis.cluster;
  if (network.tamper !== undefined) return;
  const id = nemesis.anyNode(random);
  const { ip } = nemesis.cluster.addressOf(id);
  nemesis.down(random, id, 'kill');
  network.tamper = (chunks, from) => (from.ip === ip ? chunks.map(ofLaterVersion) : chunks);
  nemesis.healLater(random, () => {
    network.tamper = undefined;
    nemesis.down(random, id, 'kill');
  }, [1_000, 8_000]);
}

function ofLaterVersion(chunk: Uint8Array): Uint8Array {
  const isGreeting =
    chunk.length > GREETINGS_END && (chunk[TYPE] === HELLO || chunk[TYPE] === CHALLENGE);
  if (!isGreeting) return chunk;
  const changed = Buffer.from(chunk);
  changed.writeUInt16LE(LATER_VERSION, LEAST_VERSION);
  changed.writeUInt16LE(LATER_VERSION, MOST_VERSION);
  return changed;
}
