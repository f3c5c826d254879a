// The children of one parent can be spread over many steps of a bulk operation, which must count
// that parent once. The leader remembers which step did. A new leader can count the parent again.
import type { QueueView } from '@rrmq/queue';
import type { BulkCursor } from './bulk-cursor.ts';
import type { BulkRequest } from './bulk-scope.ts';
import { type Position, comparePositions } from './room-ledger.ts';

/** Together, these bound the memory to 200,000 parents. Only the latest operations are remembered. */
const OPERATIONS_MAX = 4;
const PARENTS_MAX = 50_000;

/** For each operation, the start of the step that has counted each parent, by the parent's flow. */
const remembered = new WeakMap<QueueView, Map<string, Map<number, Position>>>();

/** Creates `ParentOptions.claim` for the step at `cursor`. A repeated step counts the same parents. */
export function createParentClaim(
  queue: QueueView,
  { body, isDryRun, coversAllTopics }: BulkRequest,
  { topicNumber, holder, after, startedAt }: BulkCursor,
): (flow: number) => boolean {
  const start: Position = [topicNumber, holder, after];
  let parents: Map<number, Position> | undefined;
  return (flow) => {
    const { cursor: _cursor, limit: _limit, ...selection } = body;
    const topic = coversAllTopics ? 0 : topicNumber;
    parents ??= findParents(queue, JSON.stringify([startedAt, isDryRun, topic, selection]));
    const first = parents.get(flow);
    if (first !== undefined && comparePositions(first, start) < 0) return false;
    if (first !== undefined || parents.size < PARENTS_MAX) parents.set(flow, start);
    return true;
  };
}

function findParents(queue: QueueView, operation: string): Map<number, Position> {
  const operations = remembered.get(queue) ?? new Map<string, Map<number, Position>>();
  const parents = operations.get(operation) ?? new Map<number, Position>();
  operations.delete(operation);
  remembered.set(queue, operations.set(operation, parents));
  const [oldest = ''] = operations.keys();
  if (operations.size > OPERATIONS_MAX) operations.delete(oldest);
  return parents;
}
