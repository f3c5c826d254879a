// Staggers the snapshots of a cluster. A snapshot blocks a node, so a majority must not take one at the same time.

/** A node's place among the members, which are ordered by ID. */
export interface Turn {
  readonly rank: number;
  readonly members: number;
}

interface ScheduleInput {
  /** The position of the last snapshot. Positions count bytes of log, and are the same on all nodes. */
  readonly savedAt: number;
  readonly snapshotBytes: number;
  readonly snapshotAfterBytes: number;
}

/**
 * Returns the position at which a node takes its next snapshot.
 *
 * The log is divided into slots, which the members own in rotation, and a node picks the start of its own slot that is
 * nearest to the target. The slots are fixed, so restarts and installed snapshots cannot bring two nodes into step.
 */
export function nextSnapshotAt(
  { savedAt, snapshotBytes, snapshotAfterBytes }: ScheduleInput,
  { rank, members }: Turn,
): number {
  // A snapshot takes time in proportion to the state, so a large state is saved less often, and in wider slots.
  const interval = snapshotAfterBytes + snapshotBytes;
  let slot = Math.floor(snapshotAfterBytes / members);
  // With this factor, a wide slot starts where a narrow slot of the same owner starts. Nodes whose snapshots differ in
  // size therefore still take turns.
  while (slot * (members + 1) * members <= interval) slot *= members + 1;
  const [round, offset] = [slot * members, slot * rank];
  return offset + round * Math.round((savedAt + interval - offset) / round);
}
