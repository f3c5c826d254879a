import {
  EMPTY,
  type FifoHistory,
  type Pop,
  type Publish,
} from '../../src/linearizability/fifo-monitor.ts';

type Operation =
  | { readonly kind: 'publish'; readonly publish: Publish }
  | { readonly kind: 'pop'; readonly pop: Pop };

/**
 * Checks a small FIFO history for linearizability by trying every order. Each operation takes effect once within its
 * interval, except that an unanswered operation may never take effect.
 */
export function isExplained({ publishes, pops }: FifoHistory): boolean {
  const operations: Operation[] = [
    ...publishes.map((publish) => ({ kind: 'publish', publish }) as const),
    ...pops.map((pop) => ({ kind: 'pop', pop }) as const),
  ];
  return search(operations, []);
}

function search(open: readonly Operation[], queue: readonly string[]): boolean {
  const firstEnd = Math.min(...open.map((each) => intervalOf(each).endedAt));
  if (firstEnd === Infinity) {
    // Only unanswered operations remain, and they need not take effect.
    return true;
  }
  for (const next of open) {
    // An operation cannot be ordered before another that ended before it started.
    if (intervalOf(next).beganAt > firstEnd) continue;
    const others = open.filter((each) => each !== next);
    for (const after of effects(next, queue)) if (search(others, after)) return true;
  }
  return false;
}

/** Returns the queue after an operation, or an empty list if the operation's result is impossible. */
function effects(next: Operation, queue: readonly string[]): (readonly string[])[] {
  if (next.kind === 'publish') return [[...queue, ...next.publish.values]];
  const { got } = next.pop;
  if (got === EMPTY) return queue.length === 0 ? [queue] : [];
  if (got === undefined) return [queue.slice(1)];
  return queue[0] === got ? [queue.slice(1)] : [];
}

const intervalOf = (each: Operation): Publish | Pop =>
  each.kind === 'publish' ? each.publish : each.pop;
