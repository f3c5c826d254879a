import type { NodeId } from '@rrmq/raft';
import type { SimRandom } from '@rrmq/raft/testing';
import { NEW, type Release } from '../releases.ts';
import { type Family, type Nemesis, fault } from './nemesis.ts';

/**
 * Starts the cluster on the previous release, and then upgrades and rolls back nodes while the version is held. At some
 * point the operator lifts the hold, after which nodes are only upgraded.
 */
export const UPGRADES: Family = {
  name: 'upgrades',
  chance: 0.35,
  everyMs: 1_200,
  faults: [
    fault('upgrade', 8, upgrade),
    fault('roll-back', 2, rollBack),
    fault('lift-hold', 2, ({ rollout }) => (rollout.isHeld = false)),
  ],
};

function upgrade(nemesis: Nemesis, random: SimRandom): void {
  const release = nemesis.rollout.isHeld ? nemesis.rollout.held : NEW;
  const id = nemesis.cluster.ids.find((each) => nemesis.storeOf(each)?.release !== release);
  if (id !== undefined) install(nemesis, random, id, release);
}

function rollBack(nemesis: Nemesis, random: SimRandom): void {
  const id = nemesis.anyNode(random);
  const { isHeld, first } = nemesis.rollout;
  if (!isHeld || nemesis.storeOf(id)?.release === first) return;
  nemesis.coverage.add('rolled-back');
  install(nemesis, random, id, first);
}

function install(nemesis: Nemesis, random: SimRandom, id: NodeId, release: Release): void {
  const host = nemesis.storeOf(id);
  if (host === undefined) return;
  nemesis.terminate(id, 'kill');
  host.release = release;
  nemesis.healLater(random, () => nemesis.cluster.start(id), [20, 600]);
}
