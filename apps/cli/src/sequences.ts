// Finds positions in a topic. `stats.published` is not a position, because sequence numbers jump ahead after a restore
// or a forced new cluster.
import type { Session } from './session.ts';

/**
 * Returns the sequence number of the newest unfinished job or dead letter, after skipping the `skip` newest ones.
 * Returns 0 if there is no such job. Every job that is published later has a higher number.
 */
export async function findNewestSequence(
  { client, call }: Session,
  topic: string,
  skip = 0,
): Promise<number> {
  const range = { state: 'all', order: 'newest', limit: skip + 1 } as const;
  let skipped = 0;
  for await (const { sequence } of client.topic(topic).peek({ ...call, ...range })) {
    if (skipped === skip) return sequence;
    skipped += 1;
  }
  return 0;
}
