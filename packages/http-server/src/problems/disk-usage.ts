// Finds the jobs that use the most disk space, and what would free it.
import type { QueueView, TopicView } from '@rrmq/queue';
import { parkedFrom } from '../selecting/parked-jobs.ts';
import { type Scan, topicsFrom } from '../selecting/scanning.ts';

/** What helps against each use of space, and the command that shows the jobs. */
const REMEDIES = {
  'dead letters': [
    'Redrive or export them, or delete those that you no longer need',
    'dead causes',
  ],
  'completed jobs': ["Lower the topic's retention", 'topic show'],
  'ready jobs': ['Let workers drain them', 'topic show'],
  'delayed and waiting jobs': ['They stay until they have run', 'topic show'],
} as const;

type Use = keyof typeof REMEDIES;

/** Less data than this cannot be what fills a disk. */
const BYTES_MIN = 1e6;

function measure(queue: QueueView, { name, number }: TopicView): (readonly [Use, number])[] {
  const stats = queue.stats(name);
  if (stats === undefined) return [];
  const { ready, delayed, waiting = 0, bytes, deadBytes, completedBytes = 0 } = stats;
  const { live = 0, flows = 0, dead = 0, completed = 0, lingering = 0 } = stats.jobData ?? {};
  const page =
    bytes < BYTES_MIN ? undefined : queue.peek(name, { state: 'ready', after: 0, limit: 1 });
  const isHolder = page?.messages.some((first) => parkedFrom(first, number) !== undefined);
  const backlog = ready < delayed + waiting ? 'delayed and waiting jobs' : 'ready jobs';
  return [
    [isHolder ? 'dead letters' : backlog, bytes + live + flows],
    ['dead letters', deadBytes + dead],
    ['completed jobs', completedBytes + completed + lingering],
  ];
}

export interface DiskUsage {
  readonly totalBytes: number;
  /** The jobs that use the most space. */
  readonly topic: string;
  readonly use: Use;
  readonly bytes: number;
  readonly remedy: (typeof REMEDIES)[Use];
}

/** Returns `undefined` if the jobs use hardly any space. */
export function* measureDiskUsage(queue: QueueView): Scan<DiskUsage | undefined> {
  let totalBytes = 0;
  let largest: Omit<DiskUsage, 'totalBytes'> | undefined;
  for (const topic of topicsFrom(queue, 1)) {
    for (const [use, bytes] of measure(queue, topic)) {
      totalBytes += bytes;
      if (bytes > (largest?.bytes ?? 0))
        largest = { topic: topic.name, use, bytes, remedy: REMEDIES[use] };
    }
    yield;
  }
  return largest && totalBytes >= BYTES_MIN ? { totalBytes, ...largest } : undefined;
}
