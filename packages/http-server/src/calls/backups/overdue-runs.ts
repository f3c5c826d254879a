import { catchUpRestored } from '@rrmq/queue/internal';
import type { ServingNode } from '../../node/serving-node.ts';
import type { Call, MaybeReply } from '../../request/call.ts';

function catchUp(node: ServingNode, names: readonly string[], done: () => void): void {
  if (node.info.skipsSchedules) done();
  else catchUpRestored(node, names, done);
}

/**
 * Publishes the runs that a finished restore has left overdue, so that the review can cancel them. A schedule without
 * `catchUp` has nothing to review, and counts its one missed run when it is resumed.
 */
export function publishOverdueRuns(node: ServingNode): Promise<void> {
  const names: string[] = [];
  for (const schedule of node.queue.schedules.after(''))
    if (schedule.catchUp) names.push(schedule.name);
  return new Promise((resolve) => catchUp(node, names, resolve));
}

/** Handles the overdue runs of the schedules that are about to leave the pause of a restore, and then calls `then`. */
export function afterOverdueRuns(
  call: Call,
  names: readonly string[],
  then: () => MaybeReply,
): undefined {
  catchUp(call.node, names, () => call.respond(then()));
}
