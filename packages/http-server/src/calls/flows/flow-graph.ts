import type { NewStepBody } from '@rrmq/contract/internal';
import { quote } from '../../replies/error-text.ts';
import { type ErrorReply, invalidBody, invalidField } from '../../replies/reply.ts';

type Step = Pick<NewStepBody, 'name' | 'after'>;
type Graph = readonly (readonly number[])[];

/** Returns the positions of each step's dependencies, or an error if the steps do not form an acyclic graph. */
export function parseGraph(steps: readonly Step[]): Graph | ErrorReply {
  const positions = new Map<string, number>();
  for (const [at, { name }] of steps.entries()) {
    if (positions.has(name)) {
      return invalidField(
        `messages.${at}.name`,
        `repeats ${quote(name)}. Give each step a unique name.`,
      );
    }
    positions.set(name, at);
  }
  const graph: number[][] = [];
  for (const { name, after = [] } of steps) {
    const unknown = after.find((each) => !positions.has(each));
    if (unknown !== undefined) {
      return invalidBody(
        `Step ${quote(name)} depends on ${quote(unknown)}, but the flow has no step with that name.`,
      );
    }
    graph.push([...new Set(after)].map((each) => positions.get(each) ?? 0));
  }
  const cycle = findCycle(graph)?.map((at) => quote(steps[at]?.name ?? ''));
  if (cycle === undefined) return graph;
  // The names come last, because a long cycle is truncated.
  return invalidBody(
    `The flow has a cycle, so its steps would wait forever. Remove one of these dependencies: ${cycle.join(' after ')}`,
  );
}

/** Returns a path that ends where it starts, if there is one. The recursion is at most as deep as the flow is large. */
function findCycle(graph: Graph): number[] | undefined {
  const path: number[] = [];
  const marks: ('open' | 'done' | undefined)[] = [];
  const visit = (step: number): number[] | undefined => {
    if (marks[step] === 'done') return undefined;
    if (marks[step] === 'open') return [...path.slice(path.indexOf(step)), step];
    marks[step] = 'open';
    path.push(step);
    const cycle = visitAll(graph[step] ?? []);
    path.pop();
    marks[step] = 'done';
    return cycle;
  };
  const visitAll = (steps: Iterable<number>): number[] | undefined => {
    for (const step of steps) {
      const cycle = visit(step);
      if (cycle !== undefined) return cycle;
    }
    return undefined;
  };
  return visitAll(graph.keys());
}
