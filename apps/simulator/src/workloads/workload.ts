import type { QueueMachine } from '@rrmq/queue';
import type { Audit } from '../audit/audit.ts';
import type { Client } from '../clients/client.ts';
import type { Cluster } from '../cluster.ts';
import type { Coverage } from '../coverage.ts';
import type { Calls } from '../linearizability/lease-history.ts';
import type { Report } from '../report.ts';

/** Defines a seed's clients and any checks to run in addition to the log audit. */
export interface Workload {
  /** Time allowed for in-flight requests to finish after the clients stop. */
  readonly settleMs: number;
  /** The history that the workload checks for linearizable leases, if it has one. */
  readonly calls?: Calls;
  /** Starts the nodes, creates the topics and starts the clients. */
  start(): Promise<void>;
  /** Runs the cluster until it serves client requests again after the faults stop. Throws on timeout. */
  waitUntilServing(): Promise<void>;
  /** Finishes the remaining work after the clients have stopped. */
  drain(): Promise<void>;
  /** Runs the final checks against a state machine that has applied the whole log. */
  finish(machine: QueueMachine): WorkloadCounts;
}

export type WorkloadCounts = Pick<Report, 'acked' | 'popped' | 'empty' | 'reads' | 'searched'>;

/** The context that a scenario passes to its workload. */
export interface WorkloadWorld {
  readonly seed: number;
  readonly cluster: Cluster;
  readonly audit: Audit;
  readonly coverage: Coverage;
  readonly addClient: (name: string, calls?: Calls) => Client;
}
