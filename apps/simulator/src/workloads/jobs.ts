import { encodeCommand } from '@rrmq/queue';
import { INITIAL_BUDGET } from '@rrmq/queue/testing';
import { startJobAdmin } from '../clients/job-admin.ts';
import type { JobPace } from '../clients/job-client.ts';
import { JobProducer } from '../clients/job-producer.ts';
import { JobWorker } from '../clients/job-worker.ts';
import { waitFor } from '../recovery.ts';
import { isWorkflowSeed } from '../seeds.ts';
import type { WorkloadWorld } from './workload.ts';

const WORKERS = ['worker-1', 'worker-2'];

/** Regular seeds may transfer snapshots in tiny chunks, so their state must stay small. */
const REGULAR_PACE: JobPace = { thinkMs: 1_200, largeShare: 0 };
const WORKFLOW_PACE: JobPace = { thinkMs: 120, largeShare: 0.06 };

/** Starts the clients that use job features. They run alongside either workload, on separate topics. */
export function startJobClients({ seed, addClient }: WorkloadWorld): void {
  const pace = isWorkflowSeed(seed) ? WORKFLOW_PACE : REGULAR_PACE;
  startJobAdmin(addClient('job-admin'), pace);
  new JobProducer(addClient('job')).start(pace);
  for (const name of WORKERS) new JobWorker(addClient(name), pace).start();
}

/** Waits until no work is overdue, because only then can the audit check that no message is stuck. */
export async function drainJobs({ cluster }: WorkloadWorld): Promise<void> {
  // With a budget of one step per entry, schedules can add work almost as fast as a slow cluster finishes it.
  const { leader } = cluster;
  if (leader !== undefined && leader.machine.budgetBytes < INITIAL_BUDGET.bytes) {
    const command = encodeCommand({ kind: 'set-budget', limits: INITIAL_BUDGET });
    leader.process.run(() => leader.node.propose(command, () => undefined, 'shrinks'));
  }
  await waitFor(cluster, 'overdue work to finish', () => {
    const view = cluster.leader?.machine;
    return view !== undefined && (view.nextDue() ?? Infinity) > view.time;
  });
}
