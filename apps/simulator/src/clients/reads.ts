import type { SimRandom } from '@rrmq/raft/testing';
import type { Boot, Cluster } from '../cluster.ts';
import type { Coverage } from '../coverage.ts';
import { maybePick } from '../random.ts';
import { ReadStale } from '../report.ts';
import { hasApplyDelay } from '../seeds.ts';
import { withTimeout } from './client.ts';

/**
 * Maximum delay between background reads. This delay is shorter than the time that a deposed leader takes to step down
 * (about 200 ms).
 */
const PROBE_MS = 100;
/** Probability of sending each background read while at most one node considers itself the leader. */
const UNCONTESTED_READ_CHANCE = 0.15;
/** Probability that a background read goes to a random node while at most one node considers itself the leader. */
const ANY_NODE_CHANCE = 0.4;
/** Waits are short enough that a follower has none most of the time. */
const WAIT_MS_MAX = 600;

/** Performs linearizable reads (Raft paper, §8) on any node and checks that none of them is stale. */
export class Reads {
  served = 0;
  readonly #cluster: Cluster;
  readonly #coverage: Coverage;

  /** Whether the background requests include waits, which affect only followers that defer their entries. */
  readonly #waits: boolean;

  constructor(cluster: Cluster, coverage: Coverage, seed: number) {
    this.#waits = hasApplyDelay(seed);
    this.#cluster = cluster;
    this.#coverage = coverage;
  }

  /**
   * Sends reads in the background until `shouldStop` returns true. Reads are most frequent while two nodes both
   * consider themselves the leader. This method does not wait for responses, because a client that is blocked on a
   * partitioned leader would rarely send a read just before that leader steps down.
   */
  probe(random: SimRandom, shouldStop: () => boolean): void {
    if (shouldStop()) return;
    const { running, world } = this.#cluster;
    const leaders = running.filter(({ core }) => core.role === 'leader');
    const isUncontested = leaders.length <= 1;
    if (!isUncontested || random.chance(UNCONTESTED_READ_CHANCE)) {
      const target = maybePick(
        random,
        isUncontested && random.chance(ANY_NODE_CHANCE) ? running : leaders,
      );
      if (target !== undefined) this.read(target, () => undefined);
      if (this.#waits) this.#wait(random);
    }
    world.after(random.next() * PROBE_MS, () => this.probe(random, shouldStop));
  }

  /** Makes a random node catch up and stay current for a while, as a request that waits for a job does. */
  #wait(random: SimRandom): void {
    const { running, world } = this.#cluster;
    const target = maybePick(random, running);
    const waitMs = random.next() * WAIT_MS_MAX;
    target?.process.run(() => {
      target.node.catchUp();
      world.after(waitMs, target.node.keepCurrent());
    });
  }

  /**
   * Performs a linearizable read and calls `done` once. If `isServed` is true, the state of `target` includes every
   * entry that was committed before the read started.
   */
  read(target: Boot, done: (isServed: boolean) => void): void {
    const { safety, world } = this.#cluster;
    const newest = safety.committed;
    const { core } = target;
    const leaderTerm = core.role === 'leader' ? core.term : undefined;
    const respond = withTimeout<boolean>(world, false, done);
    target.process.run(() =>
      target.node.read((outcome) => {
        if (outcome.kind === 'ready') {
          this.served += 1;
          if (core.applied < newest) {
            throw new ReadStale(
              `node ${core.id} served a read at index ${core.applied}, but index ${newest} was committed before the read started`,
            );
          }
          return respond(true);
        }
        this.#coverage.add('read-refused');
        if (leaderTerm !== undefined && (core.role !== 'leader' || core.term !== leaderTerm)) {
          this.#coverage.add('read-refused-after-deposition');
        }
        return respond(false);
      }),
    );
  }
}
