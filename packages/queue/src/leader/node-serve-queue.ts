import { type Group, NodeTimers, type RaftNode } from '@rrmq/raft';
import type { QueueMachine } from '../queue-machine.ts';
import type { QueueResult } from '../results/result.ts';
import { ScheduleRunner } from './schedule-runner.ts';
import { createServingGroup } from './serving-group.ts';
import { DueWorkRunner } from './timed-tasks.ts';
import { VersionRaiser } from './version-raiser.ts';

export interface ServedQueue {
  /** The group to pass to `createHttpServer`. It is ready once the cluster has a version that it can serve. */
  readonly group: Group<QueueResult>;
  /** Stops the background work. Call this before you stop the node. */
  stop(): void;
}

/**
 * Starts the work that a queue needs from its leader: raising the cluster version, ending delays and
 * leases, and running schedules. `queue` is the state machine of `node`.
 */
export function serveQueue(node: RaftNode<QueueResult>, queue: QueueMachine): ServedQueue {
  const timers = new NodeTimers();
  const group = createServingGroup(node, queue, timers);
  const tasks = [
    new VersionRaiser({ group: node, admin: node.admin, queue, timers }),
    new DueWorkRunner({ group, queue, timers }),
    new ScheduleRunner({ group, queue, timers }),
  ];
  for (const task of tasks) task.start();
  return {
    group,
    stop() {
      for (const task of tasks) task.stop();
    },
  };
}
