import type { TopicStats } from '@rrmq/queue';

/** Returns the sizes that a topic reports, which include the steps, signals and output of its jobs. */
export function sizesOf({ bytes, deadBytes, completedBytes = 0, jobData }: TopicStats) {
  const { live = 0, dead = 0, completed = 0, lingering = 0, flows = 0 } = jobData ?? {};
  return {
    bytes: bytes + live,
    deadBytes: deadBytes + dead,
    completedBytes: completedBytes + completed,
    flowBytes: lingering + flows,
  };
}
