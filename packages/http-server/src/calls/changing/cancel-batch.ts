// Cancels several jobs with the commands and the idempotency keys of their single requests. A single
// request can therefore repeat any item, so everything but a plain success is left to that request.
import { type Command, type QueueResult, commandFeature } from '@rrmq/queue';
import { proposeWhole } from '@rrmq/queue/internal';
import { checkFeature } from '../../node/cluster-version.ts';
import { NOT_COMMITTED_IN_TIME } from '../../replies/errors.ts';
import { type Reply, jsonReply } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import type { Handlers } from '../../request/handler-types.ts';
import { confirm } from '../../request/proposals.ts';
import { queueError, unknownTopic } from '../../request/queue-errors.ts';
import { itemHashOf, toStoredKey } from '../../request/request-hash.ts';
import { currentIdOf, lookUpJob } from '../../selecting/job-lookup.ts';
import { buildCancel, isCancelled } from './cancel.ts';

interface Item {
  readonly id: string;
  readonly idempotencyKey: string;
}

export const cancelBatch: Handlers['cancelBatch'] = (call, { topic, body: { jobs } }) =>
  confirm(call, () => {
    const { queue } = call.node;
    if (queue.restoring() !== undefined) return queueError('restoring', {});
    if (!queue.has(topic)) return unknownTopic(topic);
    const cancelled = jobs.map(() => false);
    let left = jobs.length;
    let isUnknown = false;
    for (const [index, item] of jobs.entries())
      cancelItem(call, topic, item, (outcome) => {
        cancelled[index] = outcome === 'cancelled';
        isUnknown ||= outcome === 'unknown';
        left -= 1;
        if (left === 0) call.respond(isUnknown ? NOT_COMMITTED_IN_TIME : replyTo(call, cancelled));
      });
    return undefined;
  });

function replyTo({ node }: Call, cancelled: readonly boolean[]): Reply {
  const isRefused = node.queue.restoring() !== undefined && !cancelled.includes(true);
  return isRefused ? queueError('restoring', {}) : jsonReply(200, { cancelled });
}

function cancelItem(
  call: Call,
  topic: string,
  { id, idempotencyKey }: Item,
  done: (outcome: 'cancelled' | 'skipped' | 'unknown') => void,
): void {
  const { queue } = call.node;
  const end = (result: QueueResult | undefined): void =>
    done(result !== undefined && isCancelled(result) ? 'cancelled' : 'skipped');
  const key = toStoredKey(call, idempotencyKey);
  const request = itemHashOf(call, 'cancelMessage', { topic, id }, idempotencyKey);
  const found = lookUpJob(queue, topic, id);
  // A cascade must be counted, which can take long enough to hold up the other items.
  if (queue.relations.hasSteps(found?.topic ?? topic)) return done('skipped');
  const stored = queue.request(key);
  if (stored !== undefined) return end(stored.resultFor(request));
  if (found === undefined || !call.grant.may('control', found.topic)) return done('skipped');
  const command = buildCancel({ topic: found.topic, ...currentIdOf(found) });
  const once: Command = { kind: 'once', key, command, request };
  if (checkFeature(call.node, commandFeature(once)) !== undefined) return done('skipped');
  return proposeWhole(call.node, once, 'shrinks', (outcome) => {
    if (outcome.kind === 'unknown') done('unknown');
    else end(outcome.kind === 'committed' ? outcome.result : undefined);
  });
}
