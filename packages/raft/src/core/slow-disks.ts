// Keeps a group available, although slow, when a durable write takes longer than an election timeout.
//
// An election needs two writes in a row: the candidate's vote, and then the votes of a quorum. With fixed timeouts, the
// next campaign would always interrupt it. A node that has voted therefore waits as long as its own disk suggests. Only
// liveness depends on these rules, and they have no effect while writes are fast.
import { NO_NODE } from './numbers.ts';
import type { Leader } from './role.ts';
import type { CoreState } from './state.ts';
import { transfer } from './transfer.ts';

/**
 * How many write durations a peer gets to reply. The peer may have to finish another write first, and its disk may be
 * somewhat slower than the local one.
 */
const WRITES_PER_REPLY = 3;

/** How many times faster than its leader's disk a quorum must be. A smaller difference can be chance. */
const FASTER_FACTOR = 4;

/** Checks whether two writes of this duration could outlast an election timeout. */
function isSlow({ settings }: CoreState, writeMs: number): boolean {
  return 2 * writeMs >= settings.electionTimeoutMinMs;
}

/** Returns the extra time that a peer may need to reply if its writes take `writeMs`. It is 0 for a healthy disk. */
export function replyAllowanceMs(core: CoreState, writeMs: number): number {
  return isSlow(core, writeMs) ? WRITES_PER_REPLY * writeMs : 0;
}

/**
 * Checks whether this node takes part in an election that slow disks may still be delaying. Such a node neither starts
 * nor supports another campaign.
 */
export function awaitsSlowElection(core: CoreState): boolean {
  const { election, electionClockMs, lastWriteMs } = core;
  if (election === undefined) return false;
  const { changedAt, durableAt } = election;
  if (durableAt === undefined)
    return isSlow(core, Math.max(electionClockMs - changedAt, lastWriteMs));
  if (core.vote === NO_NODE) return false;
  // A later, fast write shows that the disk has recovered, and ends the wait.
  const writeMs = Math.min(durableAt - changedAt, lastWriteMs);
  return electionClockMs < durableAt + replyAllowanceMs(core, writeMs);
}

/**
 * Transfers leadership if a local write has stalled while the followers commit much faster. The leader can keep
 * committing through their disks, but only for a limited time. If they are slow too, an election would only add an
 * outage.
 */
export function tickDisk(core: CoreState, leader: Leader): void {
  const { monotonicMs } = core.now;
  const token = core.outbox.oldestWrite;
  if (token === undefined) {
    leader.oldestWrite = undefined;
    return;
  }
  if (token !== leader.oldestWrite?.token) {
    const newest = { index: core.log.last, appendedAtMs: leader.appendedAtMs };
    leader.oldestWrite = { token, sinceMs: monotonicMs, newest, commitMs: undefined };
  }
  const write = leader.oldestWrite;
  if (core.committed < write.newest.index) return;
  write.commitMs ??= monotonicMs - write.newest.appendedAtMs;
  const limitMs = Math.max(2 * core.settings.electionTimeoutMaxMs, FASTER_FACTOR * write.commitMs);
  if (monotonicMs - write.sinceMs >= limitMs && leader.transfer === undefined) {
    transfer(core, undefined);
  }
}
