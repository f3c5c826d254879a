import type { MaybeReply, Call } from '../../request/call.ts';
import { propose } from '../../request/proposals.ts';
import { commandError } from '../../request/queue-errors.ts';

/**
 * Records that a topic runs tasks, and then continues a receive request. The record comes first, because the response
 * tells the worker how many attempts its jobs have.
 */
export function afterMarkingTasks(call: Call, topic: string, then: () => MaybeReply): MaybeReply {
  const { queue } = call.node;
  const found = queue.topic(topic);
  if (found === undefined || found.settings.runsTasks) return then();
  const command = {
    kind: 'update-topic',
    topic,
    settings: { ...found.settings, runsTasks: true },
    expected: { number: found.number, version: found.version },
  } as const;
  return propose(call, command, (result) => {
    if (!result.ok && result.code !== 'version-mismatch') return commandError(result, command);
    return call.isDone ? undefined : afterMarkingTasks(call, topic, then);
  });
}
