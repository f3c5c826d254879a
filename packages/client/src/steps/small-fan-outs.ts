// Decides which fan-outs send their children with their step.
import type { ChildList } from './child-list.ts';
import type { ChildPage, StepUpdate } from './step-journal.ts';

/** The largest fan-out that goes with its step. A request of its own adds little to the cost of a larger one. */
const SMALL_CHILDREN_MAX = 100;
const SMALL_BYTES_MAX = 65_536;

/** Returns the children of a new fan-out for the request that records its step, unless they are too large. */
export function encodeSmallFanOut(
  name: string,
  children: ChildList,
  updates: readonly StepUpdate[],
): ChildPage | undefined {
  const { topic, total, largestBytes } = children;
  if (total === 0 || total > SMALL_CHILDREN_MAX || total * largestBytes > SMALL_BYTES_MAX)
    return undefined;
  const fields = JSON.stringify({ name, topic, from: 0 });
  const json = `${fields.slice(0, -1)},"messages":[${children.encodePage(0)}]}`;
  // A proxy that accepts the updates alone could refuse the sum, and a step would then lose its result.
  const chars = updates.reduce((sum, { members }) => sum + members.length, json.length);
  return chars > SMALL_BYTES_MAX ? undefined : { json, count: total };
}
