import type { QueueMachine } from '@rrmq/queue';
import type { Audit } from '../audit/audit.ts';
import type { Client } from '../clients/client.ts';
import type { Cluster } from '../cluster.ts';
import type { Coverage } from '../coverage.ts';
import type { Calls } from '../linearizability/lease-history.ts';
import type { Report } from '../report.ts';

/** What the clients of a seed do, and what is checked of it beside the log. */
export interface Workload {
  /** Calls in flight when the clients stop get so long to end, in ms. */
  readonly settleMs: number;
  /** Starts the nodes, creates the topics and starts the clients. */
  start(): Promise<void>;
  /** Runs until clients are served again after the faults, and throws if they are not. */
  served(): Promise<void>;
  /** Finishes the work that is left when the clients have stopped. */
  drain(): Promise<void>;
  /** The final check, on a machine that has applied the whole log. */
  finish(machine: QueueMachine): WorkloadCounts;
}

export type WorkloadCounts = Pick<Report, 'acked' | 'popped' | 'empty' | 'reads' | 'searched'>;

/** What a scenario gives to its workload. */
export interface WorkloadWorld {
  readonly seed: number;
  readonly cluster: Cluster;
  readonly audit: Audit;
  readonly coverage: Coverage;
  readonly addClient: (name: string, calls?: Calls) => Client;
}
