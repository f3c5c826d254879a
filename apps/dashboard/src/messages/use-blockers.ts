// Loads the dependencies of waiting messages, which the message endpoints do not return.
import type { FlowBody, PeekedBody } from '@rrmq/contract';
import { useState } from 'preact/hooks';
import { call, flowPath, freshnessOf } from '../api.ts';
import { unfinishedDependencies } from '../flows/flow.ts';
import { useAsyncEffect } from '../store.ts';

interface Topic {
  readonly name: string;
  readonly isStale: boolean;
}

type Steps = FlowBody['steps'];

/**
 * Returns the unfinished dependencies of each waiting message, by message ID. A message is missing if the user may not
 * read its flow.
 */
export function useBlockers(
  topic: Topic,
  messages: readonly PeekedBody[],
): ReadonlyMap<string, Steps> {
  const [blockers, setBlockers] = useState(new Map<string, Steps>());
  const waiting = messages.filter(
    ({ state, ownFlow }) => state === 'waiting' && ownFlow === undefined,
  );
  useAsyncEffect(
    async (signal) => {
      const found = new Map<string, Steps>();
      for (const flowId of new Set(waiting.flatMap(({ flow }) => flow?.id ?? []))) {
        const ids = waiting.filter(({ flow }) => flow?.id === flowId).map(({ id }) => id);
        // A flow can be large, so it is loaded again only if one of its messages has fewer dependencies left.
        const isKnown = waiting.every(
          ({ id, waitingFor }) => !ids.includes(id) || blockers.get(id)?.length === waitingFor,
        );
        const flow = isKnown
          ? undefined
          : await call<'getFlow'>(flowPath(flowId), { query: freshnessOf(topic), signal }).catch(
              () => undefined,
            );
        if (signal.aborted) return;
        for (const id of ids) {
          const steps = flow ? unfinishedDependencies(flow.steps, id) : blockers.get(id);
          if (steps !== undefined) found.set(id, steps);
        }
        if (flow) setBlockers(new Map([...blockers, ...found]));
      }
      setBlockers(found);
    },
    [waiting.map(({ id, waitingFor }) => `${id}/${waitingFor}`).join()],
  );
  return blockers;
}
