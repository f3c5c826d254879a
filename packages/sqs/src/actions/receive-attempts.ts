// Lets a consumer of a FIFO queue repeat a receive request whose response was lost.
import type { Delivery, QueueView, TopicView } from '@rrmq/queue';
import type { LeaseHandle } from '@rrmq/queue/internal';
import type { Context } from '../context.ts';

/** Number of attempts in each of the two generations. An attempt with ten messages uses about 2 KB. */
const GENERATION_SIZE = 10_000;
const ATTEMPT_MS = 300_000;

export type Delivered = Pick<Delivery, 'message' | 'token' | 'deliveries'>;

interface Attempt {
  readonly at: number;
  readonly leases: readonly { sequence: number; deliveries: number; token: string }[];
}

interface Generations {
  current: Map<string, Attempt>;
  previous: Map<string, Attempt>;
}

/**
 * The recent attempts on each node. They are not replicated, because Spring sends an attempt ID with every
 * poll. After a failover, the messages of a lost response return when their visibility timeout ends.
 */
const byNode = new WeakMap<QueueView, Generations>();

export function rememberAttempt(
  { queue }: Context,
  key: string,
  deliveries: readonly Delivered[],
): void {
  const known = byNode.get(queue) ?? { current: new Map(), previous: new Map() };
  byNode.set(queue, known);
  if (known.current.size >= GENERATION_SIZE)
    [known.previous, known.current] = [known.current, new Map()];
  // A token is kept as text, because a small buffer would keep its whole pool in memory.
  const leases = deliveries.map(({ message, deliveries: count, token }) => ({
    sequence: message.sequence,
    deliveries: count,
    token: token.toString('latin1'),
  }));
  known.current.set(key, { at: queue.time, leases });
}

/** Restarts the leases of an earlier attempt and returns its messages, if all of them are still leased to that attempt. */
export async function repeatAttempt(
  context: Context,
  { name: topic }: TopicView,
  key: string,
  leaseMs: number,
): Promise<Delivered[] | undefined> {
  const { queue } = context;
  const known = byNode.get(queue);
  const attempt = known?.current.get(key) ?? known?.previous.get(key);
  if (attempt === undefined || attempt.at + ATTEMPT_MS <= queue.time || leaseMs === 0)
    return undefined;
  const handles = attempt.leases.map(({ sequence, deliveries, token }): LeaseHandle => ({
    message: { sequence },
    deliveries,
    token: Buffer.from(token, 'latin1'),
  }));
  if (handles.some((each) => queue.leaseEndsAt(topic, each) === undefined)) return undefined;
  const settle = handles.map(({ token }) => ({ action: 'extend', token, leaseMs }) as const);
  const { settled } = await context.commit({ kind: 'settle', topic, settle }, 'settled');
  if (!settled.every(({ ok }) => ok)) return undefined;
  return handles.flatMap((each) => {
    const message = queue.message(topic, each.message.sequence)?.message;
    return message === undefined ? [] : [{ ...each, message }];
  });
}
