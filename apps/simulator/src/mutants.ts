import { BUDGET_MUTANTS } from './mutants/budget.ts';
import { CHAT_MUTANTS } from './mutants/chats.ts';
import { CONDITION_MUTANTS } from './mutants/conditions.ts';
import { DEDUP_MUTANTS } from './mutants/dedup.ts';
import { DURABLE_MUTANTS } from './mutants/durable-jobs.ts';
import { ELECTION_MUTANTS } from './mutants/election.ts';
import { FLOW_MUTANTS } from './mutants/flows.ts';
import { FOUNDING_MUTANTS } from './mutants/founding.ts';
import { JOB_MUTANTS } from './mutants/jobs.ts';
import { KEY_MUTANTS } from './mutants/keys.ts';
import { LEASING_MUTANTS } from './mutants/leasing.ts';
import { LOG_MUTANTS } from './mutants/log.ts';
import { LONG_POLL_MUTANTS } from './mutants/long-polls.ts';
import { MEMBERSHIP_MUTANTS } from './mutants/membership.ts';
import { MOVE_MUTANTS } from './mutants/moves.ts';
import type { Mutant } from './mutants/mutant.ts';
import { QUEUE_MUTANTS } from './mutants/queue.ts';
import { QUOTA_MUTANTS } from './mutants/quotas.ts';
import { READ_MUTANTS } from './mutants/reads.ts';
import { RECOVERY_MUTANTS } from './mutants/recoveries.ts';
import { REPLICATION_MUTANTS } from './mutants/replication.ts';
import { SNAPSHOT_MUTANTS } from './mutants/snapshots.ts';
import { UNIQUE_MUTANTS } from './mutants/unique-jobs.ts';
import { VERSION_MUTANTS } from './mutants/versions.ts';
import { WORKFLOW_MUTANTS } from './mutants/workflows.ts';

/** All mutants, grouped by area. */
export const MUTANTS: readonly Mutant[] = [
  ...ELECTION_MUTANTS,
  ...REPLICATION_MUTANTS,
  ...MEMBERSHIP_MUTANTS,
  ...FOUNDING_MUTANTS,
  ...READ_MUTANTS,
  ...LONG_POLL_MUTANTS,
  ...SNAPSHOT_MUTANTS,
  ...KEY_MUTANTS,
  ...LOG_MUTANTS,
  ...QUEUE_MUTANTS,
  ...LEASING_MUTANTS,
  ...DEDUP_MUTANTS,
  ...WORKFLOW_MUTANTS,
  ...CONDITION_MUTANTS,
  ...RECOVERY_MUTANTS,
  ...BUDGET_MUTANTS,
  ...JOB_MUTANTS,
  ...FLOW_MUTANTS,
  ...MOVE_MUTANTS,
  ...DURABLE_MUTANTS,
  ...CHAT_MUTANTS,
  ...UNIQUE_MUTANTS,
  ...QUOTA_MUTANTS,
  ...VERSION_MUTANTS,
];
