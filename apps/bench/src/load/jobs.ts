import { createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { connect } from '@rrmq/client';
import { readTokens, startTokenWorker } from '../output/token-streams.ts';
import { suspendJobs } from '../scale/fill.ts';
import { startJobWorker } from '../torture/loads/job-worker.ts';
import { loadByClient } from './client-load.ts';

/**
 * The jobs that a worker process can run. A job may call `onStart` once it has finished setting up, to signal that
 * measurement should start, and `onEnd` to exclude its cleanup as well.
 */
const JOBS = {
  loadByClient,
  startJobWorker,
  startTokenWorker,
  readTokens,
  suspendJobs,
  saveBackup: async (job: { urls: string[]; file: string; adminToken?: string }) => {
    await using client = connect(job.urls, { adminToken: job.adminToken });
    await pipeline(client.backup.save(), createWriteStream(job.file));
  },
};
export type Jobs = typeof JOBS;

export type WorkerMessage =
  | { readonly kind: 'started' }
  | { readonly kind: 'ended' }
  | { readonly kind: 'done'; readonly result: unknown };

/** Handles jobs from `Worker` in the child process. If a job throws, the process exits and the parent's call rejects. */
export function serveJobs(): void {
  const send = (message: WorkerMessage) => process.send?.(message);
  process.on('disconnect', () => process.exit());
  process.on('message', ([name, input]: [keyof Jobs, never]) => {
    const working = JOBS[name](
      input,
      () => send({ kind: 'started' }),
      () => send({ kind: 'ended' }),
    );
    void working.then((result) => send({ kind: 'done', result }));
  });
}
