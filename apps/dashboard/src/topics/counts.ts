import type { TopicBody } from '@rrmq/contract/internal';

/** Returns the number of messages in one state. As in the API, `all` excludes completed messages. */
export function countIn({ stats }: Pick<TopicBody, 'stats'>, state: string): number {
  const { ready, leased, delayed, dead, waitingMessages: waiting = 0 } = stats;
  const { retrying = 0, completed = 0 } = stats;
  const all = ready + leased + delayed + waiting + dead;
  const scheduled = delayed - retrying;
  const counts = { all, ready, leased, delayed, retrying, scheduled, waiting, dead, completed };
  return new Map(Object.entries(counts)).get(state) ?? 0;
}
