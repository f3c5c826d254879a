// A worker process of the flow storm. It uses the built SDK, and exits when its parent closes stdin.
import { randomUUID } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@rrmq/client';
import type { Attempt, JournalLine, Task } from './flow-plans.ts';

export interface WorkerSettings {
  readonly urls: readonly string[];
  readonly topics: readonly string[];
  readonly receipts: string;
  readonly journal: string;
}

const { urls, topics, receipts, journal } = JSON.parse(process.argv[1] ?? '') as WorkerSettings;
const { pid } = process;
const client = connect([...urls]);

/** Appends a line with a single write, so the file orders the events of all workers without comparing clocks. */
const record = (line: JournalLine): void => appendFileSync(journal, `${JSON.stringify(line)}\n`);

/** Ignores lost leases and unreachable nodes, which the kills cause. */
const ignore = (): void => undefined;

for (const topic of topics) {
  client.topic<Task, Attempt>(topic).consume(
    async (delivery) => {
      const { key, workMs, hasReceipt } = delivery.body;
      const attempt = { key, attemptId: randomUUID() };
      record({ event: 'start', pid, ...attempt });
      const inputs = await delivery.results();
      if (hasReceipt) delivery.publish(receipts, attempt);
      await sleep(workMs);
      record({ event: 'end', pid, ...attempt, inputs });
      return attempt;
    },
    { concurrency: 2, onError: ignore, onReceiveError: ignore },
  );
}

process.stdin.on('end', () => process.exit()).resume();
