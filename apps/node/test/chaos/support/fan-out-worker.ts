// A worker process of the fan-out storm. It uses the built SDK, and exits when its parent closes stdin.
import { appendFileSync } from 'node:fs';
import { type JobFailed, Reject, Snooze, connect } from '@rrmq/client';
import type { WorkerSettings } from './flow-worker.ts';

export interface Extract {
  readonly name: string;
  readonly width: number;
  readonly settle: boolean;
  /** The children that fail until they are redriven. */
  readonly failing: readonly number[];
  /** The child that never finishes. */
  readonly stuck?: number;
}

interface Cell {
  readonly label: string;
  readonly fails: boolean;
  readonly isStuck: boolean;
}

const { urls, topics, journal } = JSON.parse(process.argv[1] ?? '') as WorkerSettings;
const client = connect([...urls]);
const extracts = client.topic<Extract>(topics[0] ?? '');
const cells = client.topic<Cell, string>(topics[1] ?? '');

/** Ignores lost leases and unreachable nodes, which the kills cause. */
const ignore = (): void => undefined;
const options = { concurrency: 20, onError: ignore, onReceiveError: ignore };

cells.consume(({ id, key, redrives, body: { label, fails, isStuck } }) => {
  const line = { event: 'start', pid: process.pid, key: label, attemptId: id };
  appendFileSync(journal, `${JSON.stringify(line)}\n`);
  if (isStuck) throw new Snooze(3_600_000);
  if (fails && redrives === 0) throw new Reject(`Cannot answer ${label}.`);
  return `${label} ${id} ${key} ${redrives}`;
}, options);

extracts.consume(async (job) => {
  const { name, width, settle, failing, stuck } = job.body;
  const bodies = Array.from({ length: width }, (_, index) => ({
    label: `${name}/${index}`,
    fails: failing.includes(index),
    isStuck: index === stuck,
  }));
  if (!settle) return job.callMany('cell', cells, bodies, { inherit: true });
  const outcomes = await job.callMany('cell', cells, bodies, { inherit: true, settle });
  return outcomes.map((each) =>
    each.status === 'fulfilled'
      ? each.value
      : /Cannot answer \S+/.exec((each.reason as JobFailed).reason)?.[0],
  );
}, options);

process.stdin.on('end', () => process.exit()).resume();
