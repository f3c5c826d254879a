import { appendFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@rrmq/client';

export interface JobBody {
  readonly number: number;
  readonly workMs: number;
}

interface WorkerSettings {
  readonly urls: readonly string[];
  readonly topic: string;
  /** The file that gets a line for each run of the handler. Unlike a message to the parent, it survives a crash. */
  readonly journal: string;
}

/** Starts a consumer that runs until its process is killed. The result of each job is its number. */
export async function startJobWorker({ urls, topic, journal }: WorkerSettings): Promise<void> {
  const client = connect(urls);
  await client.topics.get(topic);
  client.topic<JobBody>(topic).consume(
    async ({ body, sequence }) => {
      await delay(body.workMs);
      appendFileSync(journal, `${body.number} ${sequence}\n`);
      return body.number;
    },
    // The ledger judges the outcome, and lost leases are expected.
    { concurrency: 64, onError: () => undefined, onReceiveError: () => undefined },
  );
}
