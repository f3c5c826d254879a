import type { NodeEvent, NodeId } from '@rrmq/raft';
import type { SimRandom } from '@rrmq/raft/testing';
import { type Family, type Fault, type Nemesis, crashOn, fault } from './nemesis.ts';

/** Long enough for the log to be compacted past a follower. */
const AWAY_MS = [2_000, 6_000] as const;

/** Faults during flushes, compactions and transfers of snapshots. */
export const SNAPSHOTS: Family = {
  name: 'snapshots',
  chance: 0.4,
  faults: [
    fault('away', 3, keepAway),
    crashAt('snapshot-sending', 2),
    crashAt('snapshot-receiving', 3),
    crashAt('snapshot-installed', 2),
    crashAt('flushed', 1),
    crashAt('compacted', 2),
    fault('cut-off-snapshot', 2, cutOff),
  ],
};

/** Nothing gets through to a follower until it lacks what the log no longer holds. */
function keepAway(nemesis: Nemesis, random: SimRandom): void {
  const id = nemesis.anyFollower(random);
  if (id !== undefined) nemesis.healLater(random, nemesis.isolate(id), AWAY_MS);
}

function crashAt(kind: NodeEvent['kind'], weight: number): Fault {
  return fault(`crash-at-${kind}`, weight, crashOn(kind));
}

/** The link breaks, or is cut, between the sender of a snapshot and its receiver. */
function cutOff(nemesis: Nemesis, random: SimRandom): void {
  const isReset = random.chance(0.5);
  nemesis.trigger((id, event) => {
    if (event.kind !== 'snapshot-receiving') return false;
    const [here, there] = nemesis.addressesOf([id, event.peer].filter((one) => nemesis.has(one)));
    const { network } = nemesis.cluster;
    if (here === undefined || there === undefined) return false;
    nemesis.later(random.next() * 5, () => {
      if (isReset) return network.reset(here, there);
      return nemesis.healLater(random, nemesis.partition([here], [there]));
    });
    return true;
  });
}

/** Long enough for a follower to be left behind by the log, to get a snapshot, and to acknowledge entries after it, in ms. */
const EVERY_MS = 8_000;

/** A follower whose entries the log still holds after so long is let in again, in ms. */
const ISOLATED_MS_MAX = 5_000;

/** A snapshot that has not come by then is not waited for, in ms. */
const INSTALLED_MS = 3_000;

/** The log of a node that installs writes slowly, and the new state is opened later still, in ms. */
const LOG_MS = [20, 200] as const;
const OPEN_MS = [500, 2_000] as const;
const SLOW_MS = [3_000, 5_000] as const;

/** One write of a follower hangs for so long, and each flush of its leader takes a part of that, in ms. */
const HANG_MS = [3_000, 5_000] as const;
const FLUSH_MS = [50, 300] as const;
/** Meanwhile the stream between the two breaks as often, in ms. */
const BREAK_MS = [300, 600] as const;
/** By then a snapshot that brings nothing would be answered, if the answer did not wait for the disk. */
const ANSWERED_MS = 100;

/** Faults that test what a node acknowledges while it installs a snapshot. */
export const INSTALLS: Family = {
  name: 'installs',
  chance: 0.12,
  everyMs: EVERY_MS,
  faults: [fault('install-slowly', 1, installSlowly), fault('snapshot-in-vain', 1, sendInVain)],
};

/**
 * A follower is away until the log has gone on without it. While it installs the state of its leader another node leads:
 * nobody else sends it entries then. That one needs the follower's copy of each entry for a majority of three. The
 * follower loses power as soon as it has acknowledged some.
 */
function installSlowly(nemesis: Nemesis, random: SimRandom): void {
  const { cluster } = nemesis;
  const id = nemesis.anyFollower(random);
  if (id === undefined) return;
  const letIn = nemesis.isolate(id);
  nemesis.healLater(random, letIn, [ISOLATED_MS_MAX, ISOLATED_MS_MAX]);
  const isLeftBehind = (): boolean => {
    const last = cluster.bootOf(id)?.core.last;
    return last !== undefined && (nemesis.leader?.core.compacted ?? 0) > last;
  };
  nemesis.when(isLeftBehind, ISOLATED_MS_MAX, () => {
    nemesis.slowDisk(random, id, LOG_MS, { openMs: OPEN_MS, lastsMs: SLOW_MS });
    letIn();
    const isInstalling = (): boolean => cluster.bootOf(id)?.core.installing !== undefined;
    nemesis.when(isInstalling, INSTALLED_MS, () => changeLeader(nemesis, random, id));
  });
}

/** Another node than the one that installs leads, and the leader before it stands still. */
function changeLeader(nemesis: Nemesis, random: SimRandom, id: NodeId): void {
  const { cluster } = nemesis;
  const before = nemesis.leader;
  if (before === undefined) return;
  void before.node.admin.transfer(undefined);
  const hasChanged = (): boolean => nemesis.leader !== undefined && nemesis.leader !== before;
  nemesis.when(hasChanged, INSTALLED_MS, () => nemesis.pause(random, before.core.id));
  const hasAcknowledged = (): boolean => {
    const core = cluster.bootOf(id)?.core;
    return core?.installing !== undefined && core.durable > core.installing;
  };
  nemesis.when(hasAcknowledged, INSTALLED_MS, () => {
    nemesis.coverage.add('acknowledged-while-installing');
    nemesis.crashSoon(random, id);
  });
}

/**
 * A follower has entries that its disk takes long to write. Its leader, whose stream to it breaks, gets no answer, drops
 * them from the log and sends a snapshot, which brings nothing new: the follower knows that they are committed.
 * It loses power before they are on its disk.
 */
function sendInVain(nemesis: Nemesis, random: SimRandom): void {
  const leader = nemesis.leader?.core.id;
  const id = nemesis.anyFollower(random);
  if (id === undefined || leader === undefined) return;
  const { usualDiskMs } = nemesis.cluster;
  nemesis.slowDisk(random, id, HANG_MS, { lastsMs: SLOW_MS });
  nemesis.slowDisk(random, leader, usualDiskMs, { storeMs: FLUSH_MS, lastsMs: SLOW_MS });
  const [here, there] = nemesis.addressesOf([leader, id]);
  if (here === undefined || there === undefined) return;
  for (let ms = HANG_MS[0]; ms > 0; ms -= random.between(...BREAK_MS)) {
    nemesis.later(ms, () => nemesis.cluster.network.reset(here, there));
  }
  nemesis.trigger((_, event) => {
    if (event.kind !== 'snapshot-sending' || event.peer !== id) return false;
    const core = nemesis.cluster.bootOf(id)?.core;
    if (core === undefined || core.committed < event.index || core.durable >= event.index) {
      return false;
    }
    nemesis.coverage.add('snapshot-before-own-disk');
    nemesis.later(ANSWERED_MS, () => nemesis.crashSoon(random, id));
    return true;
  }, EVERY_MS);
}
