import { createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { connect } from '@rrmq/client';
import type { ProposalJob, RaftMember } from '../put/raft-node.ts';
import { loadByClient } from './client-load.ts';
import { loadByHttp, serveEcho } from './http-load.ts';

const raftNode = () => import('../put/raft-node.ts');

/** Everything that a worker process can do. A job may call `begun` when the part starts that is to be measured. */
const JOBS = {
  serveEcho,
  loadByHttp,
  loadByClient,
  openRaft: async (member: RaftMember) => (await raftNode()).openRaft(member),
  leadsRaft: async () => (await raftNode()).leadsRaft(),
  propose: async (job: ProposalJob, begun: () => void) => (await raftNode()).propose(job, begun),
  saveBackup: async (job: { urls: string[]; file: string; adminToken: string }) => {
    await using client = connect(job.urls, { adminToken: job.adminToken });
    await pipeline(client.backup.save(), createWriteStream(job.file));
  },
};
export type Jobs = typeof JOBS;

export type WorkerMessage =
  | { readonly kind: 'begun' }
  | { readonly kind: 'done'; readonly result: unknown };

/** The worker's side of `Worker`. A job that throws ends the process, which fails the parent's call. */
export function serveJobs(): void {
  const tell = (message: WorkerMessage) => process.send?.(message);
  process.on('disconnect', () => process.exit());
  process.on('message', ([name, input]: [keyof Jobs, never]) => {
    const working = JOBS[name](input, () => tell({ kind: 'begun' }));
    void working.then((result) => tell({ kind: 'done', result }));
  });
}
